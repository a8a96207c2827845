//! Registers a plug-in, by either protocol, and follows its list of devices.

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error as _,
    path::{Component, Path},
    sync::{Arc, Mutex},
    time::Duration,
};

use prost::Message;
use skep_agent_node::config::{GPU, check_resource_name};
use skep_agent_storage::csi::watch_plugin;
use skep_sys::Locked;
use skep_volume_csi::{
    Socket,
    messages::{PluginInfo, Registration},
};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tonic::{Request, Status, client::Grpc};
use tonic_prost::ProstCodec;

use super::{
    Plugin, Plugins,
    messages::{DeviceList, Options, Register, Topology},
};
use crate::devices::pool::Device;

const VERSION: &str = "v1beta1";
const SERVICE: &str = "v1beta1.DevicePlugin";

/// A plug-in may register before its own socket listens. The kubelet waits this long too.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const CONNECT_PAUSE: Duration = Duration::from_millis(100);

/// The kubelet's limit for `PreStartContainer`; it has none for the other calls.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(30);

const RESOURCES_MAX: usize = 256;
const ID_BYTES_MAX: usize = 256;

/// A registered plug-in.
pub(super) struct Connection {
    resource: String,
    socket: Socket,
    pub(super) options: Options,
    /// By device id, where the plug-in states one.
    pub(super) topology: Mutex<BTreeMap<String, Topology>>,
    /// Plug-ins rely on the kubelet to allocate for one pod at a time.
    pub(super) allocating: tokio::sync::Mutex<()>,
    /// Cancelled when another plug-in registers the resource.
    replaced: CancellationToken,
}

/// Withdraws a plug-in's devices when its task ends or is aborted.
struct Registered {
    plugins: Arc<Plugins>,
    connection: Arc<Connection>,
}

impl Connection {
    pub(super) async fn call<A: Message + Default + 'static>(
        &self,
        method: &'static str,
        request: impl Message + 'static,
    ) -> Result<A, String> {
        let response = self.socket.call(SERVICE, method, request, CALL_TIMEOUT).await;
        response.map_err(|error| error.to_string())
    }
}

impl Plugins {
    /// Handles `Register` on the socket in `directory`.
    pub(super) async fn register(self: Arc<Self>, directory: &Path, request: Register) -> Result<(), String> {
        let endpoint = Path::new(request.endpoint.trim_start_matches('/'));
        let connected = if endpoint.components().any(|part| part == Component::ParentDir) {
            Err(format!("its endpoint must be a file in {}", directory.display()))
        } else {
            self.connect(
                &request.resource,
                request.version == VERSION,
                Socket(directory.join(endpoint)),
            )
            .await
        };
        let registered = connected.inspect_err(|why| self.report_refusal(&request.resource, why))?;
        tokio::spawn(async move { registered.follow().await });
        Ok(())
    }

    /// Serves a plug-in that has a socket in `plugins_registry`. Returns when registering it again may help.
    pub(crate) async fn serve_discovered(self: Arc<Self>, registrar: Socket, info: PluginInfo) {
        let socket = match info.endpoint.trim_start_matches("unix://") {
            "" => registrar.clone(),
            path => Socket(path.into()),
        };
        let has_version = info.versions.iter().any(|version| version == VERSION);
        let connected = self.connect(&info.name, has_version, socket).await;
        let result = Registration {
            is_registered: connected.is_ok(),
            error: connected.as_ref().err().cloned().unwrap_or_default(),
        };
        if let Err(error) = registrar.notify(result).await {
            tracing::warn!(%error, "cannot send a device plug-in the result of its registration");
        }
        match connected {
            Ok(registered) => {
                registered.follow().await;
                // Two plug-ins would take the resource from each other in turn.
                while self.connection(&info.name).is_ok() && registered.connection.replaced.is_cancelled() {
                    sleep(CONNECT_TIMEOUT).await;
                }
            }
            Err(why) => self.report_refusal(&info.name, &why),
        }
    }

    pub(super) fn check_name(&self, resource: &str) -> Result<(), String> {
        if resource != GPU {
            check_resource_name(resource)?;
        }
        if self
            .config
            .devices
            .iter()
            .any(|declared| declared.resource == resource)
        {
            return Err("the node declares this resource with --device: remove that flag".to_owned());
        }
        let known = self.known.locked();
        if known.len() >= RESOURCES_MAX && !known.contains_key(resource) {
            return Err(format!(
                "plug-ins have registered {RESOURCES_MAX} resources: remove unused ones from {}, and restart the agent",
                self.path().display()
            ));
        }
        Ok(())
    }

