//! Shuts the node down with its machine. logind's announcement begins that, or else the stop of the service.
//!
//! logind waits only for `InhibitDelayMaxSec`, 5 s by default. That setting is the whole machine's, and stays as it is: the stop of the
//! service joins the shutdown in progress, and systemd keeps the engine and the network up until the service has ended.

mod bus;
mod logind;
mod message;
mod systemd;

use std::{
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use skep_agent::AgentConfig;
use skep_api::duration;
use skep_client::target::Target;
use skep_grpc::local_client::LocalClient;
use skep_proto::ShutdownRequest;

use self::logind::Logind;
pub(crate) use self::systemd::is_machine_going_down;

const SYSTEM_BUS: &str = "/run/dbus/system_bus_socket";

const GRACE_PERIOD_MAX: Duration = Duration::from_hours(1);

/// How much longer than its grace period the agent's answer is waited for.
const ANSWER_MARGIN: Duration = Duration::from_secs(5);

/// The agent of this process, reached through its local API like any other hook.
#[derive(Clone)]
pub(crate) struct LocalNode {
    socket: PathBuf,
    grace_period: Duration,
    is_supervised: bool,
}

impl LocalNode {
    /// `None` if the agent takes no part in the machine's shutdown.
    pub(crate) fn of(config: &AgentConfig) -> Option<Self> {
        (!config.shutdown_grace_period.is_zero()).then(|| Self {
            socket: skep_agent::local_socket(&config.data_dir),
            grace_period: config.shutdown_grace_period,
            is_supervised: config
                .host
                .as_ref()
                .is_some_and(skep_upgrade::Host::is_supervised),
        })
    }

    /// The longest that [`Self::shut_down`] takes.
    pub(crate) fn timeout(&self) -> Duration {
        self.grace_period + ANSWER_MARGIN
    }

    /// A failure is only logged, as the machine goes down in any case.
    pub(crate) async fn shut_down(&self) {
        if let Err(error) = self.call(false).await {
            tracing::warn!("the machine goes down without a complete shutdown of its node: {error:#}");
        }
    }

    /// Orders the service's stop, and then follows logind. Does nothing unless this process is a service of systemd.
    pub(crate) async fn follow_systemd(self) {
        let Some(service) = systemd::own_service(self.is_supervised).await else {
            return;
        };
        if let Err(error) = systemd::order_stop(&service).await {
            tracing::warn!(
                "at a shutdown, systemd may stop containers before their preStop hooks have run: {error:#}"
            );
        }
        if let Err(error) = self.follow_logind().await {
            tracing::info!(%error, "logind is not available: the node's shutdown begins when {service} is stopped");
        }
    }

    async fn follow_logind(&self) -> io::Result<()> {
        let mut logind = Logind::connect(Path::new(SYSTEM_BUS)).await?;
        loop {
            let inhibitor = logind.inhibit().await?;
            logind.until_shutdown_is(true).await?;
            tracing::info!("logind announces a shutdown of the machine");
            self.shut_down().await;
            drop(inhibitor);
            logind.until_shutdown_is(false).await?;
            if let Err(error) = self.call(true).await {
                tracing::warn!("the machine stays up, but its node does not: restart skep: {error:#}");
            }
        }
    }

    async fn call(&self, cancel: bool) -> anyhow::Result<()> {
        let channel = Target::socket(&self.socket).channel(self.timeout()).await?;
        let request = ShutdownRequest {
            grace_period_millis: 0,
            cancel,
        };
        LocalClient::new(channel).shutdown(request).await?;
        Ok(())
    }
}

/// Parses the time for a node's shutdown.
pub(crate) fn parse_grace_period(text: &str) -> Result<Duration, String> {
    let period = Some(duration::parse(text)?).filter(|period| *period <= GRACE_PERIOD_MAX);
    period.ok_or_else(|| "must be at most 1h".to_owned())
}
