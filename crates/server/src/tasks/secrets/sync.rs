//! One turn of one object. A turn that finds nothing new writes nothing.

use std::{sync::Arc, time::Duration};

use skep_api::{
    Condition, ConditionStatus, CustomObject, EventType, ExternalSecret, Kind, Object, ObjectKey, Resource,
    SealedSecret, Secret, SecretSyncStatus, SecretTemplate, duration,
};
use skep_controllers::{EventNote, events, status_change};
use skep_server_secrets::{Data, KeyRing, Sources, operators, secret_change};
use skep_state::{Change, Outcome, Refusal, State};

use crate::{
    blocking, clock::now, dynamic_admission::own_writes, failure::Failure, stamp::stamp_new, streams::Streams,
};

const COMPONENT: &str = "secret-controller";
const READY: &str = "Ready";
pub(super) const RETRY_MIN: Duration = Duration::from_secs(2);
const RETRY_MAX: Duration = Duration::from_secs(300);
const REMINDER_INTERVAL: Duration = Duration::from_secs(7 * 86_400);

#[derive(Default)]
pub(crate) struct SyncOutcome {
    /// The revision at which the Secret was written.
    pub written: Option<u64>,
    pub again_in: Option<Duration>,
}

/// Reason and message of the condition Ready.
type Problem = (&'static str, String);

/// A kind that generates the Secret of its name.
trait Generator: Resource {
    fn template(&self) -> &SecretTemplate;
    fn status_mut(&mut self) -> &mut SecretSyncStatus;
}

pub(super) async fn reconcile_secret(
    streams: &Arc<Streams>,
    sources: &Sources,
    kind: Kind,
    key: &ObjectKey,
) -> Result<SyncOutcome, Failure> {
    let state = streams.replica.read(false).await?;
    let object = state
        .object(kind, key)
        .filter(|object| !object.meta().is_deleting());
    match object.map(|object| &**object) {
        Some(Object::Secret(secret)) => remind(streams, secret).await,
        Some(Object::ExternalSecret(external)) => {
            let data = sources.fetch(&state, external).await;
            let data = data.map_err(|error| ("SourceFailed", error.to_string()));
            let mut done = sync(streams, &**external, data).await?;
            done.again_in = done.again_in.into_iter().chain([external.spec.interval()]).min();
            Ok(done)
        }
        Some(Object::SealedSecret(sealed)) => {
            let ring = KeyRing::of(&state);
            let copy = sealed.clone();
            let data = blocking::spawn(move || ring.open(&copy)).await?;
            sync(
                streams,
                &**sealed,
                data.map_err(|error| ("UnsealFailed", error.to_string())),
            )
            .await
        }
        Some(Object::Custom(custom)) => Box::pin(sync_for_operator(streams, sources, &state, custom)).await,
        _ => Ok(SyncOutcome::default()),
    }
}

async fn sync<G: Generator>(
    streams: &Arc<Streams>,
    owner: &G,
    data: Result<Data, Problem>,
) -> Result<SyncOutcome, Failure> {
    let state = streams.replica.state();
    if state.get::<G>(&owner.key()) != Some(owner) {
        return Err(Failure::Stale("it has changed meanwhile".to_owned()));
    }
    let stored = match data {
        Ok(data) => store(streams, &state, owner, &data).await?,
        Err(problem) => Err(problem),
    };
    let mut reported = owner.clone();
    let unchanged_for = report(
        reported.status_mut(),
        owner.meta().generation,
        stored.as_ref().err(),
    );
    let change = (reported != *owner).then(|| status_change(reported.into_object()));
    let note = match &stored {
        Ok(written) => written.map(|_| EventNote::normal(owner, COMPONENT, "Synced", "Wrote the Secret")),
        Err((reason, message)) => change
            .is_some()
            .then(|| EventNote::warning(owner, COMPONENT, reason, message)),
    };
    write_status(streams, change, note).await?;
    Ok(SyncOutcome {
        again_in: stored.is_err().then(|| unchanged_for.clamp(RETRY_MIN, RETRY_MAX)),
        written: stored.ok().flatten(),
    })
}

/// Writes the Secret if it differs; returns the revision of that write.
async fn store(
    streams: &Arc<Streams>,
    state: &State,
    owner: &impl Generator,
    data: &Data,
) -> Result<Result<Option<u64>, Problem>, Failure> {
    let change = secret_change(state, &owner.clone().into_object(), owner.template(), data);
    let written = write_secret(streams, change.map_err(|error| error.to_string())).await?;
    Ok(written.map_err(|message| ("SecretRefused", message)))
}

/// A lost race is a failure, which is retried; any other refusal is a problem to report.
async fn write_secret(
    streams: &Arc<Streams>,
    change: Result<Option<Change>, String>,
) -> Result<Result<Option<u64>, String>, Failure> {
    let change = match change {
        Ok(change) => change,
        Err(problem) => return Ok(Err(problem)),
    };
    match write(streams, change, None).await?.transpose() {
        Ok(applied) => Ok(Ok(applied.map(|applied| applied.revision))),
        Err(race @ (Refusal::Conflict { .. } | Refusal::AlreadyExists { .. } | Refusal::NotFound { .. })) => {
            Err(race.into())
        }
        Err(refusal) => Ok(Err(refusal.to_string())),
    }
}

/// Syncs an object of External Secrets Operator or Sealed Secrets.
async fn sync_for_operator(
    streams: &Arc<Streams>,
    sources: &Sources,
    state: &State,
    object: &CustomObject,
) -> Result<SyncOutcome, Failure> {
    let Some(kind) = state.served_operator_kind(object.kind) else {
        let written = write_secret(streams, Ok(operators::withdraw(state, object))).await?;
        return Ok(SyncOutcome {
            written: written.ok().flatten(),
            again_in: None,
        });
    };
    let plan = operators::plan(sources, state, kind, object, now()).await;
    let subject = Object::from(object.clone());
    if streams
        .replica
        .state()
        .object(object.kind, &subject.key())
        .is_none_or(|live| **live != subject)
    {
        return Err(Failure::Stale("it has changed meanwhile".to_owned()));
    }
    let stored = write_secret(streams, plan.change).await?;
    let outcome = stored.as_ref().map(Option::is_some).map_err(String::as_str);
    let mut reported = object.clone();
    let unchanged_for = operators::report(kind, &mut reported, outcome, now());
    let change = (reported != *object).then(|| status_change(reported));
    let note = match outcome {
        Ok(true) => Some((EventType::Normal, "Synced", "Wrote the Secret")),
        Err(problem) if change.is_some() => Some((EventType::Warning, "SyncFailed", problem)),
        _ => None,
    };
    let note = note.map(|(r#type, reason, message)| {
        EventNote::about(&subject, r#type, COMPONENT, reason, message.to_owned())
    });
    write_status(streams, change, note).await?;
    let retry = stored.is_err().then(|| unchanged_for.clamp(RETRY_MIN, RETRY_MAX));
    Ok(SyncOutcome {
        again_in: retry.into_iter().chain(plan.again_in).min(),
        written: stored.ok().flatten(),
    })
}

async fn write_status(
    streams: &Arc<Streams>,
    change: Option<Change>,
    note: Option<EventNote>,
) -> Result<(), Failure> {
    let is_reported = change.is_some();
    match write(streams, change, note).await? {
        Some(Err(refusal @ (Refusal::Conflict { .. } | Refusal::Invalid(_)))) if is_reported => {
            Err(refusal.into())
        }
        _ => Ok(()),
    }
}

/// Sets the condition Ready; returns for how long it has had this status.
fn report(status: &mut SecretSyncStatus, generation: i64, problem: Option<&Problem>) -> Duration {
    let mut ready = match problem {
        None => Condition::new(READY, ConditionStatus::True, "Synced", "the Secret is up to date"),
        Some((reason, message)) => Condition::new(READY, ConditionStatus::False, *reason, message),
    };
    ready.last_transition_time = Some(now().whole_secs());
    Condition::set(&mut status.conditions, ready);
    status.observed_generation = generation;
    let since = Condition::find(&status.conditions, READY).and_then(|ready| ready.last_transition_time);
    now().since(since.unwrap_or_default())
}

async fn remind(streams: &Arc<Streams>, secret: &Secret) -> Result<SyncOutcome, Failure> {
    let Some(changed) = secret.changed_at().filter(|_| secret.is_overdue(now())) else {
        return Ok(SyncOutcome {
            written: None,
            again_in: secret.rotation_due().map(|due| due.since(now())),
        });
    };
    let message = format!(
        "The data has not changed for {}: rotate it, or set the annotation {} to a longer time or to never",
        duration::human(now().since(changed)),
        Secret::ROTATE_AFTER
    );
    write(
        streams,
        None,
        Some(EventNote::warning(secret, COMPONENT, "RotationDue", message)),
    )
    .await?;
    Ok(SyncOutcome {
        written: None,
        again_in: Some(REMINDER_INTERVAL),
    })
}

/// Writes a change and an event in one entry; returns the first outcome.
async fn write(
    streams: &Arc<Streams>,
    change: Option<Change>,
    note: Option<EventNote>,
) -> Result<Option<Outcome>, Failure> {
    let mut changes = Vec::from_iter(change);
    changes.extend(events::record(
        &streams.replica.view(),
        note.as_slice(),
        "",
        now(),
    ));
    if changes.is_empty() {
        return Ok(None);
    }
    stamp_new(&mut changes, now());
    Ok(own_writes::propose(streams, COMPONENT, changes)
        .await?
        .into_iter()
        .next())
}

impl Generator for ExternalSecret {
    fn template(&self) -> &SecretTemplate {
        &self.spec.template
    }

    fn status_mut(&mut self) -> &mut SecretSyncStatus {
        &mut self.status
    }
}

impl Generator for SealedSecret {
    fn template(&self) -> &SecretTemplate {
        &self.spec.template
    }

    fn status_mut(&mut self) -> &mut SecretSyncStatus {
        &mut self.status
    }
}
