//! Keeps the content of a release in Secrets that its application owns: JSON, gzip, in parts.

use std::io::{Read, Write};

use anyhow::{Context as _, ensure};
use base64::{Engine, prelude::BASE64_STANDARD};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use serde_json::json;
use skep_api::{Application, ApplicationRelease, Kind};
use skep_client::{
    Context, ResourceId, reads,
    writes::{create, delete_if_present, deletion, write_options},
};
use skep_proto::Validation;
use skep_volume_backup::objects::{AUTHOR, UNKNOWN_AUTHOR};

use super::Content;
use crate::authority::RecordRef;

/// Half of what a Secret holds.
const PART_BYTES: usize = 512 << 10;
/// Bounds what a damaged part unpacks to.
const UNPACKED_BYTES_MAX: u64 = 256 << 20;
const KEY: &str = "part";

/// The compressed content.
pub(super) struct Packed(Vec<u8>);

impl Packed {
    /// # Errors
    /// If it is too large.
    pub(super) fn of(content: &Content) -> anyhow::Result<Self> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(&content.to_json())?;
        let packed = Self(encoder.finish()?);
        ensure!(
            packed.parts() <= ApplicationRelease::PARTS_MAX,
            "its manifests and charts exceed 16 MiB when compressed: split it into several applications"
        );
        Ok(packed)
    }

    pub(super) fn parts(&self) -> i32 {
        i32::try_from(self.0.len().div_ceil(PART_BYTES)).unwrap_or(i32::MAX)
    }

    /// Replaces the parts of an earlier attempt.
    pub(super) async fn write(
        &self,
        ctx: &Context,
        app: &Application,
        number: i32,
        is_foreign: bool,
    ) -> anyhow::Result<()> {
        let meta = &app.metadata;
        let owner = json!({ "apiVersion": Kind::Application.api_version(), "kind": "Application", "name": meta.name, "uid": meta.uid });
        for (part, bytes) in (1..).zip(self.0.chunks(PART_BYTES)) {
            let id = secret(app, number, part);
            delete_if_present(ctx, deletion(&id)).await?;
            let mut document = json!({
                "apiVersion": "v1",
                "kind": "Secret",
                "metadata": { "name": id.name, "namespace": id.namespace, "ownerReferences": [owner] },
                "type": "skep.io/release",
                "data": { KEY: BASE64_STANDARD.encode(bytes) },
            });
            if is_foreign {
                document["metadata"]["annotations"] = json!({ AUTHOR: UNKNOWN_AUTHOR });
            }
            create(ctx, document, write_options(Validation::Strict, false)).await?;
        }
        Ok(())
    }
}

pub(super) async fn read(
    ctx: &Context,
    app: &Application,
    release: &ApplicationRelease,
) -> anyhow::Result<Content> {
    let number = release.number;
    let name = &app.metadata.name;
    let mut packed = Vec::new();
    let is_last = app.spec.releases.last() == Some(release);
    let mut records = Vec::from_iter(is_last.then(|| RecordRef::of_history(app)));
    let lost = |why: &str| {
        format!(
            "the content of release {number} of {name} is {why}: install it again from {}",
            release.source
        )
    };
    for part in 1..=release.parts {
        let found = reads::find(ctx, &secret(app, number, part)).await?;
        let found = found.with_context(|| lost("missing"))?;
        records.push(RecordRef::of_secret(&found));
        let text = found["data"][KEY].as_str().unwrap_or_default();
        BASE64_STANDARD
            .decode_vec(text, &mut packed)
            .with_context(|| lost("damaged"))?;
    }
    let mut json = Vec::new();
    let unpacked = GzDecoder::new(&packed[..])
        .take(UNPACKED_BYTES_MAX)
        .read_to_end(&mut json);
    unpacked.with_context(|| lost("damaged"))?;
    let mut content: Content = serde_json::from_slice(&json).with_context(|| lost("damaged"))?;
    content.records = records;
    Ok(content)
}

pub(super) async fn delete(
    ctx: &Context,
    app: &Application,
    release: &ApplicationRelease,
) -> anyhow::Result<()> {
    for part in 1..=release.parts {
        delete_if_present(ctx, deletion(&secret(app, release.number, part))).await?;
    }
    Ok(())
}

fn secret(app: &Application, number: i32, part: i32) -> ResourceId {
    let meta = &app.metadata;
    ResourceId::new(
        Kind::Secret,
        &meta.namespace,
        format!("skep.app.{}.v{number}.{part}", meta.name),
    )
}
