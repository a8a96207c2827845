//! The flags of `skep server` and `skep up` that bound the history.

use std::time::Duration;

use clap::Args;
use skep_api::Quantity;
use skep_server::{Retention, ServerConfig};

#[derive(Args, Clone, Debug)]
pub(crate) struct HistoryArgs {
    /// Disk space for past states (--at, skep changes); 0 records nothing
    #[arg(long, value_name = "SIZE", default_value = "256Mi", value_parser = parse_size)]
    history_size: u64,
    /// How long past states are kept
    #[arg(long, value_name = "DURATION", default_value = "7d", value_parser = parse_age)]
    history_age: Duration,
}

impl HistoryArgs {
    pub(crate) fn apply(&self, config: &mut ServerConfig) {
        let retention = Retention {
            bytes: self.history_size,
            age: self.history_age,
        };
        config.history = (retention.bytes > 0).then_some(retention);
    }
}

fn parse_size(text: &str) -> Result<u64, &'static str> {
    let bytes = text
        .parse::<Quantity>()
        .ok()
        .and_then(|size| u64::try_from(size.units()).ok());
    bytes
        .filter(|bytes| *bytes == 0 || *bytes >= 1 << 20)
        .ok_or("write a size of at least 1Mi, such as 256Mi or 2Gi, or 0")
}

fn parse_age(text: &str) -> Result<Duration, String> {
    match skep_cli::parse_age(text)? {
        age if age.as_secs() < 600 => Err("the minimum is 10m; --history-size 0 records nothing".to_owned()),
        age => Ok(age),
    }
}
