//! Manifests written for Kubernetes are read in the same way.

use serde_json::{Value, json};
use skep_api::{
    Kind, Object,
    admit::{Validation, decode},
    merge::three_way,
    yaml,
};

/// The object of a manifest, and the warnings for its author.
fn admitted(manifest: &str) -> (Value, Vec<String>) {
    let mut documents = yaml::manifests(manifest).expect("it is YAML");
    let decoded =
        decode(documents.remove(0), Validation::Strict).unwrap_or_else(|errors| panic!("{errors:?}"));
    (decoded.object.to_value(), decoded.warnings)
}

fn refused(manifest: &str) -> Vec<String> {
    let mut documents = yaml::manifests(manifest).expect("it is YAML");
    let errors = decode(documents.remove(0), Validation::Strict).expect_err("it is wrong");
    errors.iter().map(ToString::to_string).collect()
}

fn pod(spec: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Pod\nmetadata: {{name: a}}\nspec:\n  containers: [{{name: web, image: 'a:1'}}]\n{spec}"
    )
}

fn container(fields: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Pod\nmetadata: {{name: a}}\nspec: {{containers: [{{name: web, image: 'a:1', {fields}}}]}}"
    )
}

#[test]
fn a_key_without_a_value_is_the_empty_text() {
    let (map, _) = admitted(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, labels: {x: }, annotations: {y: }}\ndata:\n  HTTP_PROXY:\n",
    );
    assert_eq!(map["data"], json!({ "HTTP_PROXY": "" }));
    assert_eq!(
        (
            &map["metadata"]["labels"]["x"],
            &map["metadata"]["annotations"]["y"]
        ),
        (&json!(""), &json!(""))
    );
    let (secret, _) =
        admitted("apiVersion: v1\nkind: Secret\nmetadata: {name: a}\ndata: {a: }\nstringData: {b: }");
    assert_eq!(secret["data"], json!({ "a": "", "b": "" }));
    let (pod, _) = admitted(&pod("  nodeSelector:\n    example.com/database:\n"));
    assert_eq!(pod["spec"]["nodeSelector"], json!({ "example.com/database": "" }));
    let (pod, _) = admitted(&container(
        "args: [a, ], command: [sh, ~], resources: {requests: {cpu: }}",
    ));
    let container = &pod["spec"]["containers"][0];
    assert_eq!(container["command"], json!(["sh", ""]));
    assert_eq!(container["resources"]["requests"], json!({ "cpu": "0" }));
}

#[test]
fn a_key_without_a_value_stays_when_the_manifest_is_applied_again() {
    let manifest = json!({ "metadata": { "name": "a" }, "data": { "HTTP_PROXY": null, "MODE": "live" } });
    let live =
        json!({ "metadata": { "name": "a" }, "data": { "HTTP_PROXY": "", "MODE": "live", "other": "1" } });
    let merged = three_way(Some(&manifest), &live, &manifest, Kind::ConfigMap);
    assert_eq!(merged["data"], live["data"]);
}

#[test]
fn a_volume_without_a_source_is_an_empty_directory() {
    for volumes in [
        "[{name: c}]",
        "[{name: c, emptyDir: }]",
        "[{name: c, hostPath: ~}]",
    ] {
        let (pod, _) = admitted(&pod(&format!("  volumes: {volumes}\n")));
        assert_eq!(
            pod["spec"]["volumes"],
            json!([{ "name": "c", "emptyDir": {} }]),
            "{volumes}"
        );
    }
}

#[test]
fn a_source_without_a_driver_is_stored_with_a_warning() {
    let (pod, reported) = admitted(&pod("  volumes: [{name: d, fc: {wwids: [a]}}]\n"));
    assert_eq!(
        pod["spec"]["volumes"],
        json!([{ "name": "d", "fc": { "wwids": ["a"] } }])
    );
    assert!(
        reported[0].contains("volumes[0].fc: skep has no such driver"),
        "{reported:?}"
    );
}

#[test]
fn a_source_that_is_dropped_does_not_become_an_empty_directory() {
    let manifest = pod("  volumes: [{name: d, floppy: {drive: a}}]\n");
    let document = yaml::manifests(&manifest).unwrap().remove(0);
    let errors = decode(document, Validation::Warn).unwrap_err();
    assert!(errors[0].message.starts_with("needs one of"), "{errors:?}");
}

#[test]
fn base64_may_be_broken_into_lines() {
    let data = "data:\n  password: |\n    c2VjcmV0\n  text: |\n    TG9yZW0g\n    aXBzdW0=\n";
    let (secret, _) = admitted(&format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: a}}\n{data}"
    ));
    assert_eq!(
        secret["data"],
        json!({ "password": "c2VjcmV0", "text": "TG9yZW0gaXBzdW0=" })
    );
    let binary = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a}}\n{}",
        data.replace("data", "binaryData")
    );
    assert_eq!(admitted(&binary).0["binaryData"]["text"], "TG9yZW0gaXBzdW0=");
}

#[test]
fn capabilities_are_known_in_any_case() {
    let (pod, _) = admitted(&container(
        "securityContext: {capabilities: {drop: [all], add: [net_admin, CAP_CHOWN]}}",
    ));
    let capabilities = &pod["spec"]["containers"][0]["securityContext"]["capabilities"];
    assert_eq!(
        capabilities,
        &json!({ "drop": ["all"], "add": ["net_admin", "CAP_CHOWN"] })
    );
}

