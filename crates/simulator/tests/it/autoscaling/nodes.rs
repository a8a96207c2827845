//! The node autoscaler with its default times, on machines of four cores that take 90 s to come.

use std::time::Duration;

use expect_test::expect;
use skep_api::{Event, Machine, MachinePhase, NodePool};
use skep_controllers::{Settings, node_autoscaler::NodeAutoscaler};

use super::*;

const EMPTIED: &str = "{at: 5m, scale: {of: deployment/web, replicas: 0}}";
const SPARE: &str = "{at: 5m, join: {name: spare, resources: {cpu: '4', memory: 8Gi}}}";

fn pool(name: &str, spec: &str) -> String {
    format!(
        "{{apiVersion: skep.io/v1, kind: NodePool, metadata: {{name: {name}}}, spec: {{{spec}, \
            autoscaling: {{provider: cloud, resources: {{cpu: '4', memory: 8Gi}}}}}}}}"
    )
}

fn general() -> String {
    pool("general-pool", "maxPerZone: 20")
}

fn machines(simulation: &Simulation) -> Vec<Machine> {
    simulation
        .state()
        .list::<NodePool>(None)
        .flat_map(|pool| pool.status.machines.clone())
        .collect()
}

/// Time, reason and pool of each step.
fn steps(simulation: &Simulation) -> String {
    let lines = simulation.timeline().filter(|line| line.contains("NodePool/"));
    lines
        .map(|line| line.split(':').next().unwrap().trim().replace("NodePool/", "") + "\n")
        .collect()
}

fn budget(bound: &str) -> String {
    format!(
        "{{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {{name: web}}, spec: {{{bound}, selector: {{matchLabels: {{app: web}}}}}}}}"
    )
}

