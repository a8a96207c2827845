//! Behaviour, bounds, zero and time windows. Steps are 15 s apart.

use expect_test::expect;
use proptest::prelude::*;

use super::*;

fn policy(unit: &str, value: i32, seconds: i32) -> Value {
    json!({ "type": unit, "value": value, "periodSeconds": seconds })
}

fn windowed(replicas: i32, spec: &Value, windows: &str) -> Bench {
    Bench::of(
        replicas,
        autoscaler(spec, &json!({ "skep.io/windows": windows })).unwrap(),
    )
}

#[test]
fn behavior_limits_the_pace() {
    let both = [policy("Pods", 4, 30), policy("Percent", 10, 30)];
    let down = |select: &str| json!({ "scaleDown": { "stabilizationWindowSeconds": 0, "selectPolicy": select, "policies": both } });
    for (behavior, replicas, jobs, wanted) in [
        (json!({}), 1, [50; 5], [5, 10, 20, 40, 50]),
        (down("Max"), 80, [1; 5], [72, 72, 64, 64, 57]),
        (down("Min"), 80, [1; 5], [76, 76, 72, 72, 68]),
        (down("Disabled"), 4, [1, 6, 1, 1, 1], [4, 6, 6, 6, 6]),
        (
            json!({ "scaleUp": { "policies": [policy("Percent", 10, 15)] } }),
            1,
            [9; 5],
            [2, 3, 4, 5, 6],
        ),
        (
            json!({ "scaleUp": { "stabilizationWindowSeconds": 30 } }),
            2,
            [6, 2, 6, 4, 6],
            [2, 2, 2, 4, 4],
        ),
        (
            json!({ "scaleDown": { "stabilizationWindowSeconds": 30 } }),
            9,
            [2, 6, 2, 2, 2],
            [9, 9, 6, 2, 2],
        ),
        (
            json!({ "scaleUp": { "tolerance": "0.5" } }),
            10,
            [12, 14, 15, 16, 20],
            [10, 10, 10, 16, 16],
        ),
    ] {
        let mut bench = Bench::new(replicas, &json!({ "metrics": [queue()], "behavior": behavior }));
        assert_eq!(bench.follow(&jobs), wanted, "{behavior}");
    }
}

#[test]
fn a_size_outside_the_bounds_is_corrected_without_metrics() {
    let spec = json!({ "minReplicas": 3, "maxReplicas": 12 });
    assert_eq!(
        [1, 5, 40].map(|replicas| Bench::new(replicas, &spec).step()),
        [3, 5, 12]
    );
}

#[test]
fn each_limit_reports_what_it_withholds() {
    let mut bench = Bench::new(
        3,
        &json!({ "metrics": [queue()], "minReplicas": 3, "maxReplicas": 12 }),
    );
    let reported = [30, 30, 1].map(|jobs| {
        bench.follow(&[jobs]);
        bench.why()
    });
    expect![[r#"
        The size is 7: jobs at 10 a pod (target 1) calls for 30, but the policy for scaling up applies.
        Without the policy for scaling up it would be 12.

        The size is 12: jobs at 4286m a pod (target 1) calls for 30, but the maximum of 12 applies.
        Without the policy for scaling up it would still be 12.
        Without the maximum of 12 it would be 14.

        The size is 12: jobs at 84m a pod (target 1) calls for 1, but the stabilization window of 5m applies.
        Without the stabilization window of 5m it would be 3."#]]
    .assert_eq(&reported.join("\n\n"));
}

#[test]
fn its_own_zero_is_left_also_by_a_new_leader_but_not_one_set_by_hand() {
    let spec = json!({ "metrics": [queue()], "minReplicas": 0, "behavior": { "scaleUp": { "policies": [policy("Percent", 100, 15)] } } });
    let mut bench = Bench::new(2, &spec);
    assert_eq!(bench.follow(&[0; 21])[19..], [2, 0], "after five minutes");
    bench.history = History::default();
    assert_eq!(bench.follow(&[0, 3, 3, 3]), [0, 1, 2, 3]);
    bench.write(Change::new(Verb::Update(Box::new(deployment("web", 0).object()))));
    assert_eq!(bench.follow(&[3]), [0]);
    assert_eq!(bench.reason("ScalingActive"), "ScalingDisabled");
}

#[test]
fn windows_follow_the_local_clock_and_end_although_scaling_down_is_disabled() {
    let windows = "[{days: Mon-Fri, start: '08:00', end: '20:00', timeZone: Europe/Berlin, \
        minReplicas: 6}, {days: [Sunday], start: '22:00', end: '02:00', minReplicas: 2}]";
    let mut bench = windowed(
        1,
        &json!({ "minReplicas": 0, "behavior": { "scaleDown": { "selectPolicy": "Disabled" } } }),
        windows,
    );
    // The 27th is a Friday, and Berlin's clocks go forward on the 29th.
    for (time, wanted) in [
        ("27T06:59", 1),
        ("27T07:00", 6),
        ("27T18:59", 6),
        ("27T19:00", 0),
        ("28T12:00", 0),
        ("29T01:00", 0),
        ("29T22:00", 2),
        ("30T01:59", 2),
        ("30T02:00", 0),
        ("30T06:00", 6),
    ] {
        (bench.now, bench.history) = (format!("2026-03-{time}:00Z").parse().unwrap(), History::default());
        assert_eq!(bench.step(), wanted, "{time}: {}", bench.why());
    }
}

#[test]
fn metrics_move_within_the_bounds_of_a_window() {
    let mut bench = windowed(
        4,
        &json!({ "metrics": [queue()] }),
        "[{minReplicas: 4, maxReplicas: 7}]",
    );
    assert_eq!(bench.follow(&[1, 6, 9]), [4, 6, 7]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn the_size_stays_within_bounds_and_never_falls_within_five_minutes_of_rising(jobs in prop::collection::vec(0..14, 60)) {
        let sizes = Bench::new(3, &json!({ "metrics": [queue()], "minReplicas": 3, "maxReplicas": 12 })).follow(&jobs);
        prop_assert!(sizes.iter().all(|size| (3..=12).contains(size)));
        prop_assert!(sizes.windows(21).all(|run| run[1] <= run[0] || run[1..].iter().all(|size| *size >= run[1])));
    }
}
