//! Backups and the watch of disks on a node whose disk turns read-only or fills, or whose engine fails to pause.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use serde_json::json;
use skep_agent_node::{Events, Link, NodeHealth, config::AgentConfig, spec::label};
use skep_agent_runtime::{Container, EngineStorage, RunState};
use skep_api::{PersistentVolume, Time};
use skep_test_engine::FakeRuntime;
use tempfile::{TempDir, tempdir};
use tokio::sync::mpsc;

use super::{
    Compression, Form, Piece, Result, Source, Storage, back_up, csi::Csi, disks::Disks, pause, users::Use,
};

/// A node on which the pod `db` runs.
struct Node {
    storage: Storage,
    runtime: FakeRuntime,
    health: Arc<NodeHealth>,
    _directory: TempDir,
}

/// A mounted tmpfs of 8 MiB and 200 inodes.
struct Disk(TempDir);

impl Node {
    fn new() -> Self {
        let directory = tempdir().unwrap();
        let config = Arc::new(AgentConfig {
            data_dir: directory.path().to_owned(),
            ..AgentConfig::default()
        });
        let runtime = FakeRuntime::new(&[]);
        runtime.allow_pauses_after(0);
        let health = Arc::<NodeHealth>::default();
        let csi = Csi::load(
            &config.data_dir,
            health.clone(),
            Arc::new(Link::new(Time::default())),
        );
        let events = Arc::new(Events::new("a", Arc::default()));
        let engine = Arc::new(runtime.clone());
        let node = Self {
            storage: Storage::new(
                config,
                events,
                Arc::default(),
                Arc::default(),
                Arc::default(),
                engine,
                csi,
            ),
            runtime,
            health,
            _directory: directory,
        };
        node.run("db");
        node
    }

    fn run(&self, id: &str) -> Container {
        let container = Container {
            id: id.to_owned(),
            labels: [(label::POD_UID.to_owned(), id.to_owned())].into(),
            state: RunState::Running {
                started: Time::default(),
            },
            ..Container::default()
        };
        self.runtime.put(container.clone());
        container
    }

    /// Gives the pod these paths, each with whether it is mounted read-only.
    fn mount_paths(&self, paths: &[(PathBuf, bool)]) {
        let named = || {
            paths
                .iter()
                .enumerate()
                .map(|(index, path)| (format!("v{index}"), path))
        };
        let volumes = named().map(|(name, (path, _))| json!({"name": name, "hostPath": {"path": path}}));
        let mounts = named().map(|(name, (_, read_only))| json!({"name": name, "readOnly": read_only}));
        let spec = json!({
            "volumes": Vec::from_iter(volumes),
            "containers": [{"name": "main", "volumeMounts": Vec::from_iter(mounts)}],
        });
        let pod = json!({"metadata": {"name": "db", "uid": "db"}, "spec": spec});
        self.storage
            .roster
            .put(&Arc::new(serde_json::from_value(pod).unwrap()));
    }

    /// Gives the pod a volume of a class with this path.
    fn mount_volume(&self, class: &Path) -> Source {
        fs::create_dir_all(class.join("pvc-1/data")).unwrap();
        fs::write(class.join("pvc-1/data/rows"), "tuesday").unwrap();
        let record = Use {
            volume_id: "pvc-1".to_owned(),
            pod_uid: "db".to_owned(),
            ..Use::default()
        };
        record.write(&self.storage.data_dir, "data").unwrap();
        let csi =
            json!({"driver": "skep.io/local", "volumeHandle": "pvc-1", "volumeAttributes": {"path": class}});
        let volume: PersistentVolume = serde_json::from_value(json!({"spec": {"csi": csi}})).unwrap();
        Source::Volume(Box::new(volume))
    }

    async fn back_up(&self, source: Source) -> Result<String> {
        let (out, mut pieces) = mpsc::channel(1024);
        back_up(
            &self.storage,
            vec![(source, Form::Whole(Compression::None))],
            &out,
        )
        .await?;
        let mut archive = Vec::new();
        while let Ok(piece) = pieces.try_recv() {
            if let Piece::Data(bytes) = piece {
                archive.extend(bytes);
            }
        }
        Ok(String::from_utf8_lossy(&archive).into_owned())
    }

    /// The faults of this disk after another round.
    async fn faults(&self, disks: &mut Disks, disk: &Disk) -> Vec<String> {
        disks.round(&self.storage).await;
        let mut faults = self.health.evidence.evidence(Time::default()).faults;
        faults.retain(|fault| Path::new(&fault.name) == disk.path());
        faults.into_iter().map(|fault| fault.why).collect()
    }
}

