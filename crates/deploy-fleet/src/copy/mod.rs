//! [`SiteCopy`]: the objects and logs that a site has shared, and the [`Parcel`] in which they travel.
//!
//! A copy is a set of lines of JSON, each known by its hash. So a difference is the hashes that go and the lines that come, and the
//! site needs to remember only the hashes.

mod logs;
mod opened;
mod state;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{Read, Write},
};

use anyhow::{Context as _, ensure};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_api::{ObjectKey, Time};
use skep_deploy_bundle::SigningKey;
use skep_image_registry::digest_of;

pub use self::{
    logs::{LogName, Logs},
    opened::{CopyAccess, OpenedCopy},
    state::Contents,
};
use crate::signed::Purpose;

/// The limit for a compressed parcel.
pub const PACKED_BYTES_MAX: usize = 16 << 20;

/// The limits for all lines of a copy.
const BYTES_MAX: usize = 64 << 20;
const LINES_MAX: usize = 200_000;

/// The hashes of a copy's lines.
pub type Index = BTreeSet<String>;

/// A site's state at one time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SiteCopy {
    /// The site and the time of the copy.
    pub head: Head,
    /// Each line by its hash.
    lines: BTreeMap<String, String>,
}

/// The first line of a parcel. Its signature covers the rest through the digest.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Head {
    /// The site's name in the channel.
    pub site: String,
    /// The Application that follows the channel.
    pub application: ObjectKey,
    /// When the copy was made, by the site's clock.
    pub made: Option<Time>,
    /// The revision of the site's state, as in its report.
    pub sequence: u64,
    /// The [`SiteCopy::digest`] of the whole copy, also in a difference.
    pub digest: String,
    /// The digest of the copy that the parcel changes; empty if it has all lines.
    pub base: String,
    /// The hashes of the base's lines that go.
    pub removed: Vec<String>,
}

/// A line of a copy. Entries that a later skep has added are kept, and not read.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Entry {
    Object(Value),
    /// Some lines of a log, each with its time.
    Log(LogName, String),
    /// A part that the site could not read.
    Gap(String),
}

/// A copy, or its difference from an earlier one.
#[derive(Debug)]
pub struct Parcel {
    /// The head's JSON with its signature.
    pub head_line: String,
    added: SiteCopy,
}

impl SiteCopy {
    /// Adds an object that is masked already.
    pub fn add_object(&mut self, object: Value) {
        self.add(&Entry::Object(object));
    }

    /// Adds a log that is masked already, and has a time at the start of each line.
    pub fn add_log(&mut self, name: &LogName, text: &str) {
        for chunk in logs::chunks(text) {
            self.add(&Entry::Log(name.clone(), chunk));
        }
    }

    /// Notes a part that could not be read.
    pub fn add_gap(&mut self, why: String) {
        self.add(&Entry::Gap(why));
    }

    /// The base for a later difference.
    pub fn index(&self) -> Index {
        self.lines.keys().cloned().collect()
    }

    /// Equal for copies with the same lines.
    pub fn digest(&self) -> String {
        digest_of_index(self.lines.keys())
    }

    /// A parcel with the difference from `base`, or else with all lines.
    ///
    /// # Errors
    /// If the copy exceeds a limit.
    pub fn pack(&self, base: Option<&Index>, key: Option<&SigningKey>) -> anyhow::Result<Vec<u8>> {
        self.check_size()?;
        let is_gone = |hash: &&String| !self.lines.contains_key(*hash);
        let head = Head {
            digest: self.digest(),
            base: base.map_or_default(digest_of_index),
            removed: base.into_iter().flatten().filter(is_gone).cloned().collect(),
            ..self.head.clone()
        };
        let new = self
            .lines
            .iter()
            .filter(|(hash, _)| base.is_none_or(|base| !base.contains(*hash)));
        // Similar lines compress better side by side.
        let new = BTreeSet::from_iter(new.map(|(_, line)| line));
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        for line in [&Purpose::Copy.sign(&head, key)?].into_iter().chain(new) {
            writeln!(encoder, "{line}")?;
        }
        let packed = encoder.finish()?;
        ensure!(
            packed.len() <= PACKED_BYTES_MAX,
            "the copy is larger than 16 MiB when compressed: share less"
        );
        Ok(packed)
    }

    /// Reads a parcel that has all lines.
    ///
    /// # Errors
    /// If it is damaged, or a difference.
    pub fn unpack(packed: &[u8]) -> anyhow::Result<Self> {
        Parcel::unpack(packed)?.apply(Self::default())
    }

    fn add(&mut self, entry: &Entry) {
        self.add_line(serde_json::to_string(entry).expect("all keys are strings"));
    }

    fn add_line(&mut self, line: String) {
        self.lines
            .insert(digest_of(line.as_bytes()).hex()[..24].to_owned(), line);
    }

    fn check_size(&self) -> anyhow::Result<()> {
        let bytes: usize = self.lines.values().map(|line| line.len() + 1).sum();
        ensure!(
            bytes <= BYTES_MAX && self.lines.len() <= LINES_MAX,
            "the copy is larger than 64 MiB, or has more than {LINES_MAX} parts: share less"
        );
        Ok(())
    }
}

impl Parcel {
    /// # Errors
    /// If it is damaged, or exceeds a limit.
    pub fn unpack(packed: &[u8]) -> anyhow::Result<Self> {
        let mut text = String::new();
        let read = GzDecoder::new(packed)
            .take(BYTES_MAX as u64 + (8 << 20))
            .read_to_string(&mut text);
        read.context("the copy is damaged")?;
        let mut lines = text.lines();
        let head_line = lines.next().unwrap_or_default().to_owned();
        let mut added = SiteCopy {
            head: serde_json::from_str(&head_line).context("the copy's first line is damaged")?,
            lines: BTreeMap::new(),
        };
        lines
            .take(LINES_MAX + 1)
            .for_each(|line| added.add_line(line.to_owned()));
        Ok(Self { head_line, added })
    }

    /// The parcel's first line, not yet verified.
    pub fn head(&self) -> &Head {
        &self.added.head
    }

    /// The whole copy. `old` counts only for a difference.
    ///
    /// # Errors
    /// If the result is not the copy that the head names.
    pub fn apply(self, mut old: SiteCopy) -> anyhow::Result<SiteCopy> {
        let mut copy = self.added;
        if !std::mem::take(&mut copy.head.base).is_empty() {
            for hash in std::mem::take(&mut copy.head.removed) {
                old.lines.remove(&hash);
            }
            copy.lines.append(&mut old.lines);
        }
        copy.check_size()?;
        ensure!(
            copy.digest() == copy.head.digest,
            "the copy does not match its digest"
        );
        Ok(copy)
    }
}

/// The [`SiteCopy::digest`] of the copy with these hashes, in their order.
fn digest_of_index<'a>(hashes: impl IntoIterator<Item = &'a String>) -> String {
    digest_of(String::from_iter(hashes.into_iter().map(String::as_str)).as_bytes()).hex()[..32].to_owned()
}

#[cfg(test)]
mod tests;
