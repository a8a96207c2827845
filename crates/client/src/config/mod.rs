//! The client's config file in the format of a kubeconfig. It may be the file that kubectl uses, so unknown fields are
//! preserved.

mod edit;
mod file;
mod issued;

pub use issued::{admin_request, entries};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};

/// Fields of other programs, such as `exec` and `extensions`.
pub type UnknownFields = Map<String, Value>;

/// The whole file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Config {
    /// `v1`.
    #[serde(rename = "apiVersion")]
    pub api_version: String,
    /// `Config`.
    pub kind: String,
    /// Addresses and CAs of clusters.
    #[serde(deserialize_with = "or_default")]
    pub clusters: Vec<NamedCluster>,
    /// Credentials of users.
    #[serde(deserialize_with = "or_default")]
    pub users: Vec<NamedUser>,
    /// Combinations of cluster, user and namespace.
    #[serde(deserialize_with = "or_default")]
    pub contexts: Vec<NamedContext>,
    /// Name of the default context; may be empty.
    pub current_context: String,
    /// Unknown fields.
    #[serde(flatten)]
    pub others: UnknownFields,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            api_version: "v1".to_owned(),
            kind: "Config".to_owned(),
            clusters: Vec::new(),
            users: Vec::new(),
            contexts: Vec::new(),
            current_context: String::new(),
            others: UnknownFields::new(),
        }
    }
}

/// A cluster by name.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct NamedCluster {
    /// Name of the entry.
    pub name: String,
    /// Address and CA.
    #[serde(default)]
    pub cluster: ClusterEntry,
    /// Unknown fields.
    #[serde(flatten)]
    pub others: UnknownFields,
}

/// Address and CA of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct ClusterEntry {
    /// `unix:///PATH`, `http://HOST:PORT` or `https://HOST:PORT`.
    #[serde(default)]
    pub server: String,
    /// Further servers of the cluster, `https://HOST:PORT`, for failover.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_servers: Vec<String>,
    /// The trusted CAs, as PEM in base64.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub certificate_authority_data: String,
    /// Unknown fields.
    #[serde(flatten)]
    pub others: UnknownFields,
}

/// A user by name.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct NamedUser {
    /// Name of the entry.
    pub name: String,
    /// The credentials.
    #[serde(default)]
    pub user: UserEntry,
    /// Unknown fields.
    #[serde(flatten)]
    pub others: UnknownFields,
}

/// Credentials of a user.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct UserEntry {
    /// Bearer token; empty for none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub token: String,
    /// Client certificate, as PEM in base64.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub client_certificate_data: String,
    /// Private key, as PEM in base64.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub client_key_data: String,
    /// Unknown fields.
    #[serde(flatten)]
    pub others: UnknownFields,
}

/// A context by name.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct NamedContext {
    /// Name of the entry, for `--context`.
    pub name: String,
    /// The context.
    #[serde(default)]
    pub context: ContextEntry,
    /// Unknown fields.
    #[serde(flatten)]
    pub others: UnknownFields,
}

/// A cluster, a user and a namespace.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ContextEntry {
    /// Name of a cluster.
    #[serde(default)]
    pub cluster: String,
    /// Name of a user; may be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub user: String,
    /// Default namespace; empty for `default`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// Unknown fields.
    #[serde(flatten)]
    pub others: UnknownFields,
}

/// kubectl writes an empty list as `null`.
fn or_default<'de, T: Deserialize<'de> + Default, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

impl ClusterEntry {
    /// Replaces the server addresses; the first one stays first while it is valid. False if nothing changes.
    ///
    /// The entry of a `skep up` keeps its loopback address, which no server reports, as the last.
    pub fn set_servers(&mut self, mut servers: Vec<String>) -> bool {
        servers.sort_by_key(|server| *server != self.server);
        let mut known = std::iter::once(&self.server).chain(&self.other_servers);
        let loopback = known.find(|server| server.starts_with("https://127.") && !servers.contains(server));
        servers.extend(loopback.filter(|_| self.socket().is_some()).cloned());
        let before = (self.server.clone(), self.other_servers.clone());
        let mut servers = servers.into_iter();
        if let Some(first) = servers.next() {
            self.server = first;
            self.other_servers = servers.collect();
        }
        before != (self.server.clone(), self.other_servers.clone())
    }
}

/// True if these entries can be replaced without a loss: they lead to this machine only, and have no credentials but
/// those that `skep up` writes at every start.
pub fn may_go(cluster: &ClusterEntry, user: &UserEntry) -> bool {
    let is_local = cluster.server.is_empty() || cluster.socket().is_some();
    let is_rewritten = user.client_certificate_data.is_empty()
        || (cluster.server.starts_with("https://") && !user.token.is_empty());
    is_local && is_rewritten && user.others.is_empty()
}

impl Config {
    /// The context of this name.
    pub fn context(&self, name: &str) -> Option<&ContextEntry> {
        self.contexts
            .iter()
            .find(|named| named.name == name)
            .map(|named| &named.context)
    }

    /// The cluster of this name, to change it.
    pub fn cluster_mut(&mut self, name: &str) -> Option<&mut ClusterEntry> {
        let mut clusters = self.clusters.iter_mut();
        clusters
            .find(|named| named.name == name)
            .map(|named| &mut named.cluster)
    }

    /// The cluster of this name.
    pub fn cluster(&self, name: &str) -> Option<&ClusterEntry> {
        self.clusters
            .iter()
            .find(|named| named.name == name)
            .map(|named| &named.cluster)
    }

