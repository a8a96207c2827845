//! Each state of a reconcile, as a transcript of its actions and events. A warning ends with `!`.

mod waits;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use skep_api::{Application, ApplicationSource, Condition, ConditionStatus, ReleaseWindow, Time};
use skep_deploy_pull_plan::{
    Action, Memory, Now, Observation, Outcome, PullSpec, PullWork, Reconcile, Requeue, SyncCondition, Work,
};

#[derive(Default)]
struct Site {
    app: Application,
    source: ApplicationSource,
    memory: Memory,
    is_misconfigured: bool,
    /// Stands for the settings.
    values: u32,
    /// The answer about its dependencies.
    unmet: Option<SyncCondition>,
    /// True to stop the next pull.
    has_successor: bool,
    last_pull: Option<PullWork>,
    /// In the report of the last poll.
    rejection: String,
    /// Of the last poll.
    age_max: Duration,
}

impl Site {
    fn synced() -> Self {
        let mut site = Self::default();
        site.reconcile(Ok("v1"), &[Outcome::Installed(None, None), compared(&[], &[])]);
        site
    }

    /// The window opens in a minute.
    fn close_window(&mut self) {
        self.source.window = Some(ReleaseWindow {
            schedule: "1 0 * * *".to_owned(),
            duration: "1h".to_owned(),
            time_zone: String::new(),
        });
    }

    fn configure(&self) -> Observation {
        if self.is_misconfigured {
            return Observation::Misconfigured("no Secret".to_owned());
        }
        let rejection = self.app.status.source.clone().unwrap_or_default().failure;
        let spec = PullSpec {
            source: self.source.clone(),
            has_refused: !rejection.is_empty(),
            ..PullSpec::default()
        };
        Observation::Configured {
            spec: Box::new(spec),
            settings: format!("origin-{}", self.values),
        }
    }

    /// A process for which no outcome is left fails.
    fn reconcile(&mut self, offer: Result<&str, &str>, outcomes: &[Outcome]) -> String {
        let now = Now {
            wall: Time::from_secs(86_400),
            monotonic: Instant::now(),
        };
        self.app.spec.source = Some(self.source.clone());
        let app = self.app.clone();
        let mut reconcile = Reconcile::new(&app, &self.source, now.wall);
        let mut outcomes = outcomes.iter().map(|outcome| (outcome.clone(), None));
        let mut observation = Observation::Started;
        let mut lines = Vec::new();
        loop {
            let step = reconcile.step(&mut self.memory, observation, now);
            for event in &step.events {
                let mark = if event.is_warning() { "!" } else { "" };
                lines.push(format!("{}{mark}", event.reason()));
            }
            lines.extend(step.discards_files.then(|| "discard".to_owned()));
            observation = match step.action {
                Action::Configure => self.configure(),
                Action::Poll { since, .. } => {
                    lines.push("poll".to_owned());
                    let failure = app.status.source.clone().unwrap_or_default().failure;
                    self.rejection = self.memory.failing().map_or(failure, |(_, cause)| cause);
                    self.age_max = now.monotonic - since;
                    Observation::Polled {
                        offer: offer.map(Arc::from).map_err(str::to_owned),
                        ended: now.monotonic,
                    }
                }
                Action::CheckDependencies(_) => Observation::Dependencies(self.unmet.clone()),
                Action::Run { .. } if std::mem::take(&mut self.has_successor) => Observation::Superseded,
                Action::Run { work, .. } => {
                    lines.push(describe(&work));
                    if let Work::Pull(pull) = work {
                        self.last_pull = Some(pull);
                    }
                    Observation::Ran(outcomes.next().ok_or_else(|| "killed".to_owned()))
                }
                Action::WriteStatus(status, sync_condition) => {
                    self.app.status.source = Some(*status);
                    let synced = Condition::new(
                        Application::SYNCED,
                        ConditionStatus::False,
                        sync_condition.reason.as_str(),
                        sync_condition.message,
                    );
                    Condition::set(&mut self.app.status.conditions, synced);
                    Observation::StatusWritten
                }
                Action::Requeue(requeue) => {
                    lines.push(match requeue {
                        Requeue::OnChange => "on change".to_owned(),
                        Requeue::After(pause) => format!("{pause:?}"),
                        Requeue::At(time) => format!("window in {:?}", time.since(now.wall)),
                    });
                    return lines.join(", ");
                }
            };
        }
    }
}

fn describe(work: &Work) -> String {
    match work {
        Work::Pull(pull) if pull.may_switch => format!("install {}", pull.revision),
        Work::Pull(pull) => format!("fetch {}", pull.revision),
        Work::ChangeValues => "change values".to_owned(),
        Work::Compare { self_heal: true } => "heal".to_owned(),
        Work::Compare { self_heal: false } => "compare".to_owned(),
    }
}

fn compared(drift: &[&str], healed: &[&str]) -> Outcome {
    Outcome::Compared {
        drift: drift.iter().copied().map(str::to_owned).collect(),
        pruned: Vec::new(),
        healed: healed.iter().copied().map(str::to_owned).collect(),
    }
}

#[test]
fn a_suspended_source_is_not_polled() {
    let mut site = Site::synced();
    site.source.suspend = true;
    assert_eq!(site.reconcile(Ok("v2"), &[]), "Suspended, on change");
}

#[test]
fn a_misconfigured_source_is_retried_without_a_poll() {
    let mut site = Site::synced();
    site.is_misconfigured = true;
    assert_eq!(site.reconcile(Ok("v2"), &[]), "Misconfigured!, 5s");
}

#[test]
fn a_new_revision_is_installed_and_compared() {
    let mut site = Site::default();
    assert_eq!(
        site.reconcile(Ok("v1"), &[Outcome::Installed(None, None), compared(&[], &[])]),
        "poll, install v1, discard, compare, Synced, 180s"
    );
}

