//! Backup schedules: when a server saves the cluster's state and the data of claims to a repository of restic.

use serde::{Deserialize, Serialize};

use crate::marks;
use crate::{
    LabelSelector, ObjectMeta, ParseScheduleError, PersistentVolumeClaim, Schedule, Time, is_default, names,
};

/// Saves the cluster's state and the data of claims and stacks to a repository of restic: encrypted, incremental, and checked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct BackupSchedule {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: BackupScheduleSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: BackupScheduleStatus,
}

/// When backups are made, of what, and where they are kept.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct BackupScheduleSpec {
    /// As in a CronJob, such as `0 3 * * *` or `@hourly`. The first backup is made at once.
    pub schedule: String,
    /// Of the schedule, such as `Europe/Berlin`; UTC by default.
    #[serde(skip_serializing_if = "is_default")]
    pub time_zone: String,
    /// True makes backups only on request.
    #[serde(skip_serializing_if = "is_default")]
    pub suspend: bool,
    /// The absolute path of an existing directory on the server, `s3:https://HOST/BUCKET[/PATH]`, `sftp:USER@HOST:PATH` or `rest:https://HOST/PATH`.
    pub repository: String,
    /// A Secret in `kube-system` with `RESTIC_PASSWORD`, and the credentials and `ca.crt` of the repository's server.
    pub secret_name: String,
    /// The server that makes the backups; the leader by default. Among several servers, a directory needs one.
    #[serde(skip_serializing_if = "is_default")]
    pub server: String,
    /// The namespaces whose data is saved, with `*` for any text; all by default. Objects are saved from all namespaces.
    #[serde(skip_serializing_if = "is_default")]
    pub namespaces: Vec<String>,
    /// The claims that are saved; all by default. The paths of a stack are selected with its claim `SERVICE-home`.
    #[serde(skip_serializing_if = "is_default")]
    pub claim_selector: Option<LabelSelector>,
    /// Absolute paths: the `hostPath` volumes at or below them are saved too. The paths that stacks write to are saved anyway.
    #[serde(skip_serializing_if = "is_default")]
    pub host_paths: Vec<String>,
    /// Absolute paths: the mounted paths at or below them are not saved.
    #[serde(skip_serializing_if = "is_default")]
    pub exclude_paths: Vec<String>,
    /// True saves the images that were pushed to the cluster or are pinned.
    #[serde(skip_serializing_if = "is_default")]
    pub images: bool,
    /// Claims are read in full only this often; in between, only the files that have changed since are. By default, every backup copies and sends all files.
    #[serde(skip_serializing_if = "is_default")]
    pub full_every_days: Option<i32>,
    /// The backups that stay; by default the last 3, 7 daily, 4 weekly and 6 monthly ones.
    #[serde(skip_serializing_if = "is_default")]
    pub keep: Option<BackupRetention>,
    /// How much of the repository's data is read and verified after each backup, from 0 to 100; 10 by default.
    #[serde(skip_serializing_if = "is_default")]
    pub check_percent: Option<i32>,
}

/// How many backups stay. A backup stays if any rule keeps it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct BackupRetention {
    /// The latest ones.
    #[serde(skip_serializing_if = "is_default")]
    pub last: i32,
    /// The latest one of each of so many hours that have one.
    #[serde(skip_serializing_if = "is_default")]
    pub hourly: i32,
    /// The latest backup of each of so many days that have one.
    #[serde(skip_serializing_if = "is_default")]
    pub daily: i32,
    /// The latest backup of each of so many weeks that have one.
    #[serde(skip_serializing_if = "is_default")]
    pub weekly: i32,
    /// The latest backup of each of so many months that have one.
    #[serde(skip_serializing_if = "is_default")]
    pub monthly: i32,
    /// The latest backup of each of so many years that have one.
    #[serde(skip_serializing_if = "is_default")]
    pub yearly: i32,
}

/// Observed state of a backup schedule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct BackupScheduleStatus {
    /// The step of the backup that is under way.
    #[serde(skip_serializing_if = "is_default")]
    pub progress: String,
    /// Since when the repository has neither taken nor sent data in that step.
    #[serde(skip_serializing_if = "is_default")]
    pub stalled_since: Option<Time>,
    /// True from a failed check of the repository until all its data has passed one.
    #[serde(skip_serializing_if = "is_default")]
    pub damaged: bool,
    /// The latest attempt that has ended.
    #[serde(skip_serializing_if = "is_default")]
    pub last_attempt: Option<BackupAttempt>,
    /// The latest attempt that has saved and verified everything.
    #[serde(skip_serializing_if = "is_default")]
    pub last_success: Option<BackupAttempt>,
}

