//! A *snapshot*: an OCI artifact with all that some applications fetch. Its layers are trees, charts and files, and its config is
//! the [`Index`]. A bundle brings it to a site, whose pulls read it in place of the network.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::Write,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use skep_api::Kind;
use skep_client::Header;
use skep_deploy_bundle::SNAPSHOT_REPOSITORY;
use skep_deploy_pull_plan::PullSpec;
use skep_image_registry::{Descriptor, Digest, Hasher, Manifest, Reference, media_type};
use skep_sys::file::{Draft, Durability, Mode};

use super::{
    store::{self, Entry, Facts},
    tree::{self, Budget},
};

const INDEX: &str = "application/vnd.skep.snapshot.index.v1+json";

/// A snapshot whose blobs the server has put into a directory.
pub(crate) struct Snapshot {
    blobs: PathBuf,
    index: Index,
}

/// Writes a snapshot as an OCI layout.
pub(crate) struct SnapshotWriter {
    layout: PathBuf,
    index: Index,
    layers: BTreeMap<PathBuf, Descriptor>,
}

/// Later programs have to read it, so fields are only added.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Index {
    /// By the namespace of the applications that may read them, and by their keys.
    entries: BTreeMap<String, BTreeMap<String, Recorded>>,
    /// The bundle's own manifests. A root that has itself in its repository leaves them to the bundle.
    bundled: BTreeSet<Identity>,
}

#[derive(Serialize, Deserialize)]
struct Recorded {
    layer: Descriptor,
    facts: Facts,
}

/// Group, kind, namespace and name.
type Identity = [String; 4];

impl Snapshot {
    /// `None` if the source names none.
    pub(crate) fn of(spec: &PullSpec) -> anyhow::Result<Option<Self>> {
        let Some((digest, blobs)) = spec.snapshot() else {
            return Ok(None);
        };
        let manifest = Manifest::parse(fs::read(verified(&blobs, digest)?)?)?;
        let config = manifest.config.context("the snapshot has no index")?;
        let index = serde_json::from_slice(&fs::read(verified(&blobs, config.digest)?)?)?;
        Ok(Some(Self { blobs, index }))
    }

    pub(crate) fn is_bundled(&self, object: &Value, namespace: &str) -> bool {
        self.index.bundled.contains(&identity(object, namespace))
    }

    pub(super) fn extract(&self, namespace: &str, key: &str, path: &Path) -> anyhow::Result<Facts> {
        let recorded = self
            .index
            .entries
            .get(namespace)
            .and_then(|entries| entries.get(key));
        let Recorded { layer, facts } = recorded.with_context(|| {
            let parts: Vec<Value> = serde_json::from_str(key).unwrap_or_default();
            let words = parts.iter().skip(1).filter_map(Value::as_str).filter(|word| !word.is_empty());
            format!(
                "spec.source.snapshot has no {} for the namespace {namespace}: create the bundle with this application, and with the site's variables in --site-objects",
                Vec::from_iter(words).join(" ")
            )
        })?;
        let blob = verified(&self.blobs, layer.digest)?;
        if layer.media_type == media_type::LAYER_GZIP {
            unpack(&blob, path)?;
        } else {
            fs::copy(blob, path)?;
        }
        // The age that counts is the bundle's, which its own source has checked.
        Ok(Facts {
            signed_at: None,
            ..facts.clone()
        })
    }
}

impl SnapshotWriter {
    /// `manifests` are those of the bundle, by default in `namespace`.
    pub(crate) fn new(layout: PathBuf, manifests: &[Value], namespace: &str) -> anyhow::Result<Self> {
        fs::create_dir_all(layout.join("blobs/sha256"))?;
        let bundled = manifests
            .iter()
            .map(|object| identity(object, namespace))
            .collect();
        Ok(Self {
            layout,
            index: Index {
                bundled,
                ..Index::default()
            },
            layers: BTreeMap::new(),
        })
    }

    pub(crate) fn is_bundled(&self, object: &Value, namespace: &str) -> bool {
        self.index.bundled.contains(&identity(object, namespace))
    }

