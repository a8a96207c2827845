//! The audit log of both protocols.

use std::fs;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::Value;
use skep_tests::eventually;

use super::{SOON, Site};

#[test]
fn the_log_has_users_results_and_documents_but_no_secrets() {
    let directory = tempfile::tempdir().unwrap();
    let log = directory.path().join("audit.log");
    let policy = directory.path().join("policy.yaml");
    fs::write(
        &policy,
        "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: RequestResponse}]}",
    )
    .unwrap();
    let site = Site::start(&[
        "--audit-log-path",
        log.to_str().unwrap(),
        "--audit-policy-file",
        policy.to_str().unwrap(),
    ]);
    let admin = site.0.config();
    site.decision(
        &admin,
        "create secret generic password --from-literal key=confidential --dry-run=server",
    );
    site.decision(
        &admin,
        "create configmap settings --from-literal key=public --dry-run=server",
    );
    site.decision(&site.with_token("stranger", "confidential"), "get pods");
    site.decision(&admin, "get node last --as reader");
    let text = eventually("the last events are written", SOON, || {
        fs::read_to_string(&log)
            .ok()
            .filter(|text| text.matches(r#""name":"last""#).count() == 2 && text.ends_with('\n'))
    });
    assert!(!text.contains("confidential") && !text.contains(&STANDARD.encode("confidential")));
    let events: Vec<Value> = text
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let of = |resource: &str, pointer: &str| {
        let about = events
            .iter()
            .filter(|event| event["objectRef"]["resource"] == resource);
        Vec::from_iter(about.filter_map(|event| event.pointer(pointer).cloned()))
    };
    assert_eq!(of("secrets", "/level"), ["Metadata"; 2]);
    assert_eq!(of("configmaps", "/requestObject/data/key"), ["public"; 2]);
    assert_eq!(of("configmaps", "/responseObject/data/key"), ["public"; 2]);
    assert_eq!(of("nodes", "/user/username"), ["admin"; 2]);
    assert_eq!(of("nodes", "/impersonatedUser/username"), ["reader"; 2]);
    assert_eq!(of("nodes", "/responseStatus/code"), [403; 2]);
    assert!(events.iter().any(|event| event["responseStatus"]["code"] == 401));
}
