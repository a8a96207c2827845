//! Authentication and authorization: users, tokens, RBAC and the audit policy, as pure functions.
//!
//! The server's listeners authenticate a request and describe its author as a [`Caller`]. [`authorize`] decides on its
//! [`Attributes`] by the roles in the state, and [`admit`] keeps a write from granting more than its author holds.

mod admission;
mod application;
mod attributes;
pub mod audit;
mod authority;
mod authorship;
mod bootstrap_role;
mod caller;
mod constrained_impersonation;
mod controllers;
mod coverage;
mod credential;
mod default_roles;
mod impersonation;
pub mod jwt;
mod node;
pub mod oidc;
mod rbac;
mod reach;
pub mod review;
mod rule;
mod secret_sources;
mod signing_request;
mod standard_roles;
pub mod token;
mod token_binding;
mod token_file;
mod user;

pub use admission::admit;
pub use attributes::Attributes;
pub use authority::{Record, limiting_authors};
pub use authorship::{author_of, is_release_secret};
pub use caller::{Caller, is_cluster_key};
pub use constrained_impersonation::Constraint;
pub use credential::{Credential, Source};
pub use default_roles::default_role_changes;
pub use impersonation::impersonate;
pub use rbac::{Denied, Grant, allows, authorize};
pub use reach::{Reach, is_administrator};
pub use token_file::{TokenFile, TokenFileError, fingerprint};
pub use user::{AUTHENTICATED, MASTERS, SERVICE_ACCOUNTS, UNAUTHENTICATED, User};
