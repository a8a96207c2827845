//! The node's identity in the data directory: its name, and the cluster and engine of its pods. Host names, addresses and
//! command lines may change; the data directory decides.

mod record;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, OnceLock},
};

use skep_agent_runtime::EngineInfo;
use skep_api::PodStatus;
use skep_pki::{Credentials, Identity};
use skep_sys::Locked;
use tokio::sync::watch;

use self::record::{EngineId, Record, VERSION, path, read, write};
use crate::{
    checkpoint::{Checkpoint, Disk, Location, Owner, Saved},
    config::TlsFiles,
    spec::node_labels,
};

/// The node's identity in the data directory.
#[derive(Debug)]
pub struct NodeIdentity {
    name: String,
    /// The cluster's id, once a server or the checkpoint has provided it.
    cluster: OnceLock<String>,
    cluster_known: watch::Sender<bool>,
    path: PathBuf,
    record: Mutex<Record>,
    /// The pods' statuses at the end of the previous agent.
    statuses_before: Vec<PodStatus>,
    state: Mutex<State>,
}

/// The changes since the agent's start.
#[derive(Debug, Default)]
struct State {
    /// True once a server has confirmed the cluster.
    has_joined: bool,
    /// Directories of unassigned pods that are kept because foreign containers use them.
    kept_directories: BTreeSet<String>,
}

/// The node name of a data directory; `None` for an unused directory.
///
/// Directories of versions without this file have the name in their certificate or checkpoint; see [`crate::config::AgentConfig::checkpoint_check`].
pub fn remembered_node_name(data_dir: &Path, checkpoint_check: &[String]) -> Option<String> {
    // An unreadable record is reported when the agent starts.
    let recorded = read(&path(data_dir)).ok().flatten();
    recorded
        .map(|record| record.node_name)
        .or_else(|| certified_name(data_dir))
        .or_else(|| checkpointed_name(data_dir, checkpoint_check))
}

fn certified_name(data_dir: &Path) -> Option<String> {
    let credentials = Credentials::load(&TlsFiles::in_data_dir(data_dir).dir).ok()??;
    match credentials.identity() {
        Identity::Node { name } => Some(name.clone()),
        _ => None,
    }
}

fn checkpointed_name(data_dir: &Path, check: &[String]) -> Option<String> {
    if !Disk::is_in(data_dir) {
        return None;
    }
    match Disk::open(&Location::new(data_dir, check)) {
        Ok((_, saved)) => saved.owner.map(|owner| owner.node_name),
        Err(error) => {
            let error = &error as &dyn std::error::Error;
            tracing::warn!(error, "cannot read the node name from the checkpoint");
            None
        }
    }
}

