//! Rules without effect cause a warning, and working rules cause none.

/// The warnings for some flags. A word without dashes is a `--limit` without its size.
fn warnings(words: &str) -> Vec<String> {
    let flag = |word: &str| {
        if word.starts_with("--") {
            word.to_owned()
        } else {
            format!("--limit={word}=1Ki")
        }
    };
    let flags = format!("--listen=:1884 --upstream=broker:1883 {words}");
    let (line, faults) = crate::settings::cli::read(flags.split(' ').map(flag).map(Into::into));
    assert_eq!(faults, [""; 0]);
    match super::Config::new(&line) {
        Ok(setup) => Vec::from_iter(setup.declaration.warnings.iter().map(ToString::to_string)),
        Err(problems) => Vec::from_iter(problems.0.iter().map(|it| format!("error: {it}"))),
    }
}

#[test]
fn a_rule_without_effect_is_quoted_with_the_remedy() {
    for (words, remedy) in [
        ("address:d/# address:d/+/image", "put this rule before it"),
        ("address:d/* address:d/*/image", "put this rule before it"),
        ("address:x/a.# address:x/a.*.b", "by --limit address:x/a.#"),
        ("address:q address:/queues/q", "remove one"),
        ("user:a* user:a*b", "by --limit user:a*="),
        ("vhost:# vhost:*.a", "shadowed"),
        ("peer:10.0.0.0/8 peer:::ffff:10.0.0.0/104", "shadowed"),
        (
            "peer:10.0.0.0/9 peer:10.128.0.0/9 peer:10.0.0.0/8",
            "never applies:",
        ),
        (
            "peer:0.0.0.0/1 peer:128.0.0.0/1 user:a",
            "never applies to IPv4",
        ),
        ("peer:0.0.0.0/0 peer:::/0 address:a", "never applies:"),
        ("client:* user:a", "only to clients without a client id"),
        ("user:* vhost:a", "only to clients without a user name"),
        ("address:# user:bob", "add its selectors"),
        ("--group=*/g=a,b user:a user:b group:*/g", "higher rank"),
        ("--group=*/g=a group:*/g,user:b", "not in the group"),
        ("address:a#", "write address:a*"),
        ("address:a/#/b", "write address:a/*/b"),
        ("address:a*/#", "write address:a*/*"),
        ("address:^a\\..*", "write a.*"),
        ("address:d/%u/#", "write address:d/+/#"),
        ("address:$queue/a", "write address:a"),
        (
            "address:$queue/team/jobs/#",
            "address:team/jobs/# for EMQX 5, or address:jobs/# if team names a queue of EMQX 6",
        ),
        ("address:$stream/team/jobs/#", "write address:jobs/#"),
        ("address:orders.*", "write address:orders.+"),
        ("address:/topic/#", "all AMQP messages to amq.topic"),
        ("address:/topic/*", "also matches the MQTT topics *"),
        ("--protocol=mqtt address:/topic/a", "the MQTT topics a"),
        ("address:/exchanges/a*", "write address:a*/*"),
        ("address:cam?/image", "write *"),
        ("address:a.>.b", "write *"),
        ("user:cam[0-9]", "write *"),
        ("user:a?b", "write a*b"),
        ("user:a|b", "a rule for each"),
        ("--mqtt-vhost=username user:v:a", "write vhost:v,user:a"),
        ("client:cam-#", "write cam-*"),
        ("user:\"bob\"", "write bob"),
        ("user:a;address:b", "comma"),
        ("user:cam&address:a/b", "comma"),
        ("user:cam&&client:c", "comma"),
        ("user:cam+client:c", "comma"),
        ("client:a;client:b", "a rule for each"),
        ("user:a,client:b&user:c", "a rule for each"),
        ("user:mu\u{308}ller", "combining accent (U+0308)"),
        (
            "vhost:/shop",
            "write shop for the vhost in amqp://host/shop, or %2Fshop",
        ),
        ("user:/CN=a/O=b", "write CN=a"),
        ("user:CN=a", "--tls-client-ca"),
        ("vhost:+.a", "write vhost:*.a"),
        (
            "--protocol=mqtt --mqtt-vhost=none vhost:a",
            "remove --mqtt-vhost none",
        ),
        (
            "--protocol=mqtt --mqtt-vhost=none --group=a/g=b group:a/g",
            "remove --mqtt-vhost none",
        ),
        ("--protocol=mqtt address:/queues/q", "AMQP address"),
        ("--protocol=amqp091 address:queue://q", "write address:q"),
    ] {
        let (found, rule) = (warnings(words), words.rsplit(' ').next().unwrap());
        let quote = format!("warning: --limit {rule}=1Ki: ");
        assert!(
            matches!(&found[..], [it] if it.starts_with(&quote) && it.contains(remedy)),
            "{words}: {found:?}"
        );
    }
    assert!(warnings("--group=*/g=user:a")[0].starts_with("warning: --group */g=user:a: "));
}

