//! Tests of the decisions of a pull.

mod revision;
mod step;
