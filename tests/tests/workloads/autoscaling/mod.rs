//! Autoscaling with real load, engines and hook programs.

mod machines;
mod pods;

use std::time::Duration;

const SOON: Duration = Duration::from_secs(240);