#[test]
fn working_rules_cause_no_warning() {
    for words in [
        "address:backup/* address:b/# address:x/a.# address:amq.topic/a.# address:x address:#",
        "address:d/+/image address:d/+ address:d/# address:d/1/image",
        "address:orders.+ address:/jobs.* address:*.eu address:/topic/a.# user:auth0|12",
        "--protocol=mqtt address:/topic/# address:orders.*",
        "--rate=user:a=100B/s --rate=user:b=1M/s --rate=user:c=0/s --linger=1m --local-user=guest",
        "address:d/+/# address:d/#",
        "user:R&D user:müller vhost:%2Fshop --group=//g=a --group=%2Fshop/g=a",
        "--limit=address:debug=16 --limit=user:a=64B --limit=user:b=0 --max-message-size=1000",
        "address:/q address:q address:c++ address:queue://r",
        "address:# address:$SYS/#",
        "user:* user:a* user:a client:a* vhost:a,user:*",
        "user:* client:* vhost:* vhost:#",
        "vhost:* vhost:# vhost:/ vhost:/,client:*",
        "peer:::/0 peer:0.0.0.0/1 peer:192.0.0.0/2 user:a",
        "--live=127.0.0.1:80 --rate=10MB/s --rate=user:a=1MiB/s --rate=user:b=1Mbyte/s",
        "peer:10.0.0.0/8 peer:10.255.0.0/16",
        "--group=*/g=a,b user:a group:*/g group:*/g,user:*,client:c",
        "--protocol=mqtt vhost:/ address:d/* address:amq.topic/a.#",
        "--protocol=mqtt --mqtt-vhost=username vhost:a",
    ] {
        assert_eq!(warnings(words), [""; 0], "{words}");
    }
}

#[test]
fn a_catch_all_for_all_addresses_shadows_each_kind_of_rule() {
    for (flag, wide, own, remedy) in [
        ("--limit", "=1Ki", "=0", "default --max-message-size 1Ki,"),
        (
            "--receive-limit",
            "=1Ki",
            "=0",
            "default --max-receive-size 1Ki,",
        ),
        ("--rate", "=20msg/s", "=0", "default --rate 20msg/s,"),
        ("--rate", "=1Mi/s", "=9Mi/s", "default --rate 1Mi/s,"),
        ("--connections", "=2", "=9", "default --connections 2,"),
        (
            "--on-oversize-for",
            "=close",
            "=reject",
            "default --on-oversize close,",
        ),
        ("--no-advertise-to", "", "", "narrow it"),
    ] {
        let found = warnings(&format!(
            "--protocol=mqtt {flag}=peer:0.0.0.0/0{wide} {flag}=user:backup{own}"
        ));
        let start = format!("warning: {flag} user:backup{own}: ");
        let parts = [&start, "never applies to IPv4 clients", remedy];
        assert!(
            matches!(&found[..], [it] if parts.iter().all(|part| it.contains(part))),
            "{found:?}"
        );
    }
}

#[test]
fn a_rule_that_detaches_is_quoted_if_there_is_a_receive_limit() {
    let rules = "--on-oversize-for=user:a=reject --on-oversize-for=user:b=detach";
    let found = warnings(&format!("--max-receive-size=1Mi {rules}"));
    let start = "warning: --on-oversize-for user:b=detach: with a receive limit";
    assert!(found.iter().any(|it| it.starts_with(start)), "{found:?}");
}

#[test]
fn only_a_certain_mistake_is_an_error() {
    for (flag, is_error) in [
        ("--linger=1M", true),
        ("--local-user=a,b", true),
        ("--local-user=a*", false),
        (
            "--on-oversize-for=user:a=close --on-oversize-for=user:a=reject",
            true,
        ),
        (
            "--on-oversize-for=user:a=close --on-oversize-for=user:a=close",
            false,
        ),
        ("--limit=client:*=1Ki --limit=user:a=2Ki", false),
    ] {
        assert_eq!(warnings(flag)[0].starts_with("error: "), is_error, "{flag}");
    }
}

