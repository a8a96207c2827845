//! Server-side `apply`: a three-way merge of the last applied, live and desired document.

use std::sync::Arc;

use serde_json::Value;
use skep_api::{
    Object,
    admit::{Decoded, Validation},
    merge::{self, LAST_APPLIED},
    proto::{ApplyRequest, WriteResponse, WriteResult},
    rollout,
};
use skep_state::{Change, Refusal, State};

use super::{
    ATTEMPTS, admission,
    commit::{Commit, Rejected, result_of},
    create::check_meta,
    response,
    update::carried_over,
};
use crate::{clock::now, core::Core, failure::Failure, stamp::stamp};

/// Larger manifests are not stored in the annotation, as annotations share 256 KiB.
const LAST_APPLIED_BYTES_MAX: usize = 192 * 1024;

/// Creates the object, or merges the manifest into the existing one.
pub(crate) async fn apply(core: &Core, request: ApplyRequest) -> Result<WriteResponse, Failure> {
    let options = request.options.as_ref();
    let commit = Commit::of(options)?;
    let document = admission::document(request.object)?;
    let manifest = Manifest::admit(document, admission::validation(options))?;
    for attempt in 0.. {
        let state = core.read(false).await?;
        let last = attempt + 1 == ATTEMPTS;
        match manifest.attempt(core, &commit, &state).await {
            Err(Attempt::LostRace(_)) if !last && !manifest.names_revision() => {}
            Err(Attempt::LostRace(failure) | Attempt::Failed(failure)) => return Err(failure),
            Ok((object, result, told)) => {
                let mut warnings = manifest.given.warnings;
                warnings.extend(told);
                return Ok(response(&object, result, warnings));
            }
        }
    }
    unreachable!("the last attempt returns")
}

/// Why an attempt failed.
enum Attempt {
    /// The object was changed concurrently.
    LostRace(Failure),
    Failed(Failure),
}

impl From<Failure> for Attempt {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

/// A manifest to apply.
pub(super) struct Manifest {
    /// As given, without the status and the annotation that this module writes.
    document: Value,
    /// The admitted document.
    pub(super) given: Decoded,
    /// The value of the annotation: the document, its outline if it is too large, or `None` if that is too large as well.
    annotation: Option<String>,
}

impl Manifest {
    /// Admits a manifest.
    pub(super) fn admit(document: Value, validation: Validation) -> Result<Self, Failure> {
        let given = admission::admit(document.clone(), validation)?;
        if given.object.meta().name.is_empty() {
            let message = "metadata.name: an object is applied by its name";
            return Err(Failure::BadRequest(message.to_owned()));
        }
        Ok(Self::new(document, given))
    }

    fn new(mut document: Value, given: Decoded) -> Self {
        if let Some(fields) = document.as_object_mut() {
            fields.remove("status");
        }
        if let Some(annotations) = document
            .pointer_mut("/metadata/annotations")
            .and_then(Value::as_object_mut)
        {
            annotations.remove(LAST_APPLIED);
        }
        let fits = |document: &Value| {
            Some(format!("{document}\n")).filter(|text| text.len() <= LAST_APPLIED_BYTES_MAX)
        };
        let annotation = fits(&document).or_else(|| fits(&outline(&document)));
        Self {
            document,
            given,
            annotation,
        }
    }

    async fn attempt(
        &self,
        core: &Core,
        commit: &Commit,
        state: &State,
    ) -> Result<(Arc<Object>, WriteResult, Vec<String>), Attempt> {
        if let Some(outcome) = commit.answered_before(state) {
            let applied = outcome.map_err(|refusal| Attempt::Failed(refusal.into()))?;
            return Ok((applied.object.clone(), result_of(&applied), Vec::new()));
        }
        let (change, told) = self.change(state)?;
        match commit.write(core, state, change).await {
            Ok(applied) => Ok((applied.object.clone(), result_of(&applied), told)),
            Err(Rejected::Refused(refusal @ (Refusal::AlreadyExists { .. } | Refusal::Conflict { .. }))) => {
                Err(Attempt::LostRace(refusal.into()))
            }
            Err(rejected) => Err(Attempt::Failed(rejected.into())),
        }
    }

    /// The change that applies the manifest, and warnings for its author.
    pub(super) fn change(&self, state: &State) -> Result<(Change, Vec<String>), Failure> {
        let (kind, key) = (self.given.object.kind(), self.given.object.key());
        let Some(live) = state.object(kind, &key) else {
            let mut object = self.new_object();
            check_meta(&object)?;
            let told = admission::complete_new(state, &mut object)?;
            stamp(object.meta_mut(), now());
            return Ok((Change::create(object), told));
        };
        let (new, kept) = self.merged_into(live)?;
        let mut told = admission::outlook(state, &new)?;
        told.extend(kept);
        Ok((Change::update(new), told))
    }

    fn new_object(&self) -> Object {
        let mut object = self.given.object.clone();
        self.annotate(&mut object);
        object
    }

    fn annotate(&self, object: &mut Object) {
        let annotations = &mut object.meta_mut().annotations;
        match &self.annotation {
            Some(text) => annotations.insert(LAST_APPLIED.to_owned(), text.clone()),
            None => annotations.remove(LAST_APPLIED),
        };
    }

