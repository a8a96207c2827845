//! The retention of samples in the window.

use serde_json::json;
use skep_observe_metrics::{Window, report::check, resource_api};
use skep_proto::{PodUsage, Usage};
use skep_test_kit::{at, pod};

use crate::{report, state, usage};

#[test]
fn a_pod_is_the_sum_of_its_containers_until_the_report_is_stale() {
    let web = pod("web").node("a").sidecar("proxy", "10m").build();
    let state = state([web.clone().into()]);
    let mut window = Window::default();
    window.record(&state, "a", report(&[(&web, usage(100, 8))]), at(100));
    let total = window.pod(&web, at(140)).unwrap().total;
    assert_eq!((total.cpu_millis(), total.memory_bytes), (200, 16 << 20));
    assert_eq!(window.pod(&web, at(141)), None);
    assert_eq!(window.node("a", at(0)), None, "the clock was set back");

    let document = resource_api::document(&window, &web.into(), at(100)).unwrap();
    assert_eq!(document["kind"], "PodMetrics");
    assert_eq!(
        document["containers"][0]["usage"],
        json!({ "cpu": "100000000n", "memory": "8192Ki" })
    );
}

#[test]
fn a_first_reading_is_unknown_and_not_zero() {
    let web = pod("web").node("a").build();
    let state = state([web.clone().into()]);
    let mut window = Window::default();
    window.record(&state, "a", report(&[(&web, Usage::default())]), at(0));
    assert_eq!(window.pod(&web, at(0)), None);
    assert_eq!(window.pod_series([&web], at(0)), []);
}

#[test]
fn a_node_reports_only_its_own_pods() {
    let web = pod("web").node("a").build();
    let unknown = pod("unknown").node("b").build();
    let state = state([web.clone().into()]);
    let mut window = Window::default();
    window.record(
        &state,
        "b",
        report(&[(&web, usage(1, 1)), (&unknown, usage(1, 1))]),
        at(0),
    );
    assert_eq!(window.report("b", at(0)).unwrap().report.pods, []);
}

#[test]
fn a_series_stays_with_its_pod_while_others_come_and_go() {
    let pods = ["p", "q", "r"].map(|name| pod(name).node("a").build());
    let state = state(pods.clone().map(Into::into));
    let mut window = Window::default();
    let [p, q, r] = &pods;
    window.record(
        &state,
        "a",
        report(&[(q, usage(1000, 1)), (p, usage(9000, 1))]),
        at(10),
    );
    window.record(
        &state,
        "a",
        report(&[(r, usage(5000, 1)), (q, usage(2000, 1))]),
        at(25),
    );
    let cores = |pod| -> Vec<f64> {
        window
            .pod_series([pod], at(25))
            .iter()
            .map(|point| point.cores)
            .collect()
    };
    assert_eq!([p, q, r].map(cores), [vec![], vec![1.0, 2.0], vec![5.0]]);
}

#[test]
fn a_sum_of_nodes_does_not_dip_and_an_outage_leaves_a_gap() {
    let state = state([]);
    let mut window = Window::default();
    for second in (0..2000).step_by(5) {
        window.record(
            &state,
            if second % 10 == 0 { "a" } else { "b" },
            report(&[]),
            at(second),
        );
    }
    let series = window.node_series(["a", "b"], at(2000));
    assert_eq!(
        series.iter().map(|point| point.cores).collect::<Vec<_>>(),
        [2.0; 60]
    );
    window.record(&state, "a", report(&[]), at(2300));
    assert!((39..=42).contains(&window.node_series(["a"], at(2300)).len()));
}

#[test]
fn an_oversized_report_is_refused() {
    let mut report = report(&[]);
    report.pods = vec![PodUsage::default(); 4097];
    assert_eq!(
        check(&report).unwrap_err(),
        "it has 4097 pods, and 4096 are allowed"
    );
    report.pods.pop();
    assert_eq!(check(&report), Ok(()));
    report.pods[0].uid = "x".repeat(254);
    assert!(check(&report).is_err());
}
