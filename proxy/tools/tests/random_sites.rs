//! Compares the tools with the plain list of all messages, on seeded sites. `SITES=500` plays more of them.

use super::*;
use crate::services::traffic::MAX_LISTED;

/// SplitMix64.
pub(super) struct Dice(pub(super) u64);

impl Dice {
    pub(super) fn below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        (mixed ^ (mixed >> 31)) % end
    }

    pub(super) fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len() as u64) as usize].clone()
    }

    pub(super) fn size(&mut self) -> u64 {
        let end = self.pick(&[300, 9_000, 80_000, 700_000, 700_000, 4_000_000]);
        100 + self.below(end)
    }

    fn address(&mut self, user: &str) -> String {
        let (number, kind) = (self.below(300), self.pick(&["image", "log", "state"]));
        self.pick(&[
            format!("{user}/{kind}"),
            format!("site/d{number}/{kind}"),
            format!("events/eu.{number}.{kind}"),
            format!("/queues/{kind}-{number}"),
            format!("{kind}::q{number}"),
            kind.to_owned(),
        ])
    }

    /// A rule for one of the messages, with a size near its own.
    fn rule(&mut self, messages: &[Message]) -> (String, u64) {
        let message = &messages[self.below(messages.len() as u64) as usize];
        let (who, address) = (message.fields().identity, &message.address);
        let (user, client) = (who.user.unwrap(), who.client.unwrap());
        let words = Vec::from_iter(address.split(['/', '.', ':']).filter(|it| !it.is_empty()));
        let word = self.pick(&words);
        let selectors = self.pick(&[
            format!("user:{user}"),
            format!("user:{user:.3}*"),
            format!("client:{client}"),
            format!("address:{address}"),
            format!("address:{word}"),
            format!("address:{word}/#"),
            format!("address:*{word}"),
            format!("user:{user},address:{address}"),
            format!("client:{client},address:{address}"),
            format!("vhost:{}", who.vhost.unwrap()),
            "group:*/staff".to_owned(),
        ]);
        let flag = ["--limit", "--receive-limit"][message.direction as usize];
        (
            format!("{flag} {selectors}"),
            self.pick(&[
                0,
                message.size / 2,
                message.size - 1,
                message.size * 3,
                8 << 20,
            ]),
        )
    }

    fn change(&mut self, file: &File, messages: &[Message]) -> File {
        let mut file = file.clone();
        let [at, other] = [(); 2].map(|()| self.below(file.limits.len() as u64) as usize);
        match self.below(10) {
            0 if at > 0 => _ = file.limits.remove(at),
            1 => file.limits[at].1 = self.size(),
            2 => file.limits.swap(at, other),
            3 => file.member = self.below(4),
            _ => file.limits.push(self.rule(messages)),
        }
        file
    }
}

#[derive(Clone)]
struct File {
    limits: Vec<(String, u64)>,
    member: u64,
}

impl File {
    fn text(&self, factor: u64) -> String {
        let lines = self
            .limits
            .iter()
            .map(|(flag, size)| format!("{flag}={}\n", size * factor));
        format!(
            "--group */staff={}\n{}",
            tenant(self.member),
            String::from_iter(lines)
        )
    }
}