    /// Replaces the entry of a cluster.
    pub fn replace_cluster(&mut self, name: &str, entry: ClusterEntry) {
        if let Some(cluster) = self.cluster_mut(name) {
            *cluster = entry;
        }
    }

    /// Replaces the entry of a user.
    pub fn replace_user(&mut self, name: &str, entry: UserEntry) {
        let mut users = self.users.iter_mut();
        if let Some(named) = users.find(|named| named.name == name) {
            named.user = entry;
        }
    }

    /// The user of this name.
    pub fn user(&self, name: &str) -> Option<&UserEntry> {
        self.users
            .iter()
            .find(|named| named.name == name)
            .map(|named| &named.user)
    }

    /// An available name for the entries of a cluster: `base`, or `base-2` and so on if that is taken. `may_replace`
    /// decides whether existing entries can be replaced.
    pub fn name_for(&self, base: &str, may_replace: impl Fn(&ClusterEntry, &UserEntry) -> bool) -> String {
        let free = |name: &String| {
            let cluster = self.cluster(name);
            let user = self.user(name);
            let known = cluster.is_some() || user.is_some() || self.context(name).is_some();
            !known
                || may_replace(
                    cluster.unwrap_or(&ClusterEntry::default()),
                    user.unwrap_or(&UserEntry::default()),
                )
        };
        let numbered = (2..).map(|number| format!("{base}-{number}"));
        std::iter::once(base.to_owned())
            .chain(numbered)
            .find(free)
            .expect("a file has an end, and numbers have none")
    }

    /// As [`Self::set_entries`], for an address and a token.
    pub fn set_cluster(&mut self, name: &str, server: &str, token: &str) {
        let cluster = ClusterEntry {
            server: server.to_owned(),
            ..ClusterEntry::default()
        };
        let user = UserEntry {
            token: token.to_owned(),
            ..UserEntry::default()
        };
        self.set_entries(name, cluster, user);
    }

    /// Adds or replaces cluster, user and context of this name; unknown fields are preserved. The context becomes the current
    /// one if there is none.
    pub fn set_entries(&mut self, name: &str, cluster: ClusterEntry, user: UserEntry) {
        match self.clusters.iter_mut().find(|named| named.name == name) {
            Some(named) => {
                let others = std::mem::take(&mut named.cluster.others);
                named.cluster = ClusterEntry {
                    others,
                    ..cluster.clone()
                };
                named.cluster.set_socket(
                    cluster
                        .socket()
                        .filter(|_| cluster.server.starts_with("https://")),
                );
            }
            None => self.clusters.push(NamedCluster {
                name: name.to_owned(),
                cluster,
                others: UnknownFields::new(),
            }),
        }
        match self.users.iter_mut().find(|named| named.name == name) {
            Some(named) => {
                let others = std::mem::take(&mut named.user.others);
                named.user = UserEntry { others, ..user };
            }
            None => self.users.push(NamedUser {
                name: name.to_owned(),
                user,
                others: UnknownFields::new(),
            }),
        }
        let context = self.context_mut(name);
        (context.cluster, context.user) = (name.to_owned(), name.to_owned());
        if self.current_context.is_empty() {
            name.clone_into(&mut self.current_context);
        }
    }

    /// The context of this name, created if it does not exist.
    pub fn context_mut(&mut self, name: &str) -> &mut ContextEntry {
        let index = self
            .contexts
            .iter()
            .position(|named| named.name == name)
            .unwrap_or_else(|| {
                self.contexts.push(NamedContext {
                    name: name.to_owned(),
                    context: ContextEntry::default(),
                    others: UnknownFields::new(),
                });
                self.contexts.len() - 1
            });
        &mut self.contexts[index].context
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn local() -> Config {
        let mut config = Config::default();
        config.set_cluster("local", "unix:///run/skep.sock", "s3cret");
        config
    }

    #[test]
    fn the_server_that_is_used_stays_first_while_it_is_there() {
        let mut cluster = ClusterEntry {
            server: "https://b".into(),
            ..ClusterEntry::default()
        };
        assert!(cluster.set_servers(vec!["https://a".into(), "https://b".into()]));
        assert_eq!(
            (cluster.server.as_str(), cluster.other_servers.len()),
            ("https://b", 1)
        );
        assert!(!cluster.set_servers(vec!["https://a".into(), "https://b".into()]));
        assert!(cluster.set_servers(vec!["https://a".into()]));
        assert_eq!(
            (cluster.server.as_str(), cluster.other_servers.len()),
            ("https://a", 0)
        );
    }

    #[test]
    fn a_config_reads_like_a_kubeconfig() {
        expect![[r#"
            apiVersion: v1
            clusters:
            - cluster:
                server: unix:///run/skep.sock
              name: local
            contexts:
            - context:
                cluster: local
                user: local
              name: local
            current-context: local
            kind: Config
            users:
            - name: local
              user:
                token: s3cret
        "#]]
        .assert_eq(&skep_api::yaml::to_string(
            &serde_json::to_value(local()).unwrap(),
        ));
    }

    #[test]
    fn a_cluster_set_again_is_replaced_and_keeps_its_namespace() {
        let mut config = local();
        config.context_mut("local").namespace = "shop".into();
        config.set_cluster("other", "http://127.0.0.1:7443", "");
        config.set_cluster("local", "unix:///run/new.sock", "new");
        assert_eq!(config.clusters.len(), 2);
        assert_eq!(config.users.len(), 2);
        assert_eq!(config.current_context, "local");
        assert_eq!(config.cluster("local").unwrap().server, "unix:///run/new.sock");
        assert_eq!(config.context("local").unwrap().namespace, "shop");
    }
}
