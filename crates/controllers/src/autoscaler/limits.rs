//! From a recommendation to a size: stabilization, then rate policies, then bounds.

use std::time::Duration;

use skep_api::{
    HorizontalPodAutoscalerSpec, HpaScalingPolicy, HpaScalingPolicyType, HpaScalingRules,
    ScalingPolicySelect, autoscaling::TimeWindow, duration,
};

/// The longest stabilization window; periods of policies are shorter.
const KEPT_FOR: Duration = Duration::from_secs(3600);

/// An autoscaler's recent past, in the leader's memory. A new leader takes the present size for the first recommendation.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// Of a run of equal ones only the last.
    recommendations: Vec<(Duration, i32)>,
    /// Replicas added, or removed if negative.
    changes: Vec<(Duration, i32)>,
    pub(super) written_at: Option<Duration>,
}

/// A range that the size is clamped to.
pub(super) struct Limit {
    pub(super) lower: Side,
    pub(super) upper: Side,
    /// Kubernetes reports stabilization in AbleToScale, other limits in ScalingLimited.
    pub(super) is_stabilization: bool,
}

/// One end of a [`Limit`].
pub(super) struct Side {
    pub(super) replicas: i32,
    /// Kubernetes' reason for the condition.
    pub(super) reason: &'static str,
    /// A noun phrase for people.
    pub(super) name: String,
}

impl History {
    pub(super) fn recommend(&mut self, at: Duration, current: i32, replicas: i32) {
        self.recommendations.retain(|(then, _)| *then + KEPT_FOR > at);
        if self.recommendations.is_empty() {
            self.recommendations.push((at, current));
        }
        self.recommendations.pop_if(|(_, last)| *last == replicas);
        self.recommendations.push((at, replicas));
    }

    pub(super) fn scaled(&mut self, at: Duration, by: i32) {
        self.changes.retain(|(then, _)| *then + KEPT_FOR > at);
        self.changes.push((at, by));
    }

    /// No higher than the lowest recent recommendation, and no lower than the highest.
    pub(super) fn stabilization(
        &self,
        spec: &HorizontalPodAutoscalerSpec,
        at: Duration,
        current: i32,
    ) -> Limit {
        let [down, up] = [spec.scale_down(), spec.scale_up()]
            .map(|rules| seconds(rules.stabilization_window_seconds.unwrap_or(0)));
        let name = |window| format!("the stabilization window of {}", duration::human(window));
        let highest = recent(&self.recommendations, at, down).max().unwrap_or(0);
        let lowest = recent(&self.recommendations, at, up).min().unwrap_or(i32::MAX);
        Limit {
            lower: Side::new(highest.min(current), "ScaleDownStabilized", name(down)),
            upper: Side::new(lowest.max(current), "ScaleUpStabilized", name(up)),
            is_stabilization: true,
        }
    }

    pub(super) fn rate(&self, spec: &HorizontalPodAutoscalerSpec, at: Duration, current: i32) -> Limit {
        Limit {
            lower: Side::new(
                self.reach(&spec.scale_down(), -1, at, current),
                "ScaleDownLimit",
                "the policy for scaling down",
            ),
            upper: Side::new(
                self.reach(&spec.scale_up(), 1, at, current),
                "ScaleUpLimit",
                "the policy for scaling up",
            ),
            is_stabilization: false,
        }
    }

    /// The farthest size that the policies allow in the direction of `sign`. Each counts from the size at its period's start.
    fn reach(&self, rules: &HpaScalingRules, sign: i64, at: Duration, current: i32) -> i32 {
        let current = i64::from(current);
        let left = |policy: &HpaScalingPolicy| {
            let changed: i64 = recent(&self.changes, at, seconds(policy.period_seconds))
                .map(i64::from)
                .sum();
            let step = match policy.r#type {
                HpaScalingPolicyType::Pods => i64::from(policy.value),
                // At least one pod, or no percentage would lead away from zero.
                HpaScalingPolicyType::Percent => ((current - changed)
                    .saturating_mul(policy.value.into())
                    .saturating_add(99)
                    / 100)
                    .max(1),
            };
            (step - sign * changed).max(0)
        };
        let step = match rules.select_policy.unwrap_or_default() {
            ScalingPolicySelect::Max => rules.policies.iter().map(left).max(),
            ScalingPolicySelect::Min => rules.policies.iter().map(left).min(),
            ScalingPolicySelect::Disabled => None,
        };
        i32::try_from((current + sign * step.unwrap_or(0)).max(0)).unwrap_or(i32::MAX)
    }
}

impl Limit {
    pub(super) fn bounds(spec: &HorizontalPodAutoscalerSpec, window: Option<&TimeWindow>) -> Self {
        let (min, max, during) = match window {
            Some(window) => (
                window.min_replicas,
                window.max_replicas,
                format!(" during {window}"),
            ),
            None => (spec.min_replicas.unwrap_or(1), spec.max_replicas, String::new()),
        };
        Self {
            lower: Side::new(min, "TooFewReplicas", format!("the minimum of {min}{during}")),
            upper: Side::new(max, "TooManyReplicas", format!("the maximum of {max}{during}")),
            is_stabilization: false,
        }
    }

    /// The side that this size lies beyond.
    pub(super) fn exceeded(&self, replicas: i32) -> Option<&Side> {
        if replicas < self.lower.replicas {
            return Some(&self.lower);
        }
        (replicas > self.upper.replicas).then_some(&self.upper)
    }

    pub(super) fn clamp(&self, replicas: i32) -> i32 {
        self.exceeded(replicas).map_or(replicas, |side| side.replicas)
    }
}

impl Side {
    fn new(replicas: i32, reason: &'static str, name: impl Into<String>) -> Self {
        Self {
            replicas,
            reason,
            name: name.into(),
        }
    }
}

fn recent(entries: &[(Duration, i32)], at: Duration, window: Duration) -> impl Iterator<Item = i32> {
    entries
        .iter()
        .filter(move |(then, _)| *then + window > at)
        .map(|(_, value)| *value)
}

fn seconds(count: i32) -> Duration {
    Duration::from_secs(count.unsigned_abs().into())
}