/// An attempt to make a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct BackupAttempt {
    /// When it began.
    pub time: Time,
    /// The name of the backup; empty if none was made.
    #[serde(skip_serializing_if = "is_default")]
    pub backup: String,
    /// The repository that the attempt used.
    pub repository: String,
    /// The claims that it has.
    #[serde(skip_serializing_if = "is_default")]
    pub claims: i32,
    /// The paths of nodes that it has.
    #[serde(skip_serializing_if = "is_default")]
    pub paths: i32,
    /// The images that it has.
    #[serde(skip_serializing_if = "is_default")]
    pub images: i32,
    /// The data that it was not to save, each with the reason; at most 20 lines.
    #[serde(skip_serializing_if = "is_default")]
    pub left_out: Vec<String>,
    /// The workloads whose members have claims that were saved at different moments.
    #[serde(skip_serializing_if = "is_default")]
    pub saved_apart: Vec<String>,
    /// The data that the good backup before it has, and that it no longer covers; at most 20 lines.
    #[serde(skip_serializing_if = "is_default")]
    pub dropped: Vec<String>,
    /// The size of the data that it has read.
    #[serde(skip_serializing_if = "is_default")]
    pub bytes: i64,
    /// The part of that which the repository did not have yet, before compression.
    #[serde(skip_serializing_if = "is_default")]
    pub new_bytes: i64,
    /// The description of the failure.
    #[serde(skip_serializing_if = "is_default")]
    pub error: String,
    /// The generation of the schedule.
    pub observed_generation: i64,
    /// The value of the annotation `backup.skep.io/request` when it began.
    #[serde(skip_serializing_if = "is_default")]
    pub request: String,
}

/// The login of an `sftp:` repository. No part can pass for an option of `ssh`, or needs quoting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SftpLogin<'a> {
    /// The account.
    pub user: &'a str,
    /// A name or an address, without brackets.
    pub host: &'a str,
    /// 22 unless the repository names another.
    pub port: u16,
}

impl<'a> SftpLogin<'a> {
    /// Of `sftp:USER@HOST:PATH` or `sftp://USER@HOST[:PORT]/PATH`; `None` for other texts.
    pub fn of(repository: &'a str) -> Option<Self> {
        let rest = repository.strip_prefix("sftp:")?;
        let (authority, path) = match rest.strip_prefix("//") {
            Some(url) => url.split_once('/')?,
            None => rest.split_once(':')?,
        };
        let (user, address) = authority.split_once('@')?;
        let (host, port) = match address.rsplit_once(':').filter(|_| !address.ends_with(']')) {
            Some((host, port)) => (host, port.parse().ok()?),
            None => (address, 22),
        };
        let is_word = |word: &str| {
            !word.is_empty()
                && !word.starts_with('-')
                && word
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
        };
        let ipv6 = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        let ipv6 = ipv6.filter(|address| address.parse::<std::net::Ipv6Addr>().is_ok());
        let is_valid = is_word(user) && (is_word(host) || ipv6.is_some()) && !path.is_empty();
        is_valid.then(|| Self {
            user,
            host: ipv6.unwrap_or(host),
            port,
        })
    }
}

impl BackupSchedule {
    /// Annotation: a new value asks for a backup now.
    pub const REQUEST: &'static str = marks::BACKUP_REQUEST;
    /// Annotation: lets the schedule go on after a backup that it has not made. That backup's name, or the value of the request.
    pub const FOLLOWS: &'static str = marks::BACKUP_FOLLOWS;
    /// Annotation: a new value ends the backup that is under way.
    pub const CANCEL: &'static str = marks::BACKUP_CANCEL;
    /// Service annotation: its load balancer's addresses in a backup, separated by commas. A pool prefers them while they are free.
    pub const ADDRESSES: &'static str = marks::BACKUP_ADDRESSES;
    /// StatefulSet annotation: its `currentRevision` in a backup, for as long as it has no status.
    pub const CURRENT_REVISION: &'static str = marks::BACKUP_REVISION;
    /// Pod annotation: a command for `sh`, run before a volume of the pod is copied.
    pub const BEFORE: &'static str = marks::BACKUP_BEFORE;
    /// Pod annotation: a command for `sh`, run after that, also if it has failed.
    pub const AFTER: &'static str = marks::BACKUP_AFTER;
    /// Pod annotation: the container of these commands; the default container otherwise.
    pub const CONTAINER: &'static str = marks::BACKUP_CONTAINER;

    /// The latest request; empty if there was none.
    pub fn request(&self) -> &str {
        self.metadata
            .annotations
            .get(Self::REQUEST)
            .map_or("", String::as_str)
    }
}

impl BackupScheduleSpec {
    /// The schedule in its time zone.
    ///
    /// # Errors
    /// If either is invalid.
    pub fn parsed(&self) -> Result<Schedule, ParseScheduleError> {
        Schedule::new(&self.schedule, &self.time_zone)
    }

    /// True if the repository is a directory.
    pub fn has_directory(&self) -> bool {
        self.repository.starts_with('/')
    }

    /// True if the claim's data is to be saved.
    pub fn covers(&self, claim: &PersistentVolumeClaim) -> bool {
        let meta = &claim.metadata;
        let selector = self.claim_selector.as_ref();
        names::is_selected(&self.namespaces, &meta.namespace)
            && selector.is_none_or(|selector| selector.matches(&meta.labels))
    }

    /// The retention, or its default.
    pub fn retention(&self) -> BackupRetention {
        self.keep.clone().unwrap_or(BackupRetention {
            last: 3,
            daily: 7,
            weekly: 4,
            monthly: 6,
            ..BackupRetention::default()
        })
    }
}

impl BackupRetention {
    /// Each rule with its number.
    pub fn rules(&self) -> [(&'static str, i32); 6] {
        [
            ("last", self.last),
            ("hourly", self.hourly),
            ("daily", self.daily),
            ("weekly", self.weekly),
            ("monthly", self.monthly),
            ("yearly", self.yearly),
        ]
    }
}
