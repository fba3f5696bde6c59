//! Spaces, capitals and encodings that do not change what a line means.

use super::input::{check, output};
use crate::settings::cli::{flags, read};
use crate::settings::config::limits_file::settings_of;

/// Lines as people type them, and their usual form.
const LINES: [(&str, &str); 27] = [
    ("--limit user:Bob = 8Mi", "--limit user:Bob=8Mi"),
    ("--limit user:Bob =8Mi", "--limit user:Bob=8Mi"),
    ("--limit = user:Bob= 8 Mi", "--limit user:Bob=8Mi"),
    ("--limit =user:Bob=8Mi", "--limit user:Bob=8Mi"),
    ("--limit user:CN=Bob = 8Mi", "--limit user:CN=Bob=8Mi"),
    ("--limit client:YQ== = 8Mi", "--limit client:YQ===8Mi"),
    ("--rate client:m= 5msg/s", "--rate client:m=5msg/s"),
    ("--rate client:m7 = 5 msg/s", "--rate client:m7=5msg/s"),
    ("--rate = 5msg/s", "--rate 5msg/s"),
    ("--connections Peer:::1 = 5", "--connections peer:::1=5"),
    ("--group V/G = User:A,CN=b", "--group V/G=User:A,CN=b"),
    ("--max-message-size= 1Mi", "--max-message-size 1Mi"),
    ("--max-message-size =1Mi", "--max-message-size 1Mi"),
    ("--max_message_size = 1Mi", "--max-message-size 1Mi"),
    ("--MAX_RECEIVE_SIZE=None", "--max-receive-size none"),
    ("--max-control-size Auto", "--max-control-size auto"),
    ("--Dry_Run", "--dry-run"),
    ("--on-oversize Close", "--on-oversize close"),
    (
        "--mqtt-size Remaining_Length",
        "--mqtt-size remaining-length",
    ),
    ("--LIMIT User:Bob=8Mi", "--limit user:Bob=8Mi"),
    (
        "--limit VHOST:V,Address:A/B=NONE",
        "--limit vhost:V,address:A/B=none",
    ),
    ("--limit User:User:None=1M", "--limit user:User:None=1M"),
    ("--rate User:a=None", "--rate user:a=none"),
    ("--connections user:a=None", "--connections user:a=none"),
    (
        "--on-oversize-for User:Close = Close",
        "--on-oversize-for user:Close=close",
    ),
    ("--Deny Client:A=None", "--deny client:A=None"),
    ("--debug_for USER:a,CLIENT:B", "--debug-for user:a,client:B"),
];

#[test]
fn a_typed_line_has_the_report_and_the_digest_of_its_usual_form() {
    let digest = |line: &str| {
        let policy = settings_of(&[], Some(line.into())).unwrap().policy;
        policy.provenance().digest.clone()
    };
    for (typed, usual) in LINES {
        let expected = check(usual);
        assert_eq!(expected.0, 0, "{expected:?}");
        assert_eq!(check(format!("{typed} # why")), expected, "{typed}");
        assert_eq!(digest(typed), digest(usual), "{typed}");

        let [typed, usual] = [typed, usual].map(|line| output(&format!("--check {line}")));
        assert_eq!(typed, usual);
    }
}

#[test]
fn each_flag_and_each_word_of_the_help_may_have_capitals() {
    for flag in flags() {
        let name = format!("--{}", flag.name[2..].to_uppercase().replace('-', "_"));
        let choices = flag.value.unwrap_or_default().rsplit(']').next().unwrap();
        for word in choices.split('|') {
            let line = |words: [&str; 2]| {
                let words = words.into_iter().filter(|word| !word.is_empty());
                read(words.map(Into::into))
            };
            assert_eq!(line([&name, &word.to_uppercase()]), line([flag.name, word]));
        }
    }
}

#[test]
fn commands_and_listeners_are_read_in_the_same_way() {
    const PROXY: &str = "--check --upstream :2 --listen";
    for (typed, usual) in [
        ("TOP --HELP", "top --help"),
        ("Help Plan", "help plan"),
        ("HELP", "help"),
        ("Version", "version"),
        ("verify --Allow_Port = 0", "verify --allow-port 0"),
        ("suggest --SINCE =soon", "suggest --since soon"),
        (
            "plan --From= A.json B.json L",
            "plan --from A.json B.json L",
        ),
        ("suggest --Merge = Absent", "suggest --merge Absent"),
        ("top --FILTER = a b", "top --filter a b"),
        ("explain --deny client:YQ== help", "explain help"),
        (
            "explain --limit user:a=16 --local-user = user:a",
            "explain --limit user:a=16 user:a",
        ),
        (
            "Explain --LIMIT = User:Bob = 16 --connections user:Bob= 5 User:Bob",
            "explain --limit user:Bob=16 --connections user:Bob=5 user:Bob",
        ),
        (
            &format!("{PROXY} :1 --send-proxy-protocol :1 = V2"),
            &format!("{PROXY} :1 --send-proxy-protocol :1=v2"),
        ),
    ] {
        assert_eq!(output(typed), output(usual), "{typed}");
    }
    assert!(
        output(&format!("{PROXY} WS://:1"))
            .1
            .contains("ws://0.0.0.0:1")
    );
}

