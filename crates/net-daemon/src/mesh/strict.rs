//! The pods in the strict mode, as a file. A replaced netd has no agent, and learns from it which of its plaintext connections to end.

use std::{collections::BTreeMap, io, path::Path};

use skep_api::mtls;
use skep_net_plan::mesh::Policy;
use skep_sys::file::{self, Durability, Mode};

const FILE: &str = "netd.strict.json";

/// The permissive ports of each strict pod, by uid.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Strict(BTreeMap<String, Vec<u16>>);

impl Strict {
    pub(super) fn of(policies: impl Iterator<Item = (String, Policy)>) -> Self {
        let strict = policies.filter(|(_, policy)| policy.mode == Some(mtls::Mode::Strict));
        Self(
            strict
                .map(|(uid, policy)| (uid, policy.permissive_ports))
                .collect(),
        )
    }

    pub(super) fn read(directory: &Path) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(directory.join(FILE)).ok()?)
            .ok()
            .map(Self)
    }

    pub(super) fn write(&self, directory: &Path) -> io::Result<()> {
        file::replace(
            &directory.join(FILE),
            serde_json::to_vec(&self.0)?,
            Mode::PRIVATE,
            Durability::Cached,
        )
    }

    pub(super) fn policy(&self, uid: &str) -> Policy {
        self.0.get(uid).map_or_else(Policy::default, |ports| Policy {
            mode: Some(mtls::Mode::Strict),
            permissive_ports: ports.clone(),
        })
    }
}
