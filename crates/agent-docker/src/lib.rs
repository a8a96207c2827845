//! The adapter for Docker 20.10 and later.

mod attach;
mod cgroup;
mod client;
mod confinement;
mod convert;
mod create;
mod error;
mod events;
mod exec;
mod flavour;
mod frames;
mod hijack;
mod holder_image;
mod images;
mod import;
mod kill_guard;
mod lifecycle;
mod logs;
mod lost_exits;
mod network;
mod processes;
mod procfs;
mod resources;
mod stack_networks;
mod stats;
mod storage;
mod survivors;
mod update;
mod usage;
mod warnings;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, SystemTime},
};

use async_trait::async_trait;
use futures::stream::BoxStream;
use skep_agent_runtime::{
    Activity, AttachSpec, CgroupSpec, Container, ContainerEvent, ContainerId, ContainerSpec, Credentials,
    EngineInfo, EngineStats, Exec, ExecSpec, ImageInfo, LogOptions, Network, NetworkInfo, Output, Process,
    Runtime, RuntimeError, Usage,
};
use skep_sys::Locked;
use tokio::sync::Mutex;

/// The API of Docker 24.
const ANNOTATIONS_SINCE: (usize, usize) = (1, 43);

/// The API of Docker 25.
const RECURSIVE_READ_ONLY_SINCE: (usize, usize) = (1, 44);

/// A Docker engine. It need not be running yet: calls return [`RuntimeError::Unavailable`] until it is.
pub struct Docker {
    host: String,
    client: std::sync::Mutex<Option<bollard::Docker>>,
    /// Locked while the holder's image is created, so that this happens once.
    holder_image: Mutex<()>,
    /// Ids of the containers that were paused through this adapter.
    paused: std::sync::Mutex<BTreeSet<String>>,
    /// The engine's data directory, as last reported.
    root: std::sync::Mutex<Option<PathBuf>>,
    /// True if the engine has named containerd among its components.
    has_containerd: AtomicBool,
    /// True once the process of a container has been seen in `/proc`.
    sees_processes: AtomicBool,
    kills: lost_exits::Kills,
    warnings: warnings::Warnings,
}

impl Docker {
    /// The engine's default address.
    pub const DEFAULT_HOST: &'static str = "unix:///var/run/docker.sock";

    /// The engine at an address such as `unix:///var/run/docker.sock`, `/var/run/docker.sock` or `tcp://10.0.0.1:2375`.
    /// Does not connect yet.
    pub fn new(host: &str) -> Self {
        let host = if host.starts_with('/') {
            format!("unix://{host}")
        } else {
            host.to_owned()
        };
        Self {
            host,
            client: std::sync::Mutex::default(),
            holder_image: Mutex::new(()),
            paused: std::sync::Mutex::default(),
            root: std::sync::Mutex::default(),
            has_containerd: AtomicBool::new(false),
            sees_processes: AtomicBool::new(false),
            kills: lost_exits::Kills::default(),
            warnings: warnings::Warnings::default(),
        }
    }

    /// Passes on a container that the engine has reported, with a corrected exit code.
    fn reported(&self, container: Container) -> Container {
        if container.pid > 0
            && !self.sees_processes.load(Ordering::Relaxed)
            && procfs::belongs_to(container.pid, &container.id)
        {
            self.sees_processes.store(true, Ordering::Relaxed);
        }
        self.kills.correct(container)
    }
}

impl Default for Docker {
    fn default() -> Self {
        Self::new(Self::DEFAULT_HOST)
    }
}