#[test]
fn a_value_that_looks_like_a_keyword_or_has_spaces_stays_as_it_is() {
    for (flag, value) in [
        ("--limit", "user:Bob = x = 8Mi"),
        ("--deny", "client:YQ=="),
        ("--local-user", "=Bob"),
        ("--local-user", "="),
        ("--local-user", "None"),
        ("--state-dir", "--Check"),
        ("--tls-cert", "=A = B"),
        ("--tls-cert", "File"),
    ] {
        let (line, faults) = read([flag, value, "--dry-run"].into_iter().map(Into::into));
        assert_eq!(faults, [""; 0]);
        assert_eq!(Vec::from_iter(line.values_of(flag)), [value]);
        assert!(line.flags.dry_run);
    }
}

#[test]
fn an_ambiguous_line_gets_one_error() {
    for (line, expected) in [
        ("--limit user:a = 1.5m", "milli"),
        ("--LIMIT user:CN = a = 1Mi", "may be part of a name"),
        ("--limit user:a= user:b=1Mi", "may be part of a name"),
        ("--deny client:a = b", "may be part of a name"),
        ("--group v/g=CN= a", "may be part of a name"),
        ("--limit user:a, client:b = 1Mi", "beside a comma"),
        ("--limit user:a =", "the size is empty"),
        (
            "--limit address: a/#=8Mi",
            "a space ends the value; write --limit 'address:a/#=8Mi'",
        ),
        ("--limit user :a = 8Mi", "write --limit user:a=8Mi"),
        (
            "--limit user:a client:b=8Mi",
            "write --limit user:a,client:b=8Mi",
        ),
        ("--limit user:Jo Doe=8Mi", "write --limit 'user:Jo Doe=8Mi'"),
        ("--deny client: m7", "write --deny client:m7"),
        ("--group g/n=a, b , c", "write --group g/n=a,b,c"),
        (
            "--max-message-size 1 000 000",
            "write --max-message-size 1000000",
        ),
        ("--rate user:a=1 000msg/s", "write --rate user:a=1000msg/s"),
    ] {
        for (code, text) in [check(line), output(&format!("--check {line}"))] {
            assert!(code != 0 && text.contains(expected), "{line}: {text}");
            assert_eq!(text.lines().count(), 1, "{text}");
        }
    }
    assert_eq!(output("--check --connections =0").0, 78);
}

#[test]
fn latin_1_is_ignored_in_a_comment_and_an_error_in_a_name() {
    let expected = check("--limit 'address:ä/#=1Mi'");
    let rule = "--limit 'address:ä/#=1Mi'".as_bytes();
    for (before, after) in [
        (&b"# Z\xE4hler\r"[..], &b""[..]),
        (b"  #Ren\xE9's \x85 --dry-run\n", b"\n#\xFF"),
        (b"", b" # gr\xF6\xDFer, it's\r\n"),
    ] {
        assert_eq!(check([before, rule, after].concat()), expected);
    }

    for line in [
        &b"--limit user:Ren\xE9=1Mi"[..],
        b"--deny 'client:a # \xE9'",
        b"--deny client:a#\xE9 # \xE9",
    ] {
        let (code, text) = check([b"# \xE9\r\n", line].concat());
        assert!(
            code == 78 && text.contains("line 2: expected UTF-8"),
            "{text}"
        );
    }
}

#[test]
fn a_name_may_have_a_replacement_character_beside_a_comment_in_latin_1() {
    let rule = "--limit client:m\u{FFFD}x=2Mi";
    let beside = check([b"# Z\xE4hler\n", rule.as_bytes()].concat());
    assert_eq!((beside.0, &beside), (0, &check(rule)));
}

#[test]
fn bytes_that_are_appended_to_a_comment_in_utf_16_are_an_error() {
    let text = "\u{FEFF}--max-message-size 1Ki\r\n# cameras";
    let file = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    assert_eq!(check(&file).0, 0);
    let (code, text) = check([&file[..], b"\n--dry-run\n"].concat());
    assert!(
        code == 78 && text.contains("line 2: expected UTF-8"),
        "{text}"
    );
}

#[test]
fn a_comment_of_another_format_gets_one_error() {
    for line in [
        &b"// the camera's limit"[..],
        b"  ;--limit user:a=1Mi",
        b"; Z\xE4hler",
        b"--limit user:a=1Mi // for a week",
    ] {
        let (code, text) = check(line);
        assert_eq!((code, text.lines().count()), (78, 1), "{text}");
        assert!(text.ends_with("use # instead"), "{text}");
    }
    assert_eq!(check("--group //devs=a").0, 0);
}