impl NodeIdentity {
    /// Opens the directory's record, or creates one from the owner of the checkpoint.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn open(data_dir: &Path, node_name: &str, saved: &Saved) -> io::Result<Self> {
        let owner = saved.owner.as_ref();
        let path = path(data_dir);
        let found = match read(&path) {
            Err(error) if error.kind() == ErrorKind::InvalidData => {
                tracing::warn!(%error, "{} is damaged; it is recreated from the checkpoint", path.display());
                None
            }
            found => found?,
        };
        let mut record = found.clone().unwrap_or_else(|| Record {
            version: VERSION,
            node_name: owner.map_or(node_name, |owner| &owner.node_name).to_owned(),
            cluster_id: owner.map_or_default(|owner| owner.cluster_id.clone()),
            ..Record::default()
        });
        if record.node_name != node_name {
            let before = std::mem::replace(&mut record.node_name, node_name.to_owned());
            tracing::warn!(
                before,
                now = node_name,
                "the node gets another name: pods that ran under the old one end here once a server has spoken, and are replaced \
                 like those of a lost node; --node-name {before} keeps them"
            );
            record.former_names.retain(|name| name != node_name);
            record.former_names.push(before);
        }
        let is_new = found.as_ref() != Some(&record);
        let identity = Self {
            name: node_name.to_owned(),
            cluster: OnceLock::new(),
            cluster_known: watch::Sender::new(false),
            path,
            record: Mutex::new(record),
            statuses_before: saved.statuses(),
            state: Mutex::default(),
        };
        if is_new {
            identity.save(&identity.lock());
        }
        Ok(identity)
    }

    /// The cluster's id; empty until it is known, and nothing is started until then.
    pub fn cluster(&self) -> &str {
        self.cluster.get().map_or("", String::as_str)
    }

    /// The node's current name, and former ones under which the engine may still have containers.
    pub fn names(&self) -> Vec<String> {
        let mut names = vec![self.name.clone()];
        names.extend(self.former_names());
        names
    }

    /// Whose the network of this node's pods is in the kernel: several agents may share a machine.
    pub fn owner(&self) -> String {
        format!("{}/{}", self.cluster(), self.name)
    }

    /// Binds the node to the recorded cluster: the data directory contains pods of it.
    pub fn stay_in_cluster(&self) {
        let id = self.recorded_cluster();
        if !id.is_empty() && self.cluster.set(id).is_ok() {
            self.cluster_known.send_replace(true);
        }
    }

    /// Records the node's cluster.
    ///
    /// # Errors
    /// The id of another cluster that the node belongs to already.
    pub fn join_cluster(&self, id: &str, checkpoint: &Checkpoint) -> Result<(), String> {
        let ours = self.cluster.get_or_init(|| id.to_owned());
        if ours != id {
            return Err(ours.clone());
        }
        if self.join(id) {
            checkpoint.own(&Owner {
                cluster_id: id.to_owned(),
                node_name: self.name.clone(),
            });
        }
        self.cluster_known.send_replace(true);
        Ok(())
    }

    /// Waits until the cluster's id, and with it the labels of this node's containers, is known.
    pub async fn cluster_known(&self) {
        let mut known = self.cluster_known.subscribe();
        // The sender lives as long as this does.
        drop(known.wait_for(|known| *known).await);
    }

    /// Name of the bridge of a node of this name. Several nodes and clusters may share one engine.
    pub fn own_network(&self, node_name: &str) -> String {
        let cluster: String = self
            .cluster()
            .chars()
            .filter(char::is_ascii_alphanumeric)
            .take(8)
            .collect();
        format!("skep-{node_name}-{cluster}")
    }

    /// The labels that select this node's containers.
    pub fn labels(&self) -> BTreeMap<String, String> {
        node_labels(self.cluster(), &self.name)
    }

    /// The cluster of the directory's pods; empty before the first contact with a server.
    pub fn recorded_cluster(&self) -> String {
        self.lock().cluster_id.clone()
    }

    /// Records the cluster named by a server; true if that is the first since the agent's start.
    fn join(&self, cluster: &str) -> bool {
        self.change(|record| cluster.clone_into(&mut record.cluster_id));
        !std::mem::replace(&mut self.state().has_joined, true)
    }

    /// The pods' statuses at the end of the previous agent.
    pub fn statuses_before(&self) -> &Vec<PodStatus> {
        &self.statuses_before
    }

    /// Records that a pod's directory is kept because a foreign container uses it; true if that is new.
    pub fn keep_directory(&self, uid: &str) -> bool {
        self.state().kept_directories.insert(uid.to_owned())
    }

    /// Former names of the node under which the engine may still have containers.
    pub fn former_names(&self) -> Vec<String> {
        self.lock().former_names.clone()
    }

    /// Removes a former name once the engine has nothing left under it.
    pub fn forget_name(&self, name: &str) {
        self.change(|record| record.former_names.retain(|former| former != name));
    }

    /// Checks that this is the engine of the directory's pods. A new engine is accepted if there are no pods, or if `accepted`
    /// names it.
    ///
    /// # Errors
    /// The message names the remedy.
    pub fn check_engine(
        &self,
        info: &EngineInfo,
        has_pods: bool,
        accepted: Option<&str>,
    ) -> Result<(), String> {
        let Some(found) = EngineId::of(info) else {
            return Ok(());
        };
        let known = self.lock().engine.clone();
        let code = found.code();
        match known {
            Some(known) if known == found => Ok(()),
            Some(known) if has_pods && accepted != Some(code.as_str()) => Err(format!(
                "this container engine ({found}) is not the one that this node's pods run on ({known}): nothing is started here, so \
                 that no pod runs twice; name the old one with --docker-host or DOCKER_HOST, or end its containers and start once \
                 with --accept-engine {code}"
            )),
            known => {
                if known.is_some() {
                    tracing::info!(
                        engine = found.id,
                        "pods run on another container engine from now on"
                    );
                }
                self.take_engine(info);
                Ok(())
            }
        }
    }

    /// Records the engine of the directory's pods.
    pub fn take_engine(&self, info: &EngineInfo) {
        self.change(|record| record.engine = EngineId::of(info));
    }

    fn change(&self, change: impl FnOnce(&mut Record)) {
        let mut record = self.lock();
        let before = record.clone();
        change(&mut record);
        if *record != before {
            self.save(&record);
        }
    }

    fn save(&self, record: &Record) {
        if let Err(error) = write(&self.path, record) {
            tracing::warn!(%error, "cannot save the node's identity in {}", self.path.display());
        }
    }

    fn lock(&self) -> MutexGuard<'_, Record> {
        self.record.locked()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.locked()
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn identity(dir: &tempfile::TempDir, name: &str) -> NodeIdentity {
        NodeIdentity::open(dir.path(), name, &Saved::default()).unwrap()
    }

    fn engine(id: &str, root: &str) -> EngineInfo {
        EngineInfo {
            id: id.to_owned(),
            root: root.into(),
            ..EngineInfo::default()
        }
    }

    #[test]
    fn the_directory_knows_the_names_that_its_node_had() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(remembered_node_name(dir.path(), &[]), None);
        identity(&dir, "a").join("c");
        assert_eq!(remembered_node_name(dir.path(), &[]).as_deref(), Some("a"));
        let renamed = identity(&dir, "b");
        assert_eq!(
            (renamed.recorded_cluster().as_str(), renamed.former_names()),
            ("c", vec!["a".to_owned()])
        );
        assert!(
            identity(&dir, "a").former_names() == ["b"],
            "it has its first name again"
        );
        identity(&dir, "a").forget_name("b");
        assert!(identity(&dir, "a").former_names().is_empty());
    }

    #[test]
    fn a_directory_without_a_record_is_its_checkpoints_owners() {
        let dir = tempfile::tempdir().unwrap();
        let owner = Owner {
            cluster_id: "c".to_owned(),
            node_name: "a".to_owned(),
        };
        let mut saved = Saved::default();
        saved.owner = Some(owner);
        let identity = NodeIdentity::open(dir.path(), "b", &saved).unwrap();
        assert_eq!(
            (identity.recorded_cluster().as_str(), identity.former_names()),
            ("c", vec!["a".to_owned()])
        );
    }

    #[test]
    fn another_engine_is_only_taken_without_pods_or_by_its_code() {
        let dir = tempfile::tempdir().unwrap();
        let identity = identity(&dir, "a");
        let one = engine("e", "/one");
        let two = engine("e", "/two");
        identity.check_engine(&one, true, None).unwrap();
        let refusal = identity.check_engine(&two, true, None).unwrap_err();
        assert!(
            refusal.contains("/one") && refusal.contains("--docker-host"),
            "{refusal}"
        );
        identity.check_engine(&one, true, None).unwrap();
        identity.check_engine(&EngineInfo::default(), true, None).unwrap();
        identity.check_engine(&two, false, None).unwrap();
        let refusal = identity.check_engine(&one, true, Some("another")).unwrap_err();
        let code = refusal.rsplit(' ').next().unwrap();
        identity.check_engine(&one, true, Some(code)).unwrap();
        let again = NodeIdentity::open(dir.path(), "a", &Saved::default()).unwrap();
        again.check_engine(&one, true, None).unwrap();
    }

    #[test]
    fn fields_of_a_later_version_stay() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.json");
        fs::write(&path, r#"{"version": 1, "nodeName": "a", "colour": "red"}"#).unwrap();
        identity(&dir, "a").join("c");
        let kept: serde_json::Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
        assert_eq!(
            (&kept["colour"], &kept["clusterId"]),
            (&"red".into(), &"c".into())
        );
    }

    #[test]
    fn a_damaged_record_is_not_fatal() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.json");
        identity(&dir, "a").join("c");
        fs::write(&path, "{").unwrap();
        assert_eq!(identity(&dir, "a").recorded_cluster(), "");
    }
}
