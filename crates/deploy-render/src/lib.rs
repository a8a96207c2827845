//! Renders the files of an application's source into objects: manifests, kustomizations, SOPS and variables.
//!
//! The files are not trusted. None outside the tree is read, the tree is not changed, and everything remote comes through [`Remote`].

mod ciphertext;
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
    ciphertext::{
        refuse_bare_ciphertext, refuse_bare_ciphertext_in, refuse_encrypted, refuse_encrypted_objects,
    },
    files::object_name,
    program::block_on,
    remote::{NotFetched, Offline, Remote},
    renderer::Renderer,
    source_type::{COMPOSE_FILES, source_type},
};
