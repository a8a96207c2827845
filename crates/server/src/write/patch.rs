//! Patches: strategic merge, merge patch (RFC 7386), JSON patch (RFC 6902), and scaling.

use std::sync::Arc;

use serde_json::{Value, json};
use skep_api::{
    FieldError, Kind, Object, ObjectKey, Reason,
    admit::Validation,
    convert, merge,
    proto::{PatchRequest, WriteResponse, patch_request::Type},
};
use skep_state::{Change, Precondition, State};

use super::{
    ATTEMPTS, admission,
    commit::{Commit, result_of},
    json_patch, pod, response,
    update::carried_over,
};
use crate::{core::Core, failure::Failure, read};

/// Patches an object. If it is changed concurrently, the patch is applied again to the new version, unless it states a
/// resourceVersion.
pub(crate) async fn patch(core: &Core, request: PatchRequest) -> Result<WriteResponse, Failure> {
    let commit = Commit::of(request.options.as_ref())?;
    let (kind, key) = read::resolve(request.r#ref.as_ref())?;
    let patch = Patch::of(request, kind)?;
    for attempt in 0.. {
        let state = core.read(false).await?;
        if let Some(outcome) = commit.answered_before(&state) {
            let applied = outcome?;
            return Ok(response(&applied.object, result_of(&applied), Vec::new()));
        }
        let live = live(&state, kind, &key)?;
        let (change, warnings) = patch.change(&state, &live)?;
        match commit.write(core, &state, change).await {
            Ok(applied) => return Ok(response(&applied.object, result_of(&applied), warnings)),
            Err(rejected) if rejected.lost_a_race() && attempt + 1 < ATTEMPTS => {}
            Err(rejected) => return Err(rejected.into()),
        }
    }
    unreachable!("the last attempt returns")
}

fn live(state: &State, kind: Kind, key: &ObjectKey) -> Result<Arc<Object>, Failure> {
    state
        .object(kind, key)
        .cloned()
        .ok_or_else(|| Failure::NotFound(kind, key.clone()))
}

/// The content and format of a patch.
struct Patch {
    r#type: Type,
    patch: Value,
    subresource: Subresource,
    validation: Validation,
}

/// The part of an object that a patch is for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Subresource {
    None,
    Scale,
    Status,
    EphemeralContainers,
}

impl Patch {
    fn of(request: PatchRequest, kind: Kind) -> Result<Self, Failure> {
        let (r#type, validation) = (request.r#type(), admission::validation(request.options.as_ref()));
        let missing = || Failure::BadRequest("patch: say what to change".to_owned());
        let patch = request.patch.map(convert::value_from_proto).ok_or_else(missing)?;
        let subresource = match (request.subresource.as_str(), kind) {
            ("", _) => Subresource::None,
            ("status", Kind::Pod) => Subresource::Status,
            ("ephemeralcontainers", Kind::Pod) => Subresource::EphemeralContainers,
            ("scale", Kind::Deployment | Kind::ReplicaSet | Kind::StatefulSet) => Subresource::Scale,
            ("scale", kind) => return Err(Failure::BadRequest(format!("{} have no scale", kind.plural()))),
            (other, _) => {
                return Err(Failure::BadRequest(format!(
                    "subresource: `{other}` is not known, write scale, nothing, or for a pod status or ephemeralcontainers"
                )));
            }
        };
        if r#type != Type::Json && !patch.is_object() {
            return Err(Failure::BadRequest("patch: must be a mapping".to_owned()));
        }
        Ok(Self {
            r#type,
            patch,
            subresource,
            validation,
        })
    }

    /// The admitted change, and warnings for its author.
    fn change(&self, state: &State, live: &Object) -> Result<(Change, Vec<String>), Failure> {
        if let (Subresource::Status, Object::Pod(pod)) = (self.subresource, live) {
            let before = live.to_value();
            let after = self.patched(Kind::Pod, &before)?;
            check_identity(live, &before, &after)?;
            let change = Change {
                only_if: Precondition::of(live),
                ..Change::update_status(pod::with_conditions(pod, after)?)
            };
            return Ok((change, Vec::new()));
        }
        let (new, mut warnings) = self.apply(live)?;
        if let (Subresource::EphemeralContainers, Object::Pod(live), Object::Pod(new)) =
            (self.subresource, live, &new)
        {
            return Ok((
                Change::update(pod::with_ephemeral_containers(state, live, new)?),
                warnings,
            ));
        }
        admission::check_update(live, &new)?;
        warnings.extend(admission::outlook(state, &new)?);
        Ok((Change::update(new), warnings))
    }