    async fn connect(
        self: &Arc<Self>,
        resource: &str,
        has_version: bool,
        socket: Socket,
    ) -> Result<Registered, String> {
        if !has_version {
            return Err(format!("it does not speak {VERSION}"));
        }
        self.check_name(resource)?;
        let options = options(&socket).await?;
        let connection = Arc::new(Connection {
            resource: resource.to_owned(),
            socket,
            options,
            topology: Mutex::default(),
            allocating: tokio::sync::Mutex::default(),
            replaced: self.stop.child_token(),
        });
        self.replace(&connection);
        let registered = Registered {
            plugins: Arc::clone(self),
            connection,
        };
        self.save()
            .await
            .map_err(|error| format!("cannot write {}: {error}", self.path().display()))?;
        self.events.node(
            false,
            "DevicePluginRegistered",
            format!("The device plug-in of {resource} has registered"),
        );
        Ok(registered)
    }

    /// The devices of an earlier plug-in count as unhealthy until the new one lists them.
    fn replace(&self, connection: &Arc<Connection>) {
        let mut known = self.known.locked();
        let earlier = known.insert(
            connection.resource.clone(),
            Plugin::Connected(Arc::clone(connection)),
        );
        if let Some(Plugin::Connected(earlier)) = earlier {
            earlier.replaced.cancel();
        }
        self.devices.lock().withdraw_plugin_pool(&connection.resource);
        self.announce();
    }

    fn report_refusal(&self, resource: &str, why: &str) {
        let message = format!(
            "The device plug-in of {:.100} is refused: {why:.1000}",
            resource.escape_debug().to_string()
        );
        self.events.node(true, "FailedRegistration", message);
    }
}

async fn options(socket: &Socket) -> Result<Options, String> {
    let deadline = Instant::now() + CONNECT_TIMEOUT;
    loop {
        match socket
            .call(SERVICE, "GetDevicePluginOptions", (), CONNECT_TIMEOUT)
            .await
        {
            Err(error) if !error.is_final() && Instant::now() < deadline => sleep(CONNECT_PAUSE).await,
            result => return result.map_err(|error| error.to_string()),
        }
    }
}

impl Registered {
    /// Runs until the plug-in ends or is replaced.
    async fn follow(&self) {
        let Connection {
            resource,
            socket,
            replaced,
            ..
        } = &*self.connection;
        let name = format!("device plug-in {resource}");
        let result = tokio::select! {
            biased;
            () = replaced.cancelled() => return,
            result = self.watch() => result,
            () = watch_plugin(&self.plugins.health.evidence, name, socket) => return,
        };
        let why = match &result {
            Ok(()) => "it has ended ListAndWatch",
            // Only errors of the transport have a source.
            Err(status) if status.source().is_some() => "the connection is closed",
            Err(status) => status.message(),
        };
        let message = format!(
            "The device plug-in of {} is gone, and no new pod gets its devices: {why:.300}",
            self.connection.resource
        );
        self.plugins.events.node(true, "DevicePluginLost", message);
    }

    async fn watch(&self) -> Result<(), Status> {
        let mut grpc = Grpc::new(self.connection.socket.channel());
        grpc.ready()
            .await
            .map_err(|error| Status::unavailable(error.to_string()))?;
        let path = http::uri::PathAndQuery::from_static("/v1beta1.DevicePlugin/ListAndWatch");
        let codec = ProstCodec::<(), DeviceList>::default();
        let mut lists = grpc
            .server_streaming(Request::new(()), path, codec)
            .await?
            .into_inner();
        while let Some(list) = lists.message().await? {
            if list.devices.iter().any(|device| !is_valid_id(&device.id)) {
                return Err(Status::invalid_argument(format!(
                    "the id of a device must have 1 to {ID_BYTES_MAX} bytes, and no control character"
                )));
            }
            self.offer(list);
        }
        Ok(())
    }

    fn offer(&self, mut list: DeviceList) {
        let mut seen = BTreeSet::new();
        list.devices.retain(|device| seen.insert(device.id.clone()));
        let placed = list
            .devices
            .iter()
            .filter_map(|device| Some((device.id.clone(), device.topology.clone()?)));
        *self.connection.topology.locked() = placed.collect();
        let devices = list.devices.into_iter().map(|device| Device {
            missing: device.health != "Healthy",
            id: device.id,
            path: None,
        });
        let _not_replaced_meanwhile = self.plugins.known.locked();
        if !self.connection.replaced.is_cancelled()
            && self
                .plugins
                .devices
                .lock()
                .set_plugin_pool(&self.connection.resource, devices.collect())
        {
            self.plugins.announce();
        }
    }
}

impl Drop for Registered {
    fn drop(&mut self) {
        let mut known = self.plugins.known.locked();
        if !self.connection.replaced.is_cancelled() {
            known.insert(
                self.connection.resource.clone(),
                Plugin::AbsentSince(Instant::now()),
            );
            self.plugins
                .devices
                .lock()
                .withdraw_plugin_pool(&self.connection.resource);
            self.plugins.announce();
        }
    }
}

fn is_valid_id(id: &str) -> bool {
    (1..=ID_BYTES_MAX).contains(&id.len()) && !id.contains(char::is_control)
}
