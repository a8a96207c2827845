//! The rules of the catalog, as pure functions from its entries to an [`Edit`].

use std::collections::BTreeSet;

use skep_image_registry::{Error, Reference, Result, attached_to, digest_of};
use skep_proto::{ImageEntry, RemoveImagesRequest};

use crate::status::parse;

const ENTRIES_MAX: usize = 10_000;
const CACHED_MAX: usize = 2_000;

/// Entries to replace.
#[derive(Default)]
pub(super) struct Edit {
    pub old: Vec<ImageEntry>,
    pub new: Vec<ImageEntry>,
}

/// The name of the Image object for a reference, such as `nginx-1-27-0123456789abcdef`.
pub fn object_name(reference: &str) -> String {
    let last = reference.rsplit('/').next().unwrap_or_default().chars().take(40);
    let readable: String = last
        .map(|c| {
            if c.is_ascii_alphanumeric() {
                c.to_ascii_lowercase()
            } else {
                '-'
            }
        })
        .collect();
    format!("{readable}-{:.16}", digest_of(reference.as_bytes()).hex())
}

/// True if a user has pushed or pinned the image: its name counts on all nodes, and its blobs are never collected.
pub fn is_kept(entry: &ImageEntry) -> bool {
    entry.pinned || entry.pulled_by.is_empty()
}

pub(crate) fn unknown(image: &Reference) -> Error {
    Error::NotFound(format!(
        "{} is not in the cluster's registry: see `skep image ls`",
        image.familiar()
    ))
}

/// The entry of this name, or else one of its repository that contains its digest.
pub(crate) fn find<'a>(catalog: &'a [ImageEntry], image: &Reference) -> Option<&'a ImageEntry> {
    named(catalog, &image.key().to_string()).or_else(|| catalog.iter().find(|entry| serves(entry, image)))
}

pub(super) fn is_of(entry: &ImageEntry, repository: &str) -> bool {
    entry
        .reference
        .strip_prefix(repository)
        .is_some_and(|version| version.starts_with([':', '@']))
}

pub(super) fn serves(entry: &ImageEntry, image: &Reference) -> bool {
    is_of(entry, image.repository())
        && match image.digest().map(|digest| digest.to_string()) {
            Some(digest) => entry.digest == digest || entry.manifests.contains(&digest),
            None => entry.reference == image.to_string(),
        }
}

fn named<'a>(catalog: &'a [ImageEntry], reference: &str) -> Option<&'a ImageEntry> {
    catalog.iter().find(|entry| entry.reference == reference)
}

/// For a signature or another attachment, the image that it belongs to.
fn subject(entry: &ImageEntry) -> Option<Reference> {
    let name: Reference = entry.reference.parse().ok()?;
    Some(name.at(attached_to(&name)?))
}

/// When a tag moves, its former image stays under its digest: pods may name that, and it cannot be fetched again.
pub(super) fn push(catalog: &[ImageEntry], mut entry: ImageEntry) -> Result<Edit> {
    let mut edit = Edit::default();
    if let Some(old) = named(catalog, &entry.reference) {
        entry.pinned = old.pinned;
        edit.old.push(old.clone());
        if is_kept(old) && old.digest == entry.digest {
            entry.manifests = BTreeSet::from_iter(old.manifests.iter().chain(&entry.manifests))
                .into_iter()
                .cloned()
                .collect();
            entry.size = entry.size.max(old.size);
        } else if is_kept(old) && subject(old).is_none() {
            let reference = parse::<Reference>(&old.reference)?
                .at(parse(&old.digest)?)
                .to_string();
            let existing = named(catalog, &reference);
            if !existing.is_some_and(is_kept) {
                edit.old.extend(existing.cloned());
                edit.new.push(ImageEntry {
                    reference,
                    pinned: false,
                    pulled_by: String::new(),
                    ..old.clone()
                });
            }
        }
    }
    edit.new.push(entry);
    if catalog.len() >= ENTRIES_MAX && edit.new.len() > edit.old.len() {
        return Err(Error::Invalid(format!(
            "the registry has {ENTRIES_MAX} names: remove some with `skep image prune`"
        )));
    }
    Ok(edit)
}

/// A node's record never replaces a user's. The oldest record makes room.
pub(super) fn record(catalog: &[ImageEntry], entry: ImageEntry) -> Edit {
    let cached = catalog.iter().filter(|entry| !is_kept(entry));
    let old = match named(catalog, &entry.reference) {
        Some(old) if is_kept(old) || old.digest == entry.digest => return Edit::default(),
        None if cached.clone().count() >= CACHED_MAX => cached.min_by_key(|entry| entry.created_millis),
        old => old,
    };
    Edit {
        old: old.into_iter().cloned().collect(),
        new: vec![entry],
    }
}

pub(super) fn pin(catalog: &[ImageEntry], image: &Reference, pinned: bool) -> Result<Edit> {
    let target = find(catalog, image).ok_or_else(|| unknown(image))?;
    let belongs = |entry: &&ImageEntry| {
        *entry == target || subject(entry).is_some_and(|subject| serves(target, &subject))
    };
    let old: Vec<_> = catalog.iter().filter(belongs).cloned().collect();
    Ok(Edit {
        new: old
            .iter()
            .map(|entry| ImageEntry {
                pinned,
                ..entry.clone()
            })
            .collect(),
        old,
    })
}

/// Attachments go with the last name of their subject.
pub(super) fn remove(
    catalog: &[ImageEntry],
    in_use: &BTreeSet<Reference>,
    request: &RemoveImagesRequest,
) -> Result<Edit> {
    let obstacle = |entry: &ImageEntry| match entry.pinned {
        true => Some("is pinned"),
        false => in_use
            .iter()
            .any(|image| serves(entry, image))
            .then_some("is used by a pod or a workload"),
    };
    let mut chosen = BTreeSet::new();
    for text in &request.references {
        let image: Reference = parse(text)?;
        let entry = find(catalog, &image).ok_or_else(|| unknown(&image))?;
        if let Some(why) = obstacle(entry).filter(|_| !request.force) {
            return Err(Error::Invalid(format!(
                "{} {why}: add --force to remove it anyway",
                image.familiar()
            )));
        }
        chosen.insert(&entry.reference);
    }
    let is_pruned = |entry: &ImageEntry| {
        request.unused
            && (request.force || !is_kept(entry))
            && obstacle(entry).is_none()
            && subject(entry).is_none()
    };
    let (mut old, rest): (Vec<_>, Vec<_>) = catalog
        .iter()
        .cloned()
        .partition(|entry| chosen.contains(&entry.reference) || is_pruned(entry));
    for entry in &rest {
        if subject(entry)
            .is_some_and(|subject| find(&old, &subject).is_some() && find(&rest, &subject).is_none())
        {
            old.push(entry.clone());
        }
    }
    Ok(Edit { old, new: Vec::new() })
}