#[tokio::test(start_paused = true)]
async fn an_all_clear_is_never_wrong_and_a_change_that_lowers_nothing_is_never_doubted() {
    let mut verdicts = [0; 3];
    for seed in 0..std::env::var("SITES").map_or(24, |it| it.parse().unwrap()) {
        let dice = &mut Dice(seed);
        let (users, messages) = [(3, 6), (4, 60), (50, 500), (700, 900)][seed as usize % 4];
        let dry_run = dice.pick(&["", "", "", "--dry-run"]);
        let mut file = File {
            limits: vec![(
                "--max-message-size".to_owned(),
                dice.pick(&[0, 2 << 20, 8 << 20]),
            )],
            member: 0,
        };
        let mut site = Site::new(&(file.text(1) + dry_run));
        site.syntax = policy::all_syntaxes()[seed as usize % 3];
        for _ in 0..3 {
            for _ in 0..messages {
                let (user, id) = (tenant(dice.below(users)), dice.below(3));
                let names = format!(
                    "{user} {user}-{id} {}",
                    if id == 0 { "east" } else { "west" }
                );
                let direction = dice.pick(&[
                    Direction::ToBroker,
                    Direction::ToBroker,
                    Direction::ToClient,
                ]);
                let (address, size) = (dice.address(&user), dice.size());
                if direction == Direction::ToClient {
                    site.send(&format!("{user} {user}-0 east"), &address, size);
                }
                site.relay(direction, &names, &address, size);
            }
            site.wait(DAY * 20).await;
            for _ in 0..dice.below(3) {
                file = dice.change(&file, &site.messages);
                site.node.reload(&(file.text(1) + dry_run));
            }
        }
        let since = dice.pick(&[None, MONTH]);
        let (processes, today) = (
            site.snapshot().processes(since),
            site.permitted_by(&file.text(1)),
        );
        let observed = &processes[0].observed;
        assert_eq!(observed.clients.len() == MAX_LISTED, users == 700);
        assert!(observed.classes.len() < 1_400 && observed.users.len() <= MAX_LISTED);
        for factor in [1, 2] {
            let output = planned(&processes, &(file.text(factor) + dry_run));
            if output.starts_with(REJECTED) {
                break;
            }
            assert!(
                output.contains(PASSES) || !dry_run.is_empty() && !output.contains("Cannot tell"),
                "{seed}: {output}"
            );
        }
        for _ in 0..12 {
            let new = dice.change(&file, &site.messages).text(1);
            let output = planned(&processes, &new);
            if output.starts_with(REJECTED) {
                assert!(output.contains("never applies"), "{output}");
                continue;
            }
            let all = site
                .messages
                .iter()
                .zip(&today)
                .zip(site.permitted_by(&new));
            let mut victims = all
                .filter(|((_, passes), will_pass)| (**passes || !dry_run.is_empty()) && !will_pass)
                .map(|it| it.0.0);
            let context = format!("{seed}: {}\n{output}", file.text(1));
            if output.contains(PASSES) {
                let victim = victims.find(|it| since.is_none_or(|time| it.at.elapsed() <= time));
                assert!(victim.is_none(), "{context}\n{victim:?}");
                verdicts[0] += 1;
            } else if output.contains("Cannot tell") {
                verdicts[1] += 1;
            } else {
                // The queue of an AMQP 0-9-1 delivery is unknown, so a rule that has matched it is taken to match again.
                assert!(
                    victims.next().is_some() || site.syntax == AddressSyntax::Name,
                    "{context}"
                );
                verdicts[2] += 1;
            }
        }
    }
    assert!(verdicts.iter().all(|count| *count > 10), "{verdicts:?}");
}

#[test]
fn a_suggestion_permits_each_regular_sender_in_any_order() {
    for seed in 0..12 {
        let dice = &mut Dice(seed);
        let (tenants, large) = [(40, 0), (60, 10), (300, 45)][seed as usize % 3];
        let mut messages = Vec::new();
        for (number, topic) in (0..tenants).flat_map(|it| (0..10).map(move |topic| (it, topic))) {
            let size = if number < large { 2_500_000 } else { 600_000 } / (1 + dice.below(2))
                - dice.below(1_000);
            let user = tenant(number);
            messages.push((
                format!("{user} c{}", dice.below(3)),
                format!("{user}/{}", tenant(topic)),
                size,
            ));
        }
        messages.extend((0..400).map(|it| {
            (
                "flood".to_owned(),
                tenant(1_000 + it),
                dice.pick(&[9_000_000, 90_000_000]),
            )
        }));
        messages
            .extend(["backup", "video"].map(|it| (it.to_owned(), format!("{it}/all"), 5_000_000)));
        if seed >= 3 {
            messages.sort_by_cached_key(|_| dice.below(1 << 32));
        }
        let mut site = Site::new("--max-message-size 64Mi");
        messages
            .iter()
            .for_each(|(names, address, size)| site.send(names, address, *size));
        let file = site.suggest(None);
        assert!(
            flags(&file).contains(&"--max-message-size 1Mi"),
            "{seed}: {file}"
        );
        for (message, is_permitted) in site.messages.iter().zip(site.permitted_by(&file)) {
            assert_eq!(
                is_permitted,
                message.size < 64 << 20,
                "{seed}: {message:?}\n{file}"
            );
        }
    }
}

/// A random rule may cover another one, which is an error.
const REJECTED: &str = "sizegate: --limits-file";
