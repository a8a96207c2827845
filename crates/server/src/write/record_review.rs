//! Answers a `RecordReview`: who has written the records that a command has read, and which of its changes they could not make themselves.
//!
//! Each change is tried as a dry run of each author, so that roles, privileges, admission policies and webhooks all have their say.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};
use skep_access::{
    Attributes, Caller, Record, User, allows, author_of, impersonate, is_release_secret, limiting_authors,
};
use skep_api::{Kind, Object, ObjectKey, admit::Validation, merge::LAST_APPLIED};
use skep_proto::request::{Delete, DeleteOptions, PatchType, Target, WriteOptions};
use skep_state::{Change, Effect, Entry, State, Verb};

use super::{Writer, admission, delete::delete, edit::Edit, editor::Editor};
use crate::{clock::now, failure::Failure};

/// The `kind` of the request.
pub(crate) const RECORD_REVIEW: &str = "RecordReview";

/// The most records, and the most changes, of one review.
const ITEMS_MAX: usize = 1000;

#[derive(Deserialize)]
struct Spec {
    records: Vec<Reference>,
    changes: Vec<Intent>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Reference {
    kind: RecordKind,
    namespace: String,
    name: String,
    /// Empty for any.
    resource_version: String,
    is_pointer: bool,
}

#[derive(Clone, Copy, Deserialize)]
enum RecordKind {
    Secret,
    Application,
}

#[derive(Deserialize)]
struct Intent {
    action: Action,
    object: Value,
    /// For an object that states none.
    namespace: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
enum Action {
    Apply,
    /// Passes also if it changes nothing.
    Keep,
    Delete,
    /// Needs only the role.
    Access,
}

/// The changes of one review as one author would make them, each on the result of the earlier ones.
struct Trial<'a> {
    writer: &'a Arc<Writer>,
    caller: &'a Caller,
    author: Caller,
    state: State,
}

/// Returns the review's `status`. The caller has to be allowed to read the records.
pub(crate) async fn review_records(
    writer: &Arc<Writer>,
    caller: &Caller,
    spec: Value,
) -> Result<Value, Failure> {
    let spec = Spec::deserialize(spec).map_err(|error| Failure::BadRequest(format!("spec: {error}")))?;
    if spec.records.is_empty() || spec.records.len().max(spec.changes.len()) > ITEMS_MAX {
        let message = format!("spec: send 1 to {ITEMS_MAX} records, and at most as many changes");
        return Err(Failure::BadRequest(message));
    }
    let keys = Vec::from_iter(
        spec.records
            .iter()
            .map(|one| ObjectKey::new(&one.namespace, &one.name)),
    );
    for (one, key) in spec.records.iter().zip(&keys) {
        let request = Attributes::object("get", one.kind.into(), key);
        writer.authorizer.authorize(caller, &request)?;
    }
    let state = writer.replica.read(false).await?;
    let records = Vec::from_iter(
        spec.records
            .iter()
            .zip(&keys)
            .map(|(one, key)| one.resolve(&state, key)),
    );
    let authors = limiting_authors(&state, &caller.user, &records);
    let mut refusals = Vec::new();
    for author in &authors {
        let mut trial = Trial {
            writer,
            caller,
            author: Caller::new(author.clone()),
            state: state.clone(),
        };
        for (index, intent) in spec.changes.iter().enumerate() {
            if let Some(why) = trial.refusal(intent).await? {
                refusals.push(json!({ "index": index, "why": why }));
            }
            tokio::task::yield_now().await;
        }
    }
    let may_become = |author: &User| {
        let (_, needed) = impersonate(author.clone());
        needed.iter().all(|one| allows(&state, &caller.user, one))
    };
    let lacks_author = |record: &Record<'_>| {
        !record.is_pointer
            && record
                .object
                .is_some_and(|object| author_of(&state, object).is_none())
    };
    Ok(json!({
        "hasUnknownAuthor": records.iter().any(lacks_author),
        "authors": Vec::from_iter(authors.iter().map(|author| &author.name)),
        "actAs": authors.first().filter(|author| authors.len() == 1 && may_become(author)),
        "refusals": refusals,
    }))
}

impl From<RecordKind> for Kind {
    fn from(kind: RecordKind) -> Self {
        match kind {
            RecordKind::Secret => Self::Secret,
            RecordKind::Application => Self::Application,
        }
    }
}

impl Reference {
    fn resolve<'a>(&self, state: &'a State, key: &'a ObjectKey) -> Record<'a> {
        let kind = self.kind.into();
        let version = &self.resource_version;
        let live = state.object(kind, key).map(|object| &**object);
        Record {
            kind,
            key,
            object: live.filter(|live| version.is_empty() || live.meta().resource_version == *version),
            is_pointer: self.is_pointer,
        }
    }
}

