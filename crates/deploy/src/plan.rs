//! Prints plans, and asks the server for its prediction of what manifests would change.

use std::fmt::Write as _;

use anyhow::bail;
use serde_json::Value;
use skep_api::{Kind, convert::struct_from_value};
use skep_client::{Context, qualified_singular};
use skep_deploy_plan::{Detail, Plan, Trial};
use skep_proto::{
    ObjectRef, PlanRequest, PlanResponse, PlannedObject, PlannedPlacement, Validation, WriteResult,
};

/// The server's limit for one plan.
pub(crate) const OBJECTS_MAX: usize = 1000;

/// More clients of one connection are counted.
const CLIENTS_MAX: usize = 5;

/// The effects, and the revision of the plan.
pub fn text(plan: &PlanResponse) -> String {
    format!("{}\nrevision: {}\n", effects(plan), plan.revision)
}

/// Prints a plan for people or as JSON, and its warnings.
pub(crate) fn print(ctx: &Context, plan: &Plan) -> anyhow::Result<()> {
    warn(ctx, plan);
    let json = || serde_json::to_string_pretty(&plan.report()).expect("a report has only texts as keys");
    ctx.print_plan(&plan.text(), &json)
}

pub(crate) fn warn(ctx: &Context, plan: &Plan) {
    for note in plan.notes.iter().filter(|note| note.is_warning()) {
        match note.hint().filter(|_| ctx.takes_flags()) {
            Some(hint) => ctx.warn(format_args!("{note}: {hint}")),
            None => ctx.warn(note),
        }
    }
}

/// The prediction for one object.
pub(crate) fn trial(object: &PlannedObject) -> Trial {
    if !object.error.is_empty() {
        return Trial::Refused(object.error.clone());
    }
    Trial::Accepted {
        action: crate::execute::effect_of(object.result()),
        replaces_pods: object
            .changes
            .iter()
            .any(|change| change.field.starts_with("spec.template.")),
        details: details(object).collect(),
    }
}

fn details(object: &PlannedObject) -> impl Iterator<Item = Detail> {
    let fields = object.changes.iter().map(|change| Detail::Field {
        field: change.field.clone(),
        before: change.before.clone(),
        after: change.after.clone(),
    });
    fields.chain(object.warnings.iter().cloned().map(Detail::Warning))
}

/// Has the server plan at least one manifest.
pub(crate) async fn request(ctx: &Context, manifests: Vec<Value>) -> anyhow::Result<PlanResponse> {
    let request = PlanRequest {
        objects: manifests.into_iter().filter_map(struct_from_value).collect(),
        validation: Validation::Strict.into(),
        ..PlanRequest::default()
    };
    Ok(ctx.client().await?.plan(request).await?.into_inner())
}

/// Fails if the server would refuse an object.
pub(crate) fn check(plan: &PlanResponse) -> anyhow::Result<()> {
    match plan.objects.iter().find(|object| !object.error.is_empty()) {
        Some(object) => bail!(
            "no manifest was applied, because the cluster would refuse one: {}",
            object.error
        ),
        None => Ok(()),
    }
}

/// The plan's changes, placements, preemptions and obstacles.
pub(crate) fn effects(plan: &PlanResponse) -> String {
    let mut text = String::new();
    plan.objects
        .iter()
        .for_each(|object| add_object(&mut text, object));
    text + &forecast(plan)
}

/// The effects on pods and connections.
pub(crate) fn forecast(plan: &PlanResponse) -> String {
    let mut text = String::new();
    if !plan.placements.is_empty() {
        text.push_str("\nNew pods:\n");
        plan.placements
            .iter()
            .for_each(|placement| add_placement(&mut text, placement));
    }
    if !plan.preemptions.is_empty() {
        text.push_str("\nPods that have to make room:\n");
        for one in &plan.preemptions {
            let budget = if one.violates_budget {
                ", against its disruption budget"
            } else {
                ""
            };
            line(
                &mut text,
                format_args!(
                    "  {} (priority {}) on {}: {}{budget}",
                    name(one.pod.as_ref()),
                    one.priority,
                    one.node,
                    one.why
                ),
            );
        }
    }
    add_cuts(&mut text, plan);
    if !plan.obstacles.is_empty() {
        text.push_str("\nIn the way:\n");
        plan.obstacles
            .iter()
            .for_each(|obstacle| line(&mut text, format_args!("  {obstacle}")));
    }
    text
}

