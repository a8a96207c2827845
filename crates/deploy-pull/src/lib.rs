//! `skep app pull`: the process in which a server has a source fetched, rendered and installed. It limits itself before it reads
//! anything of the source, and has no rights in the cluster but those of the source's ServiceAccount.
//!
//! The server's decisions, and the messages between the two, are in [`skep_deploy_pull_plan`].

pub mod frame;
mod install;
mod process;
mod reporter;
mod source;
mod upgrade;
mod work;

pub use process::run;
