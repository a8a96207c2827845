//! A new program's side of its trial: it probes its features, and either passes or asks its launcher for the previous program.
//!
//! The launcher may be of an earlier release. It only reads the record, and ends a program that has not passed in time.

mod baseline;
mod feature;
mod verdict;

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    future::pending,
    io,
    sync::Mutex,
    time::Duration,
};

use futures::future::join_all;
use skep_sys::Locked;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};

pub use self::feature::{Feature, Finding, Prober};
use self::{
    baseline::Baseline,
    verdict::{Observation, Progress, Verdict, decide},
};
use crate::{
    Daemon, Host,
    record::{Record, Trial},
};

const READINESS_INTERVAL: Duration = Duration::from_millis(250);
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// A feature whose probe takes longer before the restart counts as not working.
const BASELINE_TIMEOUT: Duration = Duration::from_secs(60);

/// The time to record a verdict before the launcher's timeout, which has also run while the program was loaded.
const VERDICT_MARGIN: Duration = Duration::from_secs(5);

type Observations = Mutex<BTreeMap<Feature, Observation>>;

/// Saves which features work, for the trial of the upgrade with this uid.
pub(crate) async fn save_baseline(host: &Host, uid: &str) -> io::Result<()> {
    let probes = Feature::ALL.map(|feature| async move {
        let finding = timeout(BASELINE_TIMEOUT, probe(host, feature)).await;
        let finding = finding.unwrap_or(Finding::Pending);
        tracing::info!(feature = feature.name(), ?finding, "probed before the upgrade");
        (finding == Finding::Works).then_some(feature)
    });
    let worked = Vec::from_iter(join_all(probes).await.into_iter().flatten());
    let directory = host.programs().directory.clone();
    let uid = uid.to_owned();
    spawn_blocking(move || Baseline::save(&directory, &uid, &worked)).await?
}

/// Returns once the program has passed its trial, if it is on one.
pub(crate) async fn pass(host: &Host, daemon: &impl Daemon) {
    while let Some(trial) = host.record().trial {
        let recorded = match judge(host, daemon, &trial).await {
            Ok(()) => host.change(Record::pass_trial).await,
            Err(why) => {
                tracing::error!("this program {why}; going back to the previous one");
                host.go_back(&why).await.map(|never| match never {})
            }
        };
        if let Err(error) = recorded {
            tracing::warn!(%error, "cannot record the result of this program's trial");
            sleep(PROBE_INTERVAL).await;
        }
    }
}

/// For a daemon in the process of another one, which follows the orders: a trial has to find both ready.
pub async fn accompany(host: &Host, daemon: &impl Daemon) -> Infallible {
    while host.record().trial.is_some() {
        host.set_companion_ready(daemon.is_ready().await);
        sleep(READINESS_INTERVAL).await;
    }
    pending().await
}

/// The error is the reason to go back.
async fn judge(host: &Host, daemon: &impl Daemon, trial: &Trial) -> Result<(), String> {
    while !is_ready(host, daemon).await {
        sleep(READINESS_INTERVAL).await;
    }
    let before = baseline(host, trial).await;
    let features = Vec::from_iter(
        Feature::ALL
            .into_iter()
            .filter(|one| before.may_have_worked(*one)),
    );
    let untried = Observation {
        finding: Finding::Pending,
        failing_for: Duration::ZERO,
    };
    let now = Observations::new(features.iter().map(|one| (*one, untried.clone())).collect());
    let probing = async {
        join_all(features.iter().map(|one| observe(host, *one, &now))).await;
        pending::<Infallible>().await
    };
    tokio::select! {
        verdict = await_verdict(host, daemon, trial, &before, &now) => verdict,
        never = probing => match never {},
    }
}

async fn await_verdict(
    host: &Host,
    daemon: &impl Daemon,
    trial: &Trial,
    before: &Baseline,
    now: &Observations,
) -> Result<(), String> {
    let time_limit = Duration::from_secs(trial.timeout_seconds.into());
    let deadline = host.started() + time_limit.saturating_sub(VERDICT_MARGIN.min(time_limit / 4));
    let mut ready_since = Some(Instant::now());
    loop {
        sleep(READINESS_INTERVAL).await;
        ready_since = is_ready(host, daemon)
            .await
            .then(|| ready_since.unwrap_or_else(Instant::now));
        let progress = Progress {
            ready_for: ready_since.map(|since| since.elapsed()),
            min_ready: Duration::from_secs(trial.min_ready_seconds.into()),
            is_time_up: Instant::now() >= deadline,
        };
        let verdict = decide(before, &now.locked(), progress);
        match verdict {
            Verdict::Keep => return Ok(()),
            Verdict::GoBack(why) => return Err(why),
            Verdict::Wait => {}
        }
    }
}

async fn is_ready(host: &Host, daemon: &impl Daemon) -> bool {
    daemon.is_ready().await && !host.awaits_companion()
}

async fn baseline(host: &Host, trial: &Trial) -> Baseline {
    // A rollback is not refused for a feature that the previous program has always lacked.
    if trial.is_rollback {
        return Baseline::Probed(BTreeSet::new());
    }
    let uid = host.report().unwrap_or_default().uid;
    if let Some(probed) = Baseline::load(&host.programs().directory, &uid) {
        return probed;
    }
    let mut worked = BTreeSet::new();
    for prober in host.probers() {
        worked.extend(prober.evidence().await);
    }
    Baseline::Inferred(worked)
}

/// Probes a feature until it works.
async fn observe(host: &Host, feature: Feature, observations: &Observations) {
    let mut first_failure = None;
    loop {
        let finding = probe(host, feature).await;
        if let Some(why) = finding.failure().filter(|_| first_failure.is_none()) {
            tracing::warn!(feature = feature.name(), why, "a probe of the trial has failed");
        }
        first_failure = finding
            .failure()
            .map(|_| first_failure.unwrap_or_else(Instant::now));
        let works = finding == Finding::Works;
        let observation = Observation {
            finding,
            failing_for: first_failure.map_or_default(|first| first.elapsed()),
        };
        observations.locked().insert(feature, observation);
        if works {
            return tracing::info!(feature = feature.name(), "a probe of the trial has succeeded");
        }
        sleep(PROBE_INTERVAL).await;
    }
}

/// The finding of the daemon that has the feature.
async fn probe(host: &Host, feature: Feature) -> Finding {
    let scratch = match host.programs().downloads() {
        Ok(scratch) => scratch,
        Err(error) => return Finding::Unavailable(format!("cannot write to the data directory: {error}")),
    };
    for prober in host.probers() {
        let finding = prober.probe(feature, &scratch).await;
        if finding != Finding::Unused {
            return finding;
        }
    }
    Finding::Unused
}
