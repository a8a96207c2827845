//! OCI images: blobs on disk, archives, and both sides of the distribution API.
//!
//! Images are read from a [`Source`] and written to a [`Sink`]; [`copy()`] connects the two. Sources are not trusted: a
//! [`Manifest`] computes its own digest, and sinks verify blobs.

mod archive;
mod copy;
mod discover;
mod engine;
mod error;
mod hasher;
mod http_client;
mod manifest;
pub mod media_type;
mod platform;
mod remote;
pub mod scratch;
pub mod serve;
mod source;
mod store;
mod stream;

pub use archive::{Archive, docker_archive, oci_archive};
pub use copy::{CopyOptions, Plan, Progress, copy};
pub use discover::NamedImages;
pub use engine::{Engine, EngineFiles, EngineImage};
pub use error::{Error, Result};
pub use hasher::{Hasher, digest_of};
pub use manifest::{Descriptor, MANIFEST_BYTES_MAX, Manifest};
pub use platform::Platform;
pub use remote::{Auth, Credentials, IDENTITY_TOKEN, ManifestCache, Remote, pull_credentials};
pub use skep_api::image::{Digest, Reference};
pub use source::{
    BlobState, Sink, Source, attached_to, attachment, fetch_manifest, platform_manifest, read_blob,
};
pub use store::{Store, StoredBlob, Sweep, SweepOutcome};
pub use stream::{ByteStream, bytes_stream, file_stream, verified};
