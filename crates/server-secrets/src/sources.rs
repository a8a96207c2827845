//! [`Sources`]: reads the values of an ExternalSecret, all of them or none.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_access::is_cluster_key;
use skep_api::{ExternalSecret, ObjectKey, Secret, SecretSource, VaultSource, validate::CONFIG_BYTES_MAX};
use skep_state::State;
use skep_sys::Locked;
use tokio::{
    task::spawn_blocking,
    time::{Instant, timeout_at},
};

use crate::{Data, Transport, content, directory, program, vault::Vault};

/// For all reads of one ExternalSecret.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The most bytes that are read for one ExternalSecret.
const READ_BYTES_MAX: usize = 8 * CONFIG_BYTES_MAX;

/// The directories and programs of this machine that its administrator has opened to SecretSources.
#[derive(Clone, Debug, Default)]
pub struct LocalSources {
    /// Absolute paths; their subdirectories are included.
    pub directories: Vec<PathBuf>,
    /// Absolute paths.
    pub programs: Vec<PathBuf>,
}

/// Reads from SecretSources, and keeps their logins.
pub struct Sources {
    local: LocalSources,
    http: Box<dyn Transport>,
    /// By the source's uid.
    vaults: Mutex<BTreeMap<String, Arc<Vault>>>,
}

/// Why the values of an ExternalSecret are not available.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// There is no source of this name.
    #[error("spec.source: there is no SecretSource {0}; `skep get secretsources` lists them")]
    Missing(String),
    /// The source of this name does not serve the namespace.
    #[error("spec.source: SecretSource {0} does not list this namespace in spec.namespaces")]
    NotServed(String),
    /// The reads exceed their limit.
    #[error("spec.data: the secrets have more than {READ_BYTES_MAX} bytes in total")]
    TooLarge,
    /// An entry cannot be read.
    #[error("spec.data[{index}]: {path}: {problem}")]
    Entry {
        /// The position in `spec.data`.
        index: usize,
        /// With the source's prefix.
        path: String,
        /// For people.
        problem: String,
    },
}

impl Sources {
    /// Sources without any login.
    pub fn new(local: LocalSources, http: Box<dyn Transport>) -> Self {
        Self {
            local,
            http,
            vaults: Mutex::default(),
        }
    }

    /// The current values. Each path is read once, so that its properties are of one version.
    ///
    /// # Errors
    /// If any value is not available.
    pub async fn fetch(&self, state: &State, external: &ExternalSecret) -> Result<Data, SourceError> {
        let source = source_of(state, external)?;
        let deadline = Instant::now() + TIMEOUT;
        let mut contents = BTreeMap::<_, Vec<u8>>::new();
        let mut data = Data::new();
        for (index, entry) in external.spec.data.iter().enumerate() {
            let path = source.spec.full_path(&external.metadata.namespace, &entry.path);
            let failed = |problem| SourceError::Entry {
                index,
                path: path.clone(),
                problem,
            };
            let id = (&entry.path, entry.version);
            let content = match contents.remove(&id) {
                Some(content) => content,
                None => timeout_at(deadline, self.read(state, source, &path, entry.version))
                    .await
                    .unwrap_or_else(|_| Err(format!("no answer within {TIMEOUT:?}")))
                    .map_err(failed)?,
            };
            data.extend(content::select(&content, entry).map_err(failed)?);
            contents.insert(id, content);
            if contents
                .values()
                .chain(data.values())
                .map(Vec::len)
                .sum::<usize>()
                > READ_BYTES_MAX
            {
                return Err(SourceError::TooLarge);
            }
        }
        Ok(data)
    }

    async fn read(
        &self,
        state: &State,
        source: &SecretSource,
        path: &str,
        version: Option<i64>,
    ) -> Result<Vec<u8>, String> {
        let spec = &source.spec;
        if let Some(vault) = &spec.vault {
            return self
                .vault(state, source, vault)?
                .read(&*self.http, path, version)
                .await;
        }
        if version.is_some() {
            return Err("only Vault has versions: remove `version`".to_owned());
        }
        let content = if spec.program.is_empty() {
            let allowed = self.local.directories.clone();
            let dir = PathBuf::from(&spec.directory);
            let path = path.to_owned();
            let read = spawn_blocking(move || directory::read(&allowed, &dir, &path));
            read.await.unwrap_or_else(|error| Err(error.into()))
        } else {
            program::read(&self.local.programs, spec.program.as_ref(), path).await
        };
        content.map_err(|error| error.to_string())
    }

    /// A changed source gets a new client, so that a token only goes to the server that issued it.
    fn vault(&self, state: &State, source: &SecretSource, spec: &VaultSource) -> Result<Arc<Vault>, String> {
        let credential = credential(state, source)?;
        let mut vaults = self.vaults.locked();
        let known = vaults.get(&source.metadata.uid);
        if let Some(vault) = known.filter(|vault| vault.source == *spec && vault.credential == credential) {
            return Ok(vault.clone());
        }
        let vault = Arc::new(Vault {
            source: spec.clone(),
            credential,
            session: None.into(),
        });
        vaults.retain(|uid, _| state.by_uid(uid).is_some());
        vaults.insert(source.metadata.uid.clone(), vault.clone());
        Ok(vault)
    }
}

fn source_of<'a>(state: &'a State, external: &ExternalSecret) -> Result<&'a SecretSource, SourceError> {
    let name = &external.spec.source;
    match state.get::<SecretSource>(&ObjectKey::cluster(name)) {
        Some(source) if source.spec.serves(&external.metadata.namespace) => Ok(source),
        Some(_) => Err(SourceError::NotServed(name.clone())),
        None => Err(SourceError::Missing(name.clone())),
    }
}

fn credential(state: &State, source: &SecretSource) -> Result<String, String> {
    let reference = source.spec.credential().ok_or("the source names no credential")?;
    let secret = state
        .get::<Secret>(&reference.secret())
        .filter(|secret| !is_cluster_key(secret));
    let bytes = secret.and_then(|secret| secret.bytes(&reference.key));
    let text = String::from_utf8(bytes.unwrap_or_default()).unwrap_or_default();
    match text.trim_start_matches('\u{feff}').trim() {
        "" => Err(format!(
            "the source's credential is missing: put it under the key {:?} of Secret {}",
            reference.key,
            reference.secret()
        )),
        text => Ok(text.to_owned()),
    }
}
