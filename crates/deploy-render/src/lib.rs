//! Renders the files of an application's source into objects: manifests, kustomizations, SOPS and variables.
//!
//! The files are not trusted. None outside the tree is read, the tree is not changed, and everything remote comes through [`Remote`].

mod directory;
pub mod files;
mod ignore;
pub mod kustomize;
mod overlay;
mod program;
mod remote;
mod renderer;
mod sops;
mod source_type;
mod stage;
mod variables;

pub use self::{
    program::block_on,
    remote::{NotFetched, Offline, Remote},
    renderer::Renderer,
    sops::refuse_encrypted,
    source_type::source_type,
};
