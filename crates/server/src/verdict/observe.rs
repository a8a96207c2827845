//! Completes the cluster's summary with what only a server knows. It answers without a quorum too.

use std::time::Duration;

use skep_api::{Kind, Time};
use skep_controllers::{BrokenRoute, broken_routes};
use skep_observe_metrics::{
    Summary,
    summary::{Finding, StoreHealth},
};
use skep_state::State;
use skep_store::{MemberStatus, Role};
use tokio::time::{Instant, timeout};

use super::own_certificates::add_own_certificates;
use crate::{blocking::long, clock::now, join, replica::Replica, usage::Usage};

/// The kinds whose names a summary may show.
pub(crate) const SUMMARIZED: [Kind; 6] = [
    Kind::Node,
    Kind::Pod,
    Kind::Deployment,
    Kind::StatefulSet,
    Kind::DaemonSet,
    Kind::Ingress,
];

const STORE_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) async fn summary(usage: &Usage) -> Summary {
    let store = store_health(&usage.replica).await;
    let state = usage.replica.view();
    let now = now();
    long(|| {
        let mut summary = Summary::of(&state, &usage.window(), now);
        add_servers(&mut summary, usage, &state, store);
        summary.security_warnings = skep_controllers::status_warnings(&state);
        add_routes(&mut summary, &state, now);
        summary.judge(&state, now);
        summary
    })
}

/// Adds the findings about the certificates and backends of Ingresses, Gateways and routes.
pub(crate) fn add_routes(summary: &mut Summary, state: &State, now: Time) {
    add_own_certificates(summary, state, now);
    for BrokenRoute { kind, key, problem } in broken_routes(state) {
        let problem = format!("{kind} {key}: {problem}");
        let remedy = format!(
            "skep describe {} {} -n {}",
            kind.singular(),
            key.name,
            key.namespace
        );
        summary
            .route_findings
            .push(Finding::new(Some((kind, key)), problem, remedy));
    }
}

/// Adds the health of the store, the controllers' incidents and the certificates of machines.
pub(crate) fn add_servers(summary: &mut Summary, usage: &Usage, state: &State, store: StoreHealth) {
    let now = now();
    summary.store = Some(store);
    if usage.membership.identity.is_some() {
        let members = usage.replica.store.peers();
        summary.server_names = members
            .borrow()
            .iter()
            .map(|member| member.name.clone())
            .collect();
    }
    let incidents = skep_controllers::incidents::current(state, now);
    summary.incidents = incidents.iter().map(ToString::to_string).collect();
    for (subject, not_after) in join::expiries(&usage.membership, state) {
        summary.note_expiry(subject, not_after, now);
    }
}

pub(crate) async fn store_health(replica: &Replica) -> StoreHealth {
    let check = async {
        let start = Instant::now();
        replica.read(false).await.ok()?;
        let read_millis = Some(start.elapsed().as_secs_f64() * 1000.0);
        let members = replica.store.roll_call().await.ok()?;
        let answers = |status: &MemberStatus| status.leads || status.reached.is_some();
        let voters = members.iter().filter(|status| status.role == Role::Voter);
        Some(StoreHealth {
            servers: members
                .iter()
                .map(|status| (status.member.name.clone(), answers(status)))
                .collect(),
            voters: voters
                .map(|status| (status.member.name.clone(), answers(status)))
                .collect(),
            read_millis,
        })
    };
    timeout(STORE_TIMEOUT, check)
        .await
        .ok()
        .flatten()
        .unwrap_or_else(|| {
            let members = replica.store.peers().borrow().clone().into_iter();
            StoreHealth {
                servers: members
                    .map(|member| (member.name, member.id == replica.store.server_id()))
                    .collect(),
                ..StoreHealth::default()
            }
        })
}
