//! The gateway's autoscaler (3 to 12 replicas at 70 % CPU and 80 % memory) under changing load.

use skep_simulator::AutoscalerReport;

use super::*;

const AUTOSCALER: &str = include_str!("../../../../../examples/api-gateway-autoscaler.yaml");

fn gateway(cpu: &str, memory: &str, steps: &str) -> Scenario {
    let fields = format!(
        "duration: 40m, timing: {{start: 20s}}, nodes: [{{name: node, resources: {{cpu: '64', memory: 64Gi}}}}], steps: [{steps}], \
         load: [{{of: deployment/api-gateway, metric: cpu, {cpu}}}, \
         {{of: deployment/api-gateway, metric: memory, perPod: {memory}, values: [[0s, 0]]}}]"
    );
    scenario(
        &fields,
        &[
            &deployment("api-gateway", 3, "1", ""),
            &AUTOSCALER.replace("production", "default"),
        ],
    )
}

fn outcome(scenario: Scenario) -> AutoscalerReport {
    play(scenario).report().scaling.autoscalers["default/api-gateway"].clone()
}

#[test]
fn load_that_rises_and_falls_reverses_the_scaling_once() {
    let report = outcome(gateway(
        "ramp: true, values: [[0s, 1], [10m, 12], [25m, 0]]",
        "10Mi",
        "",
    ));
    let (up, down) = report
        .sizes
        .split_at(report.sizes.iter().position(|size| *size == 12).unwrap());
    assert!(up.is_sorted() && down.iter().rev().is_sorted(), "{report:?}");
    assert_eq!((up.first(), down.last()), (Some(&3), Some(&3)));
    assert!(report.capped_seconds > 0);
}

#[test]
fn load_that_flaps_is_met_at_its_peak() {
    assert_eq!(
        outcome(gateway("repeat: 3m, values: [[0s, 1], [2m, 4]]", "10Mi", "")).sizes,
        [3, 6]
    );
}

#[test]
fn the_size_stays_when_the_metrics_vanish() {
    let report = outcome(gateway("values: [[0s, 4], [10m, null]]", "10Mi", ""));
    assert_eq!(report.sizes, [3, 6]);
    assert!(report.inactive_seconds >= 1790, "{report:?}");
}

#[test]
fn a_rollout_does_not_scale_although_each_surge_pod_uses_memory() {
    for strategy in [
        "{rollingUpdate: {maxSurge: 100%, maxUnavailable: 0}}",
        "{rollingUpdate: {maxSurge: 1}}",
        "{type: Recreate}",
    ] {
        let next = deployment("api-gateway", 6, "1", "")
            .replace("app:1", "app:2")
            .replace(
                "replicas:",
                &format!("minReadySeconds: 60, strategy: {strategy}, replicas:"),
            );
        let report = outcome(gateway(
            "values: [[0s, 4]]",
            "70Mi",
            &format!("{{at: 10m, apply: [{next}]}}"),
        ));
        assert_eq!(report.sizes, [3, 6], "{strategy}");
    }
}

#[test]
fn recorded_load_is_replayed() {
    for recording in [
        "\u{feff}\"Time\",\"cpu\"\r\n2026-03-02 08:00:00,4000m\r\n2026-03-02 08:05:00,\r\n2026-03-02T08:10:00Z,0.5\r\n",
        r#"{"data": {"result": [{"values": [[1772438400.5, "4"], [1772438700, "NaN"], [1772439000, "5e-1"]]}]}}"#,
    ] {
        let mut scenario = gateway("file: load", "10Mi", "");
        assert!(
            scenario.load[0]
                .read_recording("0,1\nlater,2")
                .unwrap_err()
                .starts_with("line 2")
        );
        scenario.load[0].read_recording(recording).unwrap();
        assert_eq!(outcome(scenario).sizes, [3, 6, 3]);
    }
}
