//! [`Counterpart`]: the programs whose work skep does until they run.
//!
//! `skep_state::Handover` says who serves, and `skep_controllers::counterparts` decides it.

use crate::Kind;

/// A program of which skep has a built-in counterpart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Counterpart {
    /// Issues certificates.
    CertManager,
    /// Fills Secrets from stores and generators.
    ExternalSecrets,
    /// Serves the Ingresses of its class.
    IngressNginx,
    /// Gives load balancers their addresses.
    MetalLb,
    /// Opens the files of kubeseal.
    SealedSecrets,
    /// Binds VolumeSnapshots to their contents.
    SnapshotController,
}

/// One row of the table.
struct Row {
    name: &'static str,
    work: &'static str,
    /// The API groups of the kinds that it acts on.
    groups: &'static [&'static str],
    /// The definition that every installation has.
    definition: Option<&'static str>,
    /// The group and the resource whose status only its controller writes.
    status: (&'static str, &'static str),
    lease: Option<&'static str>,
    finalizers: &'static [&'static str],
}

impl Counterpart {
    /// In the order of their names.
    pub const ALL: [Self; 6] = [
        Self::CertManager,
        Self::ExternalSecrets,
        Self::IngressNginx,
        Self::MetalLb,
        Self::SealedSecrets,
        Self::SnapshotController,
    ];

    fn row(self) -> &'static Row {
        match self {
            Self::CertManager => &Row {
                name: "cert-manager",
                work: "Certificates and Issuers",
                groups: &["cert-manager.io"],
                definition: Some("certificates.cert-manager.io"),
                status: ("cert-manager.io", "issuers"),
                lease: Some("cert-manager-controller"),
                finalizers: &[],
            },
            Self::ExternalSecrets => &Row {
                name: "external-secrets",
                work: "ExternalSecrets and their stores",
                groups: &["external-secrets.io", "generators.external-secrets.io"],
                definition: Some("externalsecrets.external-secrets.io"),
                status: ("external-secrets.io", "externalsecrets"),
                lease: None,
                finalizers: &[
                    "externalsecrets.external-secrets.io/externalsecret-cleanup",
                    "secretstore.externalsecrets.io/finalizer",
                ],
            },
            Self::IngressNginx => &Row {
                name: "ingress-nginx",
                work: "the Ingresses of its class",
                groups: &[],
                definition: None,
                status: ("networking.k8s.io", "ingresses"),
                lease: None,
                finalizers: &[],
            },
            Self::MetalLb => &Row {
                name: "metallb",
                work: "load balancers",
                groups: &["metallb.io"],
                definition: Some("ipaddresspools.metallb.io"),
                status: ("", "services"),
                lease: None,
                finalizers: &[],
            },
            Self::SealedSecrets => &Row {
                name: "sealed-secrets",
                work: "the SealedSecrets of kubeseal",
                groups: &["bitnami.com"],
                definition: Some("sealedsecrets.bitnami.com"),
                status: ("bitnami.com", "sealedsecrets"),
                lease: None,
                finalizers: &[],
            },
            Self::SnapshotController => &Row {
                name: "snapshot-controller",
                work: "VolumeSnapshots",
                groups: &["snapshot.storage.k8s.io"],
                definition: Some("volumesnapshots.snapshot.storage.k8s.io"),
                status: ("snapshot.storage.k8s.io", "volumesnapshots"),
                lease: Some("snapshot-controller-leader"),
                finalizers: &[
                    "snapshot.storage.kubernetes.io/volumesnapshot-as-source-protection",
                    "snapshot.storage.kubernetes.io/pvc-as-source-protection",
                ],
            },
        }
    }

    /// The program of this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|one| one.name() == name)
    }

    /// The program that acts on the kinds of this kind's group.
    pub fn of_kind(kind: Kind) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|one| one.row().groups.contains(&kind.group()))
    }

    /// Its name in marks, which is also a part of the name of its image or its workload.
    pub fn name(self) -> &'static str {
        self.row().name
    }

    /// The objects that it serves, for messages.
    pub fn work(self) -> &'static str {
        self.row().work
    }

    /// The name of the CustomResourceDefinition that every installation has.
    pub fn definition(self) -> Option<&'static str> {
        self.row().definition
    }

    /// The group and the resource whose status its controller may write, and its other workloads may not.
    pub fn status(self) -> (&'static str, &'static str) {
        self.row().status
    }

    /// The Lease without which it stays on standby.
    pub fn lease(self) -> Option<&'static str> {
        self.row().lease
    }

    /// Its finalizers, which nobody else would remove once it is gone.
    pub fn finalizers(self) -> &'static [&'static str] {
        self.row().finalizers
    }
}
