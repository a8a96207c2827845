//! The health of this server: `/livez`, `/readyz` and `/healthz` with their checks, and `componentstatuses`.
//!
//! Tools ask for the store by the name `etcd`.

use std::time::Duration;

use http::{StatusCode, Uri};
use serde_json::{Value, json};

use crate::{
    ApiError, Backend, Response, Result,
    call::Call,
    media::{self, Encoding, Form},
    present::Presenter,
    query::Query,
    response,
};

/// A server that cannot confirm its state with the leader in this time is not ready.
const READY_WITHIN: Duration = Duration::from_secs(3);

const NO_QUORUM: &str = "this server cannot reach a quorum";

const PING: &str = "ping";

/// The leader runs all three, so they are healthy while there is one.
const COMPONENTS: [&str; 3] = ["controller-manager", "etcd-0", "scheduler"];

/// Runs the named check, or all of the probe; `None` if there is no such check.
pub(crate) async fn probe(backend: &dyn Backend, probe: &str, named: &[&str], url: &Uri) -> Option<Response> {
    let query = Query::parse(url.query().unwrap_or_default());
    let mut checks = match (probe, named) {
        (_, []) => checks_of(probe).to_vec(),
        (_, [check @ (PING | "etcd")]) | ("readyz", [check @ "etcd-readiness"]) => vec![*check],
        _ => return None,
    };
    checks.retain(|check| !query.all("exclude").any(|excluded| excluded == *check));
    if checks.iter().any(|check| *check != PING) && !has_quorum(backend).await {
        return Some(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, NO_QUORUM).into_response());
    }
    let text = if query.flag("verbose") {
        let lines: String = checks.iter().flat_map(|check| ["[+]", check, " ok\n"]).collect();
        format!("{lines}{probe} check passed\n")
    } else {
        "ok".to_owned()
    };
    Some(response::bytes(StatusCode::OK, response::TEXT, text))
}

fn checks_of(probe: &str) -> &'static [&'static str] {
    match probe {
        // A restart would not help a server without a quorum.
        "livez" => &[PING],
        "readyz" => &[PING, "etcd", "etcd-readiness"],
        _ => &[PING, "etcd"],
    }
}

/// `/metrics/slis`: the result of each check, for Prometheus.
pub(crate) async fn indicators(backend: &dyn Backend) -> Response {
    const NAME: &str = "kubernetes_healthcheck";
    let has_quorum = has_quorum(backend).await;
    let mut text = format!("# HELP {NAME} 1 if the check passes.\n# TYPE {NAME} gauge\n");
    for probe in ["healthz", "livez", "readyz"] {
        for check in checks_of(probe) {
            let passes = u8::from(has_quorum || *check == PING);
            text += &format!("{NAME}{{name=\"{check}\",type=\"{probe}\"}} {passes}\n");
        }
    }
    response::bytes(StatusCode::OK, response::TEXT, text)
}

/// Gets or lists `componentstatuses`.
pub(crate) async fn components(call: &Call) -> Result<Response> {
    let wanted = call.key.name.as_str();
    if !wanted.is_empty() && !COMPONENTS.contains(&wanted) {
        return Err(call.resource.missing(wanted));
    }
    let names = COMPONENTS
        .into_iter()
        .filter(|name| wanted.is_empty() || *name == wanted);
    let (status, word, message) = if has_quorum(&*call.backend).await {
        ("True", "Healthy", "ok")
    } else {
        ("False", "Unhealthy", NO_QUORUM)
    };
    let accepted = media::negotiate(&call.head.headers, |_, encoding| encoding == Encoding::Json);
    if let Ok((Form::Table(version), _)) = accepted {
        let table = json!({
            "apiVersion": version.api_version(),
            "kind": "Table",
            "columnDefinitions": (["Name", "Status", "Message"].map(|name| json!({ "name": name, "type": "string" }))),
            "rows": names.map(|name| json!({ "cells": [name, word, message] })).collect::<Value>(),
        });
        return Ok(response::json(StatusCode::OK, &table));
    }
    let component = |name| {
        json!({
            "apiVersion": "v1",
            "kind": "ComponentStatus",
            "metadata": { "name": name },
            "conditions": [{ "type": "Healthy", "status": status, "message": message }],
        })
    };
    let document = match wanted {
        "" => json!({
            "apiVersion": "v1", "kind": "ComponentStatusList", "metadata": {}, "items": names.map(component).collect::<Value>(),
        }),
        name => component(name),
    };
    Presenter::negotiate(call)?.value(StatusCode::OK, document)
}

async fn has_quorum(backend: &dyn Backend) -> bool {
    matches!(
        tokio::time::timeout(READY_WITHIN, backend.read()).await,
        Ok(Ok(_))
    )
}
