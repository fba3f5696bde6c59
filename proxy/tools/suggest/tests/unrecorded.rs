//! A rule may match a name that no note has, such as a routing key in the header CC.

use super::*;

const AUDIT: &str = "--max-message-size 1Mi\n--limit address:/audit=64Mi\n";

#[test]
fn a_rule_stays_above_a_passed_message_with_unrecorded_keys() {
    let messages = [
        message("clerk", "/audit", 300_000),
        message("shop", "/orders CC /audit", 5_000_000),
    ];
    let (suggested, oversized) = Site::new(AUDIT, Name).suggest(&messages);
    assert_eq!(oversized, []);
    assert_eq!(Site::new(&suggested.file, Name).run(&messages).1, []);
    assert!(
        rules(&suggested.file).contains(&"address:/audit=8Mi"),
        "{}",
        suggested.file
    );
}

#[test]
fn a_rule_that_may_refuse_a_message_by_an_unrecorded_key_gets_a_warning() {
    let warnings = |file: &str, address: &str| {
        let (suggested, _) = Site::new(file, Name).suggest(&[message("shop", address, 5_000_000)]);
        suggested.warnings.join("\n")
    };
    let doubt = "address:/audit may refuse 5000000 bytes to \"/orders\"";

    let tight = "--dry-run\n--limit address:/audit=64Ki\n";
    assert!(warnings(tight, "/orders CC /audit").contains(doubt));
    assert!(!warnings(tight, "/orders").contains(doubt));
    // The message has shown that it passes this rule.
    assert!(!warnings(tight, "/orders CC /other").contains(doubt));
}
