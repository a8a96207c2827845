//! The passwords and sessions of the dashboard, stored in the cluster so that every server knows them.

pub(crate) mod password;
mod record;
pub(crate) mod session;

pub(crate) use password::Password;
pub(crate) use session::{Method, Session};