fn add_object(text: &mut String, object: &PlannedObject) {
    let name = name(object.r#ref.as_ref());
    if !object.error.is_empty() {
        return line(text, format_args!("! {name} fails: {}", object.error));
    }
    match object.result() {
        WriteResult::Created => line(text, format_args!("+ {name} is created")),
        WriteResult::Unchanged => line(text, format_args!("= {name} is unchanged")),
        WriteResult::Configured | WriteResult::Unspecified => line(text, format_args!("~ {name} is changed")),
    }
    text.extend(details(object).map(|detail| detail.line()));
}

fn add_placement(text: &mut String, placement: &PlannedPlacement) {
    let name = name(placement.owner.as_ref());
    let pods = if placement.pods == 1 {
        "1 pod".to_owned()
    } else {
        format!("{} pods", placement.pods)
    };
    if placement.node.is_empty() {
        let why = if placement.why.is_empty() {
            "a node"
        } else {
            &placement.why
        };
        line(text, format_args!("  {name}: {pods} would wait: {why}"));
    } else {
        line(text, format_args!("  {name}: {pods} on {}", placement.node));
    }
}

/// One line for all clients that lose the same.
fn add_cuts(text: &mut String, plan: &PlanResponse) {
    if plan.cuts.is_empty() {
        return;
    }
    text.push_str("\nConnections that policies would cut:\n");
    let mut lines: Vec<(String, Vec<String>)> = Vec::new();
    for cut in &plan.cuts {
        let port = match cut.port.as_str() {
            "" => "every port",
            port => port,
        };
        let to = format!("to {} at {port}: restricted by {}", end(cut.to.as_ref()), cut.why);
        let from = end(cut.from.as_ref());
        match lines.iter_mut().find(|(known, _)| *known == to) {
            Some((_, clients)) => clients.push(from),
            None => lines.push((to, vec![from])),
        }
    }
    for (to, clients) in lines {
        let shown = clients[..clients.len().min(CLIENTS_MAX)].join(", ");
        let more = match clients.len().saturating_sub(CLIENTS_MAX) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        line(text, format_args!("  from {shown}{more} {to}"));
    }
    if plan.has_more_cuts {
        text.push_str("  and more: only the first ones are listed\n");
    }
}

fn end(object: Option<&ObjectRef>) -> String {
    object.map_or_else(|| "outside the cluster".to_owned(), |object| name(Some(object)))
}

fn line(text: &mut String, line: std::fmt::Arguments<'_>) {
    writeln!(text, "{line}").expect("a string takes all text");
}

/// `deployment.apps/web`, with the namespace if it is not the default one.
pub fn name(object: Option<&ObjectRef>) -> String {
    let Some(object) = object else {
        return String::new();
    };
    let kind = Kind::from_name(&object.kind).map_or_else(|| object.kind.to_lowercase(), qualified_singular);
    let namespace = match object.namespace.as_str() {
        "" | "default" => String::new(),
        namespace => format!(" in {namespace}"),
    };
    format!("{kind}/{}{namespace}", object.name)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use skep_proto::{FieldChange, PlannedCut, PlannedPreemption};

    use super::*;

    fn object(kind: &str, name: &str) -> Option<ObjectRef> {
        Some(ObjectRef {
            kind: kind.to_owned(),
            namespace: "default".to_owned(),
            name: name.to_owned(),
        })
    }

    #[test]
    fn a_plan_reads_like_what_will_happen() {
        let change = FieldChange {
            field: "spec.replicas".to_owned(),
            before: "2".to_owned(),
            after: "3".to_owned(),
        };
        let plan = PlanResponse {
            is_shortened: false,
            objects: vec![
                PlannedObject {
                    r#ref: object("Deployment", "web"),
                    result: WriteResult::Configured.into(),
                    changes: vec![change],
                    ..PlannedObject::default()
                },
                PlannedObject {
                    r#ref: object("Pod", "one"),
                    error: "it is not to be".to_owned(),
                    ..PlannedObject::default()
                },
            ],
            placements: vec![
                PlannedPlacement {
                    owner: object("Deployment", "web"),
                    node: "n1".to_owned(),
                    pods: 2,
                    ..PlannedPlacement::default()
                },
                PlannedPlacement {
                    owner: object("Deployment", "web"),
                    pods: 1,
                    why: "0/1 nodes fit".to_owned(),
                    ..PlannedPlacement::default()
                },
            ],
            preemptions: vec![PlannedPreemption {
                pod: object("Pod", "small"),
                priority: 0,
                node: "n1".to_owned(),
                why: "makes room for pod default/web-1".to_owned(),
                violates_budget: true,
            }],
            obstacles: vec!["deployment/web: not all pods can be created".to_owned()],
            revision: "5f2c".to_owned(),
            cuts: ["api", "web", "a", "b", "c", "d"]
                .map(|client| PlannedCut {
                    from: object("Deployment", client),
                    to: object("Deployment", "db"),
                    port: "5432/TCP".to_owned(),
                    why: "NetworkPolicy default/db".to_owned(),
                })
                .into_iter()
                .chain([PlannedCut {
                    from: None,
                    to: object("Deployment", "db"),
                    why: "NetworkPolicy default/db".to_owned(),
                    ..PlannedCut::default()
                }])
                .collect(),
            has_more_cuts: true,
        };
        expect![[r#"
            ~ deployment.apps/web is changed
                spec.replicas: 2 -> 3
            ! pod/one fails: it is not to be

            New pods:
              deployment.apps/web: 2 pods on n1
              deployment.apps/web: 1 pod would wait: 0/1 nodes fit

            Pods that have to make room:
              pod/small (priority 0) on n1: makes room for pod default/web-1, against its disruption budget

            Connections that policies would cut:
              from deployment.apps/api, deployment.apps/web, deployment.apps/a, deployment.apps/b, deployment.apps/c and 1 more to deployment.apps/db at 5432/TCP: restricted by NetworkPolicy default/db
              from outside the cluster to deployment.apps/db at every port: restricted by NetworkPolicy default/db
              and more: only the first ones are listed

            In the way:
              deployment/web: not all pods can be created

            revision: 5f2c
        "#]]
        .assert_eq(&text(&plan));
    }
}