#[test]
fn an_unknown_capability_is_a_warning() {
    let (_, reported) = admitted(&container(
        "securityContext: {capabilities: {drop: [everything]}}",
    ));
    assert!(reported[0].ends_with("is not a capability"), "{reported:?}");
}

#[test]
fn sys_admin_needs_privilege_escalation() {
    let errors = refused(&container(
        "securityContext: {allowPrivilegeEscalation: false, capabilities: {add: [CAP_SYS_ADMIN]}}",
    ));
    assert_eq!(errors.len(), 1, "{errors:?}");
}

#[test]
fn bounds_on_unknown_resources_are_accepted_and_named() {
    let hard = "{pods: '10', services: '5', services.nodeports: '0', count/robots: '4', requests.storage: 20Gi, count/jobs.batch: '1'}";
    let (quota, reported) = admitted(&format!(
        "apiVersion: v1\nkind: ResourceQuota\nmetadata: {{name: a}}\nspec: {{hard: {hard}}}"
    ));
    assert_eq!(quota["spec"]["hard"].as_object().unwrap().len(), 6);
    assert_eq!(reported.len(), 1);
    assert!(
        reported[0].contains("robots") && !reported[0].contains("storage"),
        "{reported:?}"
    );
}

#[test]
fn parts_of_a_byte_get_a_warning() {
    let (_, reported) = admitted(&container("resources: {limits: {memory: 512m}}"));
    assert!(
        reported[0].starts_with("spec.containers[0].resources.limits[memory]: 512m is a part of a byte"),
        "{reported:?}"
    );
    assert!(reported[0].ends_with("512Mi"), "{reported:?}");
    for (written, meant) in [
        ("512mb", "512Mi"),
        ("1g", "1Gi"),
        ("1.5GB", "1.5Gi"),
        ("64kib", "64Ki"),
    ] {
        let errors = refused(&container(&format!(
            "resources: {{limits: {{memory: {written}}}}}"
        )));
        assert!(errors[0].ends_with(&format!("write {meant}")), "{errors:?}");
    }
}

#[test]
fn all_fields_of_the_downward_api_are_known() {
    for field in ["spec.serviceAccountName", "status.hostIPs"] {
        admitted(&container(&format!(
            "env: [{{name: A, valueFrom: {{fieldRef: {{fieldPath: {field}}}}}}}]"
        )));
    }
}

#[test]
fn files_put_together_are_several_documents() {
    let text = "\u{feff}a: 1\n---\n\u{feff}b: 2\n";
    assert_eq!(
        yaml::manifests(text).unwrap(),
        [json!({ "a": 1 }), json!({ "b": 2 })]
    );
}

#[test]
fn text_from_elsewhere_is_recognized() {
    let reported = |text: &str| yaml::manifests(text).unwrap_err().to_string();
    let template = reported("a: 1\ntoken: {{ API_TOKEN }}\n");
    assert!(
        template.starts_with("document 1, line 2") && template.contains("`{{ API_TOKEN }}` is a template"),
        "{template}"
    );
    assert!(reported("a: 1\n{{- if .Values.b }}\nb: 2\n{{- end }}\n").contains("helm template"));
    let blanks = reported("metadata:\n\u{a0} \u{a0} name: from-a-web-page\n");
    assert!(
        blanks.starts_with("document 1, line 2") && blanks.contains("no-break spaces"),
        "{blanks}"
    );
    assert!(reported("kind:\u{a0}Pod\nmetadata: {name: a}\n").contains("no-break spaces"));
    assert!(reported("```yaml\nkind: Pod\n```\n").contains("Markdown"));
    let comment = reported("{\n  // what it is\n  \"kind\": \"ConfigMap\"\n}\n");
    assert!(
        comment.contains("line 2") && comment.contains("JSON has no comments"),
        "{comment}"
    );
}

#[test]
fn only_cpu_and_memory_have_to_be_stated_under_a_quota() {
    let object = |manifest: &str| {
        decode(yaml::manifests(manifest).unwrap().remove(0), Validation::Strict)
            .unwrap()
            .object
    };
    let quota = object(
        "apiVersion: v1\nkind: ResourceQuota\nmetadata: {name: a}\nspec: {hard: {requests.ephemeral-storage: 100Gi, requests.cpu: '1'}}",
    );
    let (Object::ResourceQuota(quota), Object::Pod(pod)) = (quota, object(&pod(""))) else {
        panic!("other kinds")
    };
    assert_eq!(quota.unstated(&pod), ["requests.cpu for: web"]);
}

#[test]
fn a_namespace_has_a_known_level_of_security_or_none() {
    let namespace = |level: &str| {
        format!(
            "apiVersion: v1\nkind: Namespace\nmetadata: {{name: a, labels: {{pod-security.kubernetes.io/enforce: {level}}}}}"
        )
    };
    admitted(&namespace("restricted"));
    assert!(
        refused(&namespace("strict"))[0]
            .ends_with("`strict` is not a level: write privileged, baseline, restricted")
    );
}
