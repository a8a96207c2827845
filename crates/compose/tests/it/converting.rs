//! The objects that services become.

use expect_test::expect_file;
use serde_json::json;
use skep_api::yaml;

use crate::{compose, web};

const EVERYTHING: &str = include_str!("everything.yaml");

#[test]
fn a_file_with_most_keys() {
    let documents: Vec<String> = compose(EVERYTHING)
        .objects()
        .iter()
        .map(yaml::to_string)
        .collect();
    expect_file!["everything.objects.yaml"].assert_eq(&documents.join("---\n"));
    assert_eq!(compose(EVERYTHING).report(), "");
}

#[test]
fn the_merged_file_gives_the_same_objects() {
    let project = compose(EVERYTHING);
    assert_eq!(
        compose(yaml::to_string(&project.document())).objects(),
        project.objects()
    );
}

#[test]
fn the_kind_of_workload_follows_from_the_service() {
    for (keys, kind) in [
        ("restart: on-failure", "Deployment"),
        ("volumes: ['data:/data:ro']", "Deployment"),
        ("volumes: ['data:/data'], hostname: a", "Deployment"),
        ("volumes: ['data:/data']", "StatefulSet"),
        ("environment: ['N={{ .Task.Slot }}']", "StatefulSet"),
        ("deploy: {mode: global}", "DaemonSet"),
        ("deploy: {mode: replicated-job}", "Job"),
        ("restart: no", "Job"),
    ] {
        assert_eq!(web(keys).workload()["kind"], kind, "{keys}");
    }
}

#[test]
fn a_single_replica_ends_before_its_successor_starts() {
    assert_eq!(web("").workload()["spec"]["strategy"]["type"], "Recreate");
}

#[test]
fn an_empty_entrypoint_runs_the_command_alone() {
    assert_eq!(
        web("entrypoint: '', command: a 'b c'").container()["command"],
        json!(["a", "b c"])
    );
}

#[test]
fn changed_content_changes_the_template() {
    let with = |text| {
        web("volumes: ['./conf:/conf:ro']")
            .file("conf/deep/a", text)
            .workload()
    };
    assert_eq!(with("one"), with("one"));
    assert_ne!(with("one"), with("two"));
}

#[test]
fn without_a_network_nothing_is_allowed() {
    let policy = &web("network_mode: none").object("NetworkPolicy", "web")["spec"];
    assert_eq!(policy["policyTypes"], json!(["Ingress", "Egress"]));
    assert!(policy["ingress"].is_null() && policy["egress"].is_null());
}

#[test]
fn an_external_network_is_that_of_another_stack() {
    let joined = compose(
        "services: {web: {image: a, networks: [n]}}\nnetworks: {n: {external: {name: shop_default}}}",
    );
    assert_eq!(
        joined.object("NetworkPolicy", "web"),
        web("").object("NetworkPolicy", "web")
    );
}

#[test]
fn placeholders_name_the_stack_and_the_service() {
    let keys =
        r#"environment: ['A={{.Service.Name}} {{ index .Service.Labels "com.docker.stack.namespace" }}']"#;
    assert_eq!(web(keys).container()["env"][0]["value"], "shop_web shop");
}
