//! `healthcheck`. Under Compose an unhealthy container runs on; under Swarm it is restarted.

use serde_json::Value as Json;
use skep_api::stack::HealthCheck;

use super::{Converter, Service};
use crate::Report;

impl Converter<'_> {
    /// The probes of a check that the file states in full. Notes its deadline.
    pub(super) fn probes(&mut self, service: &Service<'_>) -> Option<Json> {
        let check = check(service, self.report)?;
        let probes = check.probes()?;
        if !check.restarts {
            let deadlines = &mut self.output.health_deadlines;
            deadlines.insert(service.name.clone(), check.deadline());
        }
        Some(probes)
    }
}

/// The service's check, which has no command if the image is to give it; `None` if it is disabled.
pub(super) fn check(service: &Service<'_>, report: &mut Report) -> Option<HealthCheck> {
    let check = &service.node["healthcheck"];
    let test = check["test"].texts();
    match test.as_slice() {
        _ if check["disable"].is_true() => return None,
        ["NONE", ..] => return None,
        [] | ["CMD" | "CMD-SHELL", _, ..] => {}
        _ => report.error(
            &check["test"].at,
            "write [CMD, program, argument…], [CMD-SHELL, line] or [NONE]",
        ),
    }
    let seconds = |key: &str| check[key].seconds().unwrap_or(0);
    Some(HealthCheck {
        test: test.into_iter().map(str::to_owned).collect(),
        interval_seconds: seconds("interval"),
        timeout_seconds: seconds("timeout"),
        start_period_seconds: seconds("start_period"),
        start_interval_seconds: seconds("start_interval"),
        retries: check["retries"].number().unwrap_or(0).into(),
        restarts: service.is_swarms(),
    })
}
