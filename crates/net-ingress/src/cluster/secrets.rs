//! The secrets of certificates, passwords and authorities, parsed on first use.

use std::{cell::OnceCell, collections::HashMap, sync::Arc};

use rustls::sign::CertifiedKey;
use skep_api::{ObjectKey, Secret};

use crate::{certificates, client_certificates::Authorities, passwords::Passwords};

type Read<T> = Result<Arc<T>, String>;

/// All secrets, by name.
#[derive(Default)]
pub(super) struct Secrets(HashMap<ObjectKey, Entry>);

struct Entry {
    secret: Secret,
    certificate: OnceCell<Read<CertifiedKey>>,
    authorities: OnceCell<Read<Authorities>>,
    /// As a file, and as a map.
    passwords: [OnceCell<Read<Passwords>>; 2],
}

impl Secrets {
    pub(super) fn put(&mut self, secret: Secret) {
        let entry = Entry {
            secret,
            certificate: OnceCell::new(),
            authorities: OnceCell::new(),
            passwords: Default::default(),
        };
        self.0.insert(entry.secret.metadata.key(), entry);
    }

    pub(super) fn remove(&mut self, key: &ObjectKey) {
        self.0.remove(key);
    }

    /// The certificate of a secret.
    ///
    /// # Errors
    /// The Secret is missing or has no usable certificate.
    pub(super) fn certificate(&self, key: &ObjectKey) -> Read<CertifiedKey> {
        let entry = self
            .0
            .get(key)
            .filter(|entry| entry.secret.data.contains_key("tls.crt"));
        let entry = entry.ok_or_else(|| format!("secret {key} of type kubernetes.io/tls does not exist"))?;
        let read = entry
            .certificate
            .get_or_init(|| certificates::read(&entry.secret));
        read.clone().map_err(|error| format!("secret {key}: {error}"))
    }

    /// The authorities in a secret.
    ///
    /// # Errors
    /// The Secret is missing or has no usable authorities.
    pub(super) fn authorities(&self, key: &ObjectKey) -> Read<Authorities> {
        let entry = self
            .0
            .get(key)
            .ok_or_else(|| format!("secret {key} does not exist, or has no `ca.crt`"))?;
        let read = entry
            .authorities
            .get_or_init(|| Authorities::read(&entry.secret).map(Arc::new));
        read.clone().map_err(|error| format!("secret {key}: {error}"))
    }

    /// The users in a secret.
    ///
    /// # Errors
    /// The Secret is missing or has no usable passwords.
    pub(super) fn passwords(&self, key: &ObjectKey, is_map: bool) -> Read<Passwords> {
        let missing = || {
            format!(
                "secret {key} does not exist, or has no passwords: put the output of `htpasswd -nB USER` under its key `auth`"
            )
        };
        let entry = self.0.get(key).ok_or_else(missing)?;
        let read = entry.passwords[usize::from(is_map)]
            .get_or_init(|| Passwords::read(&entry.secret, is_map).map(Arc::new));
        read.clone().map_err(|error| format!("secret {key}: {error}"))
    }
}