    /// Applies the patch to the live object.
    fn apply(&self, live: &Object) -> Result<(Object, Vec<String>), Failure> {
        if self.subresource == Subresource::Scale {
            return Ok((self.scaled(live)?, Vec::new()));
        }
        let before = live.to_value();
        let mut after = self.patched(live.kind(), &before)?;
        check_identity(live, &before, &after)?;
        merge::drop_remains(live.kind(), &before, &mut after);
        let decoded = admission::admit(after, self.validation)?;
        Ok((carried_over(live, decoded.object), decoded.warnings))
    }

    fn scaled(&self, live: &Object) -> Result<Object, Failure> {
        let mut object = live.clone();
        let replicas = match &mut object {
            Object::Deployment(deployment) => &mut deployment.spec.replicas,
            Object::ReplicaSet(set) => &mut set.spec.replicas,
            Object::StatefulSet(set) => &mut set.spec.replicas,
            other => {
                return Err(Failure::BadRequest(format!(
                    "{} have no scale",
                    other.kind().plural()
                )));
            }
        };
        let meta = live.meta();
        let scale = json!({
            "apiVersion": "autoscaling/v1", "kind": "Scale",
            "metadata": { "name": meta.name, "namespace": meta.namespace, "resourceVersion": meta.resource_version },
            "spec": { "replicas": *replicas },
        });
        let after = self.patched(live.kind(), &scale)?;
        check_identity(live, &scale, &after)?;
        let wanted = after
            .pointer("/spec/replicas")
            .and_then(Value::as_i64)
            .and_then(|count| i32::try_from(count).ok());
        *replicas = wanted
            .filter(|count| *count >= 0)
            .ok_or_else(|| Failure::Invalid {
                kind: Some(live.kind()),
                key: live.key(),
                causes: vec![FieldError::new(
                    "spec.replicas",
                    Reason::Invalid,
                    "must be a whole number, 0 or more",
                )],
            })?;
        Ok(object)
    }

    fn patched(&self, kind: Kind, before: &Value) -> Result<Value, Failure> {
        let refused = |error: &dyn std::fmt::Display| {
            Failure::BadRequest(format!("the patch cannot be applied: {error}"))
        };
        let mut after = before.clone();
        match self.r#type {
            Type::Merge => after = merge::merge_patch(before, &self.patch),
            Type::Json => json_patch::apply(&mut after, &self.patch).map_err(|why| refused(&why))?,
            Type::Unspecified | Type::StrategicMerge => {
                after = merge::strategic(before, &self.patch, kind).map_err(|error| refused(&error))?;
            }
        }
        Ok(after)
    }
}

/// A patch cannot change the object's identity, and applies only to the revision that it states.
fn check_identity(live: &Object, before: &Value, after: &Value) -> Result<(), Failure> {
    let at = |value: &Value, pointer: &str| value.pointer(pointer).cloned().unwrap_or_default();
    for pointer in ["/apiVersion", "/kind", "/metadata/name", "/metadata/namespace"] {
        if at(before, pointer) != at(after, pointer) {
            let field = pointer.trim_start_matches('/').replace('/', ".");
            let cause = FieldError::new(field, Reason::Immutable, "may not be changed");
            return Err(Failure::Invalid {
                kind: Some(live.kind()),
                key: live.key(),
                causes: vec![cause],
            });
        }
    }
    let conflict = |why: String| Failure::Conflict(live.kind(), live.key(), why);
    for (pointer, what) in [
        ("/metadata/resourceVersion", "revision"),
        ("/metadata/uid", "uid"),
    ] {
        let (stored, named) = (at(before, pointer), at(after, pointer));
        if let (Some(stored), Some(named)) = (stored.as_str(), named.as_str())
            && stored != named
        {
            return Err(conflict(format!("its {what} is {stored}, not {named}")));
        }
    }
    Ok(())
}
