//! An autoscaler's new status and its events, as a decision fills them in.

use skep_api::{Condition, ConditionStatus, HorizontalPodAutoscaler, HorizontalPodAutoscalerStatus, Time};

use crate::EventNote;

pub(super) const ABLE: &str = "AbleToScale";
pub(super) const ACTIVE: &str = "ScalingActive";
pub(super) const LIMITED: &str = "ScalingLimited";

/// Tells the autoscaler's own zero from one that was set by hand, which switches autoscaling off.
pub(super) const SCALED_TO_ZERO: &str = "ScaledToZero";

const COMPONENT: &str = "horizontal-pod-autoscaler";

pub(super) struct Report<'a> {
    pub(super) autoscaler: &'a HorizontalPodAutoscaler,
    pub(super) status: HorizontalPodAutoscalerStatus,
    pub(super) events: Vec<EventNote>,
    now: Time,
}

impl<'a> Report<'a> {
    pub(super) fn new(autoscaler: &'a HorizontalPodAutoscaler, now: Time) -> Self {
        let status = HorizontalPodAutoscalerStatus {
            observed_generation: autoscaler.metadata.generation,
            current_metrics: Vec::new(),
            explanation: Vec::new(),
            ..autoscaler.status.clone()
        };
        Self {
            autoscaler,
            status,
            events: Vec::new(),
            now: now.whole_secs(),
        }
    }

    pub(super) fn set(&mut self, r#type: &str, holds: bool, reason: &str, message: impl Into<String>) {
        let status = if holds {
            ConditionStatus::True
        } else {
            ConditionStatus::False
        };
        // A condition may be set twice in one decision: only a difference from the stored one is a transition.
        let stored = Condition::find(&self.autoscaler.status.conditions, r#type)
            .filter(|stored| stored.status == status);
        let last_transition_time = stored.map_or(Some(self.now), |stored| stored.last_transition_time);
        Condition::set(
            &mut self.status.conditions,
            Condition {
                last_transition_time,
                ..Condition::new(r#type, status, reason, message)
            },
        );
    }

    /// Reports why nothing is decided; with a warning unless the reason is the same as before.
    pub(super) fn fail(&mut self, r#type: &str, reason: &str, why: &str) {
        if Condition::find(&self.autoscaler.status.conditions, r#type)
            .is_none_or(|stored| stored.reason != reason)
        {
            self.events
                .push(EventNote::warning(self.autoscaler, COMPONENT, reason, why));
        }
        self.set(r#type, false, reason, why);
        self.status
            .conditions
            .retain(|condition| condition.r#type != LIMITED);
        self.status.explanation = vec![format!("The size stays as it is: {why}.")];
    }

    pub(super) fn rescaled(&mut self, replicas: i32, why: &str) {
        self.status.desired_replicas = replicas;
        self.status.last_scale_time = Some(self.now);
        self.set(
            ABLE,
            true,
            "SucceededRescale",
            format!("the size was set to {replicas}"),
        );
        if replicas == 0 {
            self.set(
                SCALED_TO_ZERO,
                true,
                "ScaledToZero",
                "the autoscaler has removed the last pod",
            );
        }
        let message = format!("New size: {replicas}; reason: {why}");
        self.events.push(EventNote::normal(
            self.autoscaler,
            COMPONENT,
            "SuccessfulRescale",
            message,
        ));
    }

    /// True if more than the readings has changed.
    pub(super) fn is_significant(&self) -> bool {
        let essence = |status: &HorizontalPodAutoscalerStatus| {
            let reasons: Vec<String> = status
                .conditions
                .iter()
                .map(|condition| condition.reason.clone())
                .collect();
            (
                status.observed_generation,
                status.current_replicas,
                status.window_min_replicas,
                reasons,
            )
        };
        essence(&self.status) != essence(&self.autoscaler.status)
    }
}
