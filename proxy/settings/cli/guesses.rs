//! Answers the commands and flags that people know from other programs. `advice.rs` finds misspelt names.

use strsim::osa_distance;

use super::advice::meant;
use super::definitions::flags;
use super::subcommands::subcommands;

/// The error for a first word that is no command, if its intent is clear.
pub(crate) fn unknown_command(word: &str) -> Option<String> {
    if word.starts_with('-') || word.eq_ignore_ascii_case("help") {
        return None;
    }
    // Several flags contain these words, but as a command each asks for a list.
    if LISTS.split(' ').any(|list| list == word) {
        return Some(format!(
            "unknown command {word:?}: did you mean sizegate top?"
        ));
    }
    let flags = Vec::from_iter(flags().iter().map(|it| it.name));
    let commands = subcommands().into_iter().map(|it| it.name);
    let guesses = GUESSES.iter().flat_map(|(words, _)| words.split(' '));
    let names = Vec::from_iter(commands.chain(guesses).chain(flags));
    let name = meant(word, &names).filter(|_| !word.contains([':', '/', '.']))?;
    let advice = answer(name).unwrap_or_else(|| format!("did you mean {name}?"));
    Some(format!("unknown command {word:?}: {advice}"))
}

/// The advice for a command or a guess, with or without dashes.
pub(super) fn answer(name: &str) -> Option<String> {
    // With dashes, these words are also the beginnings of flags.
    match name {
        "--list" => return None,
        "--reload" => return Some("did you mean --reload-interval? SIGHUP reloads at once".into()),
        _ => {}
    }
    let name = name.trim_start_matches('-');
    if let Some(advice) = tls_file(name) {
        return Some(advice.to_owned());
    }
    if subcommands().iter().any(|it| it.name == name) {
        return Some(format!("did you mean sizegate {name}?"));
    }
    // A short word is one letter away from too many others.
    let is_meant = |word: &str| word == name || word.len() > 5 && osa_distance(word, name) == 1;
    let mut guesses = GUESSES.into_iter();
    let (_, advice) = guesses.find(|(words, _)| words.split(' ').any(is_meant))?;
    Some(advice.to_owned())
}

/// The advice for a broker's name of a TLS file. It must match exactly, because many other words end in "file".
fn tls_file(name: &str) -> Option<&'static str> {
    match name.replace(['-', '_'], "").as_str() {
        "certfile" => Some("did you mean --tls-cert?"),
        "keyfile" => Some("did you mean --tls-key?"),
        "crlfile" => Some("did you mean --tls-client-crl?"),
        "cafile" | "cacert" | "cacertfile" => {
            Some("did you mean --tls-client-ca? To verify the broker, use --upstream-tls-ca")
        }
        _ => None,
    }
}

const LISTS: &str = "clients client users connections sessions topics queues addresses problems";

/// Each entry lists synonyms from other programs, and the advice for them.
const GUESSES: [(&str, &str); 22] = [
    (
        "status stats show list ls ps watch monitor",
        "did you mean sizegate top?",
    ),
    ("health healthcheck doctor", "did you mean sizegate verify?"),
    ("dump export", "did you mean sizegate snapshot?"),
    ("diff preview", "did you mean sizegate plan?"),
    (
        "reload apply",
        "send SIGHUP to reload the limits file and the TLS files: kill -HUP PID",
    ),
    (
        "stop quit shutdown restart",
        "use your service manager, or stop sizegate with SIGTERM: kill PID",
    ),
    (
        "start run serve",
        "sizegate starts with only --listen and --upstream",
    ),
    ("validate test configtest t", "did you mean --check?"),
    (
        "config conf config-file configuration rules c f",
        "did you mean --limits-file? It holds the limits; all other settings are flags",
    ),
    ("verbose v vv vvv", "did you mean --log-level debug?"),
    (
        "logs",
        "the log is on standard error; try journalctl -u sizegate, or kubectl logs",
    ),
    ("json", "did you mean --log-format json?"),
    (
        "kick ban block deny blacklist blocklist denylist",
        "did you mean --deny? Add a line such as --deny client:meter7 to the limits file, and send SIGHUP",
    ),
    ("rule", "did you mean --limit?"),
    ("rate-limit throttle", "did you mean --rate?"),
    ("why running", "did you mean sizegate explain --running?"),
    (
        "debug",
        "did you mean --log-level debug? For one client, use --debug-for",
    ),
    ("quiet silent q", "did you mean --log-level error?"),
    ("port bind p l", "did you mean --listen?"),
    ("broker backend target host", "did you mean --upstream?"),
    ("metrics metrics-port prometheus", "did you mean --admin?"),
    (
        "web web-ui ui gui dashboard page",
        "did you mean --live? It serves the facts of sizegate top as a page",
    ),
];
