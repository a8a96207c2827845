//! `skep create secret`: generic secrets, registry credentials and TLS certificates.

use std::fs;

use anyhow::{Context as _, bail};
use base64::{Engine, engine::general_purpose::STANDARD};
use clap::{Args, Subcommand};
use rustls::{
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    sign::CertifiedKey,
};
use serde_json::{Map, Value, json};
use skep_api::DOCKER_CONFIG_JSON_SECRET;

use super::{Common, data::DataArgs};

const DOCKER_CONFIG_KEY: &str = ".dockerconfigjson";
const PEM_BEGIN: &[u8] = b"-----BEGIN";

/// Arguments of `skep create secret`.
#[derive(Debug, Subcommand)]
pub(super) enum SecretArgs {
    /// Create a secret from literals and files
    Generic {
        #[command(flatten)]
        data: DataArgs,
        /// Type of the secret
        #[arg(long = "type", value_name = "TYPE")]
        r#type: Option<String>,
        #[command(flatten)]
        common: Common,
    },
    /// Create a secret with credentials for an image registry
    DockerRegistry {
        #[command(flatten)]
        registry: RegistryArgs,
        #[command(flatten)]
        common: Common,
    },
    /// Create a secret with a certificate and its key
    Tls {
        #[command(flatten)]
        tls: TlsArgs,
        #[command(flatten)]
        common: Common,
    },
}

/// A certificate and its key.
#[derive(Args, Clone, Debug, Default)]
pub(super) struct TlsArgs {
    /// Name of the secret
    name: String,
    /// File with the certificate, in PEM
    #[arg(long, value_name = "FILE")]
    cert: String,
    /// File with the private key, in PEM
    #[arg(long, value_name = "FILE")]
    key: String,
}

/// Credentials for an image registry.
#[derive(Args, Clone, Debug, Default)]
pub(super) struct RegistryArgs {
    /// Name of the secret
    name: String,
    /// Address of the registry
    #[arg(long, value_name = "HOST", default_value = "https://index.docker.io/v1/")]
    docker_server: String,
    /// User name
    #[arg(long, value_name = "NAME", required_unless_present = "from_file")]
    docker_username: Option<String>,
    /// Password
    #[arg(long, value_name = "PASSWORD", required_unless_present = "from_file")]
    docker_password: Option<String>,
    /// E-mail address of the user
    #[arg(long, value_name = "EMAIL")]
    docker_email: Option<String>,
    /// Docker config file to use instead, such as .dockerconfigjson=config.json
    #[arg(long, value_name = "[KEY=]FILE", conflicts_with_all = ["docker_username", "docker_password", "docker_email"])]
    from_file: Option<String>,
}

impl SecretArgs {
    /// The common flags, if they follow the type of secret.
    pub(super) fn into_common(self) -> Common {
        match self {
            Self::Generic { common, .. } | Self::DockerRegistry { common, .. } | Self::Tls { common, .. } => {
                common
            }
        }
    }

    /// The secret.
    ///
    /// # Errors
    /// If a file cannot be read, or a key is invalid or duplicate.
    pub(super) fn document(&self) -> anyhow::Result<Value> {
        match self {
            Self::Generic { data, r#type, .. } => {
                let encoded: Map<_, _> = data
                    .read()?
                    .into_iter()
                    .map(|(key, bytes)| (key, STANDARD.encode(bytes).into()))
                    .collect();
                let mut document =
                    json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": data.name } });
                if !encoded.is_empty() {
                    document["data"] = encoded.into();
                }
                if let Some(kind) = r#type {
                    document["type"] = kind.as_str().into();
                }
                Ok(document)
            }
            Self::DockerRegistry { registry, .. } => registry.document(),
            Self::Tls { tls, .. } => tls.document(),
        }
    }
}

impl TlsArgs {
    fn document(&self) -> anyhow::Result<Value> {
        let pem = |file: &str| {
            let bytes = fs::read(file).with_context(|| format!("cannot read {file}"))?;
            if !bytes.windows(PEM_BEGIN.len()).any(|window| window == PEM_BEGIN) {
                bail!("{file} is not in PEM: it has no line that begins with -----BEGIN");
            }
            Ok(bytes)
        };
        let chain = pem(&self.cert)?;
        let key = pem(&self.key)?;
        if is_other_key(&chain, &key) {
            bail!(
                "--key {} is not the key of the first certificate in {}: put the host's certificate before those of its issuers",
                self.key,
                self.cert
            );
        }
        Ok(json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": { "name": self.name },
            "type": "kubernetes.io/tls",
            "data": { "tls.crt": STANDARD.encode(chain), "tls.key": STANDARD.encode(key) },
        }))
    }
}

