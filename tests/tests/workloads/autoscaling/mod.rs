//! Autoscaling with real load, engines and hook programs.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

mod machines;
mod pods;

use std::time::Duration;

const SOON: Duration = Duration::from_secs(240);
