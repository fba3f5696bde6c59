//! The help text. That of argh has no sections.

use super::definitions::flags;

/// The help text, without the last line feed.
pub(crate) fn help() -> String {
    let mut text = introduction();
    let mut topic = "";
    for flag in flags() {
        if flag.topic != topic {
            topic = flag.topic;
            text.extend([String::new(), format!("{topic}:")]);
        }
        text.push(match flag.value {
            Some(value) => format!("  {} {value}", flag.name),
            None => format!("  {}", flag.name),
        });
        let default = flag.default.map(|value| format!("[default: {value}]"));
        let words = flag.meaning.split(' ').map(str::to_owned).chain(default);
        wrap("        ", words, &mut text);
    }
    text.extend(["", NOTES, "", MANUAL].map(str::to_owned));
    text.join("\n")
}

/// The text of `-h`, which fits on one screen.
pub(crate) fn summary() -> String {
    let mut text = introduction();
    text.push(format!(
        "\nMain flags:{MAIN_FLAGS}\n\nOther flags, which --help describes:"
    ));
    let names = flags().into_iter().map(|flag| flag.name.to_owned());
    let others = names.filter(|name| !MAIN_FLAGS.contains(&format!("\n  {name} ")));
    wrap("  ", others, &mut text);
    text.extend([String::new(), MANUAL.to_owned()]);
    text.join("\n")
}

fn introduction() -> Vec<String> {
    let mut text = vec![USAGE.to_owned(), String::new(), ABOUT.to_owned()];
    for (heading, lines) in INTRODUCTION {
        text.extend([String::new(), format!("{heading}:")]);
        text.extend(lines.lines().map(|line| format!("  {line}")));
    }
    text
}

/// Wraps words to lines without breaking a word.
fn wrap(indent: &str, words: impl Iterator<Item = String>, lines: &mut Vec<String>) {
    let mut line = String::new();
    for word in words {
        if !line.is_empty() && indent.len() + line.len() + 1 + word.len() > WIDTH {
            lines.push(format!("{indent}{line}"));
            line.clear();
        }
        if !line.is_empty() {
            line.push(' ');
        }
        line.push_str(&word);
    }
    lines.push(format!("{indent}{line}"));
}

const WIDTH: usize = 80;

pub(crate) const ABOUT: &str =
    "A transparent proxy that keeps oversized messages from MQTT and AMQP brokers.";

pub(super) const USAGE: &str =
    "Usage: sizegate --listen ADDR:PORT --upstream HOST:PORT [FLAG [VALUE]]...";

/// The sections before the flags, each with its heading.
pub(super) const INTRODUCTION: [(&str, &str); 2] = [("Example", EXAMPLE), ("Commands", COMMANDS)];

const EXAMPLE: &str = "\
# Allow 1 MiB, but 8 MiB under backup/. The broker listens on port 1884.
sizegate --listen 127.0.0.1:1883 --upstream 127.0.0.1:1884 \\
    --max-message-size 1Mi --limit 'address:backup/#=8Mi'";

const COMMANDS: &str = "\
sizegate top       Who sends what?
sizegate refusals  Which messages were refused?
sizegate suggest   Which limits fit the traffic?
sizegate plan      Whom would a new limits file refuse?
sizegate explain   Which rule applies to a message?
sizegate verify    Is the broker protected?
sizegate snapshot  What has this node seen? The file is for --from.
Each command has its own --help.";

const MAIN_FLAGS: &str = "
  --listen ADDR:PORT       where clients connect
  --upstream HOST:PORT     the broker
  --max-message-size SIZE  the largest message that a client may send
  --limit RULE             a limit for certain clients or addresses
  --rate RULE              slow certain clients down
  --deny SELECTORS         disconnect certain clients, and keep them out
  --limits-file FILE       limits that can change without a restart
  --dry-run                only count and log what would be refused
  --no-advertise           do not advertise limits to clients
  --live ADDR:PORT         a page that shows who sends what
  --check                  print the configuration or its problems, and exit";

const MANUAL: &str = "The manual is docs/README.md in sizegate's source code.";

pub(super) const NOTES: &str = "\
A flag and its value may also be joined: --flag=value.
A SIZE is a number of bytes, with Ki, Mi and Gi for powers of 1024, k, M and G
for powers of 1000: 512B, 1.5MiB, 2MB.
A DURATION has a unit: 500ms, 10s, 2m, 1h.

Exit codes: 0 done; 1 failed, or connections were cut at the end; 2 a command
has a finding; 64 the command line is not understood; 78 the configuration can't
be run.";
