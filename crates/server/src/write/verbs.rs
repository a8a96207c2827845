//! Creates, replaces and patches objects, trying again after a concurrent write.

use std::sync::Arc;

use serde_json::Value;
use skep_access::{Attributes, Caller};
use skep_api::{FieldError, Kind, Pod, Reason, Resource};
use skep_proto::request::{Create, Patch, Subresource, Target, Update, WriteOptions, Written};
use skep_state::{Applied, Refusal, State, Verb};

use super::{
    admission,
    attempt::{Attempt, Prepared},
    commit::{Commit, OptimisticError, Rejected, result_of},
    converted::Converted,
    edit::Edit,
    editor::Editor,
    pod,
    request_id::{Request, RequestVerb},
    strategy,
};
use crate::{failure::Failure, replica::Replica, write::Writer};

/// The most races that a write may lose. Each has a winner, so this many clients can patch one object at once.
const RACES_MAX: u32 = 64;

/// Creates an object; fails if the name is taken.
pub(crate) async fn create(
    writer: &Arc<Writer>,
    caller: &Caller,
    request: Create,
) -> Result<Written, Failure> {
    let editor = Editor::new(writer, caller, request.options)?;
    let target = target_of(&writer.replica, &request.document).await?;
    editor.write(&target, &Edit::Create(request.document)).await
}

/// A PUT: replaces an object except for its status, or a subresource.
pub(crate) async fn update(
    writer: &Arc<Writer>,
    caller: &Caller,
    request: Update,
) -> Result<Written, Failure> {
    let editor = Editor::new(writer, caller, request.options)?;
    let Target { kind, key, .. } = &request.target;
    if request.target.subresource.is_none()
        && strategy::is_created_by_update(*kind)
        && writer.replica.view().object(*kind, key).is_none()
        && writer.replica.read(false).await?.object(*kind, key).is_none()
        && request.target.api_version == kind.api_version()
    {
        writer
            .authorizer
            .authorize(caller, &Attributes::object("create", *kind, key))?;
        let mut document = request.document;
        if let Some(Value::Object(metadata)) = document.get_mut("metadata") {
            if metadata.get("uid").is_some_and(|uid| uid != "") {
                return Err(Failure::Conflict(
                    *kind,
                    key.clone(),
                    "it has been deleted".to_owned(),
                ));
            }
            metadata.remove("resourceVersion");
        }
        return editor.write(&request.target, &Edit::Create(document)).await;
    }
    let version = request.document["metadata"]["resourceVersion"].as_str();
    if matches!(version, None | Some("" | "0"))
        && request.target.subresource != Some(Subresource::Scale)
        && strategy::needs_resource_version(*kind)
    {
        admission::live(&writer.replica.read(false).await?, caller, *kind, key)?;
        let message = "must be specified for an update: read the object first, or patch it";
        let cause = FieldError::new("metadata.resourceVersion", Reason::Invalid, message);
        return Err(admission::invalid(Some(*kind), key.clone(), vec![cause]));
    }
    editor
        .write(&request.target, &Edit::Replace(request.document))
        .await
}

