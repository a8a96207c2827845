//! Opens a bundle, checks its signature, and reads its files.

mod images;
mod programs;

use std::{
    collections::BTreeMap,
    fmt::Display,
    io::{self, Read, Write},
    path::{Path, PathBuf},
    sync::Arc,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures::TryStreamExt;
use serde::de::DeserializeOwned;
use serde_json::Value;
use skep_image_policy::{PublicKey, verify_blob};
use skep_image_registry::{
    Descriptor, Digest, Error, Manifest, Reference, Result, digest_of, media_type, verified,
};

pub use self::programs::ARCHITECTURE_ANNOTATION;
use crate::{
    Contents,
    contents::VERSION,
    delta::Patches,
    layout::{
        self, CONTENTS, FILE_BYTES_MAX, INDEX, Member, NAME_ANNOTATION, PATCHES, SIGNATURE, SUMS, Sums,
    },
    parts::{Cursor, Output, Parts},
};

/// Whose signature a bundle must have.
#[derive(Clone, Copy)]
pub enum Trust<'a> {
    /// That of one of these keys.
    Keys(&'a [PublicKey]),
    /// The signature is not checked; digests still are.
    Anyone,
}

/// An open bundle, and a [`Source`](skep_image_registry::Source) of its images and programs.
#[derive(Clone, Debug, Default)]
pub struct Bundle {
    path: PathBuf,
    parts: Arc<Parts>,
    id: Digest,
    members: BTreeMap<String, Member>,
    sums: Sums,
    contents: Contents,
    names: BTreeMap<Reference, Digest>,
    pub(crate) patches: Patches,
}

impl Bundle {
    /// Checks the signature and reads the tables, but no layer. Of a bundle in parts, `path` is the first or has no number.
    ///
    /// # Errors
    /// [`Error::Denied`] for another signer, [`Error::Corrupt`] for a damaged or foreign file.
    pub fn open(path: &Path, trust: Trust<'_>) -> Result<Self> {
        let mut bundle = Self {
            path: path.to_owned(),
            parts: Arc::new(Parts::open(path)?),
            ..Self::default()
        };
        bundle.members = layout::scan(&bundle.parts).map_err(|reason| bundle.damaged(reason))?;
        let sums = bundle.read_unverified(SUMS)?;
        if let Trust::Keys(keys) = trust {
            bundle.check_signature(&sums, keys)?;
        }
        bundle.id = digest_of(&sums);
        bundle.sums = layout::parse_sums(&sums).ok_or_else(|| bundle.damaged("SHA256SUMS is malformed"))?;
        bundle.contents = bundle.read_contents()?;
        bundle.check_members()?;
        bundle.patches = bundle.json(PATCHES)?;
        let name = |entry: &Descriptor| {
            Some((
                entry.annotations.get(NAME_ANNOTATION)?.parse().ok()?,
                entry.digest,
            ))
        };
        bundle.names = Manifest::parse(bundle.file(INDEX)?)?
            .manifests
            .iter()
            .filter_map(name)
            .collect();
        Ok(bundle)
    }

    /// The digest of `SHA256SUMS`, which covers all content.
    pub fn id(&self) -> Digest {
        self.id
    }

    /// True if one of these keys has signed it.
    pub fn is_signed_by(&self, keys: &[PublicKey]) -> bool {
        self.read_unverified(SUMS)
            .is_ok_and(|sums| self.check_signature(&sums, keys).is_ok())
    }

    /// `NAME@ID`, by which sources and channels name it.
    pub fn revision(&self) -> String {
        format!("{}@{}", self.contents.name, self.id.hex())
    }

    /// When it was made, by the clock of the machine that has signed it.
    pub fn created(&self) -> Option<skep_api::Time> {
        self.contents.created.parse().ok()
    }

    /// The bytes of its file, or of all parts.
    pub fn size(&self) -> u64 {
        self.parts.length()
    }

    /// Writes a copy, in parts if it is larger than `part_bytes`. `progress` gets the bytes written and their total.
    pub fn copy_to(
        &self,
        path: &Path,
        part_bytes: Option<u64>,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<()> {
        let mut copy = || -> io::Result<()> {
            let mut input = Cursor(&self.parts, 0);
            let mut buffer = vec![0; 1 << 20];
            let mut output = Output::new(path.with_added_extension("new"), part_bytes);
            while let count @ 1.. = input.read(&mut buffer)? {
                output.write_all(&buffer[..count])?;
                progress(input.1, self.size());
            }
            output.commit(path)
        };
        copy().map_err(Error::disk(path))
    }

    /// The table of contents.
    pub fn contents(&self) -> &Contents {
        &self.contents
    }

    /// The bytes of a file as it is stored; `None` if the bundle lacks it.
    pub fn file_size(&self, name: &str) -> Option<u64> {
        Some(self.members.get(name)?.size)
    }

    /// Reads and verifies a file of at most 64 MiB.
    pub fn file(&self, name: &str) -> Result<Vec<u8>> {
        let content = self.read_unverified(name)?;
        if self.sums.get(name) != Some(&digest_of(&content)) {
            return Err(self.mismatch(name));
        }
        Ok(content)
    }

    /// Reads, verifies and parses a file.
    pub fn json<T: DeserializeOwned>(&self, name: &str) -> Result<T> {
        serde_json::from_slice(&self.file(name)?).map_err(|error| self.damaged(format!("{name}: {error}")))
    }

    /// Checks every member against its digest. `progress` gets the bytes read and their total.
    pub async fn verify(&self, mut progress: impl FnMut(u64, u64)) -> Result<()> {
        let mut done = 0;
        let total = self.members.values().map(|member| member.size).sum();
        for (name, &digest) in &self.sums {
            let member = self.member(name)?;
            let mut content = verified(
                member.stream(0),
                &Descriptor::new(media_type::OCTETS, digest, member.size),
            );
            let named = |error| match error {
                Error::Corrupt(_) => self.mismatch(name),
                other => self.damaged(other),
            };
            while let Some(chunk) = content.try_next().await.map_err(named)? {
                done += chunk.len() as u64;
                progress(done, total);
            }
        }
        Ok(())
    }

    fn check_signature(&self, sums: &[u8], keys: &[PublicKey]) -> Result<()> {
        let signature = STANDARD
            .decode(self.read_unverified(SIGNATURE)?)
            .unwrap_or_default();
        if keys.iter().any(|key| verify_blob(key, sums, &signature)) {
            return Ok(());
        }
        Err(Error::Denied(format!(
            "{} was signed with another key, or changed afterwards",
            self.path.display()
        )))
    }

    fn read_contents(&self) -> Result<Contents> {
        let version = self.json::<Value>(CONTENTS)?["version"]
            .as_u64()
            .unwrap_or_default();
        if version > u64::from(VERSION) {
            return Err(Error::Invalid(format!(
                "{} has bundle format {version}, and this skep reads up to {VERSION}: use the program in the bundle",
                self.path.display()
            )));
        }
        self.json(CONTENTS)
    }

    /// The members must be exactly those that were signed.
    fn check_members(&self) -> Result<()> {
        let is_added = |name: &&String| !self.sums.contains_key(*name) && *name != SUMS && *name != SIGNATURE;
        if let Some(name) = self.members.keys().find(is_added) {
            return Err(self.damaged(format!("{name:?} was added to it")));
        }
        self.sums.keys().try_for_each(|name| self.member(name).map(drop))
    }

    fn member(&self, name: &str) -> Result<Member> {
        self.members
            .get(name)
            .cloned()
            .ok_or_else(|| self.damaged(format!("it lacks {name:?}")))
    }

    fn read_unverified(&self, name: &str) -> Result<Vec<u8>> {
        let mut member = self.member(name)?;
        if member.size > FILE_BYTES_MAX {
            return Err(self.damaged(format!("{name:?} is larger than 64 MiB")));
        }
        let mut content = Vec::new();
        member
            .read_to_end(&mut content)
            .map_err(Error::disk(&self.path))?;
        Ok(content)
    }

    fn mismatch(&self, name: &str) -> Error {
        self.damaged(format!("{name:?} does not match its digest"))
    }

    fn damaged(&self, reason: impl Display) -> Error {
        let parts = self
            .parts
            .damage_hint
            .as_ref()
            .map(|cause| format!(", with all of its parts: perhaps {cause}"));
        let parts = parts.unwrap_or_default();
        Error::Corrupt(format!(
            "{} is damaged or not a bundle: {reason}; copy it again{parts}",
            self.path.display()
        ))
    }
}
