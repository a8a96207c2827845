//! Parses and normalizes image names as Docker does.

use std::{fmt, net::Ipv6Addr, str::FromStr};

use super::{Digest, ParseDigestError};

/// The registry of names without a host.
pub const DEFAULT_REGISTRY: &str = "docker.io";

const NAME_BYTES_MAX: usize = 255;
const TAG_BYTES_MAX: usize = 128;

/// A normalized image name with a tag, a digest or both. `Display` writes it in full.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Reference {
    /// `host[:port]/path`.
    repository: String,
    tag: Option<String>,
    digest: Option<Digest>,
}

/// The part of an image name that is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum ParseReferenceError {
    #[error(
        "the registry in an image name is a host with an optional port and no scheme, such as registry.internal:5000"
    )]
    Registry,
    #[error(
        "an image name has lowercase letters and digits, separated by '.', '_', '-' or '/', such as shop/web:1.2"
    )]
    Path,
    #[error("an image name has at most {NAME_BYTES_MAX} characters before its tag")]
    TooLong,
    #[error(
        "a tag has 1 to {TAG_BYTES_MAX} letters, digits, '_', '.' or '-', and does not begin with '.' or '-'"
    )]
    Tag,
    #[error(transparent)]
    Digest(#[from] ParseDigestError),
}

impl Reference {
    /// `host[:port]/path`.
    pub fn repository(&self) -> &str {
        &self.repository
    }

    /// `host[:port]`.
    pub fn registry(&self) -> &str {
        self.repository.split_once('/').unwrap_or_default().0
    }

    /// The repository within its registry, such as `library/nginx`.
    pub fn path(&self) -> &str {
        self.repository.split_once('/').unwrap_or_default().1
    }

    /// `latest` for a name written without tag and digest; `None` for one with only a digest.
    pub fn tag(&self) -> Option<&str> {
        self.tag.as_deref()
    }

    /// If present, the digest selects the image, and the tag is ignored.
    pub fn digest(&self) -> Option<Digest> {
        self.digest
    }

    /// The digest, or else the tag: the reference in requests to a registry.
    pub fn version(&self) -> String {
        let digest = self.digest.map(|digest| digest.to_string());
        digest.or_else(|| self.tag.clone()).unwrap_or_default()
    }

    /// `repository@digest`, without a tag.
    #[must_use]
    pub fn at(&self, digest: Digest) -> Self {
        Self {
            tag: None,
            ..self.with_digest(digest)
        }
    }

    /// Adds or replaces the digest, and keeps the tag.
    #[must_use]
    pub fn with_digest(&self, digest: Digest) -> Self {
        Self {
            digest: Some(digest),
            ..self.clone()
        }
    }

    /// `repository:tag`, without a digest.
    pub fn with_tag(&self, tag: &str) -> Result<Self, ParseReferenceError> {
        Ok(Self {
            repository: self.repository.clone(),
            tag: Some(valid_tag(tag)?),
            digest: None,
        })
    }

    /// The key in tables of names: drops the tag if there is a digest.
    #[must_use]
    pub fn key(&self) -> Self {
        self.digest.map_or_else(|| self.clone(), |digest| self.at(digest))
    }

    /// The name as `docker images` shows it, such as `nginx:1.27`.
    pub fn familiar(&self) -> String {
        let full = self.to_string();
        let short = &full[self.registry().len() + 1..];
        let same = [short.strip_prefix("library/").unwrap_or(short), short]
            .into_iter()
            .find(|name| name.parse::<Self>().as_ref() == Ok(self));
        same.unwrap_or(&full).to_owned()
    }
}

impl FromStr for Reference {
    type Err = ParseReferenceError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (name, digest) = match text.split_once('@') {
            Some((name, digest)) => (name, Some(digest.parse::<Digest>()?)),
            None => (text, None),
        };
        let (name, tag) = match name.rsplit_once(':') {
            Some((name, tag)) if !tag.contains('/') => (name, Some(valid_tag(tag)?)),
            _ => (name, digest.is_none().then(|| "latest".to_owned())),
        };
        Ok(Self {
            repository: repository(name)?,
            tag,
            digest,
        })
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.repository)?;
        if let Some(tag) = &self.tag {
            write!(f, ":{tag}")?;
        }
        self.digest.map_or(Ok(()), |digest| write!(f, "@{digest}"))
    }
}

fn repository(name: &str) -> Result<String, ParseReferenceError> {
    let (registry, path) = match name.split_once('/') {
        Some((host, path)) if host.contains(['.', ':']) || host == "localhost" => {
            (valid_registry(host)?, path)
        }
        _ => (DEFAULT_REGISTRY.to_owned(), name),
    };
    if !path.split('/').all(is_component) {
        return Err(ParseReferenceError::Path);
    }
    let is_official = registry == DEFAULT_REGISTRY && !path.contains('/');
    let full = format!("{registry}/{}{path}", if is_official { "library/" } else { "" });
    if full.len() > NAME_BYTES_MAX {
        return Err(ParseReferenceError::TooLong);
    }
    Ok(full)
}

fn valid_registry(text: &str) -> Result<String, ParseReferenceError> {
    let is_port = |port: &str| !port.starts_with('+') && port.parse::<u16>().is_ok();
    let host = text
        .rsplit_once(':')
        .filter(|(_, port)| is_port(port))
        .map_or(text, |(host, _)| host);
    let is_label = |label: &str| {
        !label.is_empty()
            && label.trim_matches('-') == label
            && label.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-')
    };
    let is_valid = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(address) => address.parse::<Ipv6Addr>().is_ok(),
        None => host.split('.').all(is_label),
    };
    if !is_valid {
        return Err(ParseReferenceError::Registry);
    }
    let text = text.to_ascii_lowercase();
    Ok(match text.split_once('.') {
        Some(("index" | "registry-1", DEFAULT_REGISTRY)) => DEFAULT_REGISTRY.to_owned(),
        _ => text,
    })
}

fn is_component(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_separator = |run: &str| matches!(run, "." | "_" | "__") || run.bytes().all(|c| c == b'-');
    text.starts_with(is_plain) && text.ends_with(is_plain) && text.split(is_plain).all(is_separator)
}

fn valid_tag(tag: &str) -> Result<String, ParseReferenceError> {
    let is_valid = (1..=TAG_BYTES_MAX).contains(&tag.len())
        && !tag.starts_with(['.', '-'])
        && tag
            .bytes()
            .all(|c| c.is_ascii_alphanumeric() || b"_.-".contains(&c));
    is_valid.then(|| tag.to_owned()).ok_or(ParseReferenceError::Tag)
}