#[test]
fn pools_grow_in_order_after_30_seconds_and_shrink_after_10_minutes() {
    let [general, gpu, spot] =
        ["general-pool", "gpu-pool", "spot-pool"].map(|name| pool(name, "maxPerZone: 1"));
    let fields = format!("duration: 20m, steps: [{EMPTIED}]");
    let pools = [&*general, &gpu, &spot];
    let grown = play(scenario(
        &fields,
        &[&pools[..], &[&deployment("web", 2, "3", "")]].concat(),
    ));
    expect![[r#"
        30s  ScaledUpGroup      general-pool
        30s  ScaledUpGroup      gpu-pool
        2m  MachineReady       general-pool
        2m  MachineReady       gpu-pool
        15m  ScaleDown          general-pool
        15m  ScaleDown          gpu-pool
        15m  ScaleDownEmpty     general-pool
        15m  ScaleDownEmpty     gpu-pool
    "#]]
    .assert_eq(&steps(&grown));
}

#[test]
fn pools_shrink_in_reverse_order() {
    let [general, gpu, spot] =
        ["general-pool", "gpu-pool", "spot-pool"].map(|name| pool(name, "maxPerZone: 1"));
    let pools = [&*general, &gpu, &spot];
    let apart = "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: \
        [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}]}}";
    let fields = format!("duration: 30m, steps: [{SPARE}]");
    let shrunk = play(scenario(
        &fields,
        &[&pools[..], &[&deployment("web", 3, "1", apart)]].concat(),
    ));
    assert_eq!(
        shrunk.report().pools.into_keys().collect::<Vec<_>>(),
        ["-", "general-pool", "gpu-pool"]
    );
}

#[test]
fn pending_pods_are_packed_together_beside_daemons_and_slow_machines_are_ordered_once() {
    let daemon = deployment("logs", 0, "1", "")
        .replace("Deployment", "DaemonSet")
        .replace("replicas: 0, ", "");
    let waiting = play(scenario(
        "duration: 13m, timing: {provision: 14m}",
        &[
            &general(),
            &daemon,
            &deployment("small", 7, "1", ""),
            &deployment("large", 4, "2", ""),
        ],
    ));
    assert_eq!(machines(&waiting).len(), 5);
    assert_eq!(waiting.report().events["ScaledUpGroup"], 5);
}

#[test]
fn zones_stay_within_their_bounds() {
    let pool = pool("general-pool", "zones: [a, b], minPerZone: 2, maxPerZone: 20");
    let simulation = play(scenario(
        &format!("duration: 20m, steps: [{EMPTIED}]"),
        &[&pool, &deployment("web", 50, "3", "")],
    ));
    assert_eq!(simulation.report().scaling.costs["general-pool"].peak_nodes, 40);
    assert_eq!(
        machines(&simulation)
            .iter()
            .map(|machine| &machine.zone)
            .collect::<Vec<_>>(),
        ["a", "a", "b", "b"]
    );
}

#[test]
fn no_node_goes_within_10_minutes_of_growing() {
    let batch = deployment("batch", 1, "3", "nodeSelector: {skep.io/pool: spot-pool}");
    let fields = format!("duration: 30m, steps: [{EMPTIED}, {{at: 12m, apply: [{batch}]}}]");
    let simulation = play(scenario(
        &fields,
        &[
            &general(),
            &pool("spot-pool", "maxPerZone: 1"),
            &deployment("web", 1, "3", ""),
        ],
    ));
    expect![[r#"
        30s  ScaledUpGroup      general-pool
        2m  MachineReady       general-pool
        12m  ScaledUpGroup      spot-pool
        14m  MachineReady       spot-pool
        24m  ScaleDown          general-pool
        24m  ScaleDownEmpty     general-pool
    "#]]
    .assert_eq(&steps(&simulation));
}

#[test]
fn a_machine_that_never_comes_is_abandoned_for_the_next_pool() {
    let simulation = play(scenario(
        "duration: 17m, timing: {provision: 1h}",
        &[
            &general(),
            &pool("spot-pool", "maxPerZone: 1"),
            &deployment("web", 1, "3", ""),
        ],
    ));
    expect![[r#"
        30s  ScaledUpGroup      general-pool
        15m  FailedToScaleUpGroup general-pool
        15m  ScaledUpGroup      spot-pool
    "#]]
    .assert_eq(&steps(&simulation));
}

#[test]
fn a_pod_that_no_new_node_would_take_gets_one_explanation() {
    let simulation = play(scenario(
        "duration: 5m",
        &[
            &general(),
            &pool("spot-pool", "maxPerZone: 0"),
            &deployment("web", 3, "9", ""),
        ],
    ));
    let events = simulation
        .state()
        .list::<Event>(None)
        .filter(|event| event.reason == "NotTriggerScaleUp");
    expect!["1 x No node is added: general-pool: a new node has too little cpu; spot-pool: the maximum of 0 a zone is reached"].assert_eq(
        &events
            .map(|event| format!("{} x {}", event.count, event.message))
            .collect::<Vec<_>>()
            .join("\n"),
    );
    assert_eq!(machines(&simulation), []);
}

#[test]
fn pods_are_consolidated_although_their_budget_allows_no_gap() {
    let fields = "duration: 30m, steps: [{at: 4m, scale: {of: deployment/web, replicas: 4}}, {at: 5m, delete: [deployment/filler]}]";
    let report = play(scenario(
        fields,
        &[
            &general(),
            &deployment("filler", 4, "3", ""),
            &deployment("web", 0, "600m", ""),
            &budget("maxUnavailable: 0"),
        ],
    ))
    .report();
    assert_eq!(
        (
            report.pools["general-pool"].nodes,
            report.workloads["default/web"].ready,
            report.events["ScaledUpGroup"]
        ),
        (1, 4, 4),
        "{report}"
    );
}

#[test]
fn a_node_that_stays_reports_what_keeps_it() {
    let web = |spec: &str| deployment("web", 1, "1", spec).replace("Deployment", "StatefulSet");
    let marked = |workload: String, value: &str| {
        workload.replace(
            "annotations: {}",
            &format!("annotations: {{cluster-autoscaler.kubernetes.io/safe-to-evict: '{value}'}}"),
        )
    };
    let scratch = web("volumes: [{name: cache, emptyDir: {}}]");
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: \
        {storageClassName: disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}\n---\n\
                 {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: disk}, \
                     provisioner: skep.io/local, volumeBindingMode: WaitForFirstConsumer}";
    for (documents, why) in [
        (web(""), "gone"),
        (marked(scratch.clone(), "true"), "gone"),
        (scratch, "has local data in its volume cache"),
        (marked(web(""), "false"), "safe-to-evict=false"),
        (deployment("web", 1, "2", ""), "request at least 50%"),
        (web("nodeSelector: {skep.io/pool: general-pool}"), "default/web-0 fits on no other node"),
        (format!("{}\n---\n{}", web(""), budget("minAvailable: 1")), "disruption budget web"),
        ("{apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [{name: main, image: 'app:1'}]}}".to_owned(), "no controller"),
        (format!("{claim}\n---\n{}", web("volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]")), "holds the persistent volume"),
    ] {
        let simulation = play(scenario(&format!("duration: 17m, steps: [{SPARE}]"), &[&general(), &documents]));
        let message = machines(&simulation).pop().map_or("gone".to_owned(), |machine| machine.message);
        assert!(steps(&simulation).contains("MachineReady"), "{why}");
        assert!(message.contains(why), "{why}: {message}");
    }
}

#[test]
fn nodes_that_were_not_ordered_count_but_are_never_removed() {
    let fields = format!(
        "duration: 30m, nodes: [{{name: own, count: 3, pool: general-pool, resources: {{cpu: '4', memory: 8Gi}}}}], steps: [{EMPTIED}]"
    );
    let simulation = play(scenario(
        &fields,
        &[
            &pool("general-pool", "maxPerZone: 4"),
            &deployment("web", 9, "3", ""),
        ],
    ));
    let report = simulation.report();
    assert_eq!(
        (
            report.events["ScaledUpGroup"],
            report.pools["general-pool"].nodes,
            machines(&simulation).len()
        ),
        (1, 3, 0)
    );
}

#[test]
fn one_lost_node_is_replaced_but_a_widespread_outage_changes_nothing() {
    for (lost, ordered) in [(1, 7), (5, 6)] {
        let fields = format!("duration: 40m, steps: [{{at: 5m, fail: {{any: {lost}}}}}]");
        let simulation = play(scenario(&fields, &[&general(), &deployment("web", 6, "3", "")]));
        assert_eq!(
            (
                simulation.report().events["ScaledUpGroup"],
                machines(&simulation).len()
            ),
            (ordered, 6),
            "{:#?}",
            machines(&simulation)
        );
    }
}

#[test]
fn machines_of_ones_own_sleep_and_the_one_that_fits_is_woken() {
    let nodes = [2, 3, 4, 5, 8].map(|cores| format!(
        "{{apiVersion: v1, kind: Node, metadata: {{name: box-{cores}, labels: {{skep.io/pool: \
            general-pool}}}}, status: {{conditions: [{{type: Ready, status: 'True'}}], \
         allocatable: {{cpu: '{cores}', memory: 8Gi, pods: '9'}}, nodeInfo: {{wakeOnLanAddress: '02:00:00:00:00:0{cores}'}}}}}}"
    ));
    let fields = "duration: 20m, steps: [{at: 15m, scale: {of: deployment/web, replicas: 1}}]";
    let simulation = play(scenario(
        fields,
        &[&general(), &nodes.join("\n---\n"), &deployment("web", 0, "6", "")],
    ));
    let awake = machines(&simulation)
        .into_iter()
        .filter(|machine| machine.phase != MachinePhase::Asleep);
    assert_eq!(awake.map(|machine| machine.node).collect::<Vec<_>>(), ["box-8"]);
    assert_eq!(simulation.report().workloads["default/web"].ready, 1);
}

#[test]
fn time_without_a_leader_counts_neither_as_idle_nor_towards_the_timeout_of_an_order() {
    for (duration, reason) in [("1m", "FailedToScaleUpGroup"), ("6m", "ScaleDown")] {
        let fields = format!(
            "duration: {duration}, steps: [{}]",
            if duration == "6m" { EMPTIED } else { "" }
        );
        let simulation = play(scenario(&fields, &[&general(), &deployment("web", 1, "3", "")]));
        let began = machines(&simulation)[0].since;
        let now = began.plus(Duration::from_secs(3600));
        let times_out = |observed_since| {
            let autoscaler = NodeAutoscaler {
                state: simulation.state(),
                settings: &Settings::default(),
                now,
                observed_since,
                wakes: &|_| false,
            };
            let steps = autoscaler.advance().into_iter().chain([autoscaler.resize()]);
            steps
                .flat_map(|step| step.events)
                .any(|event| event.reason == reason)
        };
        assert_eq!([began, now].map(times_out), [true, false], "{reason}");
    }
}