impl Trial<'_> {
    /// Why the author could not make the change. One that the caller may not make either is left to fail by itself.
    async fn refusal(&mut self, intent: &Intent) -> Result<Option<String>, Failure> {
        let outcome = match self.locate(intent) {
            Err(_) if intent.action == Action::Delete => Ok(()),
            Err(failure) => Err(failure),
            Ok((target, _)) if !self.concerns_caller(&target) => Ok(()),
            Ok((target, document)) => match intent.action {
                Action::Apply | Action::Keep => self.apply(&target, document, intent.action).await,
                Action::Delete => self.delete(&target).await,
                Action::Access => self.permit("patch", &target),
            },
        };
        match outcome {
            Ok(()) => Ok(None),
            Err(failure @ Failure::Unavailable(_)) => Err(failure),
            Err(failure) => Ok(Some(tonic::Status::from(failure).message().to_owned())),
        }
    }

    /// The object's target, and its document with the namespace that it gets.
    fn locate(&self, intent: &Intent) -> Result<(Target, Value), Failure> {
        let mut document = intent.object.clone();
        let is_namespaced = admission::target_of(&self.state, &document)?.kind.namespaced();
        if let Some(Value::Object(metadata)) = document.get_mut("metadata") {
            let stated = metadata.remove("namespace");
            let stated = stated.filter(|name| !name.is_null() && name != "");
            let namespace = stated.unwrap_or_else(|| intent.namespace.as_str().into());
            metadata.extend(is_namespaced.then(|| ("namespace".to_owned(), namespace)));
        }
        Ok((admission::target_of(&self.state, &document)?, document))
    }

    fn concerns_caller(&self, target: &Target) -> bool {
        let verbs = ["create", "update", "patch", "delete"];
        verbs.into_iter().any(|verb| self.caller_may(verb, target))
    }

    fn caller_may(&self, verb: &str, target: &Target) -> bool {
        let request = Attributes::object(verb, target.kind, &target.key);
        allows(&self.state, &self.caller.user, &request)
    }

    fn permit(&self, verb: &str, target: &Target) -> Result<(), Failure> {
        let request = Attributes::object(verb, target.kind, &target.key);
        if allows(&self.state, &self.author.user, &request) {
            return Ok(());
        }
        Err(Failure::Denied(format!(
            "{} may not {verb} it",
            self.author.user.name
        )))
    }

    async fn delete(&self, target: &Target) -> Result<(), Failure> {
        if self.state.object(target.kind, &target.key).is_none() {
            return Ok(());
        }
        self.permit("delete", target)?;
        let request = Delete {
            kind: target.kind,
            key: target.key.clone(),
            options: DeleteOptions {
                dry_run: true,
                ..DeleteOptions::default()
            },
        };
        match delete(self.writer, &self.author, request).await {
            Err(Failure::NotFound(..)) => Ok(()),
            outcome => outcome.map(drop),
        }
    }

    async fn apply(&mut self, target: &Target, document: Value, action: Action) -> Result<(), Failure> {
        let exists = self.state.object(target.kind, &target.key).is_some();
        let edit = if exists {
            Edit::ThreeWay(document.clone())
        } else {
            Edit::Create(document.clone())
        };
        let attempt = match self.permit(if exists { "patch" } else { "create" }, target) {
            Ok(()) => self.prepare(&self.author, target, &edit).await,
            Err(denied) => Err(denied),
        };
        let failure = match attempt {
            Ok(change) => return self.carry_out(change),
            Err(failure) if exists && self.caller_may("get", target) && self.caller_may("patch", target) => {
                failure
            }
            Err(failure) => return Err(failure),
        };
        match self.prepare(self.caller, target, &edit).await {
            Ok(change) if action == Action::Keep && self.changes_nothing(&change) => {
                // Helm's way to apply also removes the fields that Helm has stated before.
                let edit = Edit::Patch(PatchType::Apply { force: true }, document);
                match self.prepare(self.caller, target, &edit).await {
                    Ok(change) if self.changes_nothing(&change) => Ok(()),
                    _ => Err(failure),
                }
            }
            // A field is immutable, and the command deletes the object first.
            Err(Failure::Invalid { .. }) => {
                self.permit("create", target)?;
                self.delete(target).await?;
                let change = self
                    .prepare(&self.author, target, &Edit::Create(document))
                    .await?;
                self.carry_out(change)
            }
            _ => Err(failure),
        }
    }

    async fn prepare(&self, user: &Caller, target: &Target, edit: &Edit) -> Result<Change, Failure> {
        let options = WriteOptions {
            dry_run: true,
            field_manager: "helm".to_owned(),
            validation: Validation::Warn,
            ..WriteOptions::default()
        };
        let editor = Editor::new(self.writer, user, options)?;
        Ok(editor.prepare(&self.state, target, edit).await?.change)
    }

    /// Apart from the bookkeeping of appliers.
    fn changes_nothing(&self, change: &Change) -> bool {
        let Ok(applied) = self.state.try_change(change, now()) else {
            return false;
        };
        let live = self.state.object(applied.object.kind(), &applied.object.key());
        let stated = |object: &Object| {
            let mut object = object.clone();
            let meta = object.meta_mut();
            meta.managed_fields.clear();
            meta.resource_version.clear();
            meta.annotations.remove(LAST_APPLIED);
            object.to_value()
        };
        applied.effect == Effect::Nothing || live.is_some_and(|live| stated(live) == stated(&applied.object))
    }

    /// Later objects may need this one, as a binding needs its role. Quotas are no matter of the author, so the state's refusals are ignored.
    fn carry_out(&mut self, change: Change) -> Result<(), Failure> {
        if let Verb::Create(object) | Verb::Update(object) = &change.verb
            && is_release_secret(object)
        {
            return Err(Failure::Denied("it would pass for a release of yours".to_owned()));
        }
        drop(self.state.apply(&Entry {
            request_id: String::new(),
            sent: None,
            now: now(),
            changes: vec![change],
        }));
        Ok(())
    }
}
