//! Scripted clients of all protocols, for the tests of debts, places and denials.

use support::mqtt::{self, Connect, Version};
use support::{From, LINK, amqp10, amqp091};

use crate::relay::tests::*;

/// What a client and its broker say in one protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::relay::tests) enum Script {
    Mqtt,
    Amqp091,
    Amqp10,
    /// AMQP 1.0 with a broker that ignores the client's host name.
    RabbitMq,
    /// AMQP 1.0 with such a broker, which sends its open before the client does.
    EagerRabbitMq,
}

/// A client on its way through its greeting.
pub(in crate::relay::tests) struct Login {
    pub(in crate::relay::tests) bench: Bench,
    /// None until the relay has dialled.
    pub(in crate::relay::tests) broker: Option<DuplexStream>,
    script: Script,
    steps: std::vec::IntoIter<(From, Vec<u8>)>,
    /// The frame with the client's names.
    pub(in crate::relay::tests) names: Vec<u8>,
}

/// A client that the broker has accepted.
pub(in crate::relay::tests) struct Client {
    pub(in crate::relay::tests) bench: Bench,
    pub(in crate::relay::tests) broker: DuplexStream,
    script: Script,
    /// The number of its messages.
    sent: u32,
}

impl Script {
    pub(in crate::relay::tests) const PROTOCOLS: [Self; 3] =
        [Self::Mqtt, Self::Amqp091, Self::Amqp10];
    pub(in crate::relay::tests) const ALL: [Self; 5] = [
        Self::Mqtt,
        Self::Amqp091,
        Self::Amqp10,
        Self::RabbitMq,
        Self::EagerRabbitMq,
    ];

    /// Plays the greeting until the client has sent this client id, container-id or connection name.
    pub(in crate::relay::tests) async fn begin(self, shared: &Arc<Relay>, name: &str) -> Login {
        let (before, names, after) = self.greeting(name);
        let mut login = self.play(shared, before).await;
        login.bench.client.write_all(&names).await.unwrap();
        login.names = names;
        login.steps = after.into_iter();
        login
    }

    /// Plays an AMQP greeting until the broker has the password of `alice`. Also returns the broker's refusal.
    pub(in crate::relay::tests) async fn send_password(
        self,
        shared: &Arc<Relay>,
        name: &str,
    ) -> (Bench, DuplexStream, Vec<u8>) {
        let (mut steps, ..) = self.greeting(name);
        steps.truncate(3);
        let mut refusal = amqp091::close(403, "ACCESS_REFUSED");
        if self != Self::Amqp091 {
            steps[0].1 = amqp10::SASL_HEADER.to_vec();
            steps[1].1 = [amqp10::SASL_HEADER, &amqp10::sasl_mechanisms()].concat();
            steps.truncate(2);
            steps.push((From::Client, amqp10::sasl_plain("alice", "secret")));
            refusal = amqp10::sasl_refusal();
        }

        let login = self.play(shared, steps).await;
        (
            login.bench,
            login.broker.expect("the relay has dialled"),
            refusal,
        )
    }

    pub(in crate::relay::tests) async fn log_in(self, shared: &Arc<Relay>, name: &str) -> Client {
        self.begin(shared, name).await.finish().await
    }

    /// A client logs in, sends messages and leaves. All of them arrive.
    pub(in crate::relay::tests) async fn burst(
        self,
        shared: &Arc<Relay>,
        name: &str,
        messages: usize,
    ) {
        let mut client = self.log_in(shared, name).await;
        let bytes = client.send(messages).await;
        client.leave(&bytes).await;
    }

    /// A small message with this number.
    pub(in crate::relay::tests) fn message(self, number: u32) -> Vec<u8> {
        match self {
            Self::Mqtt => mqtt::publish(Version::V311, 0, 0, "t", b"abc"),
            Self::Amqp091 => amqp091::publish("t", b"abc", 4_096),
            _ => amqp10::transfer(LINK, number, true, &amqp10::data(b"abc")),
        }
    }

    async fn play(self, shared: &Arc<Relay>, steps: Steps) -> Login {
        let mut login = Login {
            bench: Setting::default().join(Arc::clone(shared)),
            broker: None,
            script: self,
            steps: steps.into_iter(),
            names: Vec::new(),
        };
        login.play().await;
        login
    }

