//! `healthcheck`. Under Compose an unhealthy container runs on; under Swarm it is restarted.

use skep_api::stack::HealthCheck;

use super::Service;
use crate::Report;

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
