//! Callers of `Policy::explain`, as they could be written against each release.

use std::sync::Arc;

use gate::policy::{
    AddressSyntax, ByteSize, Direction, Explanation, Identity, Limit, Policy, PolicySpec, Question,
};

/// With 458c18b, an explanation could outlive its policy.
fn without_policy<'a>(spec: &'a PolicySpec, question: &Question<'_>) -> Explanation<'a> {
    Arc::new(compile(spec)).explain(spec, question)
}

/// With 9290d24, it borrowed from the policy too.
fn with_policy<'a>(
    policy: &'a Arc<Policy>,
    spec: &'a PolicySpec,
    question: &Question<'_>,
) -> Explanation<'a> {
    policy.explain(spec, question)
}

fn compile(spec: &PolicySpec) -> Policy {
    Policy::compile(spec).with_management_size(ByteSize(9000))
}

#[test]
fn callers_of_each_release_get_the_same_explanation() {
    let limit = Limit::new(ByteSize(2000), "--max-message-size");
    let spec = PolicySpec::new(limit.clone(), limit);
    let policy = Arc::new(compile(&spec));
    for (address, size) in [("orders", 2000), ("/management", 9000)] {
        let question = Question {
            who: Identity::default(),
            known_as: None,
            direction: Direction::ToBroker,
            address: Some(address),
            syntax: AddressSyntax::Node,
        };
        assert_eq!(without_policy(&spec, &question).limit.size.0, size);
        assert_eq!(with_policy(&policy, &spec, &question).limit.size.0, size);
    }
}