#[async_trait]
impl Runtime for Docker {
    async fn info(&self) -> Result<EngineInfo, RuntimeError> {
        let client = self.negotiate().await?;
        let version = client.version().await.map_err(error::from)?;
        flavour::check(&version)?;
        let containerd = flavour::component_version(&version, "containerd");
        self.has_containerd
            .fetch_or(containerd.is_some(), Ordering::Relaxed);
        let version = version.version.unwrap_or_default();
        let info = client.info().await.map_err(error::from)?;
        let has_selinux = confinement::has(&info, "selinux");
        let unenforced = flavour::unenforced(&info);
        let unsupported = flavour::unsupported(&info).map(str::to_owned);
        let mapped_root = flavour::mapped_root(&info);
        let image_root =
            flavour::image_root(&info, || std::fs::read_to_string(flavour::CONTAINERD_CONFIG).ok());
        let root = PathBuf::from(info.docker_root_dir.unwrap_or_default());
        *self.root.locked() = Some(root.clone());
        let api = client.client_version();
        let api = (api.major_version, api.minor_version);
        let mut runtimes: Vec<String> = info.runtimes.unwrap_or_default().into_keys().collect();
        runtimes.sort_unstable();
        Ok(EngineInfo {
            id: info.id.unwrap_or_default(),
            version,
            root,
            image_root: image_root.filter(|directory| directory.is_dir()),
            mapped_root,
            has_selinux,
            has_cdi: info
                .cdi_spec_dirs
                .is_some_and(|directories| !directories.is_empty()),
            has_recursive_read_only: api >= RECURSIVE_READ_ONLY_SINCE,
            runtimes,
            default_runtime: info.default_runtime.unwrap_or_default(),
            shim_version: containerd.filter(|_| api >= ANNOTATIONS_SINCE),
            unenforced,
            warnings: info.warnings.unwrap_or_default(),
            unsupported,
        })
    }

    /// `/version` asks containerd for its version, and omits it after an error. `/_ping`, lists and inspections do not ask it.
    async fn ping(&self) -> Result<(), RuntimeError> {
        let version = self.client().await?.version().await.map_err(error::from)?;
        let containerd = flavour::component_version(&version, "containerd");
        if containerd.is_none() && self.has_containerd.load(Ordering::Relaxed) {
            return Err(RuntimeError::Engine("dockerd cannot reach containerd".to_owned()));
        }
        Ok(())
    }

    async fn ensure_network(&self, network: &Network) -> Result<bool, RuntimeError> {
        network::ensure(&self.client().await?, network, &self.warnings).await
    }

    async fn networks_at(&self, cidr: &str) -> Result<Vec<NetworkInfo>, RuntimeError> {
        network::at(&self.client().await?, cidr).await
    }

    async fn leave_network(&self, network: &str, id: &str) -> Result<(), RuntimeError> {
        network::leave(&self.client().await?, network, id).await
    }

    async fn remove_network(&self, name: &str) -> Result<(), RuntimeError> {
        network::remove(&self.client().await?, name).await
    }

    fn storage(&self) -> Option<&dyn skep_agent_runtime::EngineStorage> {
        Some(self)
    }

    fn importer(&self) -> Option<&dyn skep_agent_runtime::EngineImport> {
        Some(self)
    }

    async fn pull(&self, image: &str, credentials: Option<&Credentials>) -> Result<(), RuntimeError> {
        images::pull(&self.client().await?, image, credentials).await
    }

    async fn image(&self, image: &str) -> Result<Option<ImageInfo>, RuntimeError> {
        let client = &self.client().await?;
        images::find(client, &images::local_name(client, image).await?).await
    }

    async fn images(&self) -> Result<Vec<ImageInfo>, RuntimeError> {
        images::list(&self.client().await?).await
    }

    async fn remove_image(&self, id: &str) -> Result<(), RuntimeError> {
        images::remove(&self.client().await?, id).await
    }

    async fn ensure_holder_image(&self) -> Result<(), RuntimeError> {
        let _making = self.holder_image.lock().await;
        holder_image::ensure(&self.client().await?).await
    }

    async fn create(&self, spec: &ContainerSpec) -> Result<ContainerId, RuntimeError> {
        confinement::check(&self.client().await?, spec).await?;
        let client = self.client().await?;
        for network in &spec.engine_networks {
            stack_networks::ensure(&client, network).await?;
        }
        let id = create::create(&client, spec, &self.warnings).await?;
        if let Err(error) = stack_networks::join(&client, spec, &id).await {
            // It would be started later, without that network.
            self.remove(&id).await?;
            return Err(error);
        }
        Ok(id)
    }

    async fn start(&self, id: &str) -> Result<(), RuntimeError> {
        lifecycle::start(&self.client().await?, id).await
    }

    async fn stop(&self, id: &str, grace: Duration) -> Result<(), RuntimeError> {
        let client = self.client().await?;
        if grace.is_zero() {
            self.kills.record(id, SystemTime::now());
        }
        lifecycle::stop(&client, id, grace).await
    }

    async fn remove(&self, id: &str) -> Result<(), RuntimeError> {
        lifecycle::remove(&self.client().await?, id).await?;
        self.kills.forget(id);
        Ok(())
    }

