//! `skep upgrade` with real servers, agents and containers.

mod kills;
mod machine;
mod pulled;
mod release;
mod rolling;
mod slow_link;

use std::time::Duration;

const SOON: Duration = Duration::from_secs(180);

const WAIT_FOR_WEB: &[&str] = &[
    "wait",
    "--for=condition=Available",
    "deployment/web",
    "--timeout=180s",
];
