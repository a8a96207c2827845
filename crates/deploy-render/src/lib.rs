//! Renders the files of an application's source into objects: manifests, kustomizations, SOPS and variables.
//!
//! The files are not trusted. None outside the tree is read, the tree is not changed, and everything remote comes through [`Remote`].

mod directory;
pub mod files;
mod ignore;
pub mod kustomize;
mod overlay;
pub mod program;
mod remote;
mod renderer;
pub mod scratch;
mod sops;
mod source_type;
mod stage;
pub mod values;
mod variables;

pub use self::{
    files::object_name,
    program::block_on,
    remote::{NotFetched, Offline, Remote},
    renderer::Renderer,
    sops::{refuse_encrypted, refuse_encrypted_objects},
    source_type::{COMPOSE_FILES, source_type},
};
