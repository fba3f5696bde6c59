//! The advice in the log. Each protocol tests which refusal gets it.

use crate::contract::Remedy;

#[test]
fn a_remedy_names_what_to_change() {
    for (remedy, advice) in [
        (Remedy::CountBody, "--amqp-size body would forward"),
        (Remedy::StopResending, "do not resend after the code 311"),
        (Remedy::ExemptMirror, "--limit user:alice=0 would exempt"),
    ] {
        let hint = remedy.hint("user:alice");
        assert!(hint.contains(advice), "{hint}");
    }
}
