//! Routes of the Gateway API: where they are served, and where each rule leads.

use skep_api::{CustomObject, Service, Time};
use skep_net_gateway::{
    Route,
    plan::{Backend, Rule, Target},
};
use skep_state::State;

use super::{endpoints, page::Page, waiting};

/// Adds nothing for other objects, and for the routes of other controllers.
pub(super) fn served(page: &mut Page, state: &State, object: &CustomObject, now: Time) {
    let Some(route) = Route::of(state, object) else {
        return;
    };
    let mut waits = Vec::from_iter(
        route
            .missing
            .iter()
            .map(|key| format!("Gateway {key}, which does not exist")),
    );
    let mut locations = Vec::new();
    for parent in &route.parents {
        match &parent.attachments {
            Ok(all) => locations.extend(
                all.iter()
                    .map(|one| format!("Gateway {}, listener {}", one.gateway, one.listener)),
            ),
            Err(fault) => waits.push(format!("a listener that accepts it: {}", fault.message)),
        }
    }
    let has_gateway = !locations.is_empty();
    for parent in &route.services {
        match &parent.attachments {
            Ok(all) => locations.extend(
                all.iter()
                    .map(|one| format!("Service {}, {}", one.gateway, one.listener)),
            ),
            Err(fault) => waits.push(format!("a Service that accepts it: {}", fault.message)),
        }
    }
    let plan = if has_gateway {
        route.into_plan()
    } else {
        route.into_mesh_plan()
    };
    if let Some(plan) = plan {
        page.list(0, "Served At", locations);
        page.heading(0, "Rules As Served");
        for (index, rule) in plan.rules.iter().enumerate() {
            page.heading(1, &format!("rules[{index}]"));
            self::rule(page, state, rule);
        }
        let backends = plan.rules.iter().flat_map(|rule| &rule.backends);
        let mut keys =
            Vec::from_iter(backends.filter_map(|backend| Some(&backend.target.as_ref().ok()?.service)));
        keys.sort();
        keys.dedup();
        for service in keys.into_iter().filter_map(|key| state.get::<Service>(key)) {
            let missing = waiting::service(state, service, now).into_iter();
            waits.extend(
                missing.map(|what| format!("service {}, which waits for {what}", service.metadata.name)),
            );
        }
    }
    if !waits.is_empty() {
        page.list(0, "Waiting for", waits);
    }
}

fn rule(page: &mut Page, state: &State, rule: &Rule) {
    page.list(2, "Matches", rule.matches.iter().map(ToString::to_string));
    if !rule.filters.is_empty() {
        page.list(2, "Filters", rule.filters.iter().map(ToString::to_string));
    }
    let total: u64 = rule
        .backends
        .iter()
        .map(|backend| u64::from(backend.weight))
        .sum();
    let line = |backend: &Backend| {
        let end = match (rule.answer(backend), &backend.target) {
            (Some(filter), _) => filter.to_string(),
            (None, Ok(target)) => format!("{target} ({})", addresses(state, target)),
            (None, Err(why)) => format!("<error: {why}>"),
        };
        format!("{}% {end}", (u64::from(backend.weight) * 100 + total / 2) / total)
    };
    page.list(2, "Backends", rule.backends.iter().map(line));
}

fn addresses(state: &State, target: &Target) -> String {
    let found = state.get::<Service>(&target.service).and_then(|service| {
        let port = service
            .spec
            .ports
            .iter()
            .find(|port| port.port == i32::from(target.port))?;
        Some(endpoints::behind_proxy(state, service, port))
    });
    found.unwrap_or_default()
}
