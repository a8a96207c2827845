//! Plans: predicts the effect of applying documents, and applies them only if the prediction still holds.

use std::sync::Arc;

use serde_json::Value;
use sha2::{Digest, Sha256};
use skep_access::{Attributes, Caller};
use skep_api::{Kind, Object};
use skep_controllers::{Placed, Preempted, Settings, forecast};
use skep_observe_history::{DiffStyle, diff_fields};
use skep_proto::{
    FieldChange, ObjectRef, PlanResponse, PlannedObject, PlannedPlacement, PlannedPreemption, Validation,
    WriteOptions, WriteResult,
    request::{Target, Written},
};
use skep_state::{Change, Entry, Outcome, Refusal, State, Verb};

use super::{
    ATTEMPTS, admission,
    attempt::Prepared,
    commit::result_of,
    cuts,
    edit::Edit,
    editor::Editor,
    fingerprint::Fingerprints,
    object_ref::reference,
    request_id::{Request, RequestVerb},
    target_of, three_way_options,
};
use crate::{blocking, clock::now, failure::Failure, format, write::Writer};

/// The most documents in a plan.
const OBJECTS_MAX: usize = 1000;

/// Length of a plan's hash: enough to avoid collisions within a cluster.
const REVISION_CHARS: usize = 16;

/// Predicts the effect of applying the documents.
pub(crate) async fn plan(
    writer: &Arc<Writer>,
    caller: &Caller,
    manifests: &[Value],
    validation: Validation,
) -> Result<PlanResponse, Failure> {
    let options = WriteOptions {
        validation: validation.into(),
        dry_run: true,
        ..WriteOptions::default()
    };
    let editor = Editor::new(writer, caller, three_way_options(Some(options)))?;
    check_count(manifests)?;
    let state = writer.replica.read(false).await?;
    Ok(Planned::of(&editor, manifests, state).await?.response)
}

/// Applies all documents atomically if the plan with this revision still holds.
pub(crate) async fn apply_plan(
    writer: &Arc<Writer>,
    caller: &Caller,
    manifests: &[Value],
    options: Option<WriteOptions>,
    revision: &str,
) -> Result<Vec<Written>, Failure> {
    let editor = Editor::new(writer, caller, three_way_options(options))?;
    check_count(manifests)?;
    let first = target_of(&writer.replica, &manifests[0]).await?;
    let commit = editor.commit_of(|| Request {
        part: revision.to_owned(),
        ..Request::new(RequestVerb::ApplyPlan, first.kind, &first.key)
    })?;
    for _ in 0..ATTEMPTS {
        let state = writer.replica.read(false).await?;
        if commit.answered_before(&state).is_some() {
            return manifests
                .iter()
                .map(|manifest| present(&editor, &state, manifest))
                .collect();
        }
        let planned = Planned::of(&editor, manifests, state.clone()).await?;
        planned.check(revision)?;
        let written = planned.written();
        if planned.changes.is_empty() || commit.dry_run {
            return Ok(written);
        }
        let change = Change::new(Verb::All(planned.changes));
        match commit.write(&writer.membership, &state, change).await {
            Ok(_) => return Ok(written),
            // After a concurrent write, the plan may still hold: compute it again.
            Err(rejected) if rejected.lost_a_race() => {}
            Err(rejected) => return Err(rejected.into()),
        }
    }
    Err(Failure::Unavailable(
        "the objects change too fast to apply the plan: try again".to_owned(),
    ))
}

fn check_count(manifests: &[Value]) -> Result<(), Failure> {
    match manifests.len() {
        1..=OBJECTS_MAX => Ok(()),
        count => Err(Failure::BadRequest(format!(
            "objects: send 1 to {OBJECTS_MAX} of them, not {count}"
        ))),
    }
}

/// The answer to a retry: the log remembers only one object of a plan.
fn present(editor: &Editor<'_>, state: &State, manifest: &Value) -> Result<Written, Failure> {
    let Target { kind, key, .. } = admission::target_of(state, manifest)?;
    editor
        .writer
        .authorizer
        .authorize(editor.caller, &Attributes::object("get", kind, &key))?;
    Ok(Written {
        object: admission::live(state, editor.caller, kind, &key)?.clone(),
        result: WriteResult::Unchanged,
        warnings: Vec::new(),
    })
}

/// The changes of a plan and their predicted effect.
#[derive(Default)]
struct Planned {
    response: PlanResponse,
    /// The changes that have an effect.
    changes: Vec<Change>,
    /// The resulting object of each valid document.
    objects: Vec<(Arc<Object>, WriteResult)>,
    failures: Vec<Failure>,
}

impl Planned {
    async fn of(editor: &Editor<'_>, manifests: &[Value], state: State) -> Result<Self, Failure> {
        let mut planned = Self::default();
        let mut after = state.clone();
        for manifest in manifests {
            if let Err(failure) = planned.add(editor, manifest, &mut after).await {
                planned.fail(manifest, failure);
            }
            tokio::task::yield_now().await;
        }
        let settings = editor.writer.replica.settings.clone();
        let caller = editor.caller.clone();
        // Planning for a large cluster takes a while, so it runs on a blocking thread.
        blocking::spawn(move || {
            planned.predict_effects(&state, after, &settings);
            planned.restrict(&state, &caller);
            let digest = Sha256::digest(format!("{:?}", planned.response).as_bytes());
            let name: String = digest.iter().map(|byte| format!("{byte:02x}")).collect();
            planned.response.revision = name[..REVISION_CHARS].to_owned();
            planned
        })
        .await
    }

