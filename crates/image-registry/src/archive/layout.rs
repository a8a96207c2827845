//! Streams images as a tar archive of an OCI image layout.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};

use super::docker::{tar_end, tar_member};
use crate::{ByteStream, Digest, Manifest, Plan, Result, Source, bytes_stream, verified};

/// The images under their names, each blob once and verified. The same images give the same bytes.
pub fn oci_archive(source: Arc<dyn Source>, images: &[Plan]) -> Result<ByteStream> {
    let mut names = Vec::new();
    let mut documents: BTreeMap<String, Bytes> = BTreeMap::new();
    let mut blobs = BTreeMap::new();
    for plan in images {
        let mut entry = plan.root.descriptor();
        entry
            .annotations
            .insert("io.containerd.image.name".to_owned(), plan.image.to_string());
        names.push(entry);
        documents.extend(
            plan.manifests
                .iter()
                .map(|one| (path_of(one.digest), one.bytes.clone())),
        );
        blobs.extend(
            plan.blobs
                .iter()
                .map(|blob| (blob.digest, (plan.image.clone(), blob.clone()))),
        );
    }
    documents.insert(
        "oci-layout".to_owned(),
        r#"{"imageLayoutVersion":"1.0.0"}"#.into(),
    );
    documents.insert("index.json".to_owned(), Manifest::index(&names)?.bytes);
    let documents = stream::iter(documents)
        .map(|(path, bytes)| tar_member(&path, bytes.len() as u64, bytes_stream(bytes)));
    let blobs = stream::iter(blobs.into_values()).then(move |(image, blob)| {
        let source = source.clone();
        async move {
            let content = verified(source.blob(&image, &blob, 0).await?, &blob);
            tar_member(&path_of(blob.digest), blob.size, content)
        }
    });
    Ok(documents.chain(blobs).try_flatten().chain(tar_end()).boxed())
}

fn path_of(digest: Digest) -> String {
    format!("blobs/sha256/{}", digest.hex())
}