    pub(crate) fn add(&mut self, namespace: &str, key: String, entry: Entry) -> anyhow::Result<()> {
        let path = &entry.path;
        let layer = match self.layers.get(path) {
            Some(layer) => layer.clone(),
            None if path.is_dir() => self.write_blob(media_type::LAYER_GZIP, |draft| {
                let mut encoder = GzEncoder::new(draft, Compression::default());
                store::archive(path, &mut encoder)?;
                encoder.finish().map(drop)
            })?,
            None => self.write_blob(media_type::OCTETS, |draft| draft.write_all(&fs::read(path)?))?,
        };
        self.layers.insert(entry.path, layer.clone());
        let entries = self.index.entries.entry(namespace.to_owned()).or_default();
        entries.insert(
            key,
            Recorded {
                layer,
                facts: entry.facts,
            },
        );
        Ok(())
    }

    /// Returns `NAME@DIGEST`, which is the same for the same content.
    pub(crate) fn finish(self) -> anyhow::Result<Reference> {
        let index = serde_json::to_vec(&self.index)?;
        let config = self.write_blob(INDEX, |draft| draft.write_all(&index))?;
        let layers = BTreeMap::from_iter(self.layers.values().map(|layer| (layer.digest, layer)));
        let manifest = Manifest::from_json(&json!({
            "schemaVersion": 2,
            "mediaType": media_type::MANIFEST,
            "artifactType": media_type::SNAPSHOT,
            "config": config,
            "layers": Vec::from_iter(layers.into_values()),
        }))?;
        let name = format!("{SNAPSHOT_REPOSITORY}@{}", manifest.digest);
        let mut entry = self.write_blob(media_type::MANIFEST, |draft| draft.write_all(&manifest.bytes))?;
        entry
            .annotations
            .insert("io.containerd.image.name".to_owned(), name.clone());
        fs::write(self.layout.join("index.json"), Manifest::index(&[entry])?.bytes)?;
        fs::write(
            self.layout.join("oci-layout"),
            r#"{"imageLayoutVersion":"1.0.0"}"#,
        )?;
        Ok(name.parse()?)
    }

    fn write_blob(
        &self,
        media_type: &str,
        write: impl FnOnce(&mut Draft) -> std::io::Result<()>,
    ) -> anyhow::Result<Descriptor> {
        let mut draft = Draft::unique(&self.layout.join("blob"), Mode::PRIVATE)?;
        write(&mut draft)?;
        let digest = Hasher::of_file(File::open(draft.path())?)?.finish();
        let size = draft.path().metadata()?.len();
        draft.commit(
            &self.layout.join("blobs/sha256").join(digest.hex()),
            Durability::Cached,
        )?;
        Ok(Descriptor::new(media_type, digest, size))
    }
}

/// True for an Application that pulls a repository, an artifact or a chart.
pub(crate) fn takes_snapshot(object: &Value) -> bool {
    object["apiVersion"] == Kind::Application.api_version()
        && object["kind"] == "Application"
        && ["git", "oci", "chart"]
            .iter()
            .any(|field| !object["spec"]["source"][field].is_null())
}

/// Has the Applications among these objects read a snapshot.
pub(crate) fn hand_down(snapshot: &str, objects: &mut [Value]) {
    for object in objects
        .iter_mut()
        .filter(|object| !snapshot.is_empty() && takes_snapshot(object))
    {
        object["spec"]["source"]["snapshot"] = snapshot.into();
    }
}

fn identity(object: &Value, namespace: &str) -> Identity {
    let header = Header::of(object);
    let group = object["apiVersion"]
        .as_str()
        .and_then(|version| version.split_once('/'));
    let namespace = match header.namespace() {
        _ if Kind::from_name(header.kind()).is_some_and(|kind| !kind.namespaced()) => "",
        "" => namespace,
        stated => stated,
    };
    [
        group.unwrap_or_default().0,
        header.kind(),
        namespace,
        header.name(),
    ]
    .map(str::to_owned)
}

fn verified(blobs: &Path, digest: Digest) -> anyhow::Result<PathBuf> {
    let path = blobs.join(digest.hex());
    let file = File::open(&path).context("cannot read the server's copy of the snapshot")?;
    ensure!(
        Hasher::of_file(file)?.finish() == digest,
        "{} on the server is damaged: delete it",
        path.display()
    );
    Ok(path)
}

fn unpack(blob: &Path, root: &Path) -> anyhow::Result<()> {
    fs::create_dir(root)?;
    let mut budget = Budget::default();
    let mut archive = tar::Archive::new(GzDecoder::new(File::open(blob)?));
    // Old files in a temporary directory get cleaned away.
    archive.set_preserve_mtime(false);
    for entry in archive.entries()? {
        let mut entry = entry?;
        budget.add(entry.size())?;
        entry.unpack_in(root)?;
    }
    tree::confine(root).map(drop)
}
