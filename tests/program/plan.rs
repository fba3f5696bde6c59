//! `sizegate plan` as a command. Its verdicts have a property test beside the code.

use std::fs;

use data_encoding::BASE64URL_NOPAD;
use serde_json::Value;

use crate::snapshot::{printed, run, save_snapshot, send};
use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{Conversation, program};

#[test]
fn the_exit_code_stops_a_file_that_is_faulty_untried_or_too_strict() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, file) = (folder.path(), folder.path().join("new"));
    let node = Conversation::start(&["--max-message-size=1Mi"]);
    let listen = node.sidecar.listen().to_string();
    let expect = |limits: &str, code, expected: &str| {
        fs::write(&file, limits).unwrap();
        save_snapshot(&node, &folder.join("node"));
        fs::copy(folder.join("node"), folder.join("=")).unwrap();
        for words in [
            &["new", &listen][..],
            &["--from", "=", "new"],
            &["-", &listen],
            &["-", "--from", "node"],
        ] {
            let stdin = fs::File::open(&file).unwrap();
            let output = program()
                .current_dir(folder)
                .arg("plan")
                .args(words)
                .stdin(stdin)
                .output()
                .unwrap();
            let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            assert!(
                output.status.code() == Some(code) && text.contains(expected),
                "{limits}: {text}"
            );
        }
    };
    expect("", 1, "No messages were seen");
    send(&node, "cam", 500_000);
    let suggestion = printed(folder, &["suggest", &listen]);
    assert!(
        suggestion.contains("\n--max-message-size 1Mi"),
        "{suggestion}"
    );
    expect(&suggestion, 0, "would still pass");
    send(&node, "backup", 2_000_000);
    expect(
        "--limit client:cam=100Ki",
        2,
        "488.3Ki  1Mi  100Ki  cam   files/a  --limit client:cam=100Ki",
    );
    expect(
        "--limit client:cam=499999\n--dry-run",
        2,
        "as if they were enforced",
    );
    expect("--limit client:cam=500000", 0, "NEAR THE LIMIT");
    expect("--limit client:backup=8Mi", 0, "NEWLY PERMITTED");
    expect(
        "--limit client:kam=1Ki",
        0,
        "NOTHING SEEN\nRULE\n--limit client:kam=1Ki",
    );
    expect(
        "\n--max-message-size 2Mi",
        78,
        "line 2: --max-message-size is also on the command line",
    );
    assert_eq!(
        run(folder, &["plan", "-", "--from", "-"]).status.code(),
        Some(64)
    );
}

#[test]
fn each_node_is_judged_by_its_own_limits_of_today() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let nodes = [
        ("lenient", "--dry-run"),
        ("strict", "--max-message-size=1Ki"),
    ];
    let _running = nodes.map(|(name, flag)| {
        let node = Conversation::start(&[flag]);
        send(&node, name, 5_000);
        save_snapshot(&node, &folder.join(name));
        node
    });
    fs::write(folder.join("new"), "--limit address:files/#=2Ki").unwrap();
    let output = run(
        folder,
        &["plan", "new", "--json", "--from", "lenient", "strict"],
    );
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let refused = report["newly_refused"].as_array().unwrap().iter();
    assert_eq!(
        Vec::from_iter(refused.map(|row| &row["client"])),
        ["lenient"]
    );
}