/// False too for a type of key that skep cannot read, which a pod may still use.
fn is_other_key(chain: &[u8], key: &[u8]) -> bool {
    let (Ok(leaf), Ok(key)) = (
        CertificateDer::from_pem_slice(chain),
        PrivateKeyDer::from_pem_slice(key),
    ) else {
        return false;
    };
    let pair = CertifiedKey::from_der(vec![leaf], key, &skep_http::crypto_provider());
    matches!(pair, Err(rustls::Error::InconsistentKeys(_)))
}

impl RegistryArgs {
    fn document(&self) -> anyhow::Result<Value> {
        let config = match &self.from_file {
            Some(file) => {
                let file = file.rsplit_once('=').map_or(file.as_str(), |(_, file)| file);
                let source = format!("{DOCKER_CONFIG_KEY}={file}");
                let data = DataArgs {
                    from_file: vec![source],
                    ..DataArgs::default()
                };
                data.read()?.remove(DOCKER_CONFIG_KEY).unwrap_or_default()
            }
            None => self.config().to_string().into_bytes(),
        };
        Ok(json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": { "name": self.name },
            "type": DOCKER_CONFIG_JSON_SECRET,
            "data": { DOCKER_CONFIG_KEY: STANDARD.encode(config) },
        }))
    }

    fn config(&self) -> Value {
        let username = self.docker_username.as_deref().unwrap_or_default();
        let password = self.docker_password.as_deref().unwrap_or_default();
        let auth = STANDARD.encode(format!("{username}:{password}"));
        let mut login = json!({ "username": username, "password": password, "auth": auth });
        if let Some(email) = &self.docker_email {
            login["email"] = email.as_str().into();
        }
        json!({ "auths": { self.docker_server.as_str(): login } })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generic_data_is_in_base64() {
        let data = DataArgs {
            name: "db".into(),
            from_literal: vec!["password=s3cret".into()],
            ..DataArgs::default()
        };
        let document = SecretArgs::Generic {
            data,
            r#type: Some("example.com/login".into()),
            common: Common::default(),
        }
        .document()
        .unwrap();
        assert_eq!(document["data"], json!({ "password": "czNjcmV0" }));
        assert_eq!(document["type"], "example.com/login");
    }

    #[test]
    fn a_certificate_and_its_key_make_a_tls_secret() {
        let dir = tempfile::tempdir().unwrap();
        let file = |name: &str, text: &str| {
            let path = dir.path().join(name);
            fs::write(&path, text).unwrap();
            path.display().to_string()
        };
        let tls = TlsArgs {
            name: "web".into(),
            cert: file("crt", "-----BEGIN CERTIFICATE-----\n"),
            key: file("key", "-----BEGIN PRIVATE KEY-----\n"),
        };
        let document = tls.document().unwrap();
        assert_eq!(document["type"], "kubernetes.io/tls");
        let crt = STANDARD
            .decode(document["data"]["tls.crt"].as_str().unwrap())
            .unwrap();
        assert_eq!(crt, b"-----BEGIN CERTIFICATE-----\n");
        let no_key = TlsArgs {
            key: file("other", "secret"),
            ..tls
        };
        let error = no_key.document().unwrap_err().to_string();
        assert!(error.contains("is not in PEM"), "{error}");
    }

    #[test]
    fn a_registry_secret_holds_a_docker_config() {
        let registry = RegistryArgs {
            name: "pull".into(),
            docker_server: "registry.local:5000".into(),
            docker_username: Some("me".into()),
            docker_password: Some("pw".into()),
            ..RegistryArgs::default()
        };
        let document = registry.document().unwrap();
        assert_eq!(document["type"], "kubernetes.io/dockerconfigjson");
        let config = STANDARD
            .decode(document["data"][".dockerconfigjson"].as_str().unwrap())
            .unwrap();
        let config: Value = serde_json::from_slice(&config).unwrap();
        let login = json!({ "username": "me", "password": "pw", "auth": "bWU6cHc=" });
        assert_eq!(config, json!({ "auths": { "registry.local:5000": login } }));
    }
}
