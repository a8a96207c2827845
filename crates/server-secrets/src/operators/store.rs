//! [`Store`]: reads a SecretStore or a ClusterSecretStore, with the credentials that it has for one namespace.

use std::cell::{Cell, OnceCell};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::Uri;
use serde::Deserialize as _;
use skep_api::{
    ConfigMap, CredentialReference, CustomObject, Kind, LabelSelector, ObjectKey, ObjectMeta,
    marks::UNREVIEWED, names, secret_operators::AWS_ENDPOINT,
};
use skep_state::State;

use super::field::Field;
use crate::{
    aws::Aws,
    sources::credential,
    vault::{Login, VaultSettings},
};

pub(super) struct Store<'a> {
    pub provider: Provider<'a>,
    /// False if `spec.conditions` leave the namespace out.
    pub serves: bool,
    /// True if a credential is from the namespace of the ExternalSecret.
    pub is_per_namespace: bool,
    /// The first credential that does not exist. The provider is of no use then.
    pub missing: Option<String>,
}

pub(super) enum Provider<'a> {
    Vault {
        settings: VaultSettings,
        mount: String,
        is_versioned: bool,
    },
    Aws {
        client: Aws,
        prefix: &'a str,
        role: &'a str,
        external_id: &'a str,
    },
}

struct Reader<'a> {
    state: &'a State,
    store: &'a ObjectMeta,
    /// Empty while a ClusterSecretStore is checked by itself.
    namespace: &'a str,
    is_per_namespace: Cell<bool>,
    missing: OnceCell<String>,
}

impl<'a> Store<'a> {
    pub(super) fn read(
        state: &'a State,
        store: &'a CustomObject,
        namespace: &'a str,
    ) -> Result<Self, String> {
        if store.metadata.annotations.contains_key(UNREVIEWED) {
            return Err(format!(
                "it was written for the real operator, and the servers would now connect to its provider: an administrator allows that by removing its annotation {UNREVIEWED}"
            ));
        }
        let spec = Field::spec(store).only("provider conditions refreshInterval retrySettings")?;
        let reader = Reader {
            state,
            store: &store.metadata,
            namespace,
            is_per_namespace: Cell::new(false),
            missing: OnceCell::new(),
        };
        let provider = spec.get("provider").only("vault aws")?;
        let conditions = spec.get("conditions").each(|condition| reader.meets(condition))?;
        Ok(Self {
            provider: match provider.entries()?.as_slice() {
                [("vault", vault)] => reader.vault(vault.clone())?,
                [("aws", aws)] => reader.aws(aws.clone())?,
                _ => return Err(provider.error("needs exactly one of vault and aws")),
            },
            serves: store.kind.namespaced() || conditions.is_empty() || conditions.contains(&true),
            is_per_namespace: reader.is_per_namespace.get(),
            missing: reader.missing.into_inner(),
        })
    }
}

impl<'a> Reader<'a> {
    fn meets(&self, condition: Field<'_>) -> Result<bool, String> {
        let condition = condition.only("namespaces namespaceSelector namespaceRegexes")?;
        let names = condition.get("namespaces").each(|name| name.text())?;
        let patterns = condition
            .get("namespaceRegexes")
            .each(|pattern| pattern.regex())?;
        let field = condition
            .get("namespaceSelector")
            .only("matchLabels matchExpressions")?;
        let selector =
            Option::<LabelSelector>::deserialize(field.value).map_err(|error| field.error(error))?;
        let namespace = self
            .state
            .object(Kind::Namespace, &ObjectKey::cluster(self.namespace));
        Ok(names.contains(&self.namespace)
            || patterns.iter().any(|pattern| pattern.is_match(self.namespace))
            || selector
                .zip(namespace)
                .is_some_and(|(selector, namespace)| selector.matches(&namespace.meta().labels)))
    }

