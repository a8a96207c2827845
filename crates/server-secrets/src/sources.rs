//! [`Sources`]: reads the values of an ExternalSecret, all of them or none.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_access::is_cluster_key;
use skep_api::{
    AwsSource, CredentialReference, ExternalSecret, ObjectKey, Secret, SecretSource,
    validate::CONFIG_BYTES_MAX,
};
use skep_state::State;
use skep_sys::Locked;
use tokio::{
    task::spawn_blocking,
    time::{Instant, timeout_at},
};

use crate::{
    Data, Transport,
    aws::Aws,
    content, directory, program,
    vault::{Vault, VaultSettings},
};

/// For all reads of one ExternalSecret.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

/// The most bytes that are read for one ExternalSecret.
pub(crate) const READ_BYTES_MAX: usize = 8 * CONFIG_BYTES_MAX;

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
    pub(crate) http: Box<dyn Transport>,
    /// By the source's uid, and the namespace of its credentials.
    vaults: Mutex<BTreeMap<(String, String), Arc<Vault>>>,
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
            let reference = spec.credential().ok_or("the source names no credential")?;
            let settings = VaultSettings::of_source(vault, credential(state, reference)?);
            let client = self.vault(state, &source.metadata.uid, "", settings);
            return client.read(&*self.http, &vault.mount, path, version).await;
        }
        if version.is_some() {
            return Err("only Vault has versions: remove `version`".to_owned());
        }
        if let Some(aws) = &spec.aws {
            return aws_client(state, aws)?.read(&*self.http, path, "").await;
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
    /// `namespace` is empty unless each namespace has credentials of its own.
    pub(crate) fn vault(
        &self,
        state: &State,
        uid: &str,
        namespace: &str,
        settings: VaultSettings,
    ) -> Arc<Vault> {
        let key = (uid.to_owned(), namespace.to_owned());
        let mut vaults = self.vaults.locked();
        if let Some(vault) = vaults.get(&key).filter(|vault| vault.settings == settings) {
            return vault.clone();
        }
        let vault = Arc::new(Vault {
            settings,
            session: None.into(),
        });
        vaults.retain(|(uid, _), _| state.by_uid(uid).is_some());
        vaults.insert(key, vault.clone());
        vault
    }
}

fn aws_client(state: &State, source: &AwsSource) -> Result<Aws, String> {
    let token = source.session_token_secret_ref.as_ref();
    Ok(Aws {
        region: source.region.clone(),
        endpoint: source.endpoint.clone(),
        access_key_id: credential(state, &source.access_key_id_secret_ref)?,
        secret_access_key: credential(state, &source.secret_access_key_secret_ref)?,
        session_token: token.map(|token| credential(state, token)).transpose()?,
    })
}

fn source_of<'a>(state: &'a State, external: &ExternalSecret) -> Result<&'a SecretSource, SourceError> {
    let name = &external.spec.source;
    match state.get::<SecretSource>(&ObjectKey::cluster(name)) {
        Some(source) if source.spec.serves(&external.metadata.namespace) => Ok(source),
        Some(_) => Err(SourceError::NotServed(name.clone())),
        None => Err(SourceError::Missing(name.clone())),
    }
}

pub(crate) fn credential(state: &State, reference: &CredentialReference) -> Result<String, String> {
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
