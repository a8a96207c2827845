//! The paths of the distribution API.

use http::Uri;

use crate::{Digest, Error, Reference, Result};

pub(super) enum Route {
    Version,
    Token,
    Repositories,
    Tags(Reference),
    Manifest(Reference),
    Blob(Reference, Digest),
    Uploads,
    Upload(String),
}

impl Route {
    /// There is no route for referrers: on 404, clients use the tag `sha256-HEX`.
    pub(super) fn of(uri: &Uri) -> Result<Self> {
        let path = uri.path().trim_end_matches('/').replace("%3A", ":");
        // containerd names the mirrored registry in the query.
        let prefix = parameter(uri, "ns").map_or_default(|registry| registry + "/");
        let image = |name: &[&str], version: &str| reference(&(prefix.clone() + &name.join("/")), version);
        Ok(match path.split('/').skip(1).collect::<Vec<_>>().as_slice() {
            ["v2"] => Self::Version,
            ["token"] => Self::Token,
            ["v2", "_catalog"] => Self::Repositories,
            ["v2", name @ .., "tags", "list"] => Self::Tags(image(name, "latest")?),
            ["v2", name @ .., "manifests", version] => Self::Manifest(image(name, version)?),
            ["v2", name @ .., "blobs", "uploads"] => image(name, "latest").map(|_| Self::Uploads)?,
            ["v2", .., "blobs", "uploads", id] => Self::Upload((*id).to_owned()),
            ["v2", name @ .., "blobs", hash] => Self::Blob(image(name, hash)?, digest(hash)?),
            _ => return Err(Error::NotFound("no such path in the distribution API".to_owned())),
        })
    }
}

/// The image that a [`Server`](super::Server) serves under this name: the name without the server's address.
pub fn unprefixed(image: &Reference) -> Result<Reference> {
    reference(image.path(), &image.version())
}

/// The inverse of [`unprefixed`], for a repository.
pub(super) fn path_of(image: &Reference) -> String {
    image.repository().replace(':', "__")
}

pub(super) fn parameter(uri: &Uri, name: &str) -> Option<String> {
    parameters(uri, name).next()
}

pub(super) fn parameters(uri: &Uri, name: &str) -> impl Iterator<Item = String> {
    let pairs = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
    pairs
        .filter(move |(key, _)| key == name)
        .map(|(_, value)| value.into_owned())
}

pub(super) fn digest(text: &str) -> Result<Digest> {
    text.parse::<Digest>()
        .map_err(|error| Error::Invalid(error.to_string()))
}

fn reference(name: &str, version: &str) -> Result<Reference> {
    let port = name
        .split_once('/')
        .and_then(|(host, _)| host.split_once("__")?.1.parse::<u16>().ok());
    let name = name.replacen("__", ":", usize::from(port.is_some()));
    let separator = if version.contains(':') { '@' } else { ':' };
    format!("{name}{separator}{version}")
        .parse::<Reference>()
        .map_err(|error| Error::Invalid(error.to_string()))
}
