//! Carries out a machine's orders. Every step is idempotent, so an order may arrive again after any restart.

use std::{convert::Infallible, io, time::Duration};

use skep_api::UpgradeStep as Step;
use skep_proto::{UpgradeOrder, upgrade_order::Action};
use tokio::{sync::watch, time::sleep};

use crate::{
    Daemon, Host, MANUAL_INSTALL,
    fetch::{FetchError, fetch},
    record::{Record, Staged},
    trial,
};

const RETRY_FIRST: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(30);

/// Completes a trial in progress, then carries out orders. Failures that may pass are reported and retried.
pub async fn follow(
    host: &Host,
    daemon: &impl Daemon,
    mut orders: watch::Receiver<UpgradeOrder>,
) -> Infallible {
    trial::pass(host, daemon).await;
    let mut delay = RETRY_FIRST;
    loop {
        let order = orders.borrow_and_update().clone();
        let task = Task {
            host,
            daemon,
            order: &order,
        };
        let outcome = match order.action() {
            Action::Fetch | Action::Switch => task.upgrade(orders.clone()).await,
            Action::Revert => task.revert().await,
            Action::Unspecified => Ok(()),
        };
        if let Err(Retry(step, why)) = &outcome {
            host.publish(&order.uid, *step, why);
        }
        delay = tokio::select! {
            Ok(()) = orders.changed() => RETRY_FIRST,
            () = sleep(delay), if outcome.is_err() => RETRY_MAX.min(2 * delay),
            else => std::future::pending().await,
        };
    }
}

/// The step at which a machine is held up, and why.
struct Retry(Step, String);

struct Task<'a, D> {
    host: &'a Host,
    daemon: &'a D,
    order: &'a UpgradeOrder,
}

impl<D: Daemon> Task<'_, D> {
    async fn upgrade(&self, orders: watch::Receiver<UpgradeOrder>) -> Result<(), Retry> {
        let host = self.host;
        let uid = &self.order.uid;
        if host.record().step(uid).is_some() {
            return Ok(());
        }
        let Some(program) = self.stage(orders).await? else {
            return Ok(());
        };
        if program == host.record().current {
            let nothing_replaced = |record: &mut Record| {
                record.previous = None;
                record.set_report(uid, Step::Upgraded, "");
            };
            return self.change(Step::Fetching, nothing_replaced).await;
        }
        self.check_restart().map_err(|why| Retry(Step::Manual, why))?;
        if self.order.action() == Action::Fetch {
            host.publish(uid, Step::Staged, "");
            return Ok(());
        }
        let saved = trial::save_baseline(host, uid).await;
        saved.map_err(|error| self.unwritable(Step::Staged, &error))?;
        if let Err(error) = self.daemon.back_up().await {
            return self
                .conclude(Step::Failed, &format!("cannot back up the state: {error}"))
                .await;
        }
        self.restart_with(Step::Staged, &program).await
    }

    /// The digest of the order's program; `None` if it is unusable, or the order changes meanwhile.
    async fn stage(&self, mut orders: watch::Receiver<UpgradeOrder>) -> Result<Option<String>, Retry> {
        let UpgradeOrder { uid, image, .. } = self.order;
        if let Some(staged) = self.host.record().staged.filter(|staged| staged.image == *image) {
            return Ok(Some(staged.program));
        }
        let progress = |message: &str| self.host.publish(uid, Step::Fetching, message);
        if self.host.report().is_none_or(|report| report.uid != *uid) {
            progress("");
        }
        let registry = self.daemon.registry();
        let fetched = tokio::select! {
            fetched = fetch(self.host.programs(), &registry, image, &progress) => fetched,
            Ok(()) = orders.changed() => return Ok(None),
        };
        let program = match fetched {
            Ok(program) => program,
            Err(FetchError::Unusable(why)) => return self.conclude(Step::Failed, &why).await.map(|()| None),
            Err(error) => return Err(Retry(Step::Fetching, format!("retrying: {error}"))),
        };
        let staged = Staged {
            image: image.clone(),
            program: program.clone(),
        };
        self.change(Step::Fetching, |record| record.staged = Some(staged))
            .await?;
        Ok(Some(program))
    }

    async fn revert(&self) -> Result<(), Retry> {
        let record = self.host.record();
        match (record.step(&self.order.uid), &record.previous) {
            (Some(Step::Upgraded), Some(previous)) => match self.check_restart() {
                Ok(()) => self.restart_with(Step::Upgraded, previous).await,
                Err(why) => self.conclude(Step::Failed, &why).await,
            },
            (Some(Step::Upgraded), None) => {
                self.conclude(
                    Step::Reverted,
                    "keeps its program, which this upgrade did not install",
                )
                .await
            }
            (Some(_), _) => Ok(()),
            (None, _) => self.conclude(Step::Reverted, "").await,
        }
    }

    fn check_restart(&self) -> Result<(), String> {
        let installed = &self.host.programs().installed;
        if self.host.needs_passphrase() {
            Err(format!(
                "a restart needs its passphrase: {MANUAL_INSTALL}, then `skep server unlock`"
            ))
        } else if !installed.is_file() {
            Err(format!("{} is gone: {MANUAL_INSTALL}", installed.display()))
        } else {
            Ok(())
        }
    }

    async fn restart_with(&self, from: Step, program: &str) -> Result<(), Retry> {
        self.change(from, |record| record.begin_trial(self.order, program))
            .await?;
        self.host.request_restart();
        std::future::pending().await
    }

    async fn conclude(&self, step: Step, message: &str) -> Result<(), Retry> {
        self.change(step, |record| record.set_report(&self.order.uid, step, message))
            .await
    }

    async fn change(&self, step: Step, change: impl FnOnce(&mut Record)) -> Result<(), Retry> {
        let changed = self.host.change(change).await;
        changed.map_err(|error| self.unwritable(step, &error))
    }

    fn unwritable(&self, step: Step, error: &io::Error) -> Retry {
        let directory = self.host.programs().directory.display();
        Retry(step, format!("retrying: cannot write to {directory}: {error}"))
    }
}
