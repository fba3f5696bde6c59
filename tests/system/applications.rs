//! An application under a mode of its own. The yardstick has the applications under the default mode.

use serde_json::json;

use crate::support::{RabbitMq, Release, Running, Sidecar};

#[test]
fn celery_without_confirms_raises_under_a_rule_for_its_user() {
    let flags = [
        "--max-message-size=20000",
        "--on-oversize-for=user:guest=detach",
    ];
    let sidecar = Sidecar::start(RabbitMq::shared(Release::V4).address, &flags);
    let arguments = [&sidecar.listen().to_string(), "celery-plain", "30000"];
    let seen = Running::client("celery_sender.py", &arguments).json();
    let error = seen["error"].as_str().unwrap_or_default();
    assert!(
        error.ends_with("20000, set by --max-message-size"),
        "{seen}"
    );
    assert_eq!(seen["call"], "later");
    assert_eq!(seen["tasks"], json!(["first", "last"]));
}
