//! Runs the node's pods: [`manager`] keeps a [`worker`] for each, which executes the actions that [`lifecycle`] plans.

mod check;
pub(crate) mod lifecycle;
pub(crate) mod manager;
pub(crate) mod probe;
pub(crate) mod worker;
