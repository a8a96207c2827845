//! Containers of pods that the agent connects itself.

use std::path::Path;

use serde_json::{Value, json};
use skep_agent_runtime::{ContainerSpec, ImageInfo, NetworkMode};
use skep_net_plan::names::ResolvConf;

use super::{inputs, pod, pod_of};
use crate::spec::{Dns, Inputs, OwnNetwork, SpecError, container, holder};

/// The pod's first container, or its holder.
fn build(
    pod: &skep_api::Pod,
    image: &ImageInfo,
    conf: &str,
    is_holder: bool,
) -> Result<ContainerSpec, SpecError> {
    let dns = Dns::default();
    let conf = ResolvConf::parse(conf);
    let own = OwnNetwork {
        gate: Path::new("/gate"),
        dns: &conf,
        domain: "cluster.local",
    };
    let inputs = Inputs {
        own: Some(own),
        ..inputs(image, &dns)
    };
    if is_holder {
        holder(pod, &inputs)
    } else {
        container(pod, &pod.spec.containers[0], &inputs)
    }
}

#[test]
fn a_container_begins_with_the_gate_and_runs_the_same_as_without() {
    let image = ImageInfo {
        entrypoint: vec!["/entry".to_owned()],
        command: vec!["image".to_owned()],
        ..ImageInfo::default()
    };
    let command = |fields: Value| {
        let spec = build(&pod_of(fields), &image, "", false).expect("a spec");
        assert_eq!(spec.network, NetworkMode::None);
        assert_eq!(spec.entrypoint, ["/dev/skep-gate", "/dev/termination-log"]);
        assert_eq!(spec.mounts[0].target, "/dev/skep-gate");
        assert!(spec.ports.is_empty());
        spec.command.join(" ")
    };
    assert_eq!(command(json!({})), "/entry image");
    assert_eq!(command(json!({ "args": ["own"] })), "/entry own");
    assert_eq!(command(json!({ "command": ["/own"] })), "/own");
    assert_eq!(
        command(json!({ "command": ["/own"], "args": ["a", "b"] })),
        "/own a b"
    );
}

#[test]
fn holders_and_pods_on_the_nodes_network_need_no_gate() {
    let image = ImageInfo::default();
    let own = build(&pod_of(json!({})), &image, "", true).expect("a spec");
    assert_eq!(own.network, NetworkMode::None);
    assert!(own.mounts.is_empty());
    let on_node = pod(json!({ "hostNetwork": true, "containers": [{ "name": "web", "image": "web" }] }));
    let spec = build(&on_node, &image, "", false).expect("a spec");
    assert_eq!(spec.network, NetworkMode::Host);
    assert!(spec.mounts.is_empty() && spec.extra_hosts.is_empty());
}

#[test]
fn the_engine_writes_the_dns_configuration_and_the_pods_name() {
    let of = |pod: &skep_api::Pod, conf: &str| {
        let spec = build(pod, &ImageInfo::default(), conf, false).expect("a spec");
        let (servers, searches, options) = spec.dns;
        let lists = [servers, searches, options, spec.extra_hosts];
        (spec.hostname, lists.map(|list| list.join(" ")).join(" | "))
    };
    let conf = "nameserver 10.96.0.10\nsearch svc\noptions ndots:5";
    let mut pod = pod_of(json!({}));
    assert_eq!(of(&pod, conf).1, "10.96.0.10 | svc | ndots:5 | web:10.244.0.9");
    assert_eq!(
        of(&pod, "").1,
        " | . |  | web:10.244.0.9",
        "the engine would add the node's domains"
    );
    pod.spec.subdomain = "front".to_owned();
    assert!(
        of(&pod, conf)
            .1
            .ends_with(" | web.front.shop.svc.cluster.local web:10.244.0.9")
    );
    pod.spec.set_hostname_as_fqdn = Some(true);
    assert_eq!(of(&pod, conf).0, "web.front.shop.svc.cluster.local");
}
