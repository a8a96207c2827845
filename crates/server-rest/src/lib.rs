//! The Kubernetes API over HTTP, for kubectl, Helm and client libraries.
//!
//! [`serve`] translates a request to calls of a [`Backend`], which has the reads, writes, admission and tables of the gRPC
//! API. This crate owns the protocol only: URLs, discovery, media types, API versions and `Status` errors.

mod backend;
mod body;
mod call;
mod change;
mod complete;
mod discovery;
mod duplicates;
mod error;
pub mod extension;
mod health;
mod media;
mod mime;
pub mod openapi;
mod path;
mod present;
mod pretty;
pub mod protobuf;
mod proxy;
mod query;
mod relay;
mod resource;
mod response;
mod router;
pub mod shape;
pub mod streams;
mod verbs;
mod versions;

pub use backend::{Backend, Destination, Meter, Page, Paging, Selection, Table, WatchItem, WatchStream};
pub use change::{Change, ChangeType};
pub use complete::{document, remove_additions};
pub use error::{ApiError, Cause, Details};
pub use present::FrameCache;
pub use router::{ErrorEncoding, Operation, serve};
pub use versions::{Alias, converted_aliases};

/// An HTTP response, with the body type that gRPC responses on the same port have.
pub type Response = http::Response<tonic::body::Body>;

type Result<T> = std::result::Result<T, ApiError>;
