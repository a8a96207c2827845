//! The proxy with the generated Ingresses. Their only Service is this module's, so requests stay on its own loopback ports.

use std::{
    io::{self, Write},
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

use prost::Message;
use serde_json::json;
use skep_api::{Ingress, Kind, Object, convert};
use skep_net_ingress::{Options, Report};
use skep_proto::NetworkFacts;
use skep_state::State;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, duplex},
    net::{TcpListener, TcpStream},
    runtime::Runtime,
    sync::mpsc,
    time::timeout,
};

const ANY_PORT: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 0);

pub(crate) struct Proxy {
    runtime: Runtime,
    backend: SocketAddr,
}

impl Proxy {
    pub(crate) fn new() -> Self {
        skep_pki::install_crypto();
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        let listener = runtime.block_on(TcpListener::bind(ANY_PORT)).unwrap();
        let backend = listener.local_addr().unwrap();
        runtime.spawn(answer(listener));
        Self { runtime, backend }
    }

    /// Starts a proxy with the Ingresses of the state, and sends a request to each of their hosts.
    pub(crate) fn serve(&self, state: &State) {
        if state.count(Kind::Ingress) == 0 {
            return;
        }
        let (mut input, output) = duplex(1 << 20);
        let (lines, mut reports) = mpsc::unbounded_channel();
        let options = Options {
            ipv6: false,
            http: ANY_PORT.into(),
            https: ANY_PORT.into(),
            socket: None,
            access_log: None,
            threads: 1,
        };
        let facts = self.facts(state).encode_to_vec();
        // The proxy ends with its input.
        let client = async move {
            input
                .write_u32(u32::try_from(facts.len()).unwrap())
                .await
                .unwrap();
            input.write_all(&facts).await.unwrap();
            let address = loop {
                if let Report::Listening { http: Some(http), .. } = reports.recv().await.unwrap() {
                    break http;
                }
            };
            for rule in state
                .list::<Ingress>(None)
                .flat_map(|ingress| ingress.spec.rules.iter().take(2))
            {
                timeout(Duration::from_secs(60), send_request(address, &rule.host))
                    .await
                    .expect("an answer in time");
            }
            drop(input);
        };
        let proxy = skep_net_ingress::run(options, output, Lines(lines, Vec::new()), std::future::pending());
        self.runtime
            .block_on(async { tokio::join!(proxy, client) })
            .0
            .unwrap();
    }

    fn facts(&self, state: &State) -> NetworkFacts {
        let metadata = json!({ "name": "web", "namespace": "default", "labels": { "kubernetes.io/service-name": "web" } });
        let backend = [
            json!({ "apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": { "ports": [{ "name": "http", "port": 80 }] } }),
            json!({
                "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": metadata, "addressType": "IPv4",
                "endpoints": [{ "addresses": [self.backend.ip()] }], "ports": [{ "name": "http", "port": self.backend.port() }],
            }),
        ];
        let backend = backend.map(|document| Object::from_value(document).unwrap());
        let ingresses = state.objects(Kind::Ingress, None).map(AsRef::as_ref);
        NetworkFacts {
            snapshot: true,
            upserts: ingresses.chain(&backend).map(convert::to_struct).collect(),
            ..NetworkFacts::default()
        }
    }
}

async fn send_request(address: SocketAddr, host: &str) {
    let request = format!(
        "GET /shop/cart HTTP/1.1\r\nhost: {host}\r\norigin: http://{host}\r\nconnection: close\r\n\r\n"
    );
    let mut stream = TcpStream::connect(address).await.unwrap();
    let mut answer = Vec::new();
    stream.write_all(request.as_bytes()).await.unwrap();
    stream.read_to_end(&mut answer).await.unwrap();
    assert!(
        answer.starts_with(b"HTTP/1.1 "),
        "the proxy has not answered for {host}"
    );
}

/// The backend: answers the head of each request.
async fn answer(listener: TcpListener) {
    while let Ok((stream, _)) = listener.accept().await {
        let mut stream = BufReader::new(stream);
        let mut line = Vec::new();
        while stream
            .read_until(b'\n', &mut line)
            .await
            .is_ok_and(|bytes| bytes > 2)
        {}
        let _ = stream
            .write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n")
            .await;
    }
}

/// Passes the proxy's output on as reports.
struct Lines(mpsc::UnboundedSender<Report>, Vec<u8>);

impl Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.1.extend_from_slice(bytes);
        while let Some(end) = self.1.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = self.1.drain(..=end).collect();
            let _ = self.0.send(serde_json::from_slice(&line)?);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
