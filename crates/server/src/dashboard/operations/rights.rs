//! The right without which an operation is not even started. The API authorizes each request of its process as usual.

use skep_access::Attributes;
use skep_api::Kind;
use skep_deploy_operation::{Action, AppName, Operation, Query};

pub(super) fn of_query(query: &Query) -> Attributes {
    match query {
        Query::Services(stack) => Attributes::collection("list", Kind::Pod, stack),
        // Releases are stored in Secrets.
        Query::Source(app) | Query::Difference(app, ..) => {
            Attributes::collection("get", Kind::Secret, &app.namespace)
        }
        Query::Losses {
            group,
            resource,
            namespace,
            name,
        } => {
            let is_namespace = group.is_empty() && resource == Kind::Namespace.plural();
            Attributes::resource("delete", group, resource)
                .in_namespace(if is_namespace { name } else { namespace })
                .named(name)
        }
        Query::Backups(schedule) => on_schedule("get", schedule),
    }
}

pub(super) fn of_action(action: &Action) -> Attributes {
    match action {
        Action::DeployStack(upload) | Action::DeployManifests(upload) => to_deploy(&upload.app.namespace),
        Action::InstallBundle(bundle) => to_deploy(&bundle.app.namespace),
        Action::AddGit(git) => to_deploy(&git.app.namespace),
        Action::Edit(edit) => on_app("update", &edit.app),
        Action::UpdateImages { app } | Action::Sync { app } | Action::RollBack { app, .. } => {
            on_app("update", app)
        }
        Action::Remove { app, .. } => on_app("delete", app),
        Action::Control(control) => Attributes::collection("patch", Kind::Deployment, &control.stack),
        Action::Drain { node, .. } => Attributes::collection("patch", Kind::Node, "").named(node),
        Action::Invite { .. } => Attributes::path("post", "/skep.v1.Trust/CreateToken"),
        Action::BackUp { schedule } => on_schedule("patch", schedule),
        Action::SetUpBackups { .. } => Attributes::collection("create", Kind::BackupSchedule, ""),
        Action::Restore(restore) => on_schedule("get", &restore.schedule),
    }
}

pub(super) fn to_deploy(namespace: &str) -> Attributes {
    Attributes::collection("create", Kind::Application, namespace)
}

/// True if the operation runs restic or reads a channel. Either may be a directory, or need a key, that only the server's user can read.
pub(super) fn reads_repository(operation: &Operation) -> bool {
    match operation {
        Operation::Channel(_) => true,
        Operation::Query(query) => matches!(query, Query::Backups(_)),
        Operation::Action(action) => action.restores(),
    }
}

fn on_app(verb: &str, app: &AppName) -> Attributes {
    Attributes::collection(verb, Kind::Application, &app.namespace).named(&app.name)
}

fn on_schedule(verb: &str, name: &str) -> Attributes {
    Attributes::collection(verb, Kind::BackupSchedule, "").named(name)
}
