//! The conditions of the node's status.

use std::time::Duration;

use skep_agent_node::{Bridge, Pressures, Scarcity, config::Pressure};
use skep_api::{ConditionStatus, NodeCondition, NodeConditionType, Time, node_limits::Limit};

use crate::engine::EngineState;

/// A shorter outage of the engine is not reported.
pub(super) const ENGINE_TIMEOUT: Duration = Duration::from_secs(3);

/// The conditions in Kubernetes' order; the caller sets the transition times.
pub(super) fn conditions(
    pressures: &Pressures,
    engine: &EngineState,
    bridge: &Bridge,
    engine_error: Option<&str>,
    now: Time,
) -> Vec<NodeCondition> {
    use NodeConditionType::{DiskPressure, MemoryPressure, PIDPressure, Ready};
    let (ready, reason, message) = readiness(engine, bridge, engine_error, now);
    let short = |pressure| pressures.get(&pressure);
    let mut all = network(bridge).into_iter().collect::<Vec<_>>();
    all.extend(
        engine
            .info
            .as_ref()
            .and_then(|info| Limit::condition(&info.unenforced)),
    );
    all.extend([
        pressure(
            MemoryPressure,
            short(Pressure::Memory),
            "Memory",
            "memory available",
        ),
        pressure(DiskPressure, short(Pressure::Disk), "Disk", "disk space"),
        pressure(PIDPressure, short(Pressure::Pid), "PID", "PIDs available"),
        condition(Ready, ready, reason, message),
    ]);
    all
}

/// `None` until the pod network has been tried.
fn network(bridge: &Bridge) -> Option<NodeCondition> {
    let (unavailable, reason, message) = match bridge {
        Bridge::Untried => return None,
        Bridge::Ready => (
            false,
            "BridgeReady",
            "agent has set up the pods' bridge".to_owned(),
        ),
        Bridge::Failed(why) => (true, "BridgeFailed", why.clone()),
        Bridge::Replaced => (
            false,
            "NetworkReady",
            "agent has set up the pods' network".to_owned(),
        ),
        Bridge::ReplacementFailed(why) => (true, "NetworkFailed", why.clone()),
    };
    Some(condition(
        NodeConditionType::NetworkUnavailable,
        unavailable,
        reason,
        message,
    ))
}

/// An engine that fails to start containers leaves the node ready: otherwise running pods would be evicted.
fn readiness(
    engine: &EngineState,
    bridge: &Bridge,
    engine_error: Option<&str>,
    now: Time,
) -> (bool, &'static str, String) {
    match (&engine.away, &engine.info) {
        (Some((since, why)), known) if known.is_none() || now.since(*since) >= ENGINE_TIMEOUT => (
            false,
            "EngineUnavailable",
            format!("the container engine does not answer: {why}"),
        ),
        (None, None) => (
            false,
            "EngineUnavailable",
            "the container engine has not answered yet".to_owned(),
        ),
        _ => match bridge {
            Bridge::Failed(why) => (
                false,
                "NetworkNotReady",
                format!("the pods' bridge cannot be set up: {why}"),
            ),
            Bridge::ReplacementFailed(why) => (
                false,
                "NetworkNotReady",
                format!("the pods' network cannot be set up: {why}"),
            ),
            Bridge::Untried | Bridge::Ready | Bridge::Replaced => match engine_error {
                Some(words) => (
                    true,
                    "EngineFailing",
                    format!("the container engine fails to start containers: {words}"),
                ),
                None => (
                    true,
                    "AgentReady",
                    "skep agent is posting ready status".to_owned(),
                ),
            },
        },
    }
}

