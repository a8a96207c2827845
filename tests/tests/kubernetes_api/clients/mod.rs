//! Helm, client libraries and an operator, unchanged, against real clusters.

mod helm;
mod libraries;
mod operator;
mod run;

use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(120);
