//! `deploy.update_config`: the strategy of rollouts, and automatic rollback.

use serde_json::{Value as Json, json};
use skep_api::{
    Kind,
    rollout::{AUTO_ROLLBACK, MAX_FAILED_PODS, MIN_HEALTHY_TIME},
};

use super::Service;
use crate::{Report, node::Node};

/// The default progress deadline, in seconds.
const DEADLINE: u64 = 600;

pub(super) fn configure(service: &Service<'_>, kind: Kind, workload: &mut Json, report: &mut Report) {
    let config = &service.node["deploy"]["update_config"];
    let spec = &mut workload["spec"];
    let delay = config["delay"].seconds();
    spec["minReadySeconds"] = json!(delay);
    if kind == Kind::Deployment {
        spec["strategy"] = strategy(service, kind, config);
        spec["progressDeadlineSeconds"] =
            json!(delay.max(config["monitor"].seconds()).map(|wait| wait + DEADLINE));
    } else {
        spec["updateStrategy"] = strategy(service, kind, config);
    }
    let action = &config["failure_action"];
    if action.str() == "rollback" {
        return roll_back(config, &mut workload["metadata"]["annotations"], report);
    }
    let continues = Some(action).filter(|action| action.str() == "continue");
    for ignored in ["monitor", "max_failure_ratio"]
        .into_iter()
        .filter_map(|key| config.get(key))
        .chain(continues)
    {
        report.warn(&ignored.at, "ignored: an update waits at pods that are not healthy, unless you write `failure_action: rollback`");
    }
}

fn strategy(service: &Service<'_>, kind: Kind, config: &Node) -> Json {
    let parallelism = config["parallelism"].number().unwrap_or(1);
    let at_once = if parallelism == 0 {
        json!("100%")
    } else {
        json!(parallelism)
    };
    let is_one_batch = parallelism == 0 || parallelism >= service.replicas().unwrap_or(1);
    let rolling = match kind {
        Kind::StatefulSet => json!({"maxUnavailable": at_once}),
        _ if service.starts_first() => json!({"maxSurge": at_once, "maxUnavailable": 0}),
        // Only this strategy waits until the old pods have ended.
        Kind::Deployment if is_one_batch => return json!({"type": "Recreate"}),
        _ => json!({"maxSurge": 0, "maxUnavailable": at_once}),
    };
    json!({"type": "RollingUpdate", "rollingUpdate": rolling})
}

fn roll_back(config: &Node, annotations: &mut Json, report: &mut Report) {
    annotations[AUTO_ROLLBACK] = "true".into();
    if let Some(seconds) = config["monitor"].seconds() {
        annotations[MIN_HEALTHY_TIME] = format!("{seconds}s").into();
    }
    let ratio = &config["max_failure_ratio"];
    match ratio.text().map(str::parse::<f64>) {
        None => {}
        Some(Ok(ratio @ 0.0..=1.0)) => {
            annotations[MAX_FAILED_PODS] = format!("{:.0}%", ratio * 100.0).into();
        }
        Some(_) => report.error(&ratio.at, "write a number from 0 to 1, such as 0.25"),
    }
}
