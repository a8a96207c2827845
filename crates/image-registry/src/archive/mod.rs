//! Images in files: OCI layouts and the output of `docker save`. Members are read in place, never extracted.

mod docker;
mod layout;
mod members;

use std::{collections::BTreeMap, fs::File, path::Path};

use async_trait::async_trait;
use bytes::Bytes;

use self::members::{Member, Members};
pub use self::{docker::docker_archive, layout::oci_archive};

use crate::{
    ByteStream, Descriptor, Digest, Error, MANIFEST_BYTES_MAX, Manifest, Reference, Result, Source,
    stream::{blocking, collect},
};

/// An open archive.
#[derive(Debug)]
pub struct Archive {
    /// Names the archive in errors.
    label: String,
    members: Members,
    names: BTreeMap<Reference, Digest>,
    unnamed: Vec<Digest>,
    /// For Docker's format, which has neither manifests nor content-addressed paths.
    generated: BTreeMap<Digest, Manifest>,
    paths: BTreeMap<Digest, String>,
}

impl Archive {
    /// Opens a directory or a tar file. A pipe, gzip or zstd is first unpacked into `TMPDIR` or `/var/tmp`.
    pub async fn open(path: &Path) -> Result<Self> {
        let label = path.display().to_string();
        if path.is_dir() {
            return Self::read(
                Members::Directory(path.canonicalize().map_err(Error::disk(path))?),
                label,
            )
            .await;
        }
        Self::from_file(File::open(path).map_err(Error::disk(path))?, label).await
    }

    /// The names of its images and their signatures, sorted.
    pub fn names(&self) -> Vec<Reference> {
        self.names.keys().cloned().collect()
    }

    /// The manifests that have no name, or only a tag.
    pub fn unnamed(&self) -> &[Digest] {
        &self.unnamed
    }

    /// The content of a file in the archive.
    pub fn member(&self, path: &str) -> Result<ByteStream> {
        Ok(self.find(path)?.stream(0))
    }

    /// True if the archive has a file for this blob.
    pub fn has_blob(&self, digest: Digest) -> bool {
        self.members.get(&self.path_of(digest)).is_some()
    }

    /// As [`Archive::open`]; `label` names the file in errors.
    pub async fn from_file(file: File, label: String) -> Result<Self> {
        let name = label.clone();
        Self::read(blocking(move || Members::of_tar(file, &name)).await?, label).await
    }

    async fn read(members: Members, label: String) -> Result<Self> {
        let mut archive = Self {
            label,
            members,
            names: BTreeMap::new(),
            unnamed: Vec::new(),
            generated: BTreeMap::new(),
            paths: BTreeMap::new(),
        };
        let has = |path| archive.members.get(path).is_some();
        // `repositories` marks the classic image store, whose OCI manifests lack their layers in early Docker 25.
        if has("manifest.json") && (has("repositories") || !has("index.json")) {
            archive.read_docker().await?;
        } else if has("index.json") {
            archive.read_layout().await?;
        } else {
            return Err(archive.invalid(
                "it has neither index.json nor manifest.json; `docker save` writes an archive of images",
            ));
        }
        Ok(archive)
    }

    async fn read_layout(&mut self) -> Result<()> {
        let index = Manifest::parse(self.document("index.json").await?);
        for entry in index
            .map_err(|error| self.invalid(format!("index.json: {error}")))?
            .manifests
        {
            let annotation = |key| entry.annotations.get(key);
            let full =
                annotation("org.opencontainers.image.ref.name").filter(|name| name.contains([':', '/']));
            self.add(annotation("io.containerd.image.name").or(full), entry.digest)?;
        }
        Ok(())
    }

    fn add(&mut self, name: Option<&String>, digest: Digest) -> Result<()> {
        let Some(name) = name else {
            self.unnamed.push(digest);
            return Ok(());
        };
        let parsed = name
            .parse()
            .map_err(|error| self.invalid(format!("the name {name:?}: {error}")))?;
        self.names.insert(parsed, digest);
        Ok(())
    }

    fn path_of(&self, digest: Digest) -> String {
        self.paths
            .get(&digest)
            .cloned()
            .unwrap_or_else(|| format!("blobs/sha256/{}", digest.hex()))
    }

    fn find(&self, path: &str) -> Result<Member> {
        self.members
            .get(path)
            .ok_or_else(|| Error::NotFound(format!("{} lacks the file {path:?}", self.label)))
    }

    async fn document(&self, path: &str) -> Result<Bytes> {
        collect(
            self.member(path)?,
            MANIFEST_BYTES_MAX,
            &format!("{path:?} in {}", self.label),
        )
        .await
    }

    fn invalid(&self, reason: impl std::fmt::Display) -> Error {
        Error::Invalid(format!("{} is not a valid image archive: {reason}", self.label))
    }
}

#[async_trait]
impl Source for Archive {
    async fn manifest(&self, image: &Reference) -> Result<Manifest> {
        let digest = image.digest().or_else(|| self.names.get(image).copied());
        let digest = digest
            .ok_or_else(|| Error::NotFound(format!("{} has no image {}", self.label, image.familiar())))?;
        if let Some(manifest) = self.generated.get(&digest) {
            return Ok(manifest.clone());
        }
        let bytes = self.document(&self.path_of(digest)).await?;
        if crate::digest_of(&bytes) != digest {
            return Err(crate::stream::corrupt(digest));
        }
        Manifest::parse(bytes)
    }

    async fn blob(&self, _: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream> {
        let member = self.find(&self.path_of(blob.digest))?;
        if member.size != blob.size {
            return Err(crate::stream::corrupt(blob.digest));
        }
        Ok(member.stream(offset))
    }
}
