//! Prints the plan of an application.

use std::collections::BTreeSet;

use skep_proto::ResourceId;

use crate::{
    Action, ChartChange, Detail, Note, Plan, Stage, Step, Target, entry,
    sync_order::{self, Wave},
};

/// Longer values are cut.
const VALUE_CHARS_MAX: usize = 200;

pub(crate) fn of(plan: &Plan) -> String {
    let order = plan.steps.iter().filter(|step| step.action != Action::Wait);
    let order = order.filter_map(|step| Some((stated_wave(step)?, short_name(step))));
    let mut text = String::from_iter(
        BTreeSet::from_iter(order)
            .into_iter()
            .map(|(wave, name)| format!("{wave}: {name}\n")),
    );
    let (dropped, written): (Vec<&Step>, Vec<&Step>) = plan.steps.iter().partition(|step| is_dropped(step));
    // A hook has a step in each of its waves.
    let mut seen = BTreeSet::new();
    for step in written.into_iter().filter(|step| !step.stage.follows_failure()) {
        text.extend(write_line(step).filter(|line| seen.insert(line.clone())));
    }
    if !dropped.is_empty() && !plan.owner.is_empty() {
        text += &format!("\nDropped since the last release of {}:\n", plan.owner);
    }
    text.extend(dropped.into_iter().map(dropped_line));
    for note in plan.notes.iter().filter(|note| !note.is_warning()) {
        text += &match note {
            Note::Text(lines) => lines.clone(),
            other => format!("\n{other}\n"),
        };
    }
    text.trim_start().to_owned()
}

pub(crate) fn subject(step: &Step) -> String {
    match &step.target {
        Target::Object(id) if is_dropped(step) => entry(id).to_string(),
        Target::Object(id) => located(id),
        Target::Chart {
            name,
            has_site_values,
        } => {
            let (namespace, release) = name.split_once('/').unwrap_or_default();
            let values = if *has_site_values {
                ", with the site's values,"
            } else {
                ""
            };
            format!("release {release} in {namespace}{values}")
        }
        Target::Named(name) => name.clone(),
        Target::Wave(wave) => wave.to_string(),
    }
}

/// The wave of a hook, or of a manifest that names one.
pub(crate) fn stated_wave(step: &Step) -> Option<Wave> {
    let Stage::Wave(wave) = step.stage else {
        return None;
    };
    let is_ordered = step
        .written()
        .is_some_and(|new| sync_order::is_ordered(&new.object));
    let is_late = matches!(step.target, Target::Named(_)) && step.reason.is_empty();
    (is_ordered || is_late).then_some(wave)
}

fn is_dropped(step: &Step) -> bool {
    matches!(
        step.stage,
        Stage::Predecessors | Stage::Obstacles | Stage::Cleanup
    )
}

fn short_name(step: &Step) -> String {
    match &step.target {
        Target::Object(id) => entry(id).to_string(),
        _ => subject(step),
    }
}

/// `deployment.apps/web`, with the namespace if it is not the default one.
fn located(id: &ResourceId) -> String {
    match id.namespace.as_str() {
        "" | "default" => id.to_string(),
        namespace => format!("{id} in {namespace}"),
    }
}

fn write_line(step: &Step) -> Option<String> {
    let name = subject(step);
    let reason = &step.reason;
    let line = match (&step.target, step.action) {
        (_, Action::Wait) => return None,
        (_, Action::Keep) | (Target::Named(_), _) if reason.is_empty() => return None,
        (_, Action::Keep) => format!("= {name} stays as it is: {reason}"),
        (Target::Named(_), _) => format!("~ {name} is applied {reason}"),
        (Target::Chart { .. }, Action::Create) => format!("+ {name} is installed from {reason}"),
        (Target::Chart { .. }, Action::Change) => format!("~ {name} is upgraded to {reason}"),
        (_, Action::Refused) => format!("! {name} fails: {reason}"),
        (_, Action::Unchanged) => format!("= {name} is unchanged"),
        _ if step.replaced().is_some() => format!("~ {name} is replaced, and runs again"),
        (_, Action::Create | Action::Run) => format!("+ {name} is created"),
        _ => format!("~ {name} is changed"),
    };
    Some(line + "\n" + &details(step))
}

fn dropped_line(step: &Step) -> String {
    let name = subject(step);
    if step.action == Action::Keep {
        return format!("= {name} is dropped, and kept: {}\n", step.reason);
    }
    let data = with_data(step);
    let when = if step.action == Action::Stop {
        ", before the release is applied"
    } else {
        ""
    };
    format!("- {name} is deleted{data}{when}\n{}", details(step))
}

fn details(step: &Step) -> String {
    step.details.iter().map(Detail::line).collect()
}

/// A step that has had the effect of this action.
pub(crate) fn done(step: &Step, action: Action) -> Option<String> {
    let name = subject(step);
    let word = match action {
        Action::Create | Action::Run => "created",
        Action::Change => "configured",
        Action::Unchanged => "unchanged",
        Action::Stop => {
            return Some(format!(
                "{name} deleted; the release needs its claims, paths or ports, and waits for its pods to end"
            ));
        }
        Action::Delete => return Some(format!("{name} deleted{}", with_data(step))),
        Action::Keep if is_dropped(step) => return Some(format!("{name} kept: {}", step.reason)),
        _ => return None,
    };
    Some(format!("{} {word}", step.new.as_ref()?.id))
}

fn with_data(step: &Step) -> String {
    match &step.erases[..] {
        [] => String::new(),
        erases => format!(", with {}", erases.join(", ")),
    }
}

impl ChartChange {
    /// Its lines of a plan.
    pub fn text(&self) -> String {
        write_line(&super::chart(self)).unwrap_or_default()
    }
}

impl Detail {
    /// An indented line.
    pub fn line(&self) -> String {
        match self {
            Self::Field { field, before, after } => {
                format!("    {field}: {} -> {}\n", shortened(before), shortened(after))
            }
            Self::Warning(warning) => format!("    note: {warning}\n"),
            Self::Part { action, name } => {
                let sign = match action {
                    Action::Create => '+',
                    Action::Delete => '-',
                    _ => '~',
                };
                format!("    {sign} {name}\n")
            }
        }
    }
}

fn shortened(value: &str) -> String {
    match value.char_indices().nth(VALUE_CHARS_MAX) {
        _ if value.is_empty() => "(nothing)".to_owned(),
        Some((end, _)) => format!("{}…", &value[..end]),
        None => value.to_owned(),
    }
}
