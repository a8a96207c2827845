//! Starts a project that is handed back, in the order of the `depends_on` that Compose has left in its containers' labels.

use std::time::Duration;

use anyhow::ensure;
use serde_json::Value;
use skep_client::Context;

use super::{docker, former::Undo};
use crate::untyped::text;

const SERVICE: &str = "com.docker.compose.service";
/// A list of `SERVICE:CONDITION:RESTART`.
const DEPENDS_ON: &str = "com.docker.compose.depends_on";

const HEALTH_TIMEOUT: Duration = Duration::from_mins(5);
const POLL: Duration = Duration::from_millis(500);

/// Each with the labels of its container.
pub(super) struct Starts<'a>(Vec<(&'a Undo, Value)>);

impl<'a> Starts<'a> {
    pub(super) async fn of(record: &'a [Undo]) -> anyhow::Result<Self> {
        let mut starts = Vec::new();
        for undo in record {
            starts.push((undo, inspect(undo).await?["Config"]["Labels"].take()));
        }
        Ok(Self(ordered(starts)))
    }

    /// One that fails does not keep the others down.
    pub(super) async fn run(&self, ctx: &Context) -> anyhow::Result<()> {
        let mut outcome = Ok(());
        for (undo, labels) in &self.0 {
            outcome = outcome.and(undo.apply().await);
            let service = text(&labels[SERVICE]);
            if self.must_be_healthy(service) {
                ctx.note(format_args!("waiting for the health check of {service}"));
                drop(tokio::time::timeout(HEALTH_TIMEOUT, until_checked(undo)).await);
            }
        }
        outcome?;
        for (undo, labels) in self
            .0
            .iter()
            .filter(|(undo, _)| matches!(undo, Undo::Container { ran: true, .. }))
        {
            self.check(text(&labels[SERVICE]), &inspect(undo).await?["State"])?;
        }
        Ok(())
    }

    fn must_be_healthy(&self, service: &str) -> bool {
        let mut needs = self.0.iter().flat_map(|(_, labels)| dependencies(labels));
        needs.any(|need| need == (service, "service_healthy"))
    }

    /// Judges the state of a container that was started.
    fn check(&self, service: &str, state: &Value) -> anyhow::Result<()> {
        let code = &state["ExitCode"];
        ensure!(*code == 0, "service {service} has ended with {code}");
        let health = text(&state["Health"]["Status"]);
        ensure!(
            !(matches!(health, "starting" | "unhealthy") && self.must_be_healthy(service)),
            "service {service} is {health}, and others depend on its health"
        );
        Ok(())
    }
}

/// Dependencies first, and otherwise as given.
fn ordered<T>(mut waiting: Vec<(T, Value)>) -> Vec<(T, Value)> {
    let mut order = Vec::new();
    while !waiting.is_empty() {
        let is_waiting = |(service, _)| {
            waiting
                .iter()
                .any(|(_, labels)| text(&labels[SERVICE]) == service)
        };
        let next = waiting
            .iter()
            .position(|(_, labels)| !dependencies(labels).any(is_waiting));
        order.push(waiting.remove(next.unwrap_or_default()));
    }
    order
}

/// Services and their conditions.
fn dependencies(labels: &Value) -> impl Iterator<Item = (&str, &str)> {
    text(&labels[DEPENDS_ON]).split_terminator(',').map(|item| {
        let mut parts = item.split(':');
        (parts.next().unwrap_or_default(), parts.next().unwrap_or_default())
    })
}

async fn until_checked(undo: &Undo) {
    while inspect(undo)
        .await
        .is_ok_and(|container| container["State"]["Health"]["Status"] == "starting")
    {
        tokio::time::sleep(POLL).await;
    }
}

/// Null for a service of Swarm, which knows no order.
async fn inspect(undo: &Undo) -> anyhow::Result<Value> {
    match undo {
        Undo::Container { id, .. } => Ok(docker::inspect("container", id).await?.pop().unwrap_or_default()),
        Undo::Service { .. } => Ok(Value::Null),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_service_starts_after_those_that_it_depends_on() {
        let services = [
            ("gateway", "api:service_started:false,gone:service_started:false"),
            ("api", "db"),
            ("db", ""),
            ("loop", "loop"),
        ];
        let labelled = services.map(|(name, needs)| (name, json!({SERVICE: name, DEPENDS_ON: needs})));
        let names = ordered(labelled.into()).into_iter().map(|(name, _)| name);
        assert_eq!(Vec::from_iter(names), ["db", "api", "gateway", "loop"]);
    }

    #[test]
    fn a_project_is_not_up_until_its_dependencies_are_healthy() {
        let undo = Undo::Service { id: String::new() };
        let starts = Starts(vec![(&undo, json!({DEPENDS_ON: "db:service_healthy:false"}))]);
        for (service, health, is_up) in [
            ("db", "healthy", true),
            ("db", "unhealthy", false),
            ("db", "starting", false),
            ("web", "starting", true),
        ] {
            let state = json!({"ExitCode": 0, "Health": {"Status": health}});
            assert_eq!(starts.check(service, &state).is_ok(), is_up, "{service} {health}");
        }
    }
}
