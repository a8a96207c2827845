//! Resource usage of containers, pods and nodes: a short window in memory, and the text that Prometheus scrapes.
//!
//! Agents parse the [`kernel`]'s files into a [`report`]. Servers keep the reports in a [`Window`], from which [`top`],
//! [`resource_api`], [`advice`], [`Summary`] and [`prometheus`] are derived. Pure: callers supply the files and the time.

pub mod advice;
pub mod flows;
pub mod kernel;
pub mod prometheus;
pub mod report;
pub mod resource_api;
mod sample;
mod series;
pub mod stats;
pub mod summary;
pub mod top;
mod window;

pub use sample::{PodSample, Sample};
pub use series::Point;
pub use summary::Summary;
pub use window::{Received, Window};
