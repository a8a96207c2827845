//! A proxy in this process, services behind it, and clients: all on loopback, on ports that the system gives.

use std::{
    io::{self, Write},
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use prost::Message;
use serde_json::{Value, json};
use skep_api::{Object, convert};
use skep_net_ingress::{Options, Report};
use skep_proto::NetworkFacts;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, duplex},
    net::{TcpListener, TcpStream},
    sync::mpsc,
    task::JoinHandle,
    time::timeout,
};
use tokio_util::sync::CancellationToken;

const TIMEOUT: Duration = Duration::from_secs(30);

/// A proxy that runs until it is dropped.
pub(crate) struct Proxy {
    pub(crate) http: SocketAddr,
    pub(crate) https: SocketAddr,
    pub(crate) task: JoinHandle<()>,
    pub(crate) end: CancellationToken,
    input: DuplexStream,
    reports: mpsc::UnboundedReceiver<Report>,
    early: Vec<Report>,
    revision: u64,
}

/// Where a proxy listens, and how it is found by the next one.
#[derive(Clone)]
pub(crate) struct ListenConfig {
    pub(crate) http: SocketAddr,
    pub(crate) https: SocketAddr,
    pub(crate) socket: Option<PathBuf>,
}

impl Default for ListenConfig {
    fn default() -> Self {
        let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        Self {
            http: any,
            https: any,
            socket: None,
        }
    }
}

impl Proxy {
    pub(crate) async fn start(objects: &[Value]) -> Self {
        Self::start_at(ListenConfig::default(), objects).await
    }

    pub(crate) async fn start_at(listen: ListenConfig, objects: &[Value]) -> Self {
        let (input, output) = duplex(1 << 20);
        let (lines, reports) = mpsc::unbounded_channel();
        let end = CancellationToken::new();
        let ended = end.clone();
        let options = Options {
            ipv6: false,
            http: listen.http,
            https: listen.https,
            socket: listen.socket,
            access_log: None,
            threads: 2,
        };
        let task = tokio::spawn(async move {
            let end = ended.cancelled_owned();
            skep_net_ingress::run(options, output, Lines(lines, Vec::new()), end)
                .await
                .unwrap();
        });
        let mut proxy = Self {
            http: listen.http,
            https: listen.https,
            task,
            end,
            input,
            reports,
            early: Vec::new(),
            revision: 0,
        };
        proxy.write(true, 0, objects).await;
        (proxy.http, proxy.https) = proxy
            .report(|report| match report {
                Report::Listening { http, https } => http.zip(https),
                _ => None,
            })
            .await;
        proxy
    }

    /// Sends the proxy the current version of these objects.
    pub(crate) async fn put(&mut self, objects: &[Value]) {
        self.write(false, 0, objects).await;
    }

    /// As [`Self::put`], and waits until the routes have changed. The notices meanwhile are kept for [`Self::report`].
    pub(crate) async fn apply(&mut self, objects: &[Value]) {
        self.revision += 1;
        let revision = self.revision;
        self.write(false, revision, objects).await;
        let mut notices = Vec::new();
        loop {
            match self.report(Some).await {
                Report::Applied(applied) if applied == revision => break,
                notice @ Report::Notice(_) => notices.push(notice),
                _ => {}
            }
        }
        self.early = notices;
    }

    /// Ends the proxy's input, as an agent that exits does.
    pub(crate) async fn leave_alone(&mut self) {
        self.input.shutdown().await.unwrap();
    }

    async fn write(&mut self, snapshot: bool, revision: u64, objects: &[Value]) {
        let upserts = objects
            .iter()
            .map(|object| convert::to_struct(&Object::from_value(object.clone()).unwrap()))
            .collect();
        let facts = NetworkFacts {
            snapshot,
            revision,
            upserts,
            ..NetworkFacts::default()
        };
        let bytes = facts.encode_to_vec();
        self.input
            .write_u32(u32::try_from(bytes.len()).unwrap())
            .await
            .unwrap();
        self.input.write_all(&bytes).await.unwrap();
    }

