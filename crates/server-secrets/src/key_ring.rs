//! [`KeyRing`]: the cluster's sealing keys, stored in one Secret as `ID.pem`, with the id to seal with under `current`.

use std::collections::{BTreeMap, btree_map::Entry};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use skep_api::{ObjectKey, Resource, SEALING_KEYS_NAME, SEALING_KEYS_TYPE, SealedSecret, Secret};
use skep_state::{Change, State};

use crate::{Data, PrivateKey, PublicKey, SealingError};

const CURRENT: &str = "current";
const PEM_BEGIN: &str = "-----BEGIN ";

/// As many fit into a Secret with room to spare.
const KEYS_MAX: usize = 256;

/// All sealing keys of a cluster. Methods that parse or use keys block for milliseconds each.
pub struct KeyRing(Secret);

impl KeyRing {
    /// The stored keys; none before the first one is needed.
    pub fn of(state: &State) -> Self {
        let key = Self::key();
        let stored = state
            .get::<Secret>(&key)
            .filter(|secret| secret.r#type == SEALING_KEYS_TYPE);
        Self(stored.cloned().unwrap_or_else(|| {
            let mut secret = Secret::default();
            (secret.metadata.namespace, secret.metadata.name) = (key.namespace, key.name);
            SEALING_KEYS_TYPE.clone_into(&mut secret.r#type);
            secret
        }))
    }

    /// The key to seal with.
    pub fn current(&self) -> Option<PublicKey> {
        Some(self.private(&self.text(CURRENT)?)?.public())
    }

    /// Adds a key, and makes it the current one.
    ///
    /// # Errors
    /// If the ring is full.
    pub fn rotate(&mut self, key: &PrivateKey) -> Result<(), SealingError> {
        self.0
            .data
            .insert(CURRENT.to_owned(), STANDARD.encode(key.public().id()));
        self.insert(key)
    }

    /// All keys in PEM, the current one last.
    pub fn export(&self) -> String {
        let current = self.text(CURRENT).unwrap_or_default();
        let mut names: Vec<_> = self.0.data.keys().filter(|name| *name != CURRENT).collect();
        names.sort_by_key(|name| name.starts_with(&current));
        names.into_iter().filter_map(|name| self.text(name)).collect()
    }

    /// Adds the keys of an [export](Self::export), or those of Sealed Secrets. The current key stays, if there is one.
    ///
    /// # Errors
    /// If a key is invalid, or the ring is full.
    pub fn import(&mut self, pem: &str) -> Result<(), SealingError> {
        let blocks = pem.split(PEM_BEGIN).skip(1);
        let blocks = Vec::from_iter(blocks.filter(|block| !block.starts_with("CERTIFICATE")));
        match blocks.len() {
            0 => return Err(SealingError::PrivateKey),
            1..=KEYS_MAX => {}
            _ => return Err(SealingError::TooManyKeys(KEYS_MAX)),
        }
        blocks
            .into_iter()
            .rev()
            .try_for_each(|block| self.insert(&PrivateKey::from_pem(&format!("{PEM_BEGIN}{block}"))?))
    }

    /// Decrypts all values of a SealedSecret.
    ///
    /// # Errors
    /// Names the first value that does not open.
    pub fn open(&self, sealed: &SealedSecret) -> Result<Data, SealingError> {
        let mut parsed = BTreeMap::new();
        let mut data = Data::new();
        for (key, text) in &sealed.spec.encrypted_data {
            let damaged = || SealingError::Damaged(key.clone());
            let (id, body) = text.split_once(':').ok_or_else(damaged)?;
            let private = match parsed.entry(id) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(
                    self.private(id)
                        .ok_or_else(|| SealingError::UnknownKey(key.clone()))?,
                ),
            };
            data.insert(
                key.clone(),
                private.open(&sealed.key(), key, body).ok_or_else(damaged)?,
            );
        }
        Ok(data)
    }

    /// The write that stores the ring; refused if the stored one has changed since [`KeyRing::of`].
    pub fn into_change(self) -> Change {
        if self.0.metadata.uid.is_empty() {
            Change::create(self.0)
        } else {
            Change::update(self.0)
        }
    }

    pub(crate) fn key() -> ObjectKey {
        ObjectKey::new("kube-system", SEALING_KEYS_NAME)
    }

    /// The first key that can seal becomes the current one.
    fn insert(&mut self, key: &PrivateKey) -> Result<(), SealingError> {
        let id = key.public().id();
        let data = &mut self.0.data;
        data.insert(format!("{id}.pem"), STANDARD.encode(key.to_pem()));
        if key.can_seal() {
            data.entry(CURRENT.to_owned())
                .or_insert_with(|| STANDARD.encode(id));
        }
        if data.len() - 1 > KEYS_MAX {
            return Err(SealingError::TooManyKeys(KEYS_MAX));
        }
        Ok(())
    }

    pub(crate) fn all(&self) -> Vec<PrivateKey> {
        self.0
            .data
            .keys()
            .filter_map(|name| self.private(name.strip_suffix(".pem")?))
            .collect()
    }

    fn private(&self, id: &str) -> Option<PrivateKey> {
        PrivateKey::from_pem(&self.text(&format!("{id}.pem"))?).ok()
    }

    fn text(&self, name: &str) -> Option<String> {
        self.0.text(name)
    }
}
