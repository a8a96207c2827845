//! The objects that services become.

use std::time::Duration;

use expect_test::expect_file;
use serde_json::{Value, json};
use skep_api::{stack::CONTAINER_OPTIONS, yaml};
use skep_deploy_compose::Report;

use crate::{Fixture, compose, web};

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
    let mut project = compose(EVERYTHING);
    project.input.name = Some("shop".to_owned());
    let mut merged = compose(yaml::to_string(&project.document()));
    merged.input.name.clone_from(&project.input.name);
    assert_eq!(merged.objects(), project.objects());
}

#[test]
fn a_zero_in_a_later_file_brings_back_the_default() {
    let later = "services: {web: {shm_size: 0, deploy: {update_config: {monitor: 0s}}}}";
    let overridden = web("shm_size: 1g, deploy: {update_config: {failure_action: rollback, monitor: 1m}}");
    assert_eq!(
        overridden.source("later.yaml", later).objects(),
        web("deploy: {update_config: {failure_action: rollback}}").objects()
    );
}

#[test]
fn an_overruled_scale_and_an_empty_source_get_a_warning() {
    for (keys, warning) in [
        ("scale: 0, deploy: {replicas: 4}", "`deploy.replicas` differs"),
        ("secrets: [{source: ''}]", "`source` is empty"),
    ] {
        assert!(web(keys).report().contains(warning), "{keys}");
    }
    assert_eq!(web("scale: 4, deploy: {replicas: 4}").report(), "");
}