#[test]
fn an_unchanged_source_costs_one_shared_poll() {
    let mut site = Site::synced();
    assert_eq!(site.age_max, Duration::ZERO);
    assert_eq!(site.reconcile(Ok("v1"), &[]), "poll, 180s");
    assert_eq!(site.age_max, Duration::from_secs(90));
}

#[test]
fn an_unreachable_source_backs_off_up_to_its_interval() {
    let mut site = Site::synced();
    site.source.interval = "15s".to_owned();
    assert_eq!(site.reconcile(Err("down"), &[]), "poll, Unreachable!, 5s");
    assert_eq!(site.reconcile(Err("down"), &[]), "poll, 10s");
    assert_eq!(site.reconcile(Err("down"), &[]), "poll, 15s");
    assert_eq!(site.reconcile(Ok("v1"), &[]), "poll, Synced, 15s");
    assert_eq!(site.reconcile(Err("down"), &[]), "poll, Unreachable!, 5s");
}

#[test]
fn an_absent_stick_does_not_hide_drift() {
    let mut site = Site::synced();
    site.source.folder = "/media/stick".to_owned();
    assert_eq!(site.reconcile(Ok(""), &[]), "poll, Absent, 10s");
    site.memory.invalidate_comparison();
    assert_eq!(
        site.reconcile(Ok(""), &[compared(&["a"], &[])]),
        "poll, compare, Drifted!, 10s"
    );
}

#[test]
fn a_revision_is_fetched_once_while_the_window_is_closed() {
    let mut site = Site::synced();
    site.close_window();
    assert_eq!(
        site.reconcile(Ok("v2"), &[Outcome::Fetched]),
        "poll, fetch v2, Waiting, window in 60s"
    );
    assert_eq!(site.reconcile(Ok("v2"), &[]), "poll, window in 60s");
}

#[test]
fn a_fetched_revision_is_installed_while_the_source_is_away() {
    let mut site = Site::synced();
    site.close_window();
    site.reconcile(Ok("v2"), &[Outcome::Fetched]);
    site.source.window = None;
    assert_eq!(
        site.reconcile(Err("down"), &[Outcome::Installed(None, None), compared(&[], &[])]),
        "poll, install v2, discard, compare, Unreachable!, 5s"
    );
}

#[test]
fn a_channel_withdraws_a_fetched_revision() {
    let mut site = Site::synced();
    site.source.channel = "https://channel.example".to_owned();
    site.source.site = "a".to_owned();
    site.close_window();
    site.reconcile(Ok("v2"), &[Outcome::Fetched]);
    site.source.window = None;
    assert_eq!(site.reconcile(Ok(""), &[]), "poll, Absent, 180s");
}

#[test]
fn a_sync_overrides_the_window_once() {
    let mut site = Site::synced();
    site.close_window();
    site.app
        .metadata
        .annotations
        .insert(ApplicationSource::SYNC.to_owned(), "1".to_owned());
    assert_eq!(
        site.reconcile(Ok("v1"), &[Outcome::Installed(None, None), compared(&[], &[])]),
        "poll, install v1, discard, heal, 180s"
    );
    assert_eq!(site.reconcile(Ok("v1"), &[]), "poll, window in 60s");
}

#[test]
fn a_rejected_revision_is_not_tried_again() {
    let mut site = Site::synced();
    assert_eq!(
        site.reconcile(
            Ok("v2"),
            &[Outcome::Rejected("no".to_owned()), compared(&[], &[])]
        ),
        "poll, install v2, discard, compare, Rejected!, 180s"
    );
    assert_eq!(site.reconcile(Ok("v2"), &[]), "poll, 180s");
}

#[test]
fn an_upgrade_is_retried_without_a_warning() {
    let mut site = Site::synced();
    assert_eq!(
        site.reconcile(Ok("v2"), &[Outcome::Upgrading(String::new())]),
        "poll, install v2, Upgrading, 5s"
    );
}

#[test]
fn the_last_revision_is_installed_again_after_a_failed_one() {
    let mut site = Site::synced();
    assert_eq!(site.reconcile(Ok("v2"), &[]), "poll, install v2, Failed!, 5s");
    assert_eq!(
        site.reconcile(Ok("v1"), &[Outcome::Installed(None, None), compared(&[], &[])]),
        "poll, install v1, discard, compare, Synced, 180s"
    );
}

#[test]
fn a_site_reports_a_revision_after_three_failures() {
    let mut site = Site::synced();
    for rejection in ["", "", "", "quota"] {
        site.reconcile(Ok("v2"), &[Outcome::Unapplied("quota".to_owned())]);
        assert_eq!(site.rejection, rejection);
    }
}

#[test]
fn drift_is_healed_only_in_the_window() {
    let mut site = Site::synced();
    site.source.mend_drift = true;
    site.close_window();
    site.memory.invalidate_comparison();
    assert_eq!(
        site.reconcile(Ok("v1"), &[compared(&["a"], &[])]),
        "poll, compare, Drifted!, window in 60s"
    );
    site.source.window = None;
    assert_eq!(
        site.reconcile(Ok("v1"), &[compared(&[], &["a"])]),
        "poll, heal, Mended, Synced, 180s"
    );
}

#[test]
fn a_failed_comparison_is_repeated() {
    let mut site = Site::synced();
    site.memory.invalidate_comparison();
    assert_eq!(site.reconcile(Ok("v1"), &[]), "poll, compare, Failed!, 5s");
    assert_eq!(
        site.reconcile(Ok("v1"), &[compared(&[], &[])]),
        "poll, compare, Synced, 180s"
    );
}
