//! Renders objects for people: table rows and `skep describe` pages, in kubectl's format.
//!
//! Pure functions of a state and the current time.

mod age;
mod cells;
mod describe;
mod table;

pub(crate) use describe::{describe, describe_with_usage};
pub(crate) use table::Layout;
