//! [`Reads`]: the requests to stores during one sync of an ExternalSecret.

use std::{collections::BTreeMap, sync::Arc};

use skep_api::{Kind, ObjectKey};
use skep_state::State;
use tokio::time::{Instant, timeout_at};

use super::{
    referenced,
    store::{Provider, Store, encoded_path},
};
use crate::{
    Sources, Transport,
    aws::Aws,
    sources::{READ_BYTES_MAX, TIMEOUT},
    vault::Vault,
};

/// One version of a secret in a store.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Location<'a> {
    pub store: (Kind, &'a str),
    pub key: &'a str,
    pub version: &'a str,
}

pub(super) struct Reads<'a> {
    sources: &'a Sources,
    state: &'a State,
    namespace: &'a str,
    deadline: Instant,
    clients: BTreeMap<(Kind, &'a str), Client>,
    /// Each secret is read once, so that its properties are of one version.
    contents: BTreeMap<Location<'a>, Vec<u8>>,
}

enum Client {
    Vault {
        vault: Arc<Vault>,
        mount: String,
        is_versioned: bool,
    },
    Aws {
        aws: Aws,
        prefix: String,
    },
}

impl<'a> Reads<'a> {
    pub(super) fn new(sources: &'a Sources, state: &'a State, namespace: &'a str) -> Self {
        Self {
            sources,
            state,
            namespace,
            deadline: Instant::now() + TIMEOUT,
            clients: BTreeMap::new(),
            contents: BTreeMap::new(),
        }
    }

    pub(super) async fn content(&mut self, location: Location<'a>) -> Result<&[u8], String> {
        if !self.contents.contains_key(&location) {
            let read = timeout_at(self.deadline, self.read(location)).await;
            self.contents.insert(
                location,
                read.map_err(|_| format!("no answer within {TIMEOUT:?}"))??,
            );
        }
        check_size(self.contents.values())?;
        Ok(&self.contents[&location])
    }

    async fn read(&mut self, location: Location<'a>) -> Result<Vec<u8>, String> {
        let (kind, name) = location.store;
        let client = match self.clients.remove(&location.store) {
            Some(client) => client,
            None => self
                .connect(kind, name)
                .await
                .map_err(|problem| format!("{kind} {name}: {problem}"))?,
        };
        let content = client
            .read(&*self.sources.http, location.key, location.version)
            .await;
        self.clients.insert(location.store, client);
        content
    }

    async fn connect(&self, kind: Kind, name: &str) -> Result<Client, String> {
        let key = ObjectKey::new(if kind.namespaced() { self.namespace } else { "" }, name);
        let object = referenced(self.state, kind, &key)?;
        let store = Store::read(self.state, object, self.namespace)?;
        if !store.serves {
            return Err("spec.conditions: do not include this namespace".to_owned());
        }
        store.missing.map_or(Ok(()), Err)?;
        Ok(match store.provider {
            Provider::Vault {
                settings,
                mount,
                is_versioned,
            } => {
                let namespace = if store.is_per_namespace {
                    self.namespace
                } else {
                    ""
                };
                let vault = self
                    .sources
                    .vault(self.state, &object.metadata.uid, namespace, settings);
                Client::Vault {
                    vault,
                    mount,
                    is_versioned,
                }
            }
            Provider::Aws {
                client,
                prefix,
                role,
                external_id,
            } => Client::Aws {
                aws: match role {
                    "" => client,
                    role => client.assume_role(&*self.sources.http, role, external_id).await?,
                },
                prefix: prefix.to_owned(),
            },
        })
    }
}

impl Client {
    async fn read(&self, http: &dyn Transport, key: &str, version: &str) -> Result<Vec<u8>, String> {
        match self {
            Self::Aws { aws, prefix } => aws.read(http, &format!("{prefix}{key}"), version).await,
            Self::Vault {
                vault,
                mount,
                is_versioned: true,
            } => {
                let key = encoded_path(key)?;
                let (mount, path) = split_mount(mount, &key)
                    .ok_or("must begin with the engine's path, as the store has no `path`")?;
                let number = (!version.is_empty()).then(|| version.parse::<i64>()).transpose();
                vault
                    .read(
                        http,
                        mount,
                        path,
                        number.map_err(|_| "a version in Vault is a number")?,
                    )
                    .await
            }
            Self::Vault { .. } if !version.is_empty() => {
                Err("an engine of version v1 has no versions: remove `version`".to_owned())
            }
            Self::Vault { vault, mount, .. } => {
                let key = encoded_path(key)?;
                vault
                    .read_unversioned(http, mount, below(mount, &key).unwrap_or(&key))
                    .await
            }
        }
    }
}

pub(super) fn check_size<'a>(values: impl Iterator<Item = &'a Vec<u8>>) -> Result<(), String> {
    if values.map(Vec::len).sum::<usize>() > READ_BYTES_MAX {
        return Err(format!(
            "the secrets have more than {READ_BYTES_MAX} bytes in total"
        ));
    }
    Ok(())
}

/// The engine and the path in it. A key may begin with the engine's path, and with `data` after that.
fn split_mount<'a>(mount: &'a str, key: &'a str) -> Option<(&'a str, &'a str)> {
    if mount.is_empty() {
        return key.split_once("/data/").or_else(|| key.split_once('/'));
    }
    Some((
        mount,
        below(mount, key).map_or(key, |rest| below("data", rest).unwrap_or(rest)),
    ))
}

fn below<'a>(directory: &str, path: &'a str) -> Option<&'a str> {
    path.strip_prefix(directory)?.strip_prefix('/')
}