impl Disk {
    fn new() -> Self {
        let disk = Self(tempdir().unwrap());
        disk.mount(MsFlags::empty());
        disk
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn mount(&self, flags: MsFlags) {
        mount(
            Some("tmpfs"),
            self.path(),
            Some("tmpfs"),
            flags,
            Some("size=8m,nr_inodes=200"),
        )
        .unwrap();
    }

    fn remount(&self, flags: MsFlags) {
        self.mount(MsFlags::MS_REMOUNT | flags);
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        umount2(self.path(), MntFlags::MNT_DETACH).unwrap();
    }
}

mod mounted {
    use super::*;

    #[tokio::test]
    async fn a_disk_with_several_paths_is_one_fault_while_it_takes_no_writes() {
        let node = Node::new();
        let disk = Disk::new();
        let link = node.storage.data_dir.join("link");
        std::os::unix::fs::symlink(disk.path(), &link).unwrap();
        node.mount_paths(&[(link.join("a"), false), (link.join("b"), false)]);
        let disks = &mut Disks::default();
        assert!(node.faults(disks, &disk).await.is_empty());
        disk.remount(MsFlags::MS_RDONLY);
        assert_eq!(node.faults(disks, &disk).await, ["it is read-only"]);
        disk.remount(MsFlags::empty());
        fs::write(disk.path().join("dump"), vec![1; 8 << 20]).unwrap();
        assert_eq!(node.faults(disks, &disk).await, ["it is full"]);
        fs::remove_file(disk.path().join("dump")).unwrap();
        assert!(node.faults(disks, &disk).await.is_empty());
        assert!((0..200).any(|name| fs::write(disk.path().join(name.to_string()), "").is_err()));
        assert_eq!(node.faults(disks, &disk).await, ["it has run out of inodes"]);
        node.mount_paths(&[]);
        assert!(node.faults(disks, &disk).await.is_empty());
    }

    #[tokio::test]
    async fn a_path_that_was_always_read_only_or_is_only_read_is_no_fault() {
        let node = Node::new();
        let always = Disk::new();
        let read = Disk::new();
        always.remount(MsFlags::MS_RDONLY);
        node.mount_paths(&[(always.path().to_owned(), false), (read.path().to_owned(), true)]);
        let disks = &mut Disks::default();
        assert!(node.faults(disks, &always).await.is_empty());
        read.remount(MsFlags::MS_RDONLY);
        assert!(node.faults(disks, &read).await.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_claim_and_a_path_on_a_read_only_disk_are_saved_without_a_pause() {
        let node = Node::new();
        let disk = Disk::new();
        let volume = node.mount_volume(disk.path());
        node.mount_paths(&[(disk.path().to_owned(), false)]);
        disk.remount(MsFlags::MS_RDONLY);
        node.runtime.allow_pauses_after(u32::MAX);
        for source in [volume, Source::Path(disk.path().display().to_string())] {
            assert!(node.back_up(source).await.unwrap().contains("tuesday"));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_claim_behind_a_read_only_mount_may_change_and_is_copied_to_another_disk() {
        let node = Node::new();
        let disk = Disk::new();
        let volumes = [node.mount_volume(disk.path()), node.mount_volume(disk.path())];
        disk.remount(MsFlags::MS_RDONLY | MsFlags::MS_BIND);
        let [first, second] = volumes;
        assert!(node.back_up(first).await.unwrap().contains("tuesday"));
        node.runtime.allow_pauses_after(u32::MAX);
        assert!(node.back_up(second).await.is_err(), "it needs a pause");
    }
}

#[tokio::test(start_paused = true)]
async fn a_pause_is_retried_and_leaves_out_a_writer_that_has_ended() {
    let node = Node::new();
    let writers = vec![node.run("db"), node.run("ended")];
    node.runtime.exit("ended", 1);
    node.runtime.allow_pauses_after(4);
    let read = async { Ok(node.runtime.is_paused("db")) };
    assert!(
        pause::during(&node.storage, writers, std::future::pending(), read)
            .await
            .unwrap()
    );
    assert!(!node.runtime.is_paused("db"));
}

#[tokio::test(start_paused = true)]
async fn an_engine_that_never_pauses_is_named_and_nothing_is_read() {
    let node = Node::new();
    node.runtime.allow_pauses_after(u32::MAX);
    let read = pause::during(
        &node.storage,
        vec![node.run("db")],
        std::future::pending(),
        async { Ok(()) },
    );
    assert_eq!(
        read.await.unwrap_err().to_string(),
        "the engine has failed 6 times to pause a pod of the volume for the copy: unable to freeze"
    );
}