#[test]
fn nvidias_runtime_asks_for_the_gpus_that_it_would_give() {
    for (keys, gpus) in [
        ("runtime: nvidia", json!(1)),
        (
            "runtime: nvidia, environment: ['NVIDIA_VISIBLE_DEVICES=0,1']",
            json!(2),
        ),
        (
            "runtime: nvidia, environment: [NVIDIA_VISIBLE_DEVICES=void]",
            Value::Null,
        ),
        ("runtime: nvidia, gpus: [{count: 3}]", json!(3)),
        (
            "runtime: runsc, environment: [NVIDIA_VISIBLE_DEVICES=all]",
            Value::Null,
        ),
    ] {
        assert_eq!(
            web(keys).container()["resources"]["limits"]["nvidia.com/gpu"],
            gpus,
            "{keys}"
        );
    }
    assert!(web("runtime: runsc").report().contains("default runtime"));
    assert!(
        web("runtime: nvidia")
            .report()
            .contains("gets 1 of the node's GPUs")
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

fn options(project: &Fixture, service: &str) -> Value {
    let workload = project.object("Deployment", service);
    let text = workload["spec"]["template"]["metadata"]["annotations"][CONTAINER_OPTIONS].as_str();
    serde_json::from_str::<Value>(text.unwrap()).unwrap()[service].take()
}

#[test]
fn a_missing_restart_means_what_it_does_to_the_program_that_the_file_is_for() {
    let restart = |project: &Fixture| options(project, "web")["restart"].take();
    assert_eq!(restart(&web("")), "never");
    assert_eq!(restart(&web("restart: 'on-failure:3'")), json!({"onFailure": 3}));
    assert!(restart(&web("restart: unless-stopped")).is_null());
    assert!(restart(&web("deploy: {replicas: 1}")).is_null());
    let mixed = compose("services: {web: {image: a}, db: {image: b, deploy: {replicas: 1}}}");
    assert_eq!(restart(&mixed), json!({"onFailure": null}));
}

#[test]
fn only_swarm_restarts_an_unhealthy_container() {
    let of_compose = web("healthcheck: {test: ping}").container();
    let of_swarm = web("healthcheck: {test: ping}, deploy: {replicas: 1}").container();
    assert!(of_compose["livenessProbe"].is_null() && of_compose["readinessProbe"].is_object());
    assert!(of_swarm["livenessProbe"].is_object());
    assert_eq!(
        options(&web("healthcheck: {retries: 9}"), "web")["imageHealth"],
        json!({"retries": 9})
    );
    assert!(options(&web("healthcheck: {disable: true}"), "web")["imageHealth"].is_null());
}

#[test]
fn the_engine_resolves_names_of_users_and_groups() {
    let named = web("user: '1000:staff', group_add: [video, 44]");
    assert!(named.container()["securityContext"].is_null());
    let options = options(&named, "web");
    assert_eq!(
        (&options["user"], &options["groups"]),
        (&json!("1000:staff"), &json!(["video"]))
    );
}

#[test]
fn services_that_share_a_network_share_a_pod() {
    let project = compose(
        "services:
          vpn: {image: a, container_name: gate}
          app: {image: b, network_mode: 'container:gate', pid: 'service:vpn', depends_on: [vpn, db]}
          db: {image: c}
          ui: {image: d, depends_on: [app]}",
    );
    let pod = &project.object("Deployment", "vpn")["spec"]["template"];
    assert_eq!(pod["spec"]["containers"][1]["name"], "app");
    assert_eq!(pod["spec"]["shareProcessNamespace"], true);
    assert_eq!(
        pod["spec"]["schedulingGates"],
        json!([{"name": "started.skep.io/db"}])
    );
    assert_eq!(pod["metadata"]["labels"]["name.skep.io/app"], "true");
    let ui = project.object("Deployment", "ui");
    assert_eq!(
        ui["spec"]["template"]["spec"]["schedulingGates"],
        json!([{"name": "started.skep.io/vpn"}])
    );
    assert_eq!(project.report(), "");
}

#[test]
fn a_shared_pod_never_waits_for_itself() {
    let project = compose(
        "services:
          vpn: {image: a}
          db: {image: c, depends_on: [vpn]}
          app: {image: b, network_mode: 'service:vpn', depends_on: [db]}",
    );
    assert!(project.object("Deployment", "vpn")["spec"]["template"]["spec"]["schedulingGates"].is_null());
    assert!(project.report().contains("depends_on.db: not waited for"));
}

#[test]
fn links_order_the_starts_unless_they_form_a_cycle() {
    let project = compose(
        "services:
          db: {image: a}
          web: {image: b, links: ['db:store', admin]}
          admin: {image: c, links: [db], depends_on: {web: {}, db: {condition: service_healthy}}}",
    );
    let gates =
        |name| project.object("Deployment", name)["spec"]["template"]["spec"]["schedulingGates"].take();
    assert_eq!(gates("web"), json!([{"name": "started.skep.io/db"}]));
    assert_eq!(
        gates("admin"),
        json!([{"name": "healthy.skep.io/db"}, {"name": "started.skep.io/web"}])
    );
    assert_eq!(project.report(), "");
}

#[test]
fn a_health_check_has_a_deadline_unless_it_restarts_its_container() {
    let deadlines = |keys| {
        let stack = web(keys).convert(&mut Report::default()).unwrap();
        Vec::from_iter(stack.health_deadlines.values().map(Duration::as_secs))
    };
    assert_eq!(deadlines("healthcheck: {test: ping}"), [180]);
    assert_eq!(
        deadlines("healthcheck: {test: ping, start_period: 1m, interval: 5s, timeout: 2s, retries: 2}"),
        [74]
    );
    assert!(deadlines("healthcheck: {test: ping}, deploy: {replicas: 1}").is_empty());
    assert!(deadlines("healthcheck: {retries: 1}").is_empty());
}

#[test]
fn long_names_stay_apart() {
    let long = "post-process-forwarder-".repeat(3);
    let objects = compose(format!(
        "services: {{{long}a: {{image: a}}, {long}b: {{image: b}}}}"
    ))
    .objects();
    assert_eq!(
        objects
            .iter()
            .filter(|object| object["kind"] == "Deployment")
            .count(),
        2
    );
}
