//! The steps of a stack in the words of Compose: services, volumes, ports and networks.

use std::collections::BTreeSet;

use skep_api::{Kind, Service, ServiceType, stack::SERVICE};

use super::{NETWORK, WORKLOADS, is_home};
use crate::{Action, Data, Item, Plan, Step, Target};

/// A line for each step that a user of Compose would look for.
pub(crate) fn text(plan: &Plan) -> String {
    let steps = plan
        .steps
        .iter()
        .filter(|step| !step.is_minor && step.action != Action::Wait);
    let lines = steps.map(|step| format!("{}{} (dry run)\n", line(step, step.action), consequences(step)));
    let notes = plan.notes.iter().filter(|note| !note.is_warning());
    lines.chain(notes.map(|note| format!("{note}\n"))).collect()
}

/// A step that has had, or would have, the effect of this action.
pub(crate) fn line(step: &Step, action: Action) -> String {
    let subject = subject(step);
    let word = match action {
        _ if step.replaced().is_some() => "replaced",
        Action::Copy => return format!("{} copied into {subject}", step.reason),
        Action::Keep if !step.reason.is_empty() => return format!("{subject} kept: {}", step.reason),
        Action::Refused => return format!("{subject} refused: {}", step.reason),
        Action::Create | Action::Run => "created",
        Action::Change | Action::Replace => "configured",
        Action::Unchanged | Action::Keep => "unchanged",
        Action::Start => "started",
        Action::Restart => "restarted",
        Action::Wait => "left alone",
        Action::Stop | Action::Delete => "deleted",
    };
    format!("{subject} {word}")
}

fn consequences(step: &Step) -> String {
    let mut text = String::new();
    if step.action == Action::Change && !step.restarts.is_empty() {
        text += ", restarts";
    }
    if !step.erases.is_empty() {
        text += &format!(" with {}", step.erases.join(", "));
    }
    if !step.data.is_empty() && !matches!(step.action, Action::Keep | Action::Unchanged) {
        let verb = if step.action == Action::Stop {
            "wrote to"
        } else {
            "writes to"
        };
        let data = Vec::from_iter(step.data.iter().map(Data::to_string));
        text += &format!("; {verb} {}", data.join(", "));
    }
    text
}

/// Such as `service web`, `volume data` or `port 8080 of web`.
pub(crate) fn subject(step: &Step) -> String {
    match (step.new.as_ref().or(step.old.as_ref()), &step.target) {
        (Some(item), _) => name_of(item),
        (None, Target::Object(claim)) => format!("volume {}", claim.name),
        (None, Target::Chart { name, .. } | Target::Named(name)) => name.clone(),
        (None, Target::Wave(wave)) => wave.to_string(),
    }
}

/// The name of a stack's object for a user of Compose.
pub fn name_of(item: &Item) -> String {
    let name = &item.id.name;
    let service = item.label(SERVICE).unwrap_or(name);
    match item.id.kind {
        _ if item.is_any(&WORKLOADS) => match &item.container_names()[..] {
            names @ [_, _, ..] => format!("services {}", names.join(", ")),
            _ => format!("service {name}"),
        },
        _ if item.is_network_definition() => format!("network {name}"),
        Kind::Namespace => format!("stack {name}"),
        Kind::PersistentVolumeClaim => format!("volume {name}"),
        Kind::Pod => format!("container {name}"),
        Kind::NetworkPolicy => format!("networks of {service}"),
        Kind::Ingress => {
            let host = item
                .object
                .pointer("/spec/rules/0/host")
                .and_then(|host| host.as_str());
            format!("https://{} of {service}", host.unwrap_or_default())
        }
        Kind::Service => match &published_ports(item)[..] {
            [] => format!("network name {name}"),
            [port] => format!("port {port} of {service}"),
            ports => format!("ports {} of {service}", ports.join(", ")),
        },
        _ => item.id.to_string(),
    }
}

fn published_ports(item: &Item) -> Vec<String> {
    let published = item
        .get::<Service>()
        .filter(|service| service.spec.r#type != ServiceType::ClusterIP);
    let ports = published.into_iter().flat_map(|service| &service.spec.ports);
    let mut numbers = Vec::from_iter(ports.map(|port| port.port.to_string()));
    numbers.dedup();
    numbers
}

/// Hides the objects that Compose has no word for. A name or a policy shows if it changes while its service does not.
pub(super) fn mark_minor_steps<'a>(plan: &mut Plan, objects: impl IntoIterator<Item = &'a Item>) {
    let workloads = Vec::from_iter(objects.into_iter().filter(|item| item.is_any(&WORKLOADS)));
    let item_of = |step: &Step| step.new.clone().or_else(|| step.old.clone());
    let changing = plan
        .changes()
        .filter_map(item_of)
        .filter(|item| item.is_any(&WORKLOADS));
    let changing = BTreeSet::from_iter(changing.map(|item| item.id.name.clone()));
    for step in &mut plan.steps {
        let Some(item) = step.new.as_ref().or(step.old.as_ref()) else {
            continue;
        };
        let is_idle = matches!(step.action, Action::Unchanged | Action::Keep);
        step.is_minor = match item.id.kind {
            _ if step.action == Action::Refused || item.is_any(&WORKLOADS) => false,
            _ if item.is_network_definition() || !published_ports(item).is_empty() => false,
            Kind::Pod | Kind::Ingress => false,
            Kind::Namespace => is_idle,
            Kind::PersistentVolumeClaim => is_home(item, workloads.iter().copied()),
            _ if item.is_any(&NETWORK) => {
                let follows_service = item
                    .label(SERVICE)
                    .map_or(!changing.is_empty(), |name| changing.contains(name));
                is_idle || follows_service
            }
            _ => true,
        };
    }
}
