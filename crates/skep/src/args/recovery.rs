//! The flags of `skep server` and `skep up` for failovers, backups and repairs.

use std::time::Duration;

use clap::Args;
use skep_api::duration;
use skep_server::{BackupConfig, ServerConfig};

#[derive(Args, Clone, Debug)]
pub(crate) struct RecoveryArgs {
    /// Interval between the leader's heartbeats, the same for all servers; timeouts grow by themselves on slow disks or links [default: 100ms]
    #[arg(long, value_name = "DURATION", value_parser = heartbeat_interval)]
    heartbeat_interval: Option<Duration>,
    /// Interval between backups of the state to DATA-DIR/server/backups; 0 disables them
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "1h")]
    backup_interval: Duration,
    /// Number of backups to keep
    #[arg(long, value_name = "NUMBER", default_value_t = 24)]
    backups_kept: usize,
    /// Serve the API, but run no controllers and no scheduler as the leader: to repair or delete objects
    #[arg(long)]
    no_controllers: bool,
}

impl RecoveryArgs {
    pub(crate) fn apply(&self, config: &mut ServerConfig) {
        config.backups = (!self.backup_interval.is_zero()).then_some(BackupConfig {
            interval: self.backup_interval,
            keep: self.backups_kept,
        });
        config.heartbeat = self.heartbeat_interval;
        config.controllers = !self.no_controllers;
    }
}

/// With more than a second, agents would give up on their servers during an election.
fn heartbeat_interval(text: &str) -> Result<Duration, String> {
    let interval = duration::parse(text)?;
    let allowed = Duration::from_millis(50)..=Duration::from_secs(1);
    allowed
        .contains(&interval)
        .then_some(interval)
        .ok_or_else(|| "must be between 50ms and 1s".to_owned())
}
