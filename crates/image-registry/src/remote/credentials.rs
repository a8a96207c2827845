//! Credentials for registries, from Docker's configuration file or a pod's `imagePullSecrets`.

use std::{cmp::Reverse, collections::BTreeMap, fmt, sync::Arc};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::Deserialize;
use skep_api::{DOCKER_CONFIG_JSON_SECRET, Secret, image::DEFAULT_REGISTRY};

use crate::Reference;

/// The user name by which Docker marks a password as an OAuth refresh token.
pub const IDENTITY_TOKEN: &str = "<token>";

/// A user of a registry.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Credentials {
    /// `<token>` if the password is an identity token.
    pub username: String,
    /// Omitted by `Debug`.
    pub password: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct DockerConfig {
    auths: BTreeMap<String, Entry>,
    cred_helpers: BTreeMap<String, String>,
    creds_store: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Entry {
    username: String,
    password: String,
    /// `username:password` in base64.
    auth: String,
    identitytoken: String,
}

/// The users to pull `image` as, in the order in which to try them. Entries that name more of the image's path come
/// first, then those of earlier secrets. Unreadable secrets are skipped, and a secret's credential helpers never run.
pub fn pull_credentials(secrets: &[Arc<Secret>], image: &Reference) -> Vec<Credentials> {
    let parse = |secret: &Arc<Secret>| DockerConfig::parse(&secret.bytes(".dockerconfigjson")?).ok();
    let configs: Vec<_> = secrets
        .iter()
        .filter(|secret| secret.r#type == DOCKER_CONFIG_JSON_SECRET)
        .filter_map(parse)
        .collect();
    users(&configs, image)
}

pub(super) fn users(configs: &[DockerConfig], image: &Reference) -> Vec<Credentials> {
    let entries = configs
        .iter()
        .flat_map(|config| &config.auths)
        .map(|(server, entry)| (pattern(server), entry));
    let mut found: Vec<_> = entries.filter(|(pattern, _)| matches(pattern, image)).collect();
    found.sort_by_key(|(pattern, _)| Reverse(pattern.len()));
    let mut users = Vec::new();
    for user in found.iter().filter_map(|(_, entry)| entry.credentials()) {
        if !users.contains(&user) {
            users.push(user);
        }
    }
    users
}

impl Credentials {
    /// The best entry for the image in the text of a `config.json`.
    pub fn from_docker_config(json: &[u8], image: &Reference) -> Option<Self> {
        users(&[DockerConfig::parse(json).ok()?], image)
            .into_iter()
            .next()
    }

    /// The name of the image's registry for engines and credential helpers.
    pub fn server(image: &Reference) -> String {
        match image.registry() {
            DEFAULT_REGISTRY => format!("https://index.{DEFAULT_REGISTRY}/v1/"),
            other => other.to_owned(),
        }
    }

    /// Parses `username:password` in base64.
    pub(crate) fn decode(encoded: &str) -> Option<Self> {
        let text = String::from_utf8(STANDARD.decode(encoded.trim()).ok()?).ok()?;
        text.split_once(':')
            .map(|(username, password)| Self::new(username, password))
    }

    pub(super) fn new(username: &str, password: &str) -> Self {
        Self {
            username: username.to_owned(),
            password: password.to_owned(),
        }
    }

    pub(super) fn basic(&self) -> String {
        format!(
            "Basic {}",
            STANDARD.encode(format!("{}:{}", self.username, self.password))
        )
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Credentials({})", self.username)
    }
}

impl DockerConfig {
    pub(super) fn parse(json: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(json))
    }

    pub(super) fn helper(&self, image: &Reference) -> Option<&str> {
        Some(self.named_helper(image).unwrap_or(&self.creds_store)).filter(|helper| !helper.is_empty())
    }

    /// The registry's entry in `credHelpers`. An empty one turns `credsStore` off.
    pub(super) fn named_helper(&self, image: &Reference) -> Option<&str> {
        let mut entries = self.cred_helpers.iter();
        entries.find_map(|(server, helper)| (pattern(server) == image.registry()).then_some(helper.as_str()))
    }
}

impl Entry {
    fn credentials(&self) -> Option<Credentials> {
        match (self.identitytoken.as_str(), self.username.as_str()) {
            ("", "") => Credentials::decode(&self.auth),
            ("", username) => Some(Credentials::new(username, &self.password)),
            (token, _) => Some(Credentials::new(IDENTITY_TOKEN, token)),
        }
    }
}

/// `host[/path]` of an entry's key, which may be a URL with an API version.
fn pattern(server: &str) -> String {
    let server = server
        .split_once("://")
        .map_or(server, |(_, rest)| rest)
        .trim_end_matches('/');
    let server = server
        .strip_suffix("/v1")
        .or_else(|| server.strip_suffix("/v2"))
        .unwrap_or(server);
    match server.split_once('.') {
        Some(("index" | "registry-1", rest)) if rest.split('/').next() == Some(DEFAULT_REGISTRY) => {
            rest.to_owned()
        }
        _ => server.to_ascii_lowercase(),
    }
}

/// Hosts match label by label; the pattern's path is a prefix of the image's.
fn matches(pattern: &str, image: &Reference) -> bool {
    let (host, path) = pattern.split_once('/').unwrap_or((pattern, ""));
    let globs = host.split('.');
    let labels = image.registry().split('.');
    let rest = image.path().strip_prefix(path);
    rest.is_some_and(|rest| path.is_empty() || rest.is_empty() || rest.starts_with('/'))
        && globs.clone().count() == labels.clone().count()
        && globs
            .zip(labels)
            .all(|(glob, label)| glob_matches(glob.as_bytes(), label.as_bytes()))
}

/// `*` stands for any characters and `?` for one. Backtracks to the last `*` only, so the time is at most quadratic.
fn glob_matches(glob: &[u8], text: &[u8]) -> bool {
    let mut in_glob = 0;
    let mut in_text = 0;
    let mut retry = None;
    while in_text < text.len() {
        match (glob.get(in_glob), retry) {
            (Some(b'*'), _) => {
                retry = Some((in_glob, in_text + 1));
                in_glob += 1;
            }
            (Some(&wanted), _) if wanted == b'?' || wanted == text[in_text] => {
                (in_glob, in_text) = (in_glob + 1, in_text + 1);
            }
            (_, Some(positions)) => (in_glob, in_text) = positions,
            (_, None) => return false,
        }
    }
    glob[in_glob..].iter().all(|&rest| rest == b'*')
}

#[cfg(test)]
mod tests {
    use super::glob_matches;

    #[test]
    fn globs_match_without_exponential_backtracking() {
        assert!(glob_matches(b"r*i?t*", b"registry") && glob_matches(b"*ry", b"registry"));
        assert!(!glob_matches(b"*r", b"registry"));
        assert!(!glob_matches(
            format!("{}b", "*a".repeat(30)).as_bytes(),
            &[b'a'; 63]
        ));
    }
}