#[test]
fn an_ambiguous_value_is_named_with_its_remedy() {
    for (flag, remedy) in [
        ("--rate=user:*=100/s", "100B/s for bytes or 100msg/s"),
        ("--rate=10Mb/s", "10MB/s for bytes or 1250000B/s for bits"),
        (
            "--rate=user:a=8Kib/1m",
            "8KiB/1m for bytes or 1024B/1m for bits",
        ),
        ("--live=:8080", "use --live 127.0.0.1:8080"),
        ("--live=[::]:8080", "without a login"),
        ("--live=192.0.2.1:8080", "without a login"),
        ("--reload-interval=1M", "1m for minutes"),
        ("--linger=2M", "2month for months"),
        ("--local-user=guest,admin", "one exact name"),
        ("--local-user=user:guest", "one exact name"),
        ("--no-advertise-to=user:a#", "write a*"),
        ("--on-oversize-for=user:a#=close", "write a*"),
        (
            "--on-oversize-for=user:a=close --on-oversize-for=user:a=reject",
            "remove one",
        ),
        ("--no-advertise-to=user:a=1Mi", "remove it"),
        ("--deny=user:BOB=0", "remove it"),
        ("--deny=user:BOB=none", "remove it"),
        ("--deny=user:a=10msg/s", "remove it"),
        ("--deny=user:a=1Mi/s", "remove it"),
        ("--deny=client:DVES_3C71BF=10msg/s", "`=10msg/s` is read"),
        ("--deny=client:CN=0", "`=0` is read"),
        ("--deny=client:DVES_3C71BF=5", "`=5` is read"),
        ("--deny=user:BOB=1Mi", "`=1Mi` is read"),
        ("--deny=client:meter7=1h", "no size, rate or duration"),
        ("--deny=client:a=30min,user:b", "`=30min` is read"),
        ("--deny=vhost:shop=close", "`=close` is read"),
        (
            "--deny=client:meter\u{2011}7",
            "(U+2011); write client:meter-7",
        ),
        ("--limit=address:a\u{2013}b=1Ki", "write address:a-b"),
        ("--rate=user:a\u{200B}b=1Ki/s", "write user:ab"),
        ("--deny=client:10.8.3.17", "write peer:10.8.3.17"),
        ("--deny=user:10.8.3.17:51234", "write peer:10.8.3.17"),
        ("--deny=client:10.8.0.0/16", "write peer:10.8.0.0/16"),
        ("--debug-for=client:fd00::7", "write peer:fd00::7"),
        ("--connections=client:10.8.3.*=1", "write peer:NETWORK"),
        ("--group=*/g=CN=a,O=b", "each attribute"),
        ("--group=*/g=a;b", "comma"),
    ] {
        let found = warnings(flag);
        assert!(
            matches!(&found[..], [it] if it.contains(remedy)),
            "{flag}: {found:?}"
        );
    }
    let names = "user:CN=7 client:DEV=42 client:site=12/dev7 client:YWI= client:v1.2.3";
    let names = Vec::from_iter(names.split(' ').map(|name| format!("--deny={name}")));
    let names = warnings(&names.join(" "));
    assert!(!names.concat().contains("peer:"), "{names:?}");
    assert!(!names.concat().contains("remove it"), "{names:?}");
}

#[test]
fn a_quota_that_looks_like_a_further_limit_names_the_one_that_it_lifts() {
    for (lifted, winner) in [
        (
            "--connections=vhost:shop=3",
            "--connections=vhost:shop,user:*=2",
        ),
        ("--connections=vhost:*=3", "--connections=user:*=20"),
        ("--connections=vhost:shop=3", "--connections=user:bob=1"),
        ("--connections=user:*=3", "--connections=peer:10.0.0.0/8=50"),
        ("--rate=group:*/g=1Mi/s", "--rate=user:a=1Mi/m"),
        ("--rate=user:*=9msg/s", "--rate=client:cam*=1msg/s"),
    ] {
        let found = warnings(&format!("--group=*/g=a,b {lifted} {winner}"));
        let [lifted, winner] = [lifted, winner].map(|it| it.replacen('=', " ", 1));
        let start = format!("warning: {lifted}: does not count the clients that match {winner},");
        assert!(
            matches!(&found[..], [it] if it.starts_with(&start)),
            "{found:?}"
        );
    }
    for exceptions in [
        "--connections=user:*=2 --connections=user:bob=1 --connections=vhost:a,user:*=1",
        "--connections=vhost:shop=3 --connections=user:admin*=none --connections=user:bob=9",
        "--connections=vhost:shop=3 --connections=vhost:lab,user:*=2",
        "--connections=9 --connections=user:*=2 --rate=9msg/s --rate=1Mi/s --rate=client:*=1msg/s",
        "--group=*/g=a --connections=group:*/g=3 --connections=user:x*=2",
        "--rate=vhost:shop=1Mi/s --rate=user:*=1msg/s --connections=client:*=1",
    ] {
        assert_eq!(warnings(exceptions), [""; 0], "{exceptions}");
    }
}

#[test]
fn a_connect_timeout_that_a_repeated_syn_would_miss_causes_a_warning() {
    for (timeout, expected) in [("500ms", 1), ("1s", 1), ("1500ms", 1), ("2s", 0)] {
        let found = warnings(&format!("--connect-timeout={timeout}"));
        let own = found.iter().filter(|it| it.contains("--connect-timeout"));
        assert_eq!(own.count(), expected, "{timeout}: {found:?}");
    }
}

#[test]
fn a_small_limit_without_a_unit_fails_a_strict_check_and_a_slash_before_a_vhost_does_not() {
    for (flag, hint, strict_code) in [
        ("--limit user:backup=64", "64Ki or 64Mi, or 64B", 78),
        ("--max-message-size 256", "256 means bytes", 78),
        ("--group /shop/devs=a", "or %2Fshop", 0),
        ("--deny user:a,vhost:/shop", "or %2Fshop", 0),
    ] {
        let (code, text) = super::input::check(flag);
        assert!(code == 0 && text.contains(hint), "{text}");
        let strict = super::input::output(&format!("--check --strict {flag}"));
        assert_eq!(strict.0, strict_code, "{flag}");
    }
}
