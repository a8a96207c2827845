//! The kinds of External Secrets Operator and Sealed Secrets. skep acts on them until the project's program runs.

use std::sync::LazyLock;

pub use crate::marks::AWS_ENDPOINT;
use crate::{AwsSource, Counterpart, CustomObject, Kind};

/// `apiVersion` and `kind`, in the order of the variants.
const NAMES: [(OperatorKind, &str, &str); 5] = [
    (
        OperatorKind::ExternalSecret,
        "external-secrets.io/v1",
        "ExternalSecret",
    ),
    (OperatorKind::SecretStore, "external-secrets.io/v1", "SecretStore"),
    (
        OperatorKind::ClusterSecretStore,
        "external-secrets.io/v1",
        "ClusterSecretStore",
    ),
    (
        OperatorKind::Password,
        "generators.external-secrets.io/v1alpha1",
        "Password",
    ),
    (OperatorKind::SealedSecret, "bitnami.com/v1alpha1", "SealedSecret"),
];

/// A kind of one of the two projects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OperatorKind {
    /// Fills a Secret from stores and generators.
    ExternalSecret,
    /// A provider for one namespace.
    SecretStore,
    /// A provider for several namespaces.
    ClusterSecretStore,
    /// The generator of passwords.
    Password,
    /// The output of `kubeseal`.
    SealedSecret,
}

impl OperatorKind {
    /// `None` for other kinds.
    pub fn of(kind: Kind) -> Option<Self> {
        NAMES
            .into_iter()
            .map(|(one, ..)| one)
            .find(|one| one.kind() == kind)
    }

    /// The program that acts on the kind.
    pub fn program(self) -> Counterpart {
        match self {
            Self::SealedSecret => Counterpart::SealedSecrets,
            _ => Counterpart::ExternalSecrets,
        }
    }

    /// The kind under which the state has the objects.
    pub fn kind(self) -> Kind {
        static KINDS: LazyLock<[Kind; 5]> = LazyLock::new(|| {
            NAMES.map(|(kind, api_version, name)| {
                Kind::provisional(api_version, name, kind != OperatorKind::ClusterSecretStore)
                    .expect("the groups are not built in")
            })
        });
        KINDS[self as usize]
    }
}

/// The URLs that servers connect to for a store, each with the field that chooses it.
pub fn store_urls(store: &CustomObject) -> Vec<(&'static str, String)> {
    const VAULT: &str = "spec.provider.vault.server";
    const AWS: &str = "spec.provider.aws";
    let endpoint = store
        .metadata
        .annotations
        .get(AWS_ENDPOINT)
        .map_or("", String::as_str);
    let region = store.text("spec.provider.aws.region");
    let vault = store.field(VAULT).map(|_| (VAULT, store.text(VAULT)));
    let aws = store
        .field(AWS)
        .map(|_| (AWS, AwsSource::url("secretsmanager", &region, endpoint)));
    vault.into_iter().chain(aws).collect()
}