/// Patches an object or a subresource. After a concurrent write, the patch is applied to the new version, unless it states a
/// resourceVersion.
pub(crate) async fn patch(writer: &Arc<Writer>, caller: &Caller, request: Patch) -> Result<Written, Failure> {
    let editor = Editor::new(writer, caller, request.options)?;
    editor
        .write(&request.target, &Edit::Patch(request.r#type, request.patch))
        .await
}

/// A controller's new pod after the admission that a client's would get. Nothing is written.
pub(crate) async fn admit_pod(
    writer: &Arc<Writer>,
    caller: &Caller,
    pod: &Pod,
    dry_run: bool,
) -> Result<Pod, Failure> {
    let options = WriteOptions {
        dry_run,
        ..WriteOptions::default()
    };
    let editor = Editor::new(writer, caller, options)?;
    let target = Target::new(Kind::Pod, pod.key());
    let edit = Edit::Create(pod.clone().into_object().to_value());
    let admitted = match editor
        .prepare(&writer.replica.view(), &target, &edit)
        .await?
        .change
        .verb
    {
        Verb::Create(object) => Pod::from_object(&object).cloned(),
        _ => None,
    };
    let mut admitted = admitted.ok_or_else(|| Failure::Internal("admission has lost a pod".to_owned()))?;
    pod::check_still_owned(&writer.replica.view(), pod, &admitted)?;
    admitted.metadata.managed_fields = Vec::new();
    Ok(admitted)
}

/// The object that a document names.
pub(crate) async fn target_of(replica: &Replica, document: &Value) -> Result<Target, Failure> {
    match admission::target_of(&replica.view(), document) {
        Ok(target) => Ok(target),
        // Another server may just have added the kind.
        Err(_) => admission::target_of(&replica.read(false).await?, document),
    }
}

impl Editor<'_> {
    pub(crate) async fn write(&self, target: &Target, edit: &Edit) -> Result<Written, Failure> {
        let commit = self.commit_of(|| request(target, edit))?;
        match self.write_optimistic(&commit, target, edit).await {
            Ok(written) => return Ok(written),
            Err(OptimisticError::Failed(failure)) => return Err(failure),
            Err(OptimisticError::NeedsFreshState) => {}
        }
        for race in 1.. {
            let state = self.writer.replica.read(false).await?;
            if let Some(outcome) = commit.answered_before(&state) {
                return Ok(written(outcome?, Vec::new()));
            }
            let Prepared { change, warnings } = self.prepare(&state, target, edit).await?;
            // A generated name is drawn anew, and an apply finds the object.
            let can_avoid_duplicate = target.key.name.is_empty() || edit.is_apply();
            match commit.write(&self.writer.membership, &state, change).await {
                Ok(applied) => return Ok(written(applied, warnings)),
                Err(Rejected::Refused(Refusal::AlreadyExists { .. }))
                    if can_avoid_duplicate && race < RACES_MAX => {}
                Err(rejected) if rejected.lost_a_race() && race < RACES_MAX => {}
                Err(rejected) => return Err(explained(rejected, &state, target)),
            }
        }
        unreachable!("the last attempt returns")
    }

    /// The admitted change that carries out the edit on this state.
    pub(super) async fn prepare(
        &self,
        state: &State,
        target: &Target,
        edit: &Edit,
    ) -> Result<Prepared, Failure> {
        if edit.is_server_side() && self.commit.author.manager.is_empty() {
            let cause = FieldError::new(
                "fieldManager",
                Reason::Required,
                "is required for server-side apply",
            );
            return Err(admission::invalid(
                Some(target.kind),
                target.key.clone(),
                vec![cause],
            ));
        }
        let converted = Converted::of(&self.writer.streams, state, target).await?;
        Attempt::new(self, state, target, edit, converted.as_ref())?
            .prepare()
            .await
    }

    /// Optimistic write, which saves the linearizable read where admission does not depend on other objects.
    async fn write_optimistic(
        &self,
        commit: &Commit,
        target: &Target,
        edit: &Edit,
    ) -> Result<Written, OptimisticError> {
        if !matches!(edit, Edit::Create(_) | Edit::Replace(_)) || !admission::is_self_contained(target.kind) {
            return Err(OptimisticError::NeedsFreshState);
        }
        let state = self.writer.replica.view();
        let attempt = Attempt::new(self, &state, target, edit, None)
            .ok()
            .filter(|attempt| !attempt.has_webhooks());
        let prepared = attempt
            .ok_or(OptimisticError::NeedsFreshState)?
            .prepare()
            .await
            .map_err(|_| OptimisticError::NeedsFreshState)?;
        let applied = commit
            .write_optimistic(&self.writer.membership, &state, prepared.change)
            .await?;
        Ok(written(applied, prepared.warnings))
    }
}

fn request(target: &Target, edit: &Edit) -> Request {
    let verb = match edit {
        Edit::Create(_) => RequestVerb::Create,
        Edit::Replace(_) => RequestVerb::Update,
        _ if edit.is_apply() => RequestVerb::Apply,
        _ => RequestVerb::Patch,
    };
    let part = match edit {
        Edit::Create(document) if target.key.name.is_empty() => document["metadata"]["generateName"].as_str(),
        _ => target.subresource.map(Subresource::as_str),
    };
    Request {
        part: part.unwrap_or_default().to_owned(),
        ..Request::new(verb, target.kind, &target.key)
    }
}

pub(super) fn written(applied: Applied, warnings: Vec<String>) -> Written {
    Written {
        result: result_of(&applied),
        object: applied.object,
        warnings,
    }
}

/// Clients wait and try again if they can tell that a deletion is in the way.
fn explained(rejected: Rejected, state: &State, target: &Target) -> Failure {
    let is_deleting = |kind, key| {
        state
            .object(kind, key)
            .is_some_and(|object| object.meta().is_deleting())
    };
    let kind = target.kind;
    let key = target.key.clone();
    match rejected {
        Rejected::Refused(Refusal::AlreadyExists { .. }) if is_deleting(kind, &target.key) => {
            Failure::StillExists(kind, key)
        }
        Rejected::Refused(refusal @ Refusal::Namespace { .. }) => match refusal.into() {
            Failure::Forbidden(..) => Failure::NamespaceTerminating(kind, key),
            missing => missing,
        },
        other => other.into(),
    }
}
