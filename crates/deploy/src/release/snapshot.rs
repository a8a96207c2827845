//! Waits for the applications that read a bundle's snapshot, at any depth below its root.

use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use skep_api::{Application, Condition};
use skep_client::live;
use skep_deploy_bundle::SNAPSHOT_REPOSITORY;
use skep_deploy_pull_plan::Reason;

use super::Session;
use crate::app::{Content, is_stopped};

const POLL: Duration = Duration::from_secs(1);
const NAMED_MAX: usize = 10;

/// The timeout starts again whenever a further application is ready. A parent is synced only once its children name the snapshot.
pub(super) async fn wait(session: &Session<'_>, content: &Content) -> anyhow::Result<()> {
    let Some(snapshot) = content
        .images
        .keys()
        .find(|name| name.starts_with(SNAPSHOT_REPOSITORY))
    else {
        return Ok(());
    };
    let timeout = session.options.timeout;
    let mut most_ready = 0;
    let mut since = Instant::now();
    let mut shown = Vec::new();
    loop {
        let mut apps: Vec<Application> = session
            .retry(async || live::list_as(session.ctx, "", "").await)
            .await?;
        apps.retain(|app| {
            app.spec
                .source
                .as_ref()
                .is_some_and(|source| source.snapshot == *snapshot)
        });
        let mut lines = Vec::new();
        for app in &apps {
            lines.extend(obstacle(app, snapshot)?);
        }
        if lines.is_empty() {
            return Ok(());
        }
        if apps.len() - lines.len() > most_ready {
            most_ready = apps.len() - lines.len();
            since = Instant::now();
        }
        lines.truncate(NAMED_MAX);
        ensure!(
            timeout.is_zero() || since.elapsed() < timeout,
            "timed out waiting for {}",
            lines.join("; ")
        );
        for line in lines.iter().filter(|line| !shown.contains(*line)) {
            session.print_line(&format!("waiting for {line}"))?;
        }
        shown = lines;
        tokio::time::sleep(POLL).await;
    }
}

/// `None` also for an application that is suspended, or waits for its window. Fails if waiting cannot help.
fn obstacle(app: &Application, snapshot: &str) -> anyhow::Result<Option<String>> {
    let title = format!(
        "the application {} in {}",
        app.metadata.name, app.metadata.namespace
    );
    let observed = app
        .spec
        .source
        .as_ref()
        .map(skep_api::ApplicationSource::fingerprint);
    let status = app
        .status
        .source
        .as_ref()
        .filter(|status| Some(&status.observed) == observed.as_ref());
    let Some((status, synced)) = status.zip(Condition::find(&app.status.conditions, Application::SYNCED))
    else {
        return Ok(Some(title));
    };
    if is_stopped(app) || Reason::Waiting.is_in(synced) {
        return Ok(None);
    }
    if Reason::Rejected.is_in(synced) {
        bail!("{title} has failed: {}", synced.message);
    }
    if status.revision != snapshot || !(Reason::Synced.is_in(synced) || Reason::Drifted.is_in(synced)) {
        return Ok(Some(format!("{title}: {}", synced.message)));
    }
    Ok(match app.health() {
        Some(health) if health.reason == "Healthy" => app.is_pruning_due().then_some(title),
        Some(health) => Some(format!("{title}: {}", health.message)),
        None => Some(title),
    })
}
