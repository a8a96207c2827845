use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, UNIX_EPOCH},
};

use async_trait::async_trait;
use http::Extensions;
use skep_api::Time;
use skep_grpc::images_server::ImagesServer;
use skep_image_registry::{
    Descriptor, Manifest, Reference, Sink, Store, bytes_stream, digest_of, media_type,
};
use skep_image_transfer::{
    Access, Backend, Cluster, Hub, Member, Node, Peering, RunningImages, Settings, Tracker, Uplink,
};
use skep_pki::{Ca, Credentials, Identity, KeyPairFile, Tls, Validity, Wire};
use skep_proto::{BlobReply, BlobRequest, BlobRoute, ImageEntry, LocateBlobRequest};
use tempfile::TempDir;
use tokio_util::sync::DropGuard;
use tonic::Status;

pub(crate) const MB: usize = 1_000_000;

pub(crate) struct Fixture {
    pub hub: Hub,
    pub cluster: Cluster,
    server: Arc<Server>,
    _attached: Vec<DropGuard>,
    _dir: TempDir,
}

#[derive(Default)]
pub(crate) struct State {
    pub nodes: BTreeMap<String, Node>,
    pub in_use: BTreeSet<Reference>,
    pub running: RunningImages,
    /// Bytes of content that each node has sent through the server.
    pub relayed: BTreeMap<String, usize>,
    /// The link fails once, after this many bytes.
    pub cut_after: Option<usize>,
    catalog: Vec<ImageEntry>,
    settings: skep_api::StringMap,
}

#[derive(Default)]
struct Server(Mutex<State>, Tracker);

impl Fixture {
    /// The first letter of a node is its zone. Without certificates, all bytes pass through the server.
    pub(crate) fn new(nodes: &str) -> Self {
        Self::with_certificates(nodes, |_| None)
    }

    pub(crate) fn with_certificates(nodes: &str, tls: impl Fn(&str) -> Option<Tls>) -> Self {
        let server = Arc::new(Server::default());
        let dir = tempfile::tempdir().unwrap();
        let hub = Hub(server.clone());
        let cluster = Cluster::new(ImagesServer::new(hub.clone()));
        let attach = |name: &str| {
            let node = Node::new(name, Store::new(dir.path().join(name)));
            let cluster = cluster.clone();
            server.state().nodes.insert(name.to_owned(), node.clone());
            let peering = tls(name).map(|tls| Peering {
                tls,
                wire: Wire::default(),
                address: Arc::new(|| Some(([127, 0, 0, 1], 0).into())),
            });
            node.attach(Uplink {
                cluster: Box::new(move || Some(cluster.clone())),
                peering,
            })
        };
        Self {
            _attached: nodes.split(' ').map(attach).collect(),
            hub,
            cluster,
            server,
            _dir: dir,
        }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.server.state()
    }

    pub(crate) fn node(&self, name: &str) -> Node {
        self.state().nodes[name].clone()
    }

    /// Resets the counter.
    pub(crate) fn relayed_from(&self, node: &str) -> usize {
        self.state().relayed.remove(node).unwrap_or(0)
    }

    pub(crate) async fn distribute(&self, image: &str) {
        self.cluster
            .distribute(&[name(image)], &[], |_| {})
            .await
            .unwrap();
    }

    pub(crate) async fn holders(&self, image: &str) -> Vec<String> {
        let survey = self.cluster.survey(&[name(image)], &[]).await.unwrap();
        survey
            .into_iter()
            .filter(|node| node.images[0].complete)
            .map(|node| node.node)
            .collect()
    }
}

pub(crate) fn name(text: &str) -> Reference {
    text.parse().unwrap()
}

pub(crate) fn noise(seed: u8, length: usize) -> Vec<u8> {
    let blocks = std::iter::successors(Some(digest_of(&[seed])), |block| Some(digest_of(&block.0)));
    blocks.flat_map(|block| block.0).take(length).collect()
}

/// Writes an image of one layer.
pub(crate) async fn push(sink: &dyn Sink, image: &str, content: &[u8]) -> Manifest {
    let image = name(image);
    let config = Descriptor::of(media_type::CONFIG, b"{}");
    let layer = Descriptor::of("", content);
    sink.put_blob(&image, &config, 0, bytes_stream("{}"))
        .await
        .unwrap();
    sink.put_blob(&image, &layer, 0, bytes_stream(content.to_vec()))
        .await
        .unwrap();
    let manifest = Manifest::image(&config, &[layer]).unwrap();
    sink.put_manifest(&image, &manifest).await.unwrap();
    sink.put_name(&image, &manifest).await.unwrap();
    manifest
}

pub(crate) fn now() -> Time {
    Time::from_secs(UNIX_EPOCH.elapsed().unwrap().as_secs().cast_signed())
}

pub(crate) fn certificate(ca: &Ca, identity: &Identity) -> Tls {
    let key = KeyPairFile::generate();
    let validity = Validity::from(now(), Duration::from_secs(3600));
    let certificate = ca.issue(&key.csr(), identity, &[], validity).unwrap();
    Tls::new(Credentials::new(key, &certificate, ca.bundle()).unwrap()).unwrap()
}

impl Server {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }
}

#[async_trait]
impl Backend for Server {
    async fn authorize(&self, _: &Extensions, _: Option<&str>, _: Access<'_>) -> Result<String, Status> {
        Ok("deployer".to_owned())
    }

    async fn catalog(&self) -> Result<Vec<ImageEntry>, Status> {
        Ok(self.state().catalog.clone())
    }

    async fn replace(&self, old: &[ImageEntry], new: &[ImageEntry]) -> Result<(), Status> {
        let catalog = &mut self.state().catalog;
        catalog.retain(|entry| !old.contains(entry));
        catalog.extend_from_slice(new);
        Ok(())
    }

    fn in_use(&self) -> BTreeSet<Reference> {
        self.state().in_use.clone()
    }

    fn running(&self) -> RunningImages {
        self.state().running.clone()
    }

    fn settings(&self) -> Settings {
        Settings::from_data(&self.state().settings)
    }

    async fn save_settings(&self, settings: &Settings) -> Result<(), Status> {
        self.state().settings = settings.to_data();
        Ok(())
    }

    fn members(&self) -> Vec<Member> {
        let member = |name: &String| Member {
            name: name.clone(),
            zone: name[..1].to_owned(),
            ..Member::default()
        };
        self.state().nodes.keys().map(member).collect()
    }

    async fn send(&self, name: &str, request: BlobRequest) -> Result<BlobReply, Status> {
        let node = self.state().nodes.get(name).cloned();
        let reply = node
            .ok_or_else(|| Status::unavailable("gone"))?
            .answer(request)
            .await;
        let mut state = self.state();
        *state.relayed.entry(name.to_owned()).or_default() += reply.data.len();
        let sent = state.relayed[name];
        match state.cut_after.take_if(|bytes| sent > *bytes) {
            Some(_) => Err(Status::unavailable("cut")),
            None => Ok(reply),
        }
    }

    async fn route_on_leader(&self, _: &LocateBlobRequest) -> Option<BlobRoute> {
        None
    }

    fn tracker(&self) -> &Tracker {
        &self.1
    }
}
