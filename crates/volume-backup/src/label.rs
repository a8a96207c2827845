//! The names of backups and of their files in a repository.

use std::fmt;

use skep_api::{
    ObjectKey, Time,
    hash::{fnv, word},
};
use skep_proto::{VolumeOperation, VolumeStart};
use skep_sys::terminal::escape;
use url::form_urlencoded;

/// Identifies a backup in a repository, which several clusters and schedules may share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Label {
    /// The time at which it began, such as `20261230-030000.123`, so that names sort by age.
    pub name: String,
    /// The cluster's id: the host of its snapshots.
    pub cluster: String,
    /// The name of its schedule.
    pub schedule: String,
}

/// Data that a backup can have.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// Sorts before the paths inside it, and before claims.
    Path(NodePath),
    /// The volume of a claim.
    Claim(ObjectKey),
}

/// A directory or file of a node that pods of a namespace mount.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodePath {
    /// The node's name.
    pub node: String,
    /// Absolute.
    pub path: String,
    /// The namespace of the pods.
    pub namespace: String,
}

/// A file of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    /// As `skep snapshot save` writes it.
    State,
    /// The API objects, as JSON Lines.
    Objects,
    /// An OCI image layout in a tar archive.
    Images,
    /// A tar archive of a source.
    Whole(Source),
    /// In its place: a tar archive that was read while the source's pods ran, by this backup or an earlier one.
    Base(Source),
    /// The fingerprints of the files that the base has whole, for the source's node.
    Listing(Source),
    /// The source's changes since the base that the backup of this name has made.
    Changes(Source, String),
}

impl Label {
    /// The name of a backup that begins at this time.
    pub fn name_at(time: Time) -> String {
        let second = time.whole_secs().to_string().replace(['-', ':', 'Z'], "");
        format!(
            "{}.{:03}",
            second.replace('T', "-"),
            time.as_millis().rem_euclid(1000)
        )
    }

    /// When the backup began, by its name.
    pub fn time(&self) -> Option<Time> {
        let timestamp = jiff::Timestamp::strptime("%Y%m%d-%H%M%S%.f %z", format!("{} +0000", self.name));
        timestamp.ok().map(Time::from)
    }

    /// True for the backups of one schedule in one cluster.
    pub fn is_of_same_series(&self, other: &Self) -> bool {
        (&self.cluster, &self.schedule) == (&other.cluster, &other.schedule)
    }

    /// restic's options for a snapshot of this backup, with further tags.
    pub(crate) fn options(&self, path: &str, tags: &str) -> [String; 3] {
        [
            format!("--stdin-filename={path}"),
            format!("--host={}", self.cluster),
            format!("--tag={tags},schedule={},backup={}", self.schedule, self.name),
        ]
    }
}

impl Source {
    /// The namespace of its pods.
    pub fn namespace(&self) -> &str {
        match self {
            Self::Claim(key) => &key.namespace,
            Self::Path(path) => &path.namespace,
        }
    }

    /// The first message of a stream to its node.
    pub fn start(&self, operation: VolumeOperation) -> VolumeStart {
        let start = VolumeStart {
            operation: operation.into(),
            namespace: self.namespace().to_owned(),
            ..VolumeStart::default()
        };
        match self.clone() {
            Self::Claim(key) => VolumeStart {
                claim: key.name,
                ..start
            },
            Self::Path(NodePath { node, path, .. }) => VolumeStart { node, path, ..start },
        }
    }

    /// The source of a file with this ending and these tags.
    pub(crate) fn of_file(file: &str, ending: &str, tags: &[String]) -> Option<Self> {
        let (namespace, name) = file.strip_prefix('/')?.strip_suffix(ending)?.split_once('.')?;
        let value = |wanted: &str| {
            let mut pairs = tags.iter().flat_map(|tag| form_urlencoded::parse(tag.as_bytes()));
            pairs
                .find(|(key, _)| key == wanted)
                .map(|(_, value)| value.into_owned())
        };
        Some(match value("node").zip(value("path")) {
            Some((node, path)) => Self::Path(NodePath {
                node,
                path,
                namespace: namespace.to_owned(),
            }),
            None => Self::Claim(ObjectKey::new(namespace, name)),
        })
    }

    /// A namespace's name has no dot, and a claim's no underscore.
    fn file_stem(&self) -> String {
        match self {
            Self::Claim(key) => format!("{}.{}", key.namespace, key.name),
            Self::Path(NodePath {
                node,
                path,
                namespace,
            }) => format!(
                "{namespace}.path_{}",
                word(fnv(&[node.as_bytes(), path.as_bytes()]), 12)
            ),
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Claim(key) => write!(f, "claim {key}"),
            Self::Path(NodePath {
                node,
                path,
                namespace,
            }) => write!(
                f,
                "path {} of {namespace} on node {node}",
                escape(path).replace(char::is_control, " ")
            ),
        }
    }
}

impl Part {
    pub(crate) fn path(&self) -> String {
        let (source, ending) = match self {
            Self::State => return "/state.snapshot".to_owned(),
            Self::Objects => return "/objects.jsonl".to_owned(),
            Self::Images => return "/images.tar".to_owned(),
            Self::Whole(source) => (source, "tar"),
            Self::Base(source) => (source, "base"),
            Self::Listing(source) => (source, "listing"),
            Self::Changes(source, _) => (source, "changes"),
        };
        format!("/{}.{ending}", source.file_stem())
    }

    /// restic splits tags at commas, so a path is encoded as in a URL's query, but for its slashes.
    pub(crate) fn tags(&self) -> Vec<String> {
        let mut tags = Vec::new();
        if let Self::Changes(_, base) = self {
            tags.push(format!("base={base}"));
        }
        if let Self::Whole(Source::Path(own)) | Self::Changes(Source::Path(own), _) = self {
            let path = String::from_iter(form_urlencoded::byte_serialize(own.path.as_bytes()));
            tags.extend([
                format!("node={}", own.node),
                format!("path={}", path.replace("%2F", "/")),
            ]);
        }
        tags
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_path_survives_its_tags() {
        let source = Source::Path(NodePath {
            node: "a.b".to_owned(),
            path: "/srv/a, b&c=%2F+ü ".to_owned(),
            namespace: "shop".to_owned(),
        });
        let part = Part::Changes(source.clone(), "1".to_owned());
        assert!(part.tags().iter().all(|tag| !tag.contains([',', ' '])));
        assert_eq!(
            Source::of_file(&part.path(), ".changes", &part.tags()),
            Some(source)
        );
    }
}
