//! The agent's consumers of documents: the network planner, and the specification of containers.

use std::{net::Ipv4Addr, sync::Arc};

use skep_agent_node::spec::{self, ContainerKind, Dns, Facts, Grant, Inputs, Sources};
use skep_agent_runtime::ImageInfo;
use skep_api::{ConfigMap, ObjectKey, Pod, Secret, Service};
use skep_net_plan::{Planner, settings::Settings};
use skep_state::State;

pub(crate) fn plan_network(state: &State) {
    let settings = Settings {
        pods: "10.64.0.0/16".parse().unwrap(),
        services: "10.96.0.0/12".parse().unwrap(),
        domain: "cluster.local".to_owned(),
        direct_routes: false,
    };
    let mut planner = Planner::new("a", settings);
    assert!(!planner.whole().changes.is_empty());
    state.all_objects().for_each(|object| planner.set(object));
    for (pod, host) in state.pods_on("a").zip(2..=u8::MAX) {
        planner.add_pod(pod, Ipv4Addr::new(10, 64, 0, host).into());
    }
    planner.plan();
    state
        .all_objects()
        .for_each(|object| planner.remove(object.kind(), &object.key()));
    planner.plan();
}

/// An error is a valid result: the pod's status would show it.
pub(crate) fn specify_containers(state: &State) {
    let facts = Facts {
        service_links: state
            .list::<Service>(None)
            .flat_map(spec::service_links)
            .collect(),
        ..Facts::default()
    };
    let image = ImageInfo::default();
    let dns = Dns::default();
    for pod in state.list::<Pod>(None) {
        for container in pod.spec.init_containers.iter().chain(&pod.spec.containers) {
            let Ok(env) = spec::env::resolve(pod, container, &Stored(state), &facts) else {
                continue;
            };
            let inputs = Inputs {
                cluster: "test",
                node: "a",
                kind: ContainerKind::App,
                attempt: 0,
                env: &env.vars,
                image: &image,
                mounts: Vec::new(),
                network: "skep",
                address: Some(Ipv4Addr::new(10, 64, 0, 2)),
                holder: Some("holder"),
                seccomp_profile: None,
                dns: &dns,
                own: None,
                grant: Grant::default(),
                node_memory_bytes: 8 << 30,
                log_bytes_max: 1 << 20,
            };
            drop((
                spec::holder(pod, &inputs),
                spec::container(pod, container, &inputs),
            ));
        }
    }
}

struct Stored<'a>(&'a State);

impl Sources for Stored<'_> {
    fn config_map(&self, namespace: &str, name: &str) -> Option<Arc<ConfigMap>> {
        self.0
            .get(&ObjectKey::new(namespace, name))
            .cloned()
            .map(Arc::new)
    }

    fn secret(&self, namespace: &str, name: &str) -> Option<Arc<Secret>> {
        self.0
            .get(&ObjectKey::new(namespace, name))
            .cloned()
            .map(Arc::new)
    }
}