fn pressure(r#type: NodeConditionType, short: Option<&Scarcity>, what: &str, of: &str) -> NodeCondition {
    let reason = match (short, what) {
        (Some(short), "Disk") if short.is_foreign => NodeCondition::DISK_FILLED_BY_OTHERS.to_owned(),
        (Some(_), "Disk") => "AgentHasDiskPressure".to_owned(),
        (None, "Disk") => "AgentHasNoDiskPressure".to_owned(),
        (Some(_), what) => format!("AgentHasInsufficient{what}"),
        (None, what) => format!("AgentHasSufficient{what}"),
    };
    let message = match short {
        Some(short) if short.signal.is_inodes() => {
            format!("agent has insufficient inodes: {}", short.description)
        }
        Some(short) => format!("agent has insufficient {of}: {}", short.description),
        None => format!("agent has sufficient {of}"),
    };
    condition(r#type, short.is_some(), &reason, message)
}

fn condition(r#type: NodeConditionType, holds: bool, reason: &str, message: String) -> NodeCondition {
    NodeCondition {
        r#type,
        status: if holds {
            ConditionStatus::True
        } else {
            ConditionStatus::False
        },
        reason: reason.to_owned(),
        message,
        ..NodeCondition::default()
    }
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};
    use skep_agent_node::config::Signal;
    use skep_agent_runtime::EngineInfo;

    use super::*;

    fn check(pressures: &Pressures, engine: &EngineState, bridge: &Bridge, expected: &Expect) {
        let conditions = conditions(pressures, engine, bridge, None, Time::from_secs(100));
        let lines = conditions
            .iter()
            .map(|c| format!("{:?}={:?} {}\n", c.r#type, c.status, c.reason));
        expected.assert_eq(&lines.collect::<String>());
    }

    fn scarcity(signal: Signal, is_foreign: bool) -> Scarcity {
        Scarcity {
            signal,
            description: "so".to_owned(),
            is_foreign,
        }
    }

    #[test]
    fn disk_pressure_names_the_scarce_resource_and_whether_pods_hold_it() {
        for (signal, is_foreign, reason, resource) in [
            (
                Signal::NodefsAvailable,
                true,
                NodeCondition::DISK_FILLED_BY_OTHERS,
                "disk space",
            ),
            (Signal::ImagefsInodesFree, false, "AgentHasDiskPressure", "inodes"),
        ] {
            let short = scarcity(signal, is_foreign);
            let found = pressure(
                NodeConditionType::DiskPressure,
                Some(&short),
                "Disk",
                "disk space",
            );
            assert_eq!(found.reason, reason);
            assert_eq!(found.message, format!("agent has insufficient {resource}: so"));
        }
    }

    fn up() -> EngineState {
        EngineState {
            info: Some(EngineInfo::default()),
            away: None,
        }
    }

    #[test]
    fn a_machine_with_free_resources_is_ready() {
        check(
            &Pressures::new(),
            &up(),
            &Bridge::Untried,
            &expect![[r#"
                MemoryPressure=False AgentHasSufficientMemory
                DiskPressure=False AgentHasNoDiskPressure
                PIDPressure=False AgentHasSufficientPID
                Ready=True AgentReady
            "#]],
        );
    }

    #[test]
    fn resource_pressure_is_reported() {
        check(
            &[
                Signal::MemoryAvailable,
                Signal::NodefsAvailable,
                Signal::PidAvailable,
            ]
            .map(|signal| (signal.pressure(), scarcity(signal, false)))
            .into(),
            &up(),
            &Bridge::Ready,
            &expect![[r#"
                NetworkUnavailable=False BridgeReady
                MemoryPressure=True AgentHasInsufficientMemory
                DiskPressure=True AgentHasDiskPressure
                PIDPressure=True AgentHasInsufficientPID
                Ready=True AgentReady
            "#]],
        );
    }

    #[test]
    fn an_engine_that_is_away_for_a_moment_makes_the_node_not_ready() {
        let away = |secs| EngineState {
            away: Some((Time::from_secs(secs), "refused".to_owned())),
            ..up()
        };
        let ready = |engine: &EngineState| readiness(engine, &Bridge::Ready, None, Time::from_secs(100)).0;
        assert!(ready(&away(98)));
        assert!(!ready(&away(97)));
        assert!(!ready(&EngineState::default()), "an engine that never answered");
    }

    #[test]
    fn an_engine_that_fails_is_reported_and_leaves_the_node_ready() {
        let words = "no space left on device";
        let (ready, reason, message) = readiness(&up(), &Bridge::Ready, Some(words), Time::from_secs(100));
        assert_eq!((ready, reason), (true, "EngineFailing"));
        assert!(message.ends_with(words), "{message}");
    }

    #[test]
    fn a_machine_whose_pods_cannot_have_a_bridge_is_not_ready() {
        check(
            &Pressures::new(),
            &up(),
            &Bridge::Failed("taken".to_owned()),
            &expect![[r#"
                NetworkUnavailable=True BridgeFailed
                MemoryPressure=False AgentHasSufficientMemory
                DiskPressure=False AgentHasNoDiskPressure
                PIDPressure=False AgentHasSufficientPID
                Ready=False NetworkNotReady
            "#]],
        );
    }
}
