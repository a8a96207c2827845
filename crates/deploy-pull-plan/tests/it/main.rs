//! Tests of the decisions of a pull.

mod references;
mod revision;
mod step;
