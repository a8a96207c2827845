//! `skep app pull`: the process in which a server has a source fetched, rendered and installed. It limits itself before it reads
//! anything of the source, and has no rights in the cluster but those of the source's ServiceAccount.
//!
//! [`record_sources`] fetches and renders in the same way for a bundle.
//!
//! The server's decisions, and the messages between the two, are in [`skep_deploy_pull_plan`].

mod chart;
pub mod frame;
mod install;
mod process;
mod record;
mod reporter;
mod site;
mod source;
mod upgrade;
mod work;

pub use chart::post_render::post_render;
pub use process::run;
pub use record::record_sources;
