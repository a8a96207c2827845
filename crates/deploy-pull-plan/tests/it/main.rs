//! Tests of the decisions of a pull.

mod dependencies;
mod references;
mod revision;
mod site;
mod step;