    /// The merged object, and a warning about the merge.
    fn merged_into(&self, live: &Object) -> Result<(Object, Option<String>), Failure> {
        self.check_identity(live)?;
        let stored = live.to_value();
        let last = live
            .meta()
            .annotations
            .get(LAST_APPLIED)
            .and_then(|text| serde_json::from_str(text).ok());
        let kept = unknown_origin(last.as_ref(), &stored, &self.document);
        let mut merged = merge::three_way(last.as_ref(), &stored, &self.document, live.kind());
        merge::drop_remains(live.kind(), &stored, &mut merged);
        // What is unknown in the manifest was dealt with when it was admitted.
        let merged = admission::admit(merged, Validation::Ignore)?.object;
        let mut new = carried_over(live, merged);
        self.annotate(&mut new);
        // The note is about the manifest before this one.
        new.meta_mut().annotations.remove(rollout::ROLLED_BACK);
        keep_autoscaled(live, &mut new);
        admission::check_update(live, &new)?;
        Ok((new, kept))
    }

    /// A manifest with a uid or revision applies only to that version of the object.
    fn check_identity(&self, live: &Object) -> Result<(), Failure> {
        let (named, stored) = (self.given.object.meta(), live.meta());
        let conflict = |what: &str, stored: &str, named: &str| {
            Err(Failure::Conflict(
                live.kind(),
                live.key(),
                format!("its {what} is {stored}, not {named}"),
            ))
        };
        if !named.uid.is_empty() && named.uid != stored.uid {
            return conflict("uid", &stored.uid, &named.uid);
        }
        if self.names_revision() && named.resource_version != stored.resource_version {
            return conflict("revision", &stored.resource_version, &named.resource_version);
        }
        Ok(())
    }

    fn names_revision(&self) -> bool {
        !self.given.object.meta().resource_version.is_empty()
    }
}

/// The size of an autoscaled workload stays, whether the manifest states one or has stopped doing so.
fn keep_autoscaled(live: &Object, new: &mut Object) {
    if !rollout::is_on(new.meta(), rollout::AUTOSCALED) {
        return;
    }
    match (live, new) {
        (Object::Deployment(live), Object::Deployment(new)) => new.spec.replicas = live.spec.replicas,
        (Object::StatefulSet(live), Object::StatefulSet(new)) => new.spec.replicas = live.spec.replicas,
        (Object::ReplicaSet(live), Object::ReplicaSet(new)) => new.spec.replicas = live.spec.replicas,
        _ => {}
    }
}

/// The document without its longer texts: enough to know later which fields it had.
fn outline(document: &Value) -> Value {
    /// Longer than names, which identify the items of lists.
    const TEXT_BYTES_MAX: usize = 64;
    match document {
        Value::String(text) if text.len() > TEXT_BYTES_MAX => "".into(),
        Value::Array(items) => items.iter().map(outline).collect(),
        Value::Object(fields) => {
            let fields = fields.iter();
            Value::Object(
                fields
                    .map(|(name, field)| (name.clone(), outline(field)))
                    .collect(),
            )
        }
        other => other.clone(),
    }
}

/// Warns about entries that are kept although the manifest lacks them, if it is unknown whether an earlier one had them:
/// old versions stored nothing about large manifests.
fn unknown_origin(last: Option<&Value>, stored: &Value, document: &Value) -> Option<String> {
    let is_large = last.is_none() && document.to_string().len() > LAST_APPLIED_BYTES_MAX;
    let fields = ["data", "binaryData"].into_iter().filter(|_| is_large);
    let left = fields.flat_map(|field| {
        let entries = stored[field].as_object().into_iter().flatten();
        let in_manifest = |key: &String| {
            ["data", "binaryData", "stringData"]
                .iter()
                .any(|field| !document[field][key].is_null())
        };
        entries.map(|(key, _)| key).filter(move |key| !in_manifest(key))
    });
    let left: Vec<&str> = left.map(String::as_str).collect();
    (!left.is_empty()).then(|| {
        format!(
            "{} stay in the object, as it is not known who added them: remove what is not wanted with `skep edit`",
            left.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_outline_of_a_manifest_has_all_its_fields() {
        let document = json!({ "data": { "a": "x".repeat(100), "b": "short" }, "list": [{ "name": "c" }] });
        assert_eq!(
            outline(&document),
            json!({ "data": { "a": "", "b": "short" }, "list": [{ "name": "c" }] })
        );
    }

    #[test]
    fn entries_of_unknown_origin_are_named_for_large_manifests_alone() {
        let stored = json!({ "data": { "mine": "1", "theirs": "2" } });
        let document = |size: usize| json!({ "data": { "mine": "x".repeat(size) } });
        let told = unknown_origin(None, &stored, &document(LAST_APPLIED_BYTES_MAX));
        assert!(told.unwrap().starts_with("theirs stay"));
        assert_eq!(unknown_origin(None, &stored, &document(1)), None);
        assert_eq!(
            unknown_origin(Some(&json!({})), &stored, &document(LAST_APPLIED_BYTES_MAX)),
            None
        );
    }
}
