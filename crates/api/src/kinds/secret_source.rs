//! Sources of secrets outside the cluster.

use serde::{Deserialize, Serialize};

use crate::{ObjectKey, ObjectMeta, is_default};

/// A place outside the cluster that ExternalSecrets read from, and the namespaces that may use it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SecretSource {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: SecretSourceSpec,
}

/// Desired state of a secret source. Exactly one of `vault`, `aws`, `directory` and `program` is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SecretSourceSpec {
    /// The namespaces that may read from the source; `*` for all.
    pub namespaces: Vec<String>,
    /// The directory that all paths are relative to. `{namespace}` stands for the namespace of the ExternalSecret.
    #[serde(skip_serializing_if = "is_default")]
    pub prefix: String,
    /// A KV secrets engine, version 2, of Vault or OpenBao.
    #[serde(skip_serializing_if = "is_default")]
    pub vault: Option<VaultSource>,
    /// AWS Secrets Manager.
    #[serde(skip_serializing_if = "is_default")]
    pub aws: Option<AwsSource>,
    /// A directory on every server, within one that `--secret-directory` allows.
    #[serde(skip_serializing_if = "is_default")]
    pub directory: String,
    /// A program on every server that `--secret-program` allows. It gets a path as its argument, and prints the secret.
    #[serde(skip_serializing_if = "is_default")]
    pub program: String,
}

/// A KV secrets engine. Exactly one of `tokenSecretRef` and `appRole` is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VaultSource {
    /// The URL, such as `https://vault.internal:8200`. A host `NAME.NAMESPACE.svc` is a Service of this cluster.
    pub server: String,
    /// The path of the engine; `secret` where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub mount: String,
    /// The Vault namespace.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace: String,
    /// The CAs of the server's certificate, PEM in base64; the machine's own where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub ca_bundle: String,
    /// A Vault token.
    #[serde(skip_serializing_if = "is_default")]
    pub token_secret_ref: Option<CredentialReference>,
    /// Logs in with an AppRole, and again when the token has expired.
    #[serde(skip_serializing_if = "is_default")]
    pub app_role: Option<VaultAppRole>,
}

/// Credentials for the auth method AppRole.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VaultAppRole {
    /// The path of the auth method; `approle` where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub mount: String,
    /// The role ID.
    pub role_id: String,
    /// The secret ID.
    pub secret_ref: CredentialReference,
}

/// AWS Secrets Manager in one region. The credentials of the server's own machine are never used.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AwsSource {
    /// The region, such as `eu-central-1`.
    pub region: String,
    /// A URL without a path in place of the region's, such as that of a VPC endpoint.
    #[serde(skip_serializing_if = "is_default")]
    pub endpoint: String,
    /// The ID of an access key.
    #[serde(rename = "accessKeyIDSecretRef")]
    pub access_key_id_secret_ref: CredentialReference,
    /// The secret of that access key.
    pub secret_access_key_secret_ref: CredentialReference,
    /// The session token of temporary credentials.
    #[serde(skip_serializing_if = "is_default")]
    pub session_token_secret_ref: Option<CredentialReference>,
}

/// A value of a Secret in any namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CredentialReference {
    /// The Secret's namespace.
    pub namespace: String,
    /// The Secret's name.
    pub name: String,
    /// The key of the value.
    pub key: String,
}

impl SecretSourceSpec {
    /// True if ExternalSecrets of the namespace may read from the source.
    pub fn serves(&self, namespace: &str) -> bool {
        self.namespaces.iter().any(|one| one == "*" || one == namespace)
    }

    /// An ExternalSecret's path below the prefix.
    pub fn full_path(&self, namespace: &str, path: &str) -> String {
        match self.prefix.trim_end_matches('/') {
            "" => path.to_owned(),
            prefix => format!("{}/{path}", prefix.replace("{namespace}", namespace)),
        }
    }

    /// The value that servers send to Vault to authenticate.
    pub fn credential(&self) -> Option<&CredentialReference> {
        let vault = self.vault.as_ref()?;
        let secret_id = vault.app_role.as_ref().map(|role| &role.secret_ref);
        secret_id.or(vault.token_secret_ref.as_ref())
    }

    /// All values of Secrets with which servers authenticate.
    pub fn credentials(&self) -> impl Iterator<Item = &CredentialReference> {
        let of_aws = self.aws.iter().flat_map(|aws| {
            [&aws.access_key_id_secret_ref, &aws.secret_access_key_secret_ref]
                .into_iter()
                .chain(&aws.session_token_secret_ref)
        });
        self.credential().into_iter().chain(of_aws)
    }
}

/// The prefixes of the regions outside `amazonaws.com`, with their domains.
const AWS_PARTITIONS: [(&str, &str); 6] = [
    ("cn-", "amazonaws.com.cn"),
    ("eusc-", "amazonaws.eu"),
    ("us-iso-", "c2s.ic.gov"),
    ("us-isob-", "sc2s.sgov.gov"),
    ("eu-isoe-", "cloud.adc-e.uk"),
    ("us-isof-", "csp.hci.ic.gov"),
];

impl AwsSource {
    /// The URL of a service such as `secretsmanager`: the endpoint, or the region's if that is empty.
    pub fn url(service: &str, region: &str, endpoint: &str) -> String {
        match endpoint.trim_end_matches('/') {
            "" => {
                let partition = AWS_PARTITIONS
                    .iter()
                    .find(|(prefix, _)| region.starts_with(prefix));
                let domain = partition.map_or("amazonaws.com", |(_, domain)| domain);
                format!("https://{service}.{region}.{domain}")
            }
            endpoint => endpoint.to_owned(),
        }
    }
}

impl CredentialReference {
    /// Namespace and name of the Secret.
    pub fn secret(&self) -> ObjectKey {
        ObjectKey::new(&self.namespace, &self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_region_has_the_domain_of_its_partition() {
        for (region, domain) in [
            ("eu-central-1", "amazonaws.com"),
            ("us-gov-west-1", "amazonaws.com"),
            ("cn-north-1", "amazonaws.com.cn"),
            ("eusc-de-east-1", "amazonaws.eu"),
            ("us-isob-east-1", "sc2s.sgov.gov"),
        ] {
            assert_eq!(
                AwsSource::url("sts", region, ""),
                format!("https://sts.{region}.{domain}")
            );
        }
    }
}
