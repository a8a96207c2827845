//! [`ChartPackage`]: facts of a packaged chart that do not depend on when and where it was packaged.

use std::{
    collections::BTreeMap,
    io::{self, Read},
};

use flate2::read::GzDecoder;
use serde_json::Value;
use skep_image_registry::{Digest, Hasher, digest_of};

/// Helm itself unpacks no more than 100 MiB.
const UNPACKED_BYTES_MAX: u64 = 128 << 20;

/// The content of a chart's `.tgz`.
#[derive(Clone, Copy, Debug)]
pub struct ChartPackage {
    /// Of the names and contents of its files, without their times and order.
    pub digest: Digest,
    /// True if the schema of its values, or of a subchart's, refers to a URL.
    pub has_remote_schema: bool,
}

impl ChartPackage {
    /// Reads a package.
    ///
    /// # Errors
    /// If it is no tar file in gzip, or is too large for Helm.
    pub fn read(package: &[u8]) -> io::Result<Self> {
        let mut files = BTreeMap::new();
        let mut has_remote_schema = false;
        let mut archive = tar::Archive::new(GzDecoder::new(package).take(UNPACKED_BYTES_MAX));
        for entry in archive.entries()? {
            let mut entry = entry?;
            let mut content = Vec::new();
            entry.read_to_end(&mut content)?;
            let name = entry.path_bytes().into_owned();
            if name.ends_with(b".schema.json") {
                has_remote_schema |=
                    serde_json::from_slice(&content).is_ok_and(|schema| refers_to_url(&schema));
            }
            if entry.header().entry_type().is_file() {
                files.insert(name, digest_of(&content));
            }
        }
        let mut hasher = Hasher::default();
        for (name, content) in files {
            hasher.update(&digest_of(&name).0);
            hasher.update(&content.0);
        }
        Ok(Self {
            digest: hasher.finish(),
            has_remote_schema,
        })
    }
}

fn refers_to_url(schema: &Value) -> bool {
    match schema {
        Value::Object(fields) => {
            let is_url = |target: &str| target.starts_with("http://") || target.starts_with("https://");
            fields.get("$ref").and_then(Value::as_str).is_some_and(is_url)
                || fields.values().any(refers_to_url)
        }
        Value::Array(items) => items.iter().any(refers_to_url),
        _ => false,
    }
}
