//! The reports of the applications that follow a channel.
//!
//! An *exchange* sends a report and gets the channel's answer. A poll of the pull is one, and the task [`Reports`] makes the others,
//! whatever the pull is doing. Copies and requests take longer, so they are *errands* in a process of their own.

mod observe;
mod task;

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_api::{Application, ObjectKey, Resource};
use skep_deploy_pull_plan::{
    Action, Memory, PullSpec, Work,
    site::{Answer, Crashes, Share},
};
use skep_sys::Locked;
use tokio::{sync::watch, task::JoinSet, time::Instant};

pub(super) use self::task::Reports;
use super::{Puller, process, spec::hash};
use crate::clock::now;

/// For the reads of a report, and its delivery.
const REPORT_TIMEOUT: Duration = Duration::from_mins(2);

const ERRANDS_TIMEOUT: Duration = Duration::from_hours(6);

/// A directory is polled every few seconds. The copy of a site that looks the same is not read that often.
const COPY_PAUSE_ON_STICKS: Duration = Duration::from_mins(1);

/// A revision, or why there is none.
type Offer = Result<Arc<str>, Arc<str>>;

pub(super) struct Sites {
    puller: Puller,
    all: Mutex<BTreeMap<ObjectKey, Arc<Site>>>,
}

/// The part of a report that only the pull knows.
#[derive(Clone, Debug, Default)]
pub(super) struct Pulling {
    installing: String,
    failing: Option<(String, String)>,
}

struct Site {
    uid: String,
    notes: Arc<Mutex<Notes>>,
    /// Held during an exchange.
    last: tokio::sync::Mutex<Option<Exchange>>,
    errands: watch::Sender<PullSpec>,
    _worker: JoinSet<()>,
}

#[derive(Default)]
struct Notes {
    pulling: Pulling,
    crashes: Crashes,
    /// The last one that has arrived.
    answer: Answer,
    /// Why the last errands have failed.
    errand_error: Option<Arc<str>>,
    errands_begun: Option<Instant>,
    /// Those of the processes.
    directories: Vec<PathBuf>,
}

struct Exchange {
    /// A hash of all that its report was made of.
    basis: String,
    began: Instant,
    ended: Instant,
    offer: Offer,
}

impl Pulling {
    /// Before this action.
    pub(super) fn of(memory: &Memory, action: &Action) -> Self {
        let installing = match action {
            Action::Run {
                work: Work::Pull(pull),
                ..
            } => pull.revision.clone(),
            _ => String::new(),
        };
        Self {
            installing,
            failing: memory.failing(),
        }
    }
}

impl Sites {
    pub(super) fn new(puller: Puller) -> Self {
        Self {
            puller,
            all: Mutex::default(),
        }
    }

    pub(super) fn note(&self, app: &Application, pulling: Pulling) {
        self.site(app).notes.locked().pulling = pulling;
    }

    /// The revision in the channel's last answer; empty for none.
    pub(super) fn last_offer(&self, app: &Application) -> String {
        self.site(app).notes.locked().answer.revision.clone()
    }

    /// The offer of an exchange with the present report that began at `since` or later, and when that has ended.
    pub(super) async fn exchange(&self, key: &ObjectKey, since: Instant) -> (Offer, Instant) {
        let Some(site) = self
            .puller
            .replica
            .view()
            .get::<Application>(key)
            .map(|app| self.site(app))
        else {
            return (Err("the application is deleted".into()), Instant::now());
        };
        let mut last = site.last.lock().await;
        let observed = observe::spec(&self.puller.replica, key, &mut site.notes.locked());
        let (mut spec, basis) = match observed {
            Ok((spec, signs)) => {
                let basis = hash(&(&spec, signs));
                (spec, basis)
            }
            Err(why) => return (Err(why), Instant::now()),
        };
        let is_unchanged = last.as_ref().is_some_and(|last| last.basis == basis);
        if let Some(last) = last.as_ref().filter(|last| is_unchanged && last.began >= since) {
            return (last.offer.clone(), last.ended);
        }
        if let Some(work) = &mut spec.site_work {
            work.report.made = Some(now());
            work.report.sequence = self.puller.replica.view().revision();
            work.answer = site.notes.locked().answer.clone();
        }
        let began = Instant::now();
        let answer = process::work_for_site(&self.puller, spec.clone(), REPORT_TIMEOUT).await;
        let offer = answer.map(|answer| {
            let revision = answer.revision.as_str().into();
            site.take(answer, spec, is_unchanged);
            revision
        });
        let last = last.insert(Exchange {
            basis,
            began,
            ended: Instant::now(),
            offer,
        });
        (last.offer.clone(), last.ended)
    }

    fn site(&self, app: &Application) -> Arc<Site> {
        let mut all = self.all.locked();
        all.retain(|key, site| *key != app.key() || site.uid == app.metadata.uid);
        let new = || Arc::new(Site::start(self.puller.clone(), app.metadata.uid.clone()));
        all.entry(app.key()).or_insert_with(new).clone()
    }

    /// Ends the errands of an application that no longer follows a channel here, and deletes their files.
    async fn forget(&self, key: &ObjectKey) {
        let site = self.all.locked().remove(key);
        for directory in site.map_or_default(|site| site.notes.locked().directories.clone()) {
            tokio::fs::remove_dir_all(directory).await.ok();
        }
    }
}

impl Site {
    fn start(puller: Puller, uid: String) -> Self {
        let (errands, mut orders) = watch::channel(PullSpec::default());
        let notes = Arc::<Mutex<Notes>>::default();
        let mut worker = JoinSet::new();
        let own = notes.clone();
        worker.spawn(async move {
            while orders.changed().await.is_ok() {
                let spec = orders.borrow_and_update().clone();
                let ended = process::work_for_site(&puller, spec, ERRANDS_TIMEOUT).await;
                own.locked().errand_error = ended.err();
            }
        });
        Self {
            uid,
            notes,
            last: tokio::sync::Mutex::default(),
            errands,
            _worker: worker,
        }
    }

    /// Keeps the answer to the report of a spec, and orders the errands that it calls for.
    fn take(&self, answer: Answer, mut spec: PullSpec, is_unchanged: bool) {
        let mut notes = self.notes.locked();
        let is_resting = is_unchanged
            && spec.source.channel.is_empty()
            && answer == notes.answer
            && notes
                .errands_begun
                .is_some_and(|begun| begun.elapsed() < COPY_PAUSE_ON_STICKS);
        notes.answer = answer.clone();
        let reports = spec.directory.clone();
        spec.directory.as_mut_os_string().push("-errands");
        notes.directories = vec![reports, spec.directory.clone()];
        let Some(work) = &mut spec.site_work else { return };
        if answer.requests.is_empty() && !(answer.takes_copies && work.report.share >= Share::State) {
            notes.errand_error = None;
        } else if !is_resting {
            notes.errands_begun = Some(Instant::now());
            work.is_errand = true;
            work.answer = answer;
            self.errands.send_replace(spec);
        }
    }
}
