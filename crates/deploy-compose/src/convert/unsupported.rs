//! Keys that skep does not honour, and what to write instead. They are checked after merging, so `!reset` can remove them.

use super::resources::NVIDIA_RUNTIME;
use crate::{
    Report,
    Severity::{self, Error, Warning},
    node::Node,
};

/// Paths of keys, separated by spaces, in which `*` is any item; how serious they are; advice.
type Rule = (&'static str, Severity, &'static str);

const SERVICE: &[Rule] = &[
    ("develop", Warning, "deploy again with --build after a change"),
    (
        "logging",
        Warning,
        "the agent keeps and rotates the logs; read them with `skep stack logs`",
    ),
    ("device_cgroup_rules", Warning, "list the devices under `devices`"),
    (
        "external_links",
        Warning,
        "join the other container's network, and use its name",
    ),
    (
        "cpu_count cpu_percent cpu_shares cpu_quota cpu_period cpuset cpu_rt_period cpu_rt_runtime",
        Warning,
        "write `cpus` under `deploy.resources`",
    ),
    (
        "mem_swappiness memswap_limit oom_kill_disable oom_score_adj",
        Warning,
        "write `memory` under `deploy.resources`",
    ),
    (
        "blkio_config storage_opt",
        Warning,
        "only `cpus`, `memory` and `pids` can be limited",
    ),
    (
        "cgroup cgroup_parent uts userns_mode isolation",
        Warning,
        "containers get the engine's default",
    ),
    ("pull_refresh_after", Warning, "write `pull_policy: always`"),
    ("networks.*.link_local_ips", Warning, INTERFACES),
    (
        "networks.*.driver_opts networks.*.priority networks.*.gw_priority",
        Warning,
        INTERFACES,
    ),
    (
        "deploy.rollback_config",
        Warning,
        "a rollback follows `update_config`",
    ),
    (
        "deploy.restart_policy.delay deploy.restart_policy.window",
        Warning,
        "restarts back off from 10 seconds to 5 minutes",
    ),
    (
        "volumes.*.bind.selinux volumes.*.bind.recursive",
        Warning,
        "prepare the path on the nodes",
    ),
    ("volumes.*.tmpfs.mode", Warning, "every user may write there"),
    (
        "volume_driver",
        Error,
        "write `driver` in the top-level `volumes`",
    ),
    (
        "use_api_socket",
        Error,
        "mount the engine's socket under `volumes`",
    ),
    (
        "credential_spec",
        Error,
        "it is for Windows containers; use `secrets`",
    ),
    ("provider models", Error, "run it as a service with an `image`"),
    (
        "post_start.*.user post_start.*.privileged post_start.*.working_dir post_start.*.environment",
        Error,
        HOOK,
    ),
    (
        "pre_stop.*.user pre_stop.*.privileged pre_stop.*.working_dir pre_stop.*.environment",
        Error,
        HOOK,
    ),
];

const INTERFACES: &str = "skep configures a pod's interfaces and routes";
const HOOK: &str = "a hook runs with the container's settings; set it on the service";

const NETWORK: &[Rule] = &[
    (
        "ipam enable_ipv6",
        Warning,
        "pods get IPv4 addresses of the cluster's --pod-cidr",
    ),
    (
        "driver_opts",
        Warning,
        "all networks use the cluster's pod network, which is not encrypted",
    ),
];

const ENGINE_NETWORK: &[Rule] = &[(
    "driver_opts ipam.options ipam.config.*.aux_addresses",
    Warning,
    "create the network with `docker network create` before you deploy",
)];

const CONTENT: &[Rule] = &[(
    "driver driver_opts template_driver",
    Error,
    "give the final content with `file` or `environment`",
)];

/// `attached` has the keys of the networks on which the service has a second interface.
pub(super) fn service(node: &Node, attached: &[&str], report: &mut Report) {
    apply(SERVICE, node, report);
    if node["runtime"].str() != NVIDIA_RUNTIME {
        apply(
            &[("runtime", Warning, "the engine's default runtime is used")],
            node,
            report,
        );
    }
    let others = node["networks"]
        .entries()
        .filter(|(key, _)| !attached.contains(key))
        .map(|(_, network)| network);
    for holder in attached.is_empty().then_some(node).into_iter().chain(others) {
        apply(
            &[("mac_address interface_name", Warning, INTERFACES)],
            holder,
            report,
        );
    }
    for mount in node["volumes"]
        .items()
        .iter()
        .filter(|mount| mount["bind"]["create_host_path"].is_false())
    {
        report.warn(
            &mount.at,
            "a missing path is created as a directory: create it before you deploy",
        );
    }
}

pub(super) fn network(node: &Node, is_of_engine: bool, report: &mut Report) {
    apply(if is_of_engine { ENGINE_NETWORK } else { NETWORK }, node, report);
    if !matches!(node["driver"].str(), "" | "bridge" | "overlay") {
        report.error(
            &node["driver"].at,
            "not supported: write bridge, overlay, macvlan or ipvlan",
        );
    }
}

pub(super) fn content(node: &Node, report: &mut Report) {
    apply(CONTENT, node, report);
}

fn apply(rules: &[Rule], node: &Node, report: &mut Report) {
    for (paths, severity, advice) in rules {
        let verdict = if *severity == Error {
            "not supported"
        } else {
            "ignored"
        };
        let found = paths
            .split(' ')
            .flat_map(|path| path.split('.').fold(vec![node], descend));
        for node in found.filter(|node| node.is_set() && !node.is_false()) {
            report.add(*severity, &node.at, &format!("{verdict}: {advice}"));
        }
    }
}

fn descend<'a>(nodes: Vec<&'a Node>, key: &str) -> Vec<&'a Node> {
    let nodes = nodes.into_iter();
    match key {
        "*" => nodes
            .flat_map(|node| node.entries().map(|(_, child)| child).chain(node.items()))
            .collect(),
        _ => nodes.filter_map(|node| node.get(key)).collect(),
    }
}
