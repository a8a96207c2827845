//! Runs the passes of the controllers on a thread that answers no requests, and notices steps that take too long.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use skep_controllers::{Observer, Step, incidents::Cause};

use crate::{
    blocking::offload,
    tasks::journal::{Journal, Line},
};

/// Time is counted in ticks, so that a stopped process or a suspended machine blames no step.
const TICK: Duration = Duration::from_secs(1);
const SLOW_AFTER_TICKS: u32 = 5;
const HUNG_AFTER_TICKS: u32 = 30;

/// Supervises the passes of one term.
pub(super) struct Watchdog {
    journal: Arc<Journal>,
    pass: AtomicU64,
    tick: Duration,
}

impl Watchdog {
    pub(super) fn new(journal: Arc<Journal>) -> Arc<Self> {
        Arc::new(Self {
            journal,
            pass: AtomicU64::default(),
            tick: TICK,
        })
    }

    /// Runs a pass. `report` records an incident and returns true on success. `None` if the pass was abandoned, as one of
    /// its steps hangs and has been set aside.
    pub(super) async fn run<T: Send + 'static, F: Future<Output = bool>>(
        &self,
        durable: bool,
        work: impl FnOnce() -> T + Send + 'static,
        report: impl Fn(Line, Cause) -> F,
    ) -> Option<T> {
        let journal = self.journal.clone();
        let pass = self.journal.begin_pass(durable);
        self.pass.store(pass, Ordering::Relaxed);
        let mut work = pin!(offload(move || {
            let result = work();
            journal.end_pass(pass);
            result
        }));
        let mut watched = 0;
        let mut ticks = 0;
        loop {
            tokio::select! {
                biased;
                result = &mut work => return Some(result),
                () = tokio::time::sleep(self.tick) => {}
            }
            let (number, step) = self.journal.running();
            ticks = if number == watched && step != Line::default() {
                ticks + 1
            } else {
                0
            };
            watched = number;
            if ticks == SLOW_AFTER_TICKS {
                report(step, Cause::Slow(ticks)).await;
            } else if ticks >= HUNG_AFTER_TICKS
                && step.with_step(|step| step.key.is_some())
                && report(step, Cause::Hung(HUNG_AFTER_TICKS)).await
            {
                return None;
            }
        }
    }
}

impl Observer for Watchdog {
    fn begin(&self, step: Step<'_>) {
        self.journal.begin_step(self.pass.load(Ordering::Relaxed), step);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Mutex, mpsc};

    use skep_api::ObjectKey;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_step_that_hangs_is_reported_and_then_abandoned() {
        let directory = tempfile::tempdir().unwrap();
        let mut watchdog = Watchdog::new(Arc::new(Journal::open(directory.path()).unwrap()));
        Arc::get_mut(&mut watchdog).unwrap().tick = Duration::from_millis(1);
        let observer = watchdog.clone();
        let (_release, released) = mpsc::channel::<()>();
        let work = move || {
            observer.begin(Step {
                key: Some(&ObjectKey::cluster("a")),
                ..Step::whole("stuck")
            });
            released.recv().ok();
        };
        let reports = Mutex::new(Vec::new());
        let report = |step: Line, cause| {
            let task = step.with_step(|step| step.task.to_owned());
            reports.lock().unwrap().push((task, cause));
            std::future::ready(true)
        };
        assert_eq!(watchdog.run(true, work, report).await, None);
        let stuck = |cause| ("stuck".to_owned(), cause);
        assert_eq!(
            *reports.lock().unwrap(),
            [stuck(Cause::Slow(5)), stuck(Cause::Hung(30))]
        );
    }
}