#[test]
fn strict_also_stops_a_file_that_is_doubtful_empty_or_without_a_default() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, default) = (folder.path(), "--max-message-size 1Mi\n");
    fs::write(folder.join("limits"), default).unwrap();
    let node = Conversation::start(&[&format!(
        "--limits-file={}",
        folder.join("limits").display()
    )]);
    send(&node, "cam", 500);
    save_snapshot(&node, &folder.join("node"));
    for (file, verdict, strict) in [
        (default.to_owned(), "pass", 0),
        (format!("{default}--limit address:other=100"), "pass", 2),
        (format!("{default}--mqtt-size payload"), "unknown", 2),
        (format!("{default}--dry-run"), "pass", 2),
        ("--limit user:a=1Mi".to_owned(), "pass", 2),
        (String::new(), "pass", 2),
    ] {
        fs::write(folder.join("new"), &file).unwrap();
        let json = run(folder, &["plan", "--from", "node", "new", "--json"]).stdout;
        let report: Value = serde_json::from_slice(&json).unwrap();
        assert_eq!(report["verdict"], verdict, "{file}");
        assert_eq!(report["changes"][0].is_null(), file == default);
        let output = run(
            folder,
            &[
                "plan",
                "--since=30d",
                "--strict",
                "--from",
                "node",
                "node",
                "new",
            ],
        );
        assert_eq!(output.status.code(), Some(strict), "{file}");
    }
    let misspelt = run(folder, &["paln"]).stderr;
    assert!(String::from_utf8_lossy(&misspelt).contains("did you mean sizegate plan?"));
}

#[test]
fn a_rule_for_any_name_of_a_login_stops_the_file_if_the_gate_would_apply_it() {
    let parts = [r#"{"alg":"HS256"}"#, r#"{"sub":"bob"}"#, "signature"];
    let token = parts.map(|it| BASE64URL_NOPAD.encode(it.as_bytes()));
    let token = token.join(".");
    let folder = tempfile::tempdir().unwrap();
    let (folder, file) = (folder.path(), folder.path().join("new"));

    for (user, password, selector) in [
        (None, &*token, "user:bob"),
        (Some("alice"), &token, "user:bob"),
        (Some("alice"), &token, "user:alice"),
        (Some("shop:alice"), &token, "vhost:shop,user:bob"),
        (Some("shop:bob"), "secret", "vhost:shop,user:bob"),
    ] {
        fs::write(&file, "").unwrap();
        let flag = format!("--limits-file={}", file.display());
        let node = Conversation::start(&["--max-message-size=1Mi", &flag]);
        let (mut client, _broker) = node.client_with(&Connect {
            user,
            password: Some(password),
            ..Connect::new(Version::V5, "cam")
        });
        let message = sized_publish(Version::V5, 0, "files/a", 20_000);
        client.send(&message);
        (node.sidecar).metric_becomes("sizegate_messages_total", &[], 1.0);
        save_snapshot(&node, &folder.join("node"));

        for line in [
            format!("--deny {selector}"),
            format!("--limit {selector}=1Ki"),
        ] {
            fs::write(&file, &line).unwrap();
            let output = run(folder, &["plan", "new", "--from", "node"]);
            assert_eq!(output.status.code(), Some(2), "{user:?} {line} {output:?}");
        }

        node.sidecar.signal("HUP");
        (node.sidecar).metric_becomes("sizegate_limits_reloads_total", &[], 1.0);
        client.send(&message);
        (node.sidecar).metric_becomes("sizegate_messages_denied_total", &[], 1.0);
    }
}

#[test]
fn no_alias_in_a_snapshot_reveals_a_key() {
    let secret = "A1b2C3d4E5f6G7h8I9j0K1l2";
    let parts = [
        r#"{"alg":"HS256"}"#,
        &format!(r#"{{"sub":"{secret}"}}"#),
        "signature",
    ];
    let token = parts
        .map(|it| BASE64URL_NOPAD.encode(it.as_bytes()))
        .join(".");
    for (user, password) in [
        (format!("shop:{secret}"), None),
        (format!("{}:{secret}", "x".repeat(300)), Some("password")),
        ("alice".to_owned(), Some(&*token)),
    ] {
        let node = Conversation::start(&["--max-message-size=1Mi"]);
        let (mut client, _broker) = node.client_with(&Connect {
            user: Some(&user),
            password,
            ..Connect::new(Version::V5, "cam")
        });
        client.send(sized_publish(Version::V5, 0, "files/a", 20_000));
        (node.sidecar).metric_becomes("sizegate_messages_total", &[], 1.0);

        let listen = node.sidecar.listen().to_string();
        let snapshot = printed(".".as_ref(), &["snapshot", &listen]);
        assert!(
            snapshot.contains("files/a") && !snapshot.contains(secret),
            "{user}"
        );
    }
}
