//! The findings about objects that are not served: routes, addresses, webhooks, Secrets, applications and exports.

use skep_api::{
    APIService, Application, DeliveryState, Exposure, Kind, Object, ObjectKey, Resource, Service,
    TelemetryExport, WebhookFailurePolicy,
};
use skep_controllers::{BrokenRoute, absent_programs, broken_routes, ready_pods, stale_secrets, unserved};
use skep_state::State;

use super::{Findings, describe, failing};
use crate::{Code, Subject};

pub(super) fn judge(findings: &mut Findings, state: &State) {
    for BrokenRoute { kind, key, problem } in broken_routes(state) {
        let (problem, remedy) = (
            format!("{kind} {key}: {problem}"),
            describe(kind.singular(), &key),
        );
        findings.add(Code::RouteBroken, Subject::Object(kind, key), problem, remedy);
    }
    for (kind, key, problem) in unserved(state) {
        let (problem, remedy) = (
            format!("{kind} {key}: {problem}"),
            describe(kind.singular(), &key),
        );
        findings.add(Code::NotServed, Subject::Object(kind, key), problem, remedy);
    }
    for absent in absent_programs(state) {
        let finding = findings.add(
            Code::ProgramAbsent,
            Subject::Cluster,
            absent.problem,
            absent.remedy,
        );
        finding.of_part(absent.program.name());
    }
    // The reason is left to the object, which fewer users may read.
    for object in stale_secrets(state) {
        let (kind, key) = (object.kind(), object.key());
        let problem = format!("{kind} {key}: cannot fill its Secret");
        let remedy = format!(
            "skep get {} {} -n {} -o wide",
            kind.qualified(),
            key.name,
            key.namespace
        );
        findings.add(Code::SecretStale, Subject::Object(kind, key), problem, remedy);
    }
    for kind in [
        Kind::MutatingWebhookConfiguration,
        Kind::ValidatingWebhookConfiguration,
    ] {
        state
            .objects(kind, None)
            .for_each(|one| webhooks(findings, state, one));
    }
    state.list(None).for_each(|one| extension(findings, one));
    state.list(None).for_each(|one| application(findings, one));
    state.list(None).for_each(|one| load_balancer(findings, one));
    state.list(None).for_each(|one| export(findings, one));
}

/// One finding for a configuration, before any request needs it. Failed calls are in the servers' evidence.
fn webhooks(findings: &mut Findings, state: &State, configuration: &Object) {
    let webhooks = match configuration {
        Object::MutatingWebhookConfiguration(one) => &one.webhooks,
        Object::ValidatingWebhookConfiguration(one) => &one.webhooks,
        _ => return,
    };
    let unanswered = webhooks
        .iter()
        .filter(|webhook| !webhook.rules.is_empty())
        .filter_map(|webhook| {
            let (service, port) = webhook.client_config.service.as_ref()?.address();
            match ready_pods(state, &service, port) {
                Ok(pods) if pods.is_empty() => Some((webhook, format!("service {service} has no ready pod"))),
                Ok(_) => None,
                Err(why) => Some((webhook, why)),
            }
        });
    let unanswered = Vec::from_iter(unanswered);
    let is_skipped = |policy| policy == WebhookFailurePolicy::Ignore;
    let Some((webhook, why)) = unanswered
        .iter()
        .min_by_key(|(webhook, _)| is_skipped(webhook.failure_policy))
    else {
        return;
    };
    let (kind, name) = (configuration.kind(), &configuration.meta().name);
    // The failed calls are effects of the same fault.
    let calls = format!(" of {}/{name}", kind.singular());
    findings.0.retain(|finding| {
        let webhook = finding.part.strip_suffix(&calls);
        finding.code != Code::WebhookFailing.name()
            || unanswered.iter().all(|(one, _)| Some(&*one.name) != webhook)
    });
    let effect = if is_skipped(webhook.failure_policy) {
        "is skipped"
    } else {
        "refuses all its requests"
    };
    findings.add(
        Code::WebhookFailing,
        Subject::Object(kind, ObjectKey::cluster(name)),
        format!("{kind} {name}: webhook {} {effect}: {why}", webhook.name),
        format!("repair it, or: skep delete {} {name}", kind.singular()),
    );
}

fn extension(findings: &mut Findings, service: &APIService) {
    if let Some(condition) = failing(&service.status.conditions, "Available") {
        let problem = format!("APIService {}: {}", service.metadata.name, condition.message);
        let finding = findings.add(
            Code::ApiServiceUnavailable,
            service,
            problem,
            describe("apiservice", &service.key()),
        );
        finding.began(condition.last_transition_time);
    }
}

fn application(findings: &mut Findings, app: &Application) {
    // A workload that is not ready has its own finding.
    let ready = failing(&app.status.conditions, Application::READY)
        .filter(|ready| !["Progressing", "Empty"].contains(&ready.reason.as_str()));
    let synced = failing(&app.status.conditions, Application::SYNCED).filter(|synced| {
        app.is_dropped()
            || !["Suspended", "Progressing", "Waiting", "Upgrading", "Absent"]
                .contains(&synced.reason.as_str())
    });
    if let Some(condition) = ready.or(synced) {
        let problem = format!("Application {}: {}", app.key(), condition.message);
        let finding = findings.add(
            Code::ApplicationFailing,
            app,
            problem,
            app.command("status").trim_matches('`'),
        );
        finding.began(condition.last_transition_time);
    }
}

fn load_balancer(findings: &mut Findings, service: &Service) {
    let closed = failing(&service.status.conditions, Exposure::CONDITION);
    if let Some(condition) = closed.filter(|condition| condition.reason != Exposure::STOPPED) {
        let problem = format!("Service {}: {}", service.key(), condition.message);
        let finding = findings.add(
            Code::AddressMissing,
            service,
            problem,
            describe("service", &service.key()),
        );
        finding.began(condition.last_transition_time);
    }
}

fn export(findings: &mut Findings, export: &TelemetryExport) {
    let mut deliveries = export.status.deliveries.iter();
    if let Some(delivery) =
        deliveries.find(|one| matches!(one.state, DeliveryState::Refused | DeliveryState::Dropping))
    {
        let problem = format!(
            "TelemetryExport {} loses data: {}",
            export.metadata.name, delivery.message
        );
        findings.add(
            Code::ExportLosingData,
            export,
            problem,
            describe("telemetryexport", &export.key()),
        );
    }
}