    /// The next report that the function takes.
    pub(crate) async fn report<T>(&mut self, take: impl Fn(Report) -> Option<T>) -> T {
        if let Some(taken) = self.early.drain(..).find_map(&take) {
            return taken;
        }
        let next = async {
            loop {
                let report = self.reports.recv().await.expect("the proxy runs");
                if let Some(taken) = take(report) {
                    return taken;
                }
            }
        };
        timeout(TIMEOUT, next).await.expect("a report in time")
    }

    /// The answer to a request over plain HTTP, with its head.
    pub(crate) async fn fetch(&self, request: &str) -> String {
        fetch(self.http, request).await
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.end.cancel();
    }
}

/// Hands over lines as reports.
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

/// Sends a request on a connection of its own. `GET / a.com` stands for one without a body.
pub(crate) async fn fetch(address: SocketAddr, request: &str) -> String {
    let stream = TcpStream::connect(address).await.unwrap();
    fetch_on(stream, request).await
}

pub(crate) async fn fetch_on(mut stream: impl AsyncRead + AsyncWrite + Unpin, request: &str) -> String {
    let words: Vec<_> = request.split(' ').collect();
    let text = match words[..] {
        [method, path, host] => {
            format!("{method} {path} HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n")
        }
        _ => request.to_owned(),
    };
    let exchange = async {
        // A client learns only now that its TLS handshake was refused: the answer is then empty.
        let _ = stream.write_all(text.as_bytes()).await;
        let mut answer = Vec::new();
        // A server may break off where it does not read all: what has come before counts.
        let _ = stream.read_to_end(&mut answer).await;
        String::from_utf8(answer).unwrap()
    };
    timeout(TIMEOUT, exchange).await.expect("an answer in time")
}

/// A service that answers with its name and the head of each request, and keeps connections open.
pub(crate) async fn echo(name: &'static str) -> SocketAddr {
    raw(move |head, _| {
        let body = format!("{name}\n{head}");
        format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len())
    })
    .await
}

/// A service that answers heads with a text. It gets the number of the request on its connection, from 0.
pub(crate) async fn raw(answer: impl Fn(&str, usize) -> String + Clone + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let answer = answer.clone();
            tokio::spawn(async move {
                for number in 0.. {
                    let Some(head) = read_head(&mut stream).await else {
                        break;
                    };
                    if stream.write_all(answer(&head, number).as_bytes()).await.is_err() {
                        break;
                    }
                }
            });
        }
    });
    address
}

/// Reads up to the empty line after the headers; `None` at the end of the connection.
pub(crate) async fn read_head(stream: &mut (impl AsyncRead + Unpin)) -> Option<String> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(stream.read_u8().await.ok()?);
    }
    Some(String::from_utf8(head).unwrap())
}

/// A service with these endpoints; its one port is 80.
pub(crate) fn service(name: &str, endpoints: &[SocketAddr]) -> Vec<Value> {
    let mut objects = vec![json!({
        "apiVersion": "v1", "kind": "Service", "metadata": { "name": name, "namespace": "shop" },
        "spec": { "ports": [{ "port": 80 }] },
    })];
    // A slice has one port: each endpoint of the tests has its own.
    for index in 0..4 {
        let endpoint = endpoints.get(index);
        objects.push(json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
            "metadata": {
                "name": format!("{name}-{index}"), "namespace": "shop",
                "labels": { "kubernetes.io/service-name": name },
            },
            "addressType": "IPv4",
            "endpoints": endpoint.map(|address| json!({ "addresses": [address.ip()] })).into_iter().collect::<Vec<_>>(),
            "ports": [{ "port": endpoint.map_or(1, SocketAddr::port) }],
        }));
    }
    objects
}

/// An Ingress that sends all requests for a host to a service.
pub(crate) fn ingress(host: &str, service: &str, annotations: &[(&str, &str)]) -> Value {
    let annotations: serde_json::Map<_, _> = annotations
        .iter()
        .map(|(name, value)| (format!("nginx.ingress.kubernetes.io/{name}"), json!(value)))
        .collect();
    let backend = json!({ "service": { "name": service, "port": { "number": 80 } } });
    json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": { "name": host, "namespace": "shop", "annotations": annotations },
        "spec": { "rules": [{ "host": host, "http": { "paths": [
            { "path": "/", "pathType": "Prefix", "backend": backend },
        ] } }] },
    })
}
