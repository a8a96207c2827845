//! Reads images from a Docker engine.

mod files;
mod split_layer;

use std::time::Duration;

use http::{Request, Response};
use serde::Deserialize;
use skep_http::Connection;
use tokio::net::{TcpStream, UnixStream};

pub use self::files::EngineFiles;
use crate::{
    Archive, ByteStream, Digest, Error, Reference, Result,
    http_client::{exchange, full, json, query, successful},
    scratch,
};

/// The classic image store writes the whole archive to disk before it answers.
const SAVE_IDLE: Duration = Duration::from_mins(30);
const INSPECT_IDLE: Duration = Duration::from_mins(1);

/// The address of a Docker engine.
#[derive(Clone, Debug)]
pub struct Engine {
    host: String,
}

/// An image that [`Engine::save`] can export.
#[derive(Clone, Debug)]
pub struct EngineImage {
    /// The digest of its config in the classic store, and of its manifest or index in containerd's.
    pub id: Digest,
    /// The digests of its uncompressed layers, the lowest first; empty if the engine does not state them.
    pub layers: Vec<Digest>,
    /// As the engine counts them: unpacked in the classic store.
    pub size_bytes: u64,
}

impl Engine {
    /// `unix://PATH` or `tcp://HOST:PORT`.
    pub fn new(host: impl Into<String>) -> Self {
        Self { host: host.into() }
    }

    /// `DOCKER_HOST`, or else the usual socket.
    pub fn from_env() -> Self {
        let host = std::env::var("DOCKER_HOST").ok().filter(|host| !host.is_empty());
        Self::new(host.as_deref().unwrap_or("unix:///var/run/docker.sock"))
    }

    /// `None` also for a name with a digest, which the classic store does not preserve in an export.
    pub async fn inspect(&self, image: &Reference) -> Result<Option<EngineImage>> {
        if image.digest().is_some() {
            return Ok(None);
        }
        let path = format!("/images/{}/json", image.familiar());
        let Some(response) = Error::optional(self.get(&path, INSPECT_IDLE).await)? else {
            return Ok(None);
        };
        let answer = json(response).await?;
        let id = Digest::deserialize(&answer["Id"])
            .map_err(|error| Error::Invalid(format!("the engine's ID of {}: {error}", image.familiar())))?;
        Ok(Some(EngineImage {
            id,
            layers: Vec::deserialize(&answer["RootFS"]["Layers"]).unwrap_or_default(),
            size_bytes: answer["Size"].as_u64().unwrap_or_default(),
        }))
    }

    /// The engine's directory, from which images are read faster than by [`Engine::save`]; `None` for a store of another kind.
    pub async fn files(&self) -> Result<Option<EngineFiles>> {
        let info = json(self.get("/info", INSPECT_IDLE).await?).await?;
        Ok(EngineFiles::of(&info))
    }

    /// Exports images into an unnamed file in `TMPDIR` or `/var/tmp`.
    pub async fn save(&self, images: &[Reference]) -> Result<Archive> {
        let names: Vec<String> = images
            .iter()
            .map(|image| query(&[("names", &image.familiar())]))
            .collect();
        let response = self
            .get(&format!("/images/get?{}", names.join("&")), SAVE_IDLE)
            .await?;
        let file = scratch::file()?;
        scratch::append(&file, response.into_body()).await?;
        Archive::from_file(file, "the engine's export".to_owned()).await
    }

    async fn get(&self, path: &str, idle: Duration) -> Result<Response<ByteStream>> {
        let peer = format!("the Docker engine at {}", self.host);
        let unreachable = |error| Error::Unavailable(format!("cannot connect to {peer}: {error}"));
        let connection: Connection = match self.host.split_once("://") {
            Some(("unix", path)) => Box::new(UnixStream::connect(path).await.map_err(unreachable)?),
            Some(("tcp" | "http", address)) => {
                Box::new(TcpStream::connect(address).await.map_err(unreachable)?)
            }
            _ => {
                return Err(Error::Unavailable(format!(
                    "cannot use {peer}: write unix://PATH or tcp://HOST:PORT"
                )));
            }
        };
        let request = Request::get(path)
            .header("host", "docker")
            .header("content-length", 0)
            .body(full(""));
        let request = request.map_err(|error| Error::Invalid(format!("cannot ask {peer}: {error}")))?;
        successful(exchange(connection, request, &peer, idle).await?, &peer).await
    }
}
