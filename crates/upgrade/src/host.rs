//! [`Host`]: a daemon's handle on its own process and programs.

use std::{
    convert::Infallible,
    io,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering},
    },
};

use skep_api::{MachineUpgrade, UpgradeStep};
use skep_sys::Locked;
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};

use crate::{
    Prober,
    handover::Handover,
    programs::{Programs, own_digest},
    record::Record,
};

/// A daemon's handle on its own process and programs, from [`launch`](crate::launch()). Clones share their state.
#[derive(Clone)]
pub struct Host {
    shared: Arc<Shared>,
    needs_passphrase: Arc<dyn Fn() -> bool + Send + Sync>,
}

struct Shared {
    handover: Handover,
    /// `None` before the first upgrade.
    record: Mutex<Option<Record>>,
    report: watch::Sender<Option<MachineUpgrade>>,
    restart: Notify,
    /// True while the process has a second daemon that is not ready.
    awaits_companion: AtomicBool,
    probers: Mutex<Vec<Weak<dyn Prober>>>,
    started: Instant,
}

impl Host {
    pub(crate) fn new(handover: Handover, mut record: Option<Record>) -> Self {
        if let Some(record) = record.as_mut().filter(|_| !handover.supervised) {
            record.fail_trial("was not started: the data directory cannot be written");
        }
        let shared = Shared {
            handover,
            report: watch::Sender::new(record.as_ref().and_then(|record| record.report.clone())),
            record: Mutex::new(record),
            restart: Notify::new(),
            awaits_companion: AtomicBool::new(false),
            probers: Mutex::default(),
            started: Instant::now(),
        };
        Self {
            shared: Arc::new(shared),
            needs_passphrase: Arc::new(|| false),
        }
    }

    /// The daemon does not restart by itself while `check` reports that it would then wait for a passphrase.
    #[must_use]
    pub fn with_passphrase_check(self, check: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        Self {
            needs_passphrase: Arc::new(check),
            ..self
        }
    }

    /// The machine's part in its latest upgrade.
    pub fn report(&self) -> Option<MachineUpgrade> {
        self.shared.report.borrow().clone()
    }

    /// Watches [`Host::report`].
    pub fn reports(&self) -> watch::Receiver<Option<MachineUpgrade>> {
        self.shared.report.subscribe()
    }

    /// True if a supervisor forwards signals, so that one for the process group arrives twice.
    pub fn is_supervised(&self) -> bool {
        self.shared.handover.supervised
    }

    /// Returns when the daemon should end its tasks and call [`Host::restart`].
    pub async fn restart_requested(&self) {
        self.shared.restart.notified().await;
    }

    /// Restarts the daemon under the process id that its service manager knows; returns only if that fails.
    pub fn restart(&self) -> io::Error {
        self.shared.handover.restart()
    }

    /// Makes [`Host::restart_requested`] return.
    pub fn request_restart(&self) {
        self.shared.restart.notify_one();
    }

    /// Records whether a second daemon of the process is ready; until it is, no trial passes. See [`accompany`](crate::accompany).
    pub fn set_companion_ready(&self, is_ready: bool) {
        self.shared.awaits_companion.store(!is_ready, Ordering::Relaxed);
    }

    pub(crate) fn awaits_companion(&self) -> bool {
        self.shared.awaits_companion.load(Ordering::Relaxed)
    }

    /// Has trials probe a daemon of this process, for as long as the caller holds the prober. To be called before the daemon is ready.
    pub fn add_prober(&self, prober: &Arc<dyn Prober>) {
        let mut probers = self.shared.probers.locked();
        probers.retain(|known| known.strong_count() > 0);
        probers.push(Arc::downgrade(prober));
    }

    pub(crate) fn probers(&self) -> Vec<Arc<dyn Prober>> {
        let probers = self.shared.probers.locked();
        probers.iter().filter_map(Weak::upgrade).collect()
    }

    pub(crate) fn started(&self) -> Instant {
        self.shared.started
    }

    /// True if the daemon would wait for a passphrase after a restart.
    pub fn needs_passphrase(&self) -> bool {
        (self.needs_passphrase)()
    }

    pub(crate) fn programs(&self) -> &Programs {
        &self.shared.handover.programs
    }

    /// Empty before the first upgrade.
    pub(crate) fn record(&self) -> Record {
        self.shared.record.locked().clone().unwrap_or_default()
    }

    /// Changes the record durably. Must not be cancelled, or called concurrently.
    pub(crate) async fn change(&self, change: impl FnOnce(&mut Record)) -> io::Result<()> {
        let mut record = self.record();
        if record.installed.is_empty() {
            record = Record::new(&tokio::task::spawn_blocking(own_digest).await??);
        }
        let reported = record.report.clone();
        change(&mut record);
        let programs = self.programs().clone();
        let record = tokio::task::spawn_blocking(move || programs.save(&record).map(|()| record)).await??;
        if let Some(report) = record.report.as_ref().filter(|_| record.report != reported) {
            self.publish(&report.uid, report.step, &report.message);
        }
        *self.shared.record.locked() = Some(record);
        Ok(())
    }

    /// Fails this program's trial, and restarts. The previous program reports the failure: until that runs, no other server may restart.
    pub(crate) async fn go_back(&self, why: &str) -> io::Result<Infallible> {
        let mut record = self.record();
        record.fail_trial(why);
        let programs = self.programs().clone();
        tokio::task::spawn_blocking(move || programs.save(&record)).await??;
        self.request_restart();
        std::future::pending().await
    }

    /// Reports a step without recording it.
    pub(crate) fn publish(&self, uid: &str, step: UpgradeStep, message: &str) {
        let report = Some(MachineUpgrade {
            uid: uid.to_owned(),
            step,
            message: message.to_owned(),
        });
        if self.report() != report {
            tracing::info!(
                ?step,
                detail = (!message.is_empty()).then_some(message),
                "upgrade"
            );
            self.shared.report.send_replace(report);
        }
    }
}

impl PartialEq for Host {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.shared, &other.shared)
    }
}

impl std::fmt::Debug for Host {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Host").field(&self.shared.handover).finish()
    }
}