    /// The steps before the frame with the names, that frame, and the steps after it.
    fn greeting(self, name: &str) -> (Steps, Vec<u8>, Steps) {
        if self == Self::Mqtt {
            let connack = vec![(From::Broker, CONNACK_V311.to_vec())];
            let connect = Connect::new(Version::V311, name).encode();
            return (Vec::new(), connect, connack);
        }
        if self == Self::Amqp091 {
            let mut before = support::greeting_as("amqp091", name);
            let after = before.split_off(5);
            before[4].1 = amqp091::tune_ok(16 << 10);
            return (before, amqp091::open("prod"), after);
        }

        let mut before = support::greeting("amqp10");
        let mut after = before.split_off(3);
        before.pop();
        if self != Self::Amqp10 {
            after[0].1 = amqp10::open_of("RabbitMQ");
        }
        if self == Self::EagerRabbitMq {
            before.push(after.remove(0));
        }
        (before, amqp10::open_at(name, "rabbit.example"), after)
    }
}

impl Login {
    /// Waits until the names have reached the broker, and plays the rest of the greeting.
    pub(in crate::relay::tests) async fn finish(mut self) -> Client {
        let names = self.names.clone();
        expect(self.broker().await, &names).await;
        self.play().await;
        Client {
            bench: self.bench,
            broker: self.broker.expect("the relay has dialled"),
            script: self.script,
            sent: 0,
        }
    }

    /// Closes the client's socket. The result has all that the broker gets from now on.
    pub(in crate::relay::tests) fn give_up(self) -> JoinHandle<Vec<u8>> {
        let (mut bench, broker) = (self.bench, self.broker);
        drop(bench.client);
        tokio::spawn(async move {
            let broker = match broker {
                None => bench.broker.recv().await,
                dialled => dialled,
            };
            match broker {
                Some(mut broker) => rest(&mut broker).await,
                None => Vec::new(),
            }
        })
    }

    async fn play(&mut self) {
        while let Some((from, bytes)) = self.steps.next() {
            if from == From::Client {
                self.bench.client.write_all(&bytes).await.unwrap();
                expect(self.broker().await, &bytes).await;
            } else {
                self.broker().await.write_all(&bytes).await.unwrap();
                expect(&mut self.bench.client, &bytes).await;
            }
        }
    }

    async fn broker(&mut self) -> &mut DuplexStream {
        if self.broker.is_none() {
            self.broker = self.bench.broker.recv().await;
        }
        self.broker.as_mut().expect("the relay has dialled")
    }
}

impl Client {
    /// Writes messages, and returns their bytes.
    pub(in crate::relay::tests) async fn send(&mut self, messages: usize) -> Vec<u8> {
        let numbers = self.sent..self.sent + messages as u32;
        self.sent = numbers.end;
        let bytes = Vec::from_iter(numbers.flat_map(|number| self.script.message(number)));
        self.bench.client.write_all(&bytes).await.unwrap();
        bytes
    }

    /// Waits until one message has reached the broker.
    pub(in crate::relay::tests) async fn publish(&mut self) {
        let message = self.send(1).await;
        expect(&mut self.broker, &message).await;
    }

    /// Closes the client's socket, and waits for the end of the connection. The broker still gets the `backlog`.
    pub(in crate::relay::tests) async fn leave(mut self, backlog: &[u8]) {
        drop(self.bench.client);
        expect(&mut self.broker, backlog).await;
        // An AMQP broker is sent a close next.
        if self.script == Script::Mqtt {
            assert_eq!(rest(&mut self.broker).await, NOTHING);
        }
        drop(self.broker);
        self.bench.relay.await.unwrap();
    }
}

type Steps = Vec<(From, Vec<u8>)>;

/// Each script with each value.
pub(in crate::relay::tests) fn cases<T: Copy, const S: usize, const V: usize>(
    scripts: [Script; S],
    values: [T; V],
) -> impl Iterator<Item = (Script, T)> {
    scripts
        .into_iter()
        .flat_map(move |script| values.map(|value| (script, value)))
}

/// A sizegate with these lines in its limits file.
pub(in crate::relay::tests) fn with_rules(lines: &str) -> Arc<Relay> {
    let mut shared = Setting::default().shared();
    Arc::get_mut(&mut shared).unwrap().flags.max_connections = 0;
    reload(&shared, lines);
    shared
}

pub(in crate::relay::tests) fn reload(shared: &Relay, lines: &str) {
    let flags = ["--no-advertise".to_owned()];
    let settings = crate::settings::config::limits_file::settings_of(&flags, Some(lines.into()));
    shared.settings().replace(settings.unwrap());
    shared.services.lifecycle.notify_connections().wake_all();
}

pub(in crate::relay::tests) const SECOND: Duration = Duration::from_secs(1);
