//! The flags of `skep server` and `skep up` for backups and repairs.

use std::time::Duration;

use clap::Args;
use skep_api::duration;
use skep_server::{BackupConfig, ServerConfig};

#[derive(Args, Clone, Debug)]
pub(crate) struct RecoveryArgs {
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
        config.controllers = !self.no_controllers;
    }
}
