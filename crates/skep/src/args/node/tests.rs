//! A node's flags, from the command line to the agent's configuration.

use std::collections::BTreeMap;

use clap::Parser;
use skep_agent::{Amount, Signal};

use super::*;

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    node: NodeArgs,
}

fn config(line: &str) -> Result<AgentConfig, String> {
    let words = std::iter::once("agent").chain(line.split_whitespace());
    let line = Line::try_parse_from(words).map_err(|error| error.to_string())?;
    line.node.check().map_err(|error| error.to_string())?;
    let mut config = AgentConfig::default();
    line.node.apply(&mut config);
    Ok(config)
}

#[test]
fn flags_describe_the_machine() {
    let config = config(
        "--pool gpu --zone a --label disk=fast,rack=1 --taint gpu=yes:NoSchedule --system-reserved cpu=500m,memory=1Gi \
         --device example.com/serial=/dev/ttyS0,/dev/ttyS1 --device example.com/licence=3 --gpus 2 --gpu-shares 4 \
         --cpu-manager static --reserved-cpus 0-1",
    )
    .unwrap();
    let label = |key: &str| config.labels.get(key).map(String::as_str);
    assert_eq!(label("skep.io/pool"), Some("gpu"));
    assert_eq!(label("topology.kubernetes.io/zone"), Some("a"));
    assert_eq!((label("disk"), label("rack")), (Some("fast"), Some("1")));
    assert_eq!(config.taints[0].key, "gpu");
    assert_eq!(config.system_reserved["cpu"], Quantity::from_millis(500));
    assert_eq!(config.devices.len(), 2);
    assert_eq!(config.gpus.declared, Some(vec!["0".to_owned(), "1".to_owned()]));
    assert_eq!(config.gpus.shares, 4);
    assert_eq!(config.cpu_manager, CpuManager::Static);
    assert_eq!(config.reserved_cpus.unwrap().len(), 2);
}

#[test]
fn invalid_flags_are_refused_before_anything_starts() {
    for (line, part) in [
        ("--label disk", "KEY=VALUE"),
        ("--label node-role.kubernetes.io/master=x", "protected"),
        ("--node-ip 127.0.0.1", "cannot reach"),
        ("--node-ip fe80::1", "cannot reach"),
        ("--node-ip 10.0.0.2 --node-interface eth0", "cannot be used with"),
        ("--node-interface 10.0.0.0/24", "ip link"),
        ("--pool a/b", "letters"),
        ("--taint gpu=yes", "EFFECT"),
        ("--taint gpu:Never", "is no effect"),
        ("--system-reserved pods=3", "cannot be kept back"),
        ("--system-reserved cpu=-1", "below 0"),
        ("--device serial=/dev/ttyS0", "example.com/serial"),
        ("--device a.b/c=1 --device a.b/c=2", "declared twice"),
        ("--gpu 0 --gpus 1", "cannot be used with"),
        ("--gpu-shares 0", "1..=64"),
        ("--gpu a/b", "nvidia-smi"),
        ("--reserved-cpus x", "0-2,5"),
        ("--cpu-manager dynamic", "static"),
        ("--eviction-hard memory<1", "memory.available"),
        (
            "--eviction-soft memory.available<1Gi",
            "--eviction-soft-grace-period",
        ),
        (
            "--eviction-soft memory.available<1Gi --eviction-soft-grace-period pid.available=1s",
            "lacks memory.available",
        ),
        ("--image-gc-high-threshold 80", "must be below"),
        ("--image-gc-high-threshold 101", "0..=100"),
        ("--pod-mtu 500", "576..=65535"),
    ] {
        let error = config(line).unwrap_err();
        assert!(error.contains(part), "{line}: {error}");
    }
}

#[test]
fn a_node_serves_ingresses_by_default_where_skep_connects_pods() {
    let ingress = |line: &str| config(line).unwrap().ingress;
    assert_eq!(ingress("--pod-network engine"), None);
    assert_eq!(ingress("--pod-network skep"), Some(IngressConfig::default()));
    assert_eq!(ingress("--pod-network skep --no-ingress"), None);
    let http = ingress("--pod-network skep --ingress-http 10.0.0.1:8080")
        .unwrap()
        .http;
    assert_eq!(http.to_string(), "10.0.0.1:8080");
}

#[test]
fn the_mtu_of_pods_can_be_limited() {
    assert_eq!(config("--pod-mtu 1350").unwrap().pod_mtu, Some(1350));
}

#[test]
fn thresholds_replace_the_defaults() {
    let line = "--eviction-hard memory.available<5% --eviction-soft memory.available<1Gi \
                --eviction-soft-grace-period memory.available=90s --eviction-max-pod-grace-period 10 \
                --image-gc-high-threshold 70 --image-gc-low-threshold 60";
    let eviction = config(line).unwrap().eviction;
    assert_eq!(
        eviction.hard,
        BTreeMap::from([(Signal::MemoryAvailable, Amount::Share(500))])
    );
    assert_eq!(
        eviction.soft[&Signal::MemoryAvailable].grace,
        Duration::from_secs(90)
    );
    assert_eq!(eviction.pod_grace_max, Duration::from_secs(10));
    assert!(config("--eviction-hard none").unwrap().eviction.hard.is_empty());
}

#[test]
fn without_a_word_gpus_are_looked_for_and_memory_is_kept_back() {
    let config = config("").unwrap();
    let expected = AgentConfig {
        ingress: Some(IngressConfig::default()),
        netd_program: Some("/proc/self/exe".into()),
        checkpoint_check: CHECKPOINT_CHECK.map(str::to_owned).into(),
        registry_listen: Some(([127, 0, 0, 1], 7450).into()),
        log_dir: Some("/var/log".into()),
        kubelet_dir: Some("/var/lib/kubelet".into()),
        ..AgentConfig::default()
    };
    assert_eq!(config, expected);
}
