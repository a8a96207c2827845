//! The proxy as a library, for the connections of pods to Services that have routes. The caller accepts and opens the connections.

use std::{
    net::IpAddr,
    path::PathBuf,
    sync::{Arc, Mutex, atomic::Ordering::Relaxed},
    time::Duration,
};

use skep_api::{Kind, Object, ObjectKey};
use skep_net_gateway::{Name, RequestHead, plan::RoutePlan};
use skep_sys::{Locked, RwLocked};
use tokio::net::TcpStream;
use tokio_util::task::TaskTracker;

use crate::{
    cluster::MeshTables,
    proxy::{MeshClient, Proxy, Worker},
    report::Reporter,
    routes::gateway::Rule,
    server::{Client, Shutdown, serve_http1},
    upstream::{Dialer, Pool, Spool},
};

/// How long an idle connection stays after [`MeshProxy::leave`]. A busy one is closed by its next response.
const IDLE_NOTICE: Duration = Duration::from_secs(5);

/// The routes of a node's mesh.
pub struct MeshProxy {
    proxy: Arc<Proxy>,
    tables: Mutex<MeshTables>,
    shutdown: Shutdown,
}

/// The two ends of a connection.
pub struct MeshConnection {
    /// The client's address.
    pub client: IpAddr,
    /// The client's namespace.
    pub namespace: String,
    /// The Service that it has connected to.
    pub service: ObjectKey,
    /// The port of the Service.
    pub port: u16,
}

impl MeshProxy {
    /// A proxy without routes. Large bodies of mirrored requests wait in the directory.
    pub fn new(directory: PathBuf) -> Self {
        let proxy = Proxy {
            router: Arc::default(),
            reporter: Reporter::discarding(),
            spool: Spool::new(directory),
            access_log: None,
            https_port: 0.into(),
            is_leaving: false.into(),
        };
        Self {
            proxy: Arc::new(proxy),
            tables: Mutex::default(),
            shutdown: Shutdown::default(),
        }
    }

    /// Replaces all Services, EndpointSlices and routes at once.
    pub fn replace(
        &self,
        objects: impl Iterator<Item = Object>,
        routes: impl Iterator<Item = (Name, RoutePlan)>,
    ) {
        let mut tables = MeshTables::default();
        objects.for_each(|object| tables.put(&object));
        routes.for_each(|(name, plan)| tables.put_route(name, Some(plan)));
        tables.settle(&self.proxy.router);
        *self.tables.locked() = tables;
    }

    /// Inserts or replaces a Service or an EndpointSlice, and ignores other kinds.
    pub fn put(&self, object: &Object) {
        self.tables.locked().put(object);
    }

    /// Removes a Service or an EndpointSlice.
    pub fn remove(&self, kind: Kind, key: &ObjectKey) {
        self.tables.locked().remove(kind, key);
    }

    /// Replaces or removes a route.
    pub fn put_route(&self, name: Name, plan: Option<RoutePlan>) {
        self.tables.locked().put_route(name, plan);
    }

    /// Applies the changes since the last call, also to open connections.
    pub fn settle(&self) {
        self.tables.locked().settle(&self.proxy.router);
    }

    /// True if a route applies to the connection.
    pub fn has_routes(&self, ends: &MeshConnection) -> bool {
        self.tables
            .locked()
            .rules(&ends.service, ends.port, &ends.namespace)
            .is_some()
    }

    /// Serves HTTP/1 or HTTP/2 until the connection ends. Its connections to endpoints carry the client's identity, and are not shared.
    pub async fn serve(self: Arc<Self>, stream: TcpStream, ends: MeshConnection, dialer: Dialer) {
        let client = Arc::new(Client::new(ends.client, ends.port, false));
        let shutdown = self.shutdown.clone();
        let worker = Arc::new(Worker {
            proxy: Arc::clone(&self.proxy),
            pool: Pool::default(),
            tasks: TaskTracker::new(),
            mesh: Some(MeshClient {
                find: Box::new(move |request| self.find(&ends, request)),
                dialer,
            }),
        });
        let serving = async {
            serve_http1(Arc::clone(&worker), shutdown, stream.into(), client).await;
            // A WebSocket goes on in a task.
            worker.tasks.close();
            worker.tasks.wait().await;
        };
        tokio::select! {
            () = serving => {}
            () = worker.pool.reap_idle() => {}
        }
    }

    /// Ends each connection after its requests in progress: the tables get no more updates. Needs a runtime.
    pub fn leave(&self) {
        self.proxy.is_leaving.store(true, Relaxed);
        self.shutdown.started.cancel();
        let idle = self.shutdown.idle.clone();
        tokio::spawn(async move {
            tokio::time::sleep(IDLE_NOTICE).await;
            idle.cancel();
        });
    }

    fn find(&self, ends: &MeshConnection, request: RequestHead<'_>) -> Option<(Arc<Rule>, usize)> {
        let mut tables = self.tables.locked();
        let Some(rules) = tables.rules(&ends.service, ends.port, &ends.namespace) else {
            return Some((Arc::new(tables.direct(&ends.service, ends.port)), 0));
        };
        rules
            .read_locked()
            .find(request)
            .map(|(rule, matched)| (Arc::clone(rule), matched))
    }
}
