//! Accounts with ACME servers.

use std::sync::Arc;

use instant_acme::{Error, Key};

use super::{
    AcmeError, Server,
    http::Http,
    signer::{Binding, Signer},
};

/// The problem types for a key without an account.
const UNKNOWN_KEY: [&str; 2] = [
    "urn:ietf:params:acme:error:accountDoesNotExist",
    "urn:ietf:params:acme:error:externalAccountRequired",
];

/// An account that its server has confirmed.
pub struct Account {
    pub(super) client: instant_acme::Account,
    thumbprint: String,
}

/// The credentials for the look-up or registration of an account.
#[derive(Clone, Debug)]
pub struct Login<'a> {
    /// Its key in PEM: ECDSA P-256 or RSA.
    pub key: &'a str,
    /// Its contact; none if empty.
    pub email: &'a str,
    /// True if an existing account may have another contact.
    pub is_email_new: bool,
    /// The binding, or why it cannot be read. Only a registration needs it.
    pub binding: Result<Option<Binding>, String>,
}

impl Account {
    /// Its URL.
    pub fn id(&self) -> &str {
        self.client.id()
    }

    pub(super) fn key_authorization(&self, token: &str) -> String {
        format!("{token}.{}", self.thumbprint)
    }
}

/// Finds the account of a key, or registers one and thereby agrees to the server's terms of service.
///
/// # Errors
/// If the key is of another kind, or the server cannot be reached or refuses.
pub async fn login(server: &Server, login: Login<'_>) -> Result<Account, AcmeError> {
    let failure = |error| server.failure(&error);
    let contact = (!login.email.is_empty()).then(|| format!("mailto:{}", login.email));
    let binding = login.binding.clone().unwrap_or_default();
    let signer = Arc::new(Signer::new(login.key, Vec::from_iter(contact.clone()), binding)?);
    let http = Http::new(server, signer.clone())?;
    let builder = || instant_acme::Account::builder_with_http(Box::new(http.clone()));
    let throwaway = || {
        Key::generate_pkcs8()
            .map(|(key, der)| (key, der.into()))
            .map_err(failure)
    };
    let client = match builder().from_key(throwaway()?, server.directory.clone()).await {
        Ok((client, _)) => {
            if login.is_email_new {
                let updated = client.update_contacts(contact.as_deref().as_slice()).await;
                updated.map_err(failure)?;
            }
            client
        }
        Err(Error::Api(problem)) if UNKNOWN_KEY.contains(&problem.r#type.as_deref().unwrap_or_default()) => {
            login.binding.map_err(AcmeError::Binding)?;
            let created = builder().create_from_key(throwaway()?, server.directory.clone());
            created.await.map_err(failure)?.0
        }
        Err(error) => return Err(failure(error)),
    };
    let thumbprint = signer.thumbprint();
    Ok(Account { client, thumbprint })
}
