//! `healthcheck`, with Swarm's meaning: a container serves after its first success, and is restarted when it is unhealthy.

use serde_json::{Value as Json, json};

use crate::{Report, node::Node};

/// The startup and the liveness probe.
pub(super) fn probes(check: &Node, report: &mut Report) -> Option<(Json, Json)> {
    let command = command(check, report)?;
    // As in Docker, 0 stands for the default.
    let seconds = |key: &str, default: u64| {
        check[key]
            .seconds()
            .filter(|seconds| *seconds > 0)
            .unwrap_or(default)
    };
    let retries = u64::from(
        check["retries"]
            .number()
            .filter(|retries| *retries > 0)
            .unwrap_or(3),
    );
    let probe = |period: u64, failures: u64| json!({"exec": {"command": command}, "periodSeconds": period, "timeoutSeconds": seconds("timeout", 30), "failureThreshold": failures});
    let (interval, start_interval) = (seconds("interval", 30), seconds("start_interval", 1));
    // The time after which Docker would give up. The first probe runs at once, hence one more.
    let patience = seconds("start_period", 0) + interval * retries;
    Some((
        probe(start_interval, patience.div_ceil(start_interval) + 1),
        probe(interval, retries),
    ))
}

fn command(check: &Node, report: &mut Report) -> Option<Json> {
    if !check.is_set() || check["disable"].is_true() {
        return None;
    }
    match check["test"].texts().as_slice() {
        ["CMD", words @ ..] if !words.is_empty() => return Some(json!(words)),
        ["CMD-SHELL", words @ ..] if !words.is_empty() => {
            return Some(json!([&["/bin/sh", "-c"], words].concat()));
        }
        ["NONE", ..] => {}
        [] => report.warn(
            &check.at,
            "ignored, as an image's HEALTHCHECK is not used: add `test`",
        ),
        _ => report.error(
            &check["test"].at,
            "write [CMD, program, argument…], [CMD-SHELL, line] or [NONE]",
        ),
    }
    None
}
