//! The record that `skep up` keeps of its machine's part in a cluster, so that later starts need no flags.

use std::{fs, io, path::Path};

use anyhow::Context as _;
use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use skep_sys::file::{Durability, Mode, replace};

use super::advertised::Advertised;
use crate::args::network::NetworkArgs;

const FILE: &str = "machine.json";

/// A machine's role in a cluster of several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Role {
    /// Runs pods
    #[default]
    Node,
    /// Runs pods, and a server
    Server,
    /// Runs a server that votes but hands the lead on, and no pods
    Witness,
}

/// The file `machine.json` of the data directory.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Record {
    /// `None` for a single machine that none can join.
    pub(super) role: Option<Role>,
    /// The cluster began on this machine.
    pub(super) is_first: bool,
    /// The id of the join token that was used last: a service keeps its join line, which is followed once.
    pub(super) token_id: String,
    /// The address of its server.
    pub(super) advertised: Option<Advertised>,
    /// The settings of the last start that succeeded. Flags take precedence.
    pub(super) network: NetworkArgs,
}

impl Role {
    /// As on the command line.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Server => "server",
            Self::Witness => "witness",
        }
    }
}

/// True if the data directory is that of `skep up`.
pub(crate) fn has_record(data_dir: &Path) -> bool {
    data_dir.join(FILE).exists()
}

impl Record {
    /// That of a single machine if there is no file.
    pub(super) fn load(data_dir: &Path) -> anyhow::Result<Self> {
        let path = data_dir.join(FILE);
        match fs::read(&path) {
            Ok(text) => serde_json::from_slice(&text)
                .with_context(|| format!("{} is damaged: restore it from a backup", path.display())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }

    /// Writes the file, unless it is unchanged.
    pub(super) fn save(&self, data_dir: &Path) -> anyhow::Result<()> {
        if Self::load(data_dir)? == *self {
            return Ok(());
        }
        let path = data_dir.join(FILE);
        replace(
            &path,
            serde_json::to_vec_pretty(self)?,
            Mode::PRIVATE,
            Durability::Synced,
        )
        .with_context(|| format!("cannot write {}", path.display()))
    }

    pub(super) fn has_server(&self) -> bool {
        self.role != Some(Role::Node)
    }

    /// Lets other machines join the single server.
    pub(super) fn open(&mut self, advertised: Advertised) {
        (self.role, self.is_first) = (Some(Role::Server), true);
        self.advertised = Some(advertised);
    }
}
