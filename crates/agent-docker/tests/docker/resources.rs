//! Resource limits, as the kernel applies them.

use std::time::Duration;

use futures::StreamExt;
use skep_agent_runtime::{ContainerEventKind, ContainerSpec, Runtime};

use crate::engine::Engine;

const MIB: i64 = 1024 * 1024;
/// Prints the first existing file of two: of cgroup v1 and v2.
const SHOW: &str = "show() { cat /sys/fs/cgroup/$1 2>/dev/null || cat /sys/fs/cgroup/$2; }; ";

#[tokio::test]
async fn limits_stand_in_the_control_group() {
    let engine = Engine::new().await;
    let script =
        format!("{SHOW} show memory/memory.limit_in_bytes memory.max; show cpu/cpu.cfs_quota_us cpu.max");
    let spec = ContainerSpec {
        memory_limit_bytes: 64 * MIB,
        cpu_limit_millis: 250,
        ..engine.script(&script)
    };
    let lines = engine.output_of(&spec).await;
    let lines: Vec<&str> = lines.lines().collect();
    assert_eq!(lines[0], "67108864");
    assert!(["25000", "25000 100000"].contains(&lines[1]), "{lines:?}");
}

#[tokio::test]
async fn limits_that_the_engine_would_refuse_are_what_the_kernel_can_do() {
    let engine = Engine::new().await;
    let script =
        format!("{SHOW} show memory/memory.limit_in_bytes memory.max; show cpu/cpu.cfs_quota_us cpu.max");
    let spec = ContainerSpec {
        memory_limit_bytes: 4 * MIB,
        // More CPUs than the machine has.
        cpu_limit_millis: 5_000_000,
        ..engine.script(&script)
    };
    let lines = engine.output_of(&spec).await;
    let lines: Vec<&str> = lines.lines().collect();
    assert_eq!(lines[0], "6291456");
    assert!(["500000000", "500000000 100000"].contains(&lines[1]), "{lines:?}");
}

#[tokio::test]
async fn weights_stand_in_the_control_group() {
    let engine = Engine::new().await;
    let script = format!("{SHOW} show cpu/cpu.shares cpu.weight");
    let spec = ContainerSpec {
        cpu_shares: 512,
        ..engine.script(&script)
    };
    let weight = engine.output_of(&spec).await;
    // In cgroup v2, the weight for 512 shares depends on the engine's conversion.
    assert!(["512", "20", "59"].contains(&weight.trim()), "{weight}");
}

#[tokio::test]
async fn a_positive_oom_score_is_the_process_own() {
    let engine = Engine::new().await;
    let spec = ContainerSpec {
        oom_score_adj: 777,
        ..engine.script("cat /proc/self/oom_score_adj")
    };
    assert_eq!(engine.output_of(&spec).await, "777\n");
}

#[tokio::test]
async fn a_container_that_takes_too_much_memory_is_seen_to_have_done_so() {
    let engine = Engine::new().await;
    let mut events = engine.docker.events(&engine.labels()).await.expect("events");
    let spec = ContainerSpec {
        memory_limit_bytes: 16 * MIB,
        ..engine.script("exec busybox sleep 600")
    };
    let id = engine.run(&spec).await;
    // `tail` keeps all of a file without line ends. It is not the main process: the engine loses the kernel's notice if the
    // container's exit overtakes it.
    let (_, code) = engine.exec(&id, &["/bin/busybox", "tail", "/dev/zero"]).await;
    assert_eq!(code, 137);
    while events.next().await.expect("an event").kind != ContainerEventKind::OutOfMemory {}
    engine.docker.stop(&id, Duration::ZERO).await.expect("it stops");
    assert_eq!(engine.ended(&id).await, (137, true));
}
