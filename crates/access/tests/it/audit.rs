//! The audit policy.

use skep_access::{
    Attributes,
    audit::{Level, Policy},
};
use skep_api::Kind;

use crate::{in_shop, user};

fn policy(rules: &str) -> Result<Policy, String> {
    format!("\u{feff}apiVersion: audit.k8s.io/v1\r\nkind: Policy\r\nrules: {rules}").parse()
}

#[test]
fn the_first_matching_rule_decides_and_secrets_stay_at_metadata() {
    let rules = "[{level: None, verbs: [watch]}, {level: Request, resources: [{group: apps}]}, {level: RequestResponse, namespaces: [shop]}]";
    let policy = policy(rules).unwrap();
    for (request, level) in [
        (in_shop("watch", Kind::Deployment), Level::None),
        (in_shop("patch", Kind::Deployment), Level::Request),
        (in_shop("patch", Kind::Pod), Level::RequestResponse),
        (in_shop("patch", Kind::Secret), Level::Metadata),
        (
            in_shop("create", Kind::ServiceAccount).subresource("token"),
            Level::Metadata,
        ),
        (Attributes::path("get", "/metrics"), Level::None),
    ] {
        assert_eq!(policy.level(&user(), &request), level, "{request}");
    }
}

#[test]
fn a_misspelt_rule_is_refused_by_its_number() {
    let error = policy("[{level: None}, {level: None, user: [robot]}]").unwrap_err();
    assert!(error.starts_with("rules[1]: unknown field `user`"), "{error}");
}