    fn vault(&self, vault: Field<'a>) -> Result<Provider<'a>, String> {
        let vault = vault.only("server path version namespace caBundle caProvider auth")?;
        let server = vault.get("server");
        parse_url(server.required()?).ok_or_else(|| {
            server.error("must be a URL without user and query, such as https://vault.internal:8200")
        })?;
        let is_versioned = vault.get("version").choice(&["v2", "v1"])? == "v2";
        let mount = mount_path(&vault.get("path"))?;
        if mount.is_empty() && !is_versioned {
            // A key could name any of Vault's endpoints, such as the one that returns the store's token.
            return Err(vault
                .get("path")
                .error("is missing; an engine of version v1 has to be named"));
        }
        let settings = VaultSettings {
            server: server.text()?.to_owned(),
            namespace: vault.get("namespace").text()?.to_owned(),
            ca_bundle: self.ca_bundle(&vault)?,
            login: self.login(&vault.get("auth").only("tokenSecretRef appRole kubernetes")?)?,
        };
        Ok(Provider::Vault {
            settings,
            mount,
            is_versioned,
        })
    }

    fn login(&self, auth: &Field<'_>) -> Result<Login, String> {
        match auth.entries()?.as_slice() {
            [("tokenSecretRef", token)] => self.secret(token).map(Login::Token),
            [("appRole", role)] => self.app_role(&role.clone().only("path roleId roleRef secretRef")?),
            [("kubernetes", method)] => {
                self.kubernetes(&method.clone().only("mountPath role serviceAccountRef")?)
            }
            _ => Err(auth.error("needs exactly one of tokenSecretRef, appRole and kubernetes")),
        }
    }

    fn app_role(&self, role: &Field<'_>) -> Result<Login, String> {
        Ok(Login::AppRole {
            mount: mount_path(&role.get("path"))?,
            role_id: match role.get("roleId").text()? {
                "" => self.secret(&role.get("roleRef"))?,
                id => id.to_owned(),
            },
            secret_id: self.secret(&role.get("secretRef"))?,
        })
    }

    fn kubernetes(&self, method: &Field<'_>) -> Result<Login, String> {
        let account = method.get("serviceAccountRef").only("name namespace audiences")?;
        Ok(Login::Kubernetes {
            mount: mount_path(&method.get("mountPath"))?,
            role: method.get("role").required()?.to_owned(),
            account: self.key(&account)?,
            audiences: account
                .get("audiences")
                .each(|one| one.required().map(str::to_owned))?,
        })
    }

    fn ca_bundle(&self, vault: &Field<'_>) -> Result<Vec<u8>, String> {
        let bundle = vault.get("caBundle");
        let provider = vault.get("caProvider");
        if bundle.is_set() || !provider.is_set() {
            let text = String::from_iter(bundle.text()?.split_whitespace());
            return STANDARD
                .decode(text)
                .map_err(|_| bundle.error("is not base64: write what `base64 -w0 ca.crt` prints"));
        }
        if provider.get("type").choice(&["Secret", "ConfigMap"])? == "Secret" {
            return self.secret(&provider).map(Vec::from);
        }
        let name = self.key(&provider)?;
        let text = config_text(self.state, &name, provider.get("key").required()?);
        Ok(self.found(&provider, &name, text.map(str::to_owned)).into())
    }

    fn aws(&self, aws: Field<'a>) -> Result<Provider<'a>, String> {
        let aws = aws.only("service region auth role externalID prefix sessionTagsPolicy secretsManager")?;
        aws.get("service").choice(&["SecretsManager"])?;
        aws.get("sessionTagsPolicy").choice(&["None"])?;
        let region = aws.get("region").required()?;
        if names::dns_label(region).is_some() {
            return Err(aws.get("region").error("must be a region such as eu-central-1"));
        }
        let keys = aws
            .get("auth")
            .only("secretRef")?
            .get("secretRef")
            .only("accessKeyIDSecretRef secretAccessKeySecretRef sessionTokenSecretRef")?;
        if !keys.is_set() {
            return Err(keys.error("is missing; skep never uses the credentials of a server's machine"));
        }
        let token = keys.get("sessionTokenSecretRef");
        Ok(Provider::Aws {
            client: Aws {
                region: region.to_owned(),
                endpoint: self.aws_endpoint()?,
                access_key_id: self.secret(&keys.get("accessKeyIDSecretRef"))?,
                secret_access_key: self.secret(&keys.get("secretAccessKeySecretRef"))?,
                session_token: token.is_set().then(|| self.secret(&token)).transpose()?,
            },
            prefix: aws.get("prefix").text()?,
            role: aws.get("role").text()?,
            external_id: aws.get("externalID").text()?,
        })
    }

    fn aws_endpoint(&self) -> Result<String, String> {
        match self.store.annotations.get(AWS_ENDPOINT) {
            Some(url) if parse_url(url).is_none_or(|url| url.path() != "/") => Err(format!(
                "metadata.annotations[{AWS_ENDPOINT}]: must be a URL without user, path and query"
            )),
            url => Ok(url.cloned().unwrap_or_default()),
        }
    }

    fn secret(&self, reference: &Field<'_>) -> Result<String, String> {
        let ObjectKey { namespace, name } = self.key(reference)?;
        let value = CredentialReference {
            namespace,
            name,
            key: reference.get("key").required()?.to_owned(),
        };
        Ok(self.found(reference, &value.secret(), credential(self.state, &value)))
    }

    /// A missing object does not make the store invalid: manifests are applied in any order.
    fn found(&self, reference: &Field<'_>, key: &ObjectKey, value: Result<String, String>) -> String {
        if let Err(problem) = &value
            && !key.namespace.is_empty()
        {
            self.missing.get_or_init(|| reference.error(problem));
        }
        value.unwrap_or_default()
    }

    fn key(&self, reference: &Field<'_>) -> Result<ObjectKey, String> {
        let name = reference.get("name").required()?;
        let field = reference.get("namespace");
        match field.text()? {
            "" => {
                self.is_per_namespace.set(true);
                Ok(ObjectKey::new(self.namespace, name))
            }
            other if self.store.namespace.is_empty() || self.store.namespace == other => {
                Ok(ObjectKey::new(other, name))
            }
            _ => Err(field.error(
                "a SecretStore reads only its own namespace: remove the field, or use a ClusterSecretStore",
            )),
        }
    }
}

pub(super) fn config_text<'a>(state: &'a State, name: &ObjectKey, key: &str) -> Result<&'a str, String> {
    let text = state.get::<ConfigMap>(name).and_then(|map| map.data.get(key));
    text.map(String::as_str)
        .ok_or_else(|| format!("there is no key {key:?} in a ConfigMap {name}"))
}

/// A path as part of a URL, which it cannot leave.
pub(super) fn encoded_path(path: &str) -> Result<String, &'static str> {
    let segments = path.split('/').filter(|segment| !segment.is_empty());
    if segments.clone().any(|segment| matches!(segment, "." | "..")) {
        return Err("must be a path without `.` and `..`");
    }
    let encoded =
        segments.map(|segment| String::from_iter(form_urlencoded::byte_serialize(segment.as_bytes())));
    Ok(Vec::from_iter(encoded).join("/").replace('+', "%20"))
}

fn mount_path(field: &Field<'_>) -> Result<String, String> {
    encoded_path(field.text()?).map_err(|problem| field.error(problem))
}

fn parse_url(text: &str) -> Option<Uri> {
    let url: Uri = text.parse().ok()?;
    (matches!(url.scheme_str(), Some("http" | "https")) && !text.contains(['?', '#', '@'])).then_some(url)
}
