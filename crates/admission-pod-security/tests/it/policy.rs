//! Labels, defaults, exemptions and hardening.

use expect_test::expect;
use serde_json::json;
use skep_admission_pod_security::{Policy, harden, ineffective_labels};
use skep_api::validate;
use skep_test_kit::namespace;

use crate::{object, pod, standard, state};

const ENFORCE: &str = "pod-security.kubernetes.io/enforce";

#[test]
fn exemptions_win_over_labels_and_labels_over_defaults() {
    let state = state([
        object(json!({
            "apiVersion": "skep.io/v1", "kind": "PodSecurityConfiguration", "metadata": { "name": "default" },
            "spec": { "enforce": "baseline", "enforceVersion": "v1.30", "harden": true,
                      "exemptions": { "namespaces": ["tools"], "usernames": ["operator"] } },
        })),
        namespace("tools").label(ENFORCE, "restricted").object(),
        namespace("open")
            .label(ENFORCE, "privileged")
            .label("skep.io/harden", "false")
            .object(),
        namespace("garbled")
            .label(ENFORCE, "strict")
            .label(&format!("{ENFORCE}-version"), "1.2")
            .object(),
    ]);
    for (namespace, user, enforce, harden) in [
        ("default", Some("deployer"), "baseline:v1.30", true),
        ("default", Some("operator"), "privileged", false),
        ("tools", None, "privileged", false),
        ("open", None, "privileged:v1.30", false),
        ("garbled", None, "restricted", true),
    ] {
        let policy = Policy::of(&state, namespace, user);
        assert_eq!(
            (policy.enforce, policy.harden),
            (standard(enforce), harden),
            "{namespace}"
        );
    }
}

#[test]
fn mistyped_labels_are_named() {
    let mistyped = namespace("a")
        .label(&format!("{ENFORCE}d"), "baseline")
        .label(&format!("{ENFORCE}-version"), "1.30")
        .label("skep.io/harden", "yes");
    expect![[r#"
        metadata.labels[pod-security.kubernetes.io/enforce-version]: `1.30` is not a version: write latest, or one such as v1.30; latest applies
        metadata.labels[pod-security.kubernetes.io/enforced]: has no effect: the modes are enforce, warn and audit
        metadata.labels[skep.io/harden]: `yes` has no effect: write "true", "strict" or "false""#]].assert_eq(&ineffective_labels(&state([]), &mistyped.build()).join("\n"));
}

#[test]
fn hardening_fills_in_the_four_fields_that_a_plain_pod_lacks() {
    let mut plain = pod(
        &json!({ "initContainers": [{ "name": "a", "image": "a:1" }], "containers": [{ "name": "b", "image": "a:1" }] }),
    );
    assert_eq!(standard("restricted").violations(&plain.spec).count(), 4);
    harden(&mut plain);
    assert_eq!(standard("restricted").explain(&plain.spec), None);
    let once = plain.clone();
    harden(&mut plain);
    assert_eq!(plain, once);
}

#[test]
fn hardening_contradicts_no_stated_field() {
    for context in [
        json!({ "privileged": true }),
        json!({ "runAsUser": 0 }),
        json!({ "runAsNonRoot": false }),
        json!({ "allowPrivilegeEscalation": true }),
        json!({ "capabilities": { "add": ["SYS_ADMIN"] } }),
    ] {
        let mut stated =
            pod(&json!({ "containers": [{ "name": "a", "image": "a:1", "securityContext": context }] }));
        harden(&mut stated);
        assert!(!standard("restricted").allows(&stated.spec), "{context}");
        assert_eq!(validate::object(&stated.into()), []);
    }
}
