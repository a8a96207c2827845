//! The step `traffic`: the share that EndpointSlices state for proxies.

use skep_api::{
    EndpointSlice, Pod, format,
    rollout::{CANARY, Request, TrafficShare},
};
use skep_test_kit::service;

use super::{Web, by_image, each_kind};

const STEPS: &str =
    "[{pods: 1}, {pause: manual}, {traffic: 5%}, {pause: manual}, {traffic: 50%}, {pause: manual}]";

/// `5% to 1 v2`.
fn share(web: &Web) -> Option<String> {
    let share = web
        .sim
        .state
        .list::<EndpointSlice>(None)
        .find_map(TrafficShare::of)?;
    let pods = web.sim.state.list::<Pod>(None);
    let pods = pods.filter(|pod| share.addresses.contains(&pod.status.pod_ip));
    Some(format!("{}% to {}", share.percent, by_image(pods)))
}

#[test]
fn the_canary_gets_no_traffic_before_its_step_and_the_share_ends_with_the_steps() {
    each_kind(&[(CANARY, STEPS)], |web| {
        web.sim.create(service("web"));
        web.image("v2").run(30);
        for expected in ["0% to 1 v2", "5% to 1 v2", "50% to 1 v2"] {
            assert_eq!(share(web).as_deref(), Some(expected));
            web.request(Request::Promote);
        }
        assert_eq!(share(web), None);
        assert_eq!(web.run(90), "3 v2");
        assert_eq!(share(web), None);
        assert_eq!(
            format::requested_beyond(web.object(), 10).map(|newer| newer.since),
            Some(11)
        );
    });
}

#[test]
fn a_rollback_takes_the_traffic_from_the_canary_at_once() {
    each_kind(&[(CANARY, STEPS)], |web| {
        web.sim.create(service("web"));
        web.image("v2").run(30);
        web.request(Request::Promote).request(Request::Abort);
        for _ in 0..40 {
            let pods = web
                .sim
                .state
                .list::<Pod>(None)
                .filter(|pod| pod.is_ready() && !pod.metadata.is_deleting());
            let is_running = by_image(pods).contains("v2");
            assert!(!is_running || share(web).as_deref() == Some("0% to 1 v2"));
            web.run(1);
        }
        assert_eq!((web.run(1).as_str(), share(web)), ("3 v1", None));
    });
}
