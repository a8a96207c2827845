//! Recommendations for a Deployment with one container.

use serde_json::{Value, json};
use skep_api::{Object, Pod};
use skep_observe_metrics::{Window, advice::Advice};
use skep_proto::Usage;
use skep_test_kit::{at, deployment, pod, quantity, replica_set};

use crate::{report, state, usage};

/// The resources in the patch after one reading an hour.
fn advised(change: impl FnOnce(&mut Pod), hours: &[(usize, Usage)]) -> Option<Value> {
    let web = deployment("web", 1).build();
    let set = replica_set("web-1", 1).owned_by(&web).build();
    let mut pod = pod("web-1-a").owned_by(&set).node("a").running().build();
    change(&mut pod);
    let web = Object::from(web);
    let state = state([web.clone(), set.into(), pod.clone().into()]);
    let mut window = Window::default();
    for (usage, hour) in hours
        .iter()
        .flat_map(|(count, usage)| vec![*usage; *count])
        .zip(0..)
    {
        window.record(&state, "a", report(&[(&pod, usage)]), at(hour * 3600));
    }
    let patch = Advice::of(&state, &window, &web)?.patch;
    Some(patch["spec"]["template"]["spec"]["containers"][0]["resources"].clone())
}

fn requests(hours: &[(usize, Usage)]) -> Value {
    advised(|_| {}, hours).unwrap()["requests"].clone()
}

#[test]
fn a_rare_spike_counts_for_memory_and_not_for_cpu() {
    // 200m is in the bucket that ends at 203.9m.
    let expected =
        json!({ "requests": { "cpu": "235m", "memory": "460Mi" }, "limits": { "memory": "690Mi" } });
    assert_eq!(
        advised(|_| {}, &[(23, usage(200, 100)), (1, usage(3000, 400))]),
        Some(expected)
    );
}

#[test]
fn cpu_fades_within_days_and_a_memory_peak_after_eight() {
    let after = |days: usize| requests(&[(240, usage(3000, 400)), (24 * days, usage(200, 100))]);
    assert_ne!(after(2)["cpu"], "235m");
    assert_eq!(after(4), json!({ "cpu": "235m", "memory": "460Mi" }));
    assert_eq!(after(9), json!({ "cpu": "235m", "memory": "115Mi" }));
}

#[test]
fn an_idle_container_gets_the_floor_and_an_unmeasured_one_nothing() {
    assert_eq!(
        requests(&[(1, usage(0, 1))]),
        json!({ "cpu": "10m", "memory": "16Mi" })
    );
    assert_eq!(advised(|_| {}, &[]), None);
}

#[test]
fn a_container_that_is_killed_before_any_reading_gets_more_than_its_limit() {
    let killed = |pod: &mut Pod| {
        pod.spec.containers[0]
            .resources
            .limits
            .insert("memory".to_owned(), quantity("64Mi"));
        pod.status.container_statuses[0]
            .last_state
            .terminated
            .get_or_insert_default()
            .reason = "OOMKilled".to_owned();
    };
    assert_eq!(
        advised(killed, &[]).unwrap()["requests"],
        json!({ "memory": "164Mi" })
    );
}