    async fn add(&mut self, editor: &Editor<'_>, manifest: &Value, after: &mut State) -> Result<(), Failure> {
        let target = admission::target_of(after, manifest)?;
        // A plan shows the values that it would replace.
        for verb in ["get", "patch"] {
            editor
                .writer
                .authorizer
                .authorize(editor.caller, &Attributes::object(verb, target.kind, &target.key))?;
        }
        editor.caller.record_request(|| manifest.clone());
        let before = after.object(target.kind, &target.key).cloned();
        let Prepared { change, warnings } = editor
            .prepare(after, &target, &Edit::ThreeWay(manifest.clone()))
            .await?;
        format::check_change(&editor.writer.membership, &change).await?;
        let applied = try_on(after, &change)?;
        let result = result_of(&applied);
        self.response.objects.push(PlannedObject {
            r#ref: Some(reference(target.kind, &target.key)),
            result: result.into(),
            changes: differences(before.as_deref(), &applied.object, Fingerprints::of(after)),
            warnings,
            ..PlannedObject::default()
        });
        self.changes
            .extend((result != WriteResult::Unchanged).then_some(change));
        self.objects.push((applied.object, result));
        Ok(())
    }

    fn fail(&mut self, manifest: &Value, failure: Failure) {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let status = tonic::Status::from(failure.clone());
        self.response.objects.push(PlannedObject {
            r#ref: Some(ObjectRef {
                kind: text(&manifest["kind"]),
                namespace: text(&manifest["metadata"]["namespace"]),
                name: text(&manifest["metadata"]["name"]),
            }),
            error: status.message().to_owned(),
            error_detail: skep_grpc::status::detail(&status),
            ..PlannedObject::default()
        });
        self.failures.push(failure);
    }

    fn predict_effects(&mut self, state: &State, after: State, settings: &Settings) {
        let response = &mut self.response;
        let changed = self
            .objects
            .iter()
            .filter(|(_, result)| *result != WriteResult::Unchanged);
        (response.cuts, response.has_more_cuts) =
            cuts::planned(state, &after, changed.map(|(object, _)| &**object));
        let forecast = forecast(state, after, settings, now());
        response.placements = forecast.placements.iter().map(placement).collect();
        response.preemptions = forecast.preempted.iter().map(preemption).collect();
        response.obstacles = forecast.obstacles;
    }

    /// Leaves out the effects on namespaces whose pods the caller may not list.
    fn restrict(&mut self, state: &State, caller: &Caller) {
        let sees = |object: &Option<ObjectRef>| {
            object.as_ref().is_none_or(|object| {
                skep_access::allows(
                    state,
                    &caller.user,
                    &Attributes::collection("list", Kind::Pod, &object.namespace),
                )
            })
        };
        let response = &mut self.response;
        response.placements.retain(|one| sees(&one.owner));
        response.preemptions.retain(|one| sees(&one.pod));
        let cuts = response.cuts.len();
        response.cuts.retain(|cut| sees(&cut.from) && sees(&cut.to));
        response.has_more_cuts |= response.cuts.len() < cuts;
    }

    fn check(&self, revision: &str) -> Result<(), Failure> {
        if let Some(failure) = self.failures.first() {
            return Err(failure.clone());
        }
        if self.response.revision != revision {
            return Err(Failure::Stale(format!(
                "the plan {revision} does not hold any more: it would now be {}; plan again, and look at the result",
                self.response.revision
            )));
        }
        Ok(())
    }

    /// For a plan without failures.
    fn written(&self) -> Vec<Written> {
        let objects = self.response.objects.iter().zip(&self.objects);
        objects
            .map(|(planned, (object, result))| Written {
                object: object.clone(),
                result: *result,
                warnings: planned.warnings.clone(),
            })
            .collect()
    }
}

fn try_on(state: &mut State, change: &Change) -> Result<skep_state::Applied, Refusal> {
    let entry = Entry {
        request_id: String::new(),
        sent: None,
        now: now(),
        changes: vec![change.clone()],
    };
    let outcome: Option<Outcome> = state.apply(&entry).pop();
    outcome.unwrap_or_else(|| {
        Err(Refusal::Invalid(
            "an entry of one change had no outcome".to_owned(),
        ))
    })
}

fn placement(placed: &Placed) -> PlannedPlacement {
    PlannedPlacement {
        owner: Some(reference(placed.owner.0, &placed.owner.1)),
        node: placed.node.clone(),
        pods: u32::try_from(placed.pods).unwrap_or(u32::MAX),
        why: placed.why.clone(),
    }
}

fn preemption(preempted: &Preempted) -> PlannedPreemption {
    PlannedPreemption {
        pod: Some(reference(Kind::Pod, &preempted.pod)),
        priority: preempted.priority,
        node: preempted.node.clone(),
        why: preempted.why.clone(),
        violates_budget: preempted.violates_budget,
    }
}

/// The changed fields of an object; none for a new one.
fn differences(before: Option<&Object>, after: &Object, secrets: Fingerprints) -> Vec<FieldChange> {
    let Some(before) = before else {
        return Vec::new();
    };
    diff_fields(
        redacted(before, secrets),
        redacted(after, secrets),
        DiffStyle::Plan,
    )
}

/// The object's document, with fingerprints in place of the values of a Secret.
fn redacted(object: &Object, secrets: Fingerprints) -> Value {
    let mut value = object.to_value();
    for name in ["data", "stringData"] {
        if let (Object::Secret(_), Some(data)) = (object, value[name].as_object_mut()) {
            for text in data.values_mut() {
                *text = secrets.hide(text.as_str().unwrap_or_default()).into();
            }
        }
    }
    value
}
