//! The sync of a parent: has its descendants poll their sources, from the top down, and judges them by their answers.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use serde_json::json;
use skep_api::{Application, ApplicationSource, Condition, Kind, ObjectKey, Resource, Time};
use skep_client::{Context, ResourceId, errors, live, writes::request_id};
use skep_deploy_pull_plan::{POLL_REQUEST, open_request};
use skep_proto::InfoRequest;

use super::{
    record::visible,
    stopped::{is_stopped, needed_child},
};
use crate::release::Session;

const POLL: Duration = Duration::from_secs(1);

/// A child may have failed only because it has pulled before a sibling. This covers its next two attempts.
const FAILURE_GRACE: Duration = Duration::from_secs(20);

/// The first format whose servers know [`POLL_REQUEST`].
const POLL_REQUEST_SINCE: u32 = 21;

const NAMED_MAX: usize = 10;

/// The state of an application that is not done, in the order of reporting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Failed,
    Busy,
    /// By another application.
    Blocked,
}

type Obstacle = (State, String);

/// Returns the parent once it and its descendants are synced and healthy. The timeout starts again with each new obstacle.
pub(super) async fn sync(session: &Session<'_>, parent: &ObjectKey) -> anyhow::Result<Application> {
    let ctx = session.ctx;
    let timeout = session.options.timeout;
    let mut asked = BTreeSet::from([parent.clone()]);
    let mut shown = BTreeSet::new();
    let mut advanced_at = Instant::now();
    let mut hopeful_at = Instant::now();
    loop {
        let apps = session
            .retry(async || visible(ctx, &parent.namespace).await)
            .await?;
        let mut obstacles = BTreeSet::new();
        for app in due(parent, &apps, &asked) {
            if asked.insert(app.key()) {
                session.retry(async || request_poll(ctx, app).await).await?;
                obstacles.insert(pulling(app));
            } else {
                obstacles.extend(obstacle(app, &apps));
            }
        }
        if obstacles.is_empty() {
            let found = apps.into_iter().find(|app| app.key() == *parent);
            return found.with_context(|| format!("{} was deleted", parent.name));
        }
        for (_, line) in obstacles.iter().filter(|(_, line)| shown.insert(line.clone())) {
            session.print_line(&format!("waiting: {line}"))?;
            advanced_at = Instant::now();
        }
        let has = |wanted: State| obstacles.iter().any(|(state, _)| *state == wanted);
        if has(State::Busy) || !has(State::Failed) {
            hopeful_at = Instant::now();
        }
        let lines =
            Vec::from_iter(obstacles.iter().take(NAMED_MAX).map(|(_, line)| line.as_str())).join("; ");
        ensure!(hopeful_at.elapsed() < FAILURE_GRACE, "{lines}");
        ensure!(
            timeout.is_zero() || advanced_at.elapsed() < timeout,
            "timed out waiting for {}: {lines}",
            parent.name
        );
        tokio::time::sleep(POLL).await;
    }
}

/// The parent, and the descendants whose own parents have answered. Until a parent is through its waves, only the children that may
/// hold it up are due: the others would overtake their wave.
fn due<'a>(parent: &ObjectKey, apps: &'a [Application], asked: &BTreeSet<ObjectKey>) -> Vec<&'a Application> {
    let mut rest = BTreeMap::from_iter(apps.iter().map(|app| (app.key(), app)));
    let mut pending = Vec::from_iter(rest.remove(parent));
    let mut due = Vec::new();
    while let Some(app) = pending.pop() {
        due.push(app);
        if asked.contains(&app.key()) && open_request(app).is_none() {
            let children = app.children().filter_map(|key| rest.remove(&key));
            pending
                .extend(children.filter(|child| may_pull(child) && (is_installed(app) || !child.is_ready())));
        }
    }
    due
}

fn may_pull(app: &Application) -> bool {
    let now = Time::from(jiff::Timestamp::now());
    let is_open = |source: &ApplicationSource| {
        source
            .window
            .as_ref()
            .is_none_or(|window| window.closed_until(now).is_none())
    };
    !is_stopped(app) && app.spec.source.as_ref().is_some_and(is_open)
}

fn is_installed(app: &Application) -> bool {
    matches!(app.sync_reason(), "Synced" | "Drifted" | "Absent")
}

/// Does nothing in a cluster with older servers, which would take the request for a forced sync.
pub(super) async fn request_poll(ctx: &Context, app: &Application) -> anyhow::Result<()> {
    if ctx
        .client()
        .await?
        .info(InfoRequest {})
        .await?
        .into_inner()
        .format
        < POLL_REQUEST_SINCE
    {
        return Ok(());
    }
    let request = format!("{POLL_REQUEST}{}", request_id());
    let patch = json!({ "metadata": { "annotations": { ApplicationSource::SYNC: request } } });
    let id = ResourceId::new(Kind::Application, &app.metadata.namespace, &app.metadata.name);
    if errors::if_permitted(live::merge(ctx, &id, "", patch).await)?.is_none() {
        ctx.warn(format_args!(
            "you may not sync {}, so it is judged by its last poll",
            app.key()
        ));
    }
    Ok(())
}

fn pulling(app: &Application) -> Obstacle {
    (State::Busy, format!("{} is pulling", app.key()))
}

fn obstacle(app: &Application, all: &[Application]) -> Option<Obstacle> {
    let key = app.key();
    let reason = app.sync_reason();
    let synced = Condition::find(&app.status.conditions, Application::SYNCED);
    let answer = synced.filter(|_| !reason.is_empty() && open_request(app).is_none());
    let Some((synced, health)) = answer.zip(app.health()) else {
        return Some(pulling(app));
    };
    if !is_installed(app) {
        return Some((
            state_of(synced),
            format!("{key} is not synced ({reason}): {}", synced.message),
        ));
    }
    if let Some((dependent, child)) = needed_child(app, all) {
        return Some((
            State::Failed,
            format!("{key} prunes nothing, as {dependent} depends on the dropped {child}"),
        ));
    }
    if !matches!(&*health.reason, "Healthy" | "Empty") {
        return Some((
            state_of(health),
            format!("{key} is not healthy: {}", health.message),
        ));
    }
    app.is_pruning_due()
        .then(|| (State::Busy, format!("{key} is pruning")))
}

/// For `Synced` and for `Ready`. Their messages name the object that is waited for.
fn state_of(condition: &Condition) -> State {
    match &*condition.reason {
        "DependencyNotReady" => State::Blocked,
        "Progressing" if condition.message.contains("application/") => State::Blocked,
        "Progressing" | "Installing" | "Upgrading" | "Waiting" | "Suspended" => State::Busy,
        _ => State::Failed,
    }
}