    async fn set_cpus(&self, id: &str, cpus: &str) -> Result<(), RuntimeError> {
        let warnings = update::send(&self.client().await?, &self.host, id, &update::cpus(cpus)).await?;
        self.warnings.add(None, warnings);
        Ok(())
    }

    async fn resize(&self, id: &str, spec: CgroupSpec) -> Result<(), RuntimeError> {
        let warnings = update::send(&self.client().await?, &self.host, id, &update::limits(spec)).await?;
        self.warnings.add(Some(id), warnings);
        Ok(())
    }

    fn take_warnings(&self, id: Option<&str>) -> Vec<String> {
        self.warnings.take(id)
    }

    fn log_file(&self, id: &str) -> Option<PathBuf> {
        Some(
            self.root
                .locked()
                .as_ref()?
                .join(format!("containers/{id}/{id}-json.log")),
        )
    }

    fn stats(&self) -> Option<&dyn EngineStats> {
        Some(self)
    }

    async fn usage(&self, id: &str, with_disk: bool) -> Result<Option<Usage>, RuntimeError> {
        usage::of(&self.client().await?, id, with_disk).await
    }

    async fn writable_layer(&self, id: &str) -> Option<PathBuf> {
        usage::writable_layer(&self.client().await.ok()?, id).await
    }

    fn process(&self, pid: i32) -> Option<Process> {
        let is_visible = pid > 0 && self.sees_processes.load(Ordering::Relaxed);
        is_visible.then(|| procfs::process(pid))?
    }

    async fn container(&self, id: &str) -> Result<Option<Container>, RuntimeError> {
        let found = lifecycle::find(&self.client().await?, id).await?;
        Ok(found.map(|container| self.reported(container)))
    }

    async fn containers(&self, labels: &BTreeMap<String, String>) -> Result<Vec<Container>, RuntimeError> {
        self.containers_again(labels, &BTreeMap::new()).await
    }

    async fn containers_again(
        &self,
        labels: &BTreeMap<String, String>,
        known: &BTreeMap<ContainerId, Container>,
    ) -> Result<Vec<Container>, RuntimeError> {
        let found = lifecycle::list(&self.client().await?, &convert::label_filters(labels), known).await?;
        Ok(found
            .into_iter()
            .map(|container| self.reported(container))
            .collect())
    }

    async fn labelled(&self, label: &str) -> Result<Vec<Container>, RuntimeError> {
        lifecycle::list(
            &self.client().await?,
            &convert::label_filter(label),
            &BTreeMap::new(),
        )
        .await
    }

    async fn events(
        &self,
        labels: &BTreeMap<String, String>,
    ) -> Result<BoxStream<'static, ContainerEvent>, RuntimeError> {
        events::watch(&self.client().await?, labels).await
    }

    async fn activity(
        &self,
        labels: &BTreeMap<String, String>,
    ) -> Result<BoxStream<'static, Activity>, RuntimeError> {
        events::activity(&self.client().await?, labels).await
    }

    async fn logs(
        &self,
        id: &str,
        options: &LogOptions,
    ) -> Result<BoxStream<'static, Result<Output, RuntimeError>>, RuntimeError> {
        logs::read(&self.client().await?, &self.host, id, options).await
    }

    async fn exec(&self, id: &str, spec: &ExecSpec) -> Result<Exec, RuntimeError> {
        exec::exec(&self.client().await?, &self.host, id, spec).await
    }

    async fn signal(&self, id: &str, signal: &str) -> Result<(), RuntimeError> {
        processes::signal(&self.client().await?, id, signal).await
    }

    async fn user(&self, id: &str) -> Option<skep_api::LinuxContainerUser> {
        processes::user(id, self.container(id).await.ok()??.pid)
    }

    async fn processes(&self, id: &str) -> Result<Vec<Vec<String>>, RuntimeError> {
        processes::list(&self.client().await?, id).await
    }

    async fn attach(&self, id: &str, spec: AttachSpec) -> Result<Exec, RuntimeError> {
        attach::attach(&self.client().await?, &self.host, id, spec).await
    }

    async fn ensure_cgroup(
        &self,
        pod_uid: &str,
        spec: CgroupSpec,
        runtime: &str,
    ) -> Result<String, RuntimeError> {
        cgroup::ensure(&self.client().await?, pod_uid, spec, runtime).await
    }

    async fn remove_cgroup(&self, pod_uid: &str) -> Result<(), RuntimeError> {
        cgroup::remove(pod_uid).await
    }
}
