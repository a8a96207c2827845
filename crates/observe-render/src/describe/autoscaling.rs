//! Horizontal pod autoscalers, and the autoscaling of node pools.

use skep_api::{
    HorizontalPodAutoscaler, HpaScalingPolicyType, HpaScalingRules, Machine, NodePool, ScalingPolicySelect,
};

use super::{condition::conditions, labels, names, page::Page};
use crate::{cells::or_none, table::autoscaler::targets};

pub(super) fn autoscaler(page: &mut Page, autoscaler: &HorizontalPodAutoscaler) {
    let spec = &autoscaler.spec;
    let status = &autoscaler.status;
    names(page, &autoscaler.metadata);
    labels(page, 0, &autoscaler.metadata);
    page.field(
        0,
        "Reference",
        format!("{}/{}", spec.scale_target_ref.kind, spec.scale_target_ref.name),
    );
    page.list(0, "Metrics", targets(autoscaler));
    page.field(0, "Min replicas", spec.min_replicas.unwrap_or(1).to_string());
    page.field(0, "Max replicas", spec.max_replicas.to_string());
    page.field(0, "Scale up", rules(&spec.scale_up()));
    page.field(0, "Scale down", rules(&spec.scale_down()));
    page.field(
        0,
        "Replicas",
        format!(
            "{} current / {} desired",
            status.current_replicas, status.desired_replicas
        ),
    );
    page.list(0, "Why", &status.explanation);
    conditions(page, &status.conditions);
}

fn rules(rules: &HpaScalingRules) -> String {
    let separator = match rules.select_policy.unwrap_or_default() {
        ScalingPolicySelect::Max => " or ",
        ScalingPolicySelect::Min => " and ",
        ScalingPolicySelect::Disabled => return "disabled".to_owned(),
    };
    let policies = rules.policies.iter().map(|policy| {
        let unit = if policy.r#type == HpaScalingPolicyType::Pods {
            " pods"
        } else {
            "%"
        };
        format!("{}{unit} in {}s", policy.value, policy.period_seconds)
    });
    format!(
        "at most {}, stabilized over {}s",
        policies.collect::<Vec<_>>().join(separator),
        rules.stabilization_window_seconds.unwrap_or(0)
    )
}

pub(super) fn pool(page: &mut Page, pool: &NodePool) {
    if let Some(settings) = &pool.spec.autoscaling {
        page.field(0, "Provider", &settings.provider);
        page.field(
            0,
            "Grows",
            format!("after {}s of pending pods", settings.scale_up_after_seconds),
        );
        let after = settings.scale_down_after_seconds;
        let percent = settings.idle_below_percent;
        let cooldown = settings.cooldown_seconds;
        page.field(
            0,
            "Shrinks",
            format!("after {after}s below {percent}%, not within {cooldown}s of growing"),
        );
    }
    for backoff in &pool.status.backoffs {
        page.field(
            0,
            format!("Backoff {}", backoff.zone).trim_end(),
            format!("until {}: {}", backoff.until, backoff.message),
        );
    }
    if !pool.status.machines.is_empty() {
        page.heading(0, "Machines");
        page.table(
            1,
            &["Name", "Zone", "Phase", "Since", "Message"],
            pool.status.machines.iter().map(machine),
        );
    }
}

fn machine(machine: &Machine) -> Vec<String> {
    vec![
        if machine.node.is_empty() {
            &machine.name
        } else {
            &machine.node
        }
        .clone(),
        or_none(machine.zone.clone()),
        format!("{:?}", machine.phase),
        machine.idle_since.unwrap_or(machine.since).to_string(),
        machine.message.clone(),
    ]
}
