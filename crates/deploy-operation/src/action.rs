//! [`Action`]: the operations that change the cluster, or print the plan of a change.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::names::{AppName, Name};

/// Contents in base64, by path. The paths are only keys: no such file is ever created or opened.
pub type Files = BTreeMap<String, String>;

/// A change. With `dry_run`, it only prints its plan.
#[derive(Serialize, Deserialize)]
#[serde(
    rename_all = "camelCase",
    rename_all_fields = "camelCase",
    deny_unknown_fields
)]
#[expect(missing_docs, reason = "the fields are the flags of the named commands")]
pub enum Action {
    /// `skep stack deploy` for uploaded files.
    DeployStack(Upload),
    /// Installs uploaded manifests as a release.
    DeployManifests(Upload),
    /// `skep bundle install`.
    InstallBundle(Bundle),
    /// `skep app add --git`.
    AddGit(Git),
    /// Deploys the last release with other files or values.
    Edit(Edit),
    /// Deploys the last release of a stack with the images that its tags mean now.
    UpdateImages { app: AppName },
    /// `skep stack stop`, `start` or `restart`.
    Control(Control),
    /// `skep app sync`.
    Sync { app: AppName },
    /// `skep app rollback`.
    RollBack {
        app: AppName,
        release: u32,
        #[serde(default)]
        with_data: bool,
        dry_run: bool,
    },
    /// `skep app rm`.
    Remove {
        app: AppName,
        delete_claims: bool,
        dry_run: bool,
    },
    /// `skep drain --ignore-daemonsets`.
    Drain {
        node: Name,
        force: bool,
        delete_emptydir_data: bool,
        dry_run: bool,
    },
    /// `skep invite`; its result is the line for the new machine.
    Invite { role: Role },
    /// `skep backup now`.
    BackUp { schedule: Name },
    /// `skep stack backup --nightly`.
    SetUpBackups { directory: String, password: String },
    /// `skep backup restore`.
    Restore(Restore),
}

impl Action {
    /// True if it reads a backup.
    pub fn restores(&self) -> bool {
        matches!(self, Self::Restore(_) | Self::RollBack { with_data: true, .. })
    }

    /// True for the dry run of a release or a removal. Its result is the plan as JSON.
    pub fn prints_steps(&self) -> bool {
        match self {
            Self::DeployStack(Upload { policy, .. })
            | Self::DeployManifests(Upload { policy, .. })
            | Self::InstallBundle(Bundle { policy, .. })
            | Self::Edit(Edit { policy, .. }) => policy.dry_run,
            Self::RollBack { dry_run, .. } | Self::Remove { dry_run, .. } => *dry_run,
            _ => false,
        }
    }
}

/// How a release is installed.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Policy {
    /// Only prints the plan.
    pub dry_run: bool,
    /// Deletes the services or objects that the release no longer has, but never their claims.
    pub prune: bool,
    /// Goes back to the deployed release if this one fails.
    pub roll_back: bool,
}

/// Files from the user's machine.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Upload {
    /// A new application, or one that gets a further release.
    pub app: AppName,
    /// By their paths in the project.
    pub files: Files,
    /// How they are installed.
    pub policy: Policy,
}

/// A bundle that the user has uploaded to this server.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Bundle {
    /// A new application, or one that gets a further release.
    pub app: AppName,
    /// The id of the upload.
    pub upload: Name,
    /// The signer's public key, in PEM.
    pub key: String,
    /// How it is installed.
    pub policy: Policy,
}

/// A repository for the cluster to follow. An empty text is the command's default.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Git {
    /// A new application, or one that gets this source.
    pub app: AppName,
    /// As for `git clone`.
    pub url: String,
    /// The branch to follow.
    pub branch: String,
    /// The directory within the repository.
    pub path: String,
    /// For a private repository.
    pub username: String,
    /// It is stored in the Secret `NAME-git`.
    pub password: String,
    /// The ServiceAccount that installs; `None` creates one.
    pub account: Option<Name>,
}

/// The texts of [`Query::Source`](crate::Query::Source) that the user has changed.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Edit {
    /// The application to edit. One with a `source` is refused, since the next pull would undo the edit.
    pub app: AppName,
    /// The version that the query has returned: an edit of an older one is refused.
    pub version: String,
    /// By name.
    pub texts: BTreeMap<String, String>,
    /// How the result is installed.
    pub policy: Policy,
}

/// A verb for the services of a stack.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Control {
    /// Also the namespace.
    pub stack: Name,
    /// The subcommand of `skep stack`.
    pub verb: Verb,
    /// `None` for all.
    pub service: Option<Name>,
}

/// A subcommand of `skep stack`.
#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Verb {
    /// Ends the pods, and keeps the volumes.
    Stop,
    /// Starts what is stopped or has ended.
    Start,
    /// Replaces the pods.
    Restart,
}

/// What an invited machine runs.
#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Role {
    /// An agent.
    Node,
    /// A server and an agent.
    Server,
    /// A server that only votes.
    Witness,
}

/// The restore of one namespace.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Restore {
    /// The BackupSchedule.
    pub schedule: Name,
    /// As `skep backup ls` names it.
    pub backup: Name,
    /// It need not exist any more.
    pub namespace: Name,
    /// Reverts existing data to the backup's.
    pub replace: bool,
    /// Only prints the plan.
    pub dry_run: bool,
}
