//! Serves `device-plugins/kubelet.sock` and `pod-resources/kubelet.sock` below the kubelet's directory.

use std::{
    convert::Infallible,
    fs, io,
    os::unix::{
        fs::{DirBuilderExt, FileTypeExt, PermissionsExt},
        net::UnixStream,
    },
    path::{Path, PathBuf},
    sync::Arc,
};

use futures::{
    FutureExt, TryStreamExt,
    future::{BoxFuture, ready},
};
use prost::Message;
use skep_agent_node::spec::absolute;
use skep_agent_runtime::blocking::blocking;
use skep_api::Pod;
use tokio::net::UnixListener;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::{
    Status,
    body::Body,
    server::{Grpc, UnaryService},
    transport::Server,
};
use tonic_prost::ProstCodec;

use super::{
    Plugins, authority,
    messages::{PodName, Register},
};

const REGISTRATION: &str = "device-plugins";
const POD_RESOURCES: &str = "pod-resources";
const SOCKET: &str = "kubelet.sock";

type Response = BoxFuture<'static, Result<http::Response<Body>, Infallible>>;

type Outcome<A> = BoxFuture<'static, Result<A, String>>;

/// The handler of a unary call.
struct Method<Q, A>(Box<dyn FnMut(Q) -> Outcome<A> + Send>);

impl Plugins {
    /// Opens the sockets whose directories the pod mounts. A failure is only an event: a CSI driver mounts them too.
    pub(crate) async fn open_sockets_for(self: &Arc<Self>, pod: &Pod) {
        let Some(root) = &self.config.kubelet_dir else {
            return;
        };
        for (name, opened) in [
            (REGISTRATION, &self.registration_socket),
            (POD_RESOURCES, &self.pod_resources_socket),
        ] {
            let directory = root.join(name);
            if mounts(pod, root, &directory)
                && let Err(error) = opened.get_or_try_init(|| self.open(directory.clone())).await
            {
                let message = format!("cannot serve {}: {error}", directory.join(SOCKET).display());
                self.events.pod_warning(pod, "NoKubeletSocket", &message);
            }
        }
    }

    async fn open(self: &Arc<Self>, directory: PathBuf) -> io::Result<()> {
        let path = directory.join(SOCKET);
        let cleared = directory.clone();
        blocking(move || clear(&cleared)).await?;
        let listener = UnixListener::bind(&path)?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
        let stop = self.stop.clone();
        let connections =
            UnixListenerStream::new(listener).map_ok(move |stream| authority::replace(stream, stop.clone()));
        let plugins = Arc::clone(self);
        let service =
            tower::service_fn(move |request| route(Arc::clone(&plugins), directory.clone(), request));
        let served = Server::builder().serve_with_incoming(service, connections);
        tokio::spawn(self.stop.clone().run_until_cancelled_owned(served));
        Ok(())
    }
}

fn mounts(pod: &Pod, root: &Path, directory: &Path) -> bool {
    let sources = pod.spec.volumes.iter().flat_map(|volume| &volume.host_path);
    sources
        .map(|source| PathBuf::from(absolute(&source.path)))
        .any(|path| path == root || path.starts_with(directory))
}

/// Removes all sockets, as a kubelet does at its start: that is the signal for plug-ins to register again.
fn clear(directory: &Path) -> io::Result<()> {
    if UnixStream::connect(directory.join(SOCKET)).is_ok() {
        return Err(io::Error::other(
            "a kubelet or another agent serves it: stop that, and create this pod again",
        ));
    }
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o750)
        .create(directory)?;
    for entry in fs::read_dir(directory)?.flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_socket()) {
            // Its plug-in may have been quicker.
            drop(fs::remove_file(entry.path()));
        }
    }
    Ok(())
}

/// A monitor that may read the pods' resources must not register a plug-in.
fn route(plugins: Arc<Plugins>, directory: PathBuf, request: http::Request<Body>) -> Response {
    let method = request.uri().path().to_owned();
    match (directory.ends_with(REGISTRATION), method.as_str()) {
        (true, "/v1beta1.Registration/Register") => unary(request, move |register: Register| {
            let plugins = Arc::clone(&plugins);
            let directory = directory.clone();
            async move { plugins.register(&directory, register).await }.boxed()
        }),
        (false, "/v1.PodResourcesLister/List" | "/v1alpha1.PodResourcesLister/List") => {
            unary(request, move |()| ready(Ok(plugins.list_pods())).boxed())
        }
        (false, "/v1.PodResourcesLister/Get") => unary(request, move |name: PodName| {
            ready(plugins.get_pod(&name)).boxed()
        }),
        (false, "/v1.PodResourcesLister/GetAllocatableResources") => {
            unary(request, move |()| ready(Ok(plugins.allocatable())).boxed())
        }
        _ => ready(Ok(Status::unimplemented("unknown method").into_http())).boxed(),
    }
}

fn unary<Q, A, F>(request: http::Request<Body>, handler: F) -> Response
where
    Q: Message + Default + 'static,
    A: Message + 'static,
    F: FnMut(Q) -> Outcome<A> + Send + 'static,
{
    let method = Method(Box::new(handler));
    async move {
        Ok(Grpc::new(ProstCodec::<A, Q>::default())
            .unary(method, request)
            .await)
    }
    .boxed()
}

impl<Q, A: 'static> UnaryService<Q> for Method<Q, A> {
    type Response = A;
    type Future = BoxFuture<'static, Result<tonic::Response<A>, Status>>;

    fn call(&mut self, request: tonic::Request<Q>) -> Self::Future {
        let result = (self.0)(request.into_inner());
        async move { result.await.map(tonic::Response::new).map_err(Status::unknown) }.boxed()
    }
}
