//! The node plugin of a CSI driver for tests, with its own registrar: `csi_driver KUBELET_DIR STORE NODE`.
//!
//! A volume is a directory or a loop file in STORE. Each call that changes something adds a line to `STORE/calls`. A file
//! `STORE/METHOD` makes that method misbehave: it holds `lie`, `hang`, `stumble` for an error after the work, or the number of a gRPC status.
//! While there is a file `STORE/mount-group`, the driver advertises that it applies a pod's `fsGroup` itself.
//! While there is a file `STORE/plain`, it publishes a directory without a mount.

use std::{
    convert::Infallible,
    env,
    error::Error,
    fs::{self, File},
    io::Write,
    path::{Path, PathBuf},
    process::Command,
    sync::LazyLock,
    time::Duration,
};

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::{HeaderMap, Request, Response, body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto,
};
use nix::mount::{MsFlags, mount, umount};
use prost::Message;
use skep_volume_csi::messages::{
    BYTES, Expand, NodeCapabilities, NodeCapability, NodeCapabilityEntry, NodeInfo, PluginInfo, Publish,
    Registration, Stage, Stats, Teardown, Topology, Usage, node_capability,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{UnixListener, UnixStream},
    signal::unix::{SignalKind, signal},
};

const NAME: &str = "test.csi.example.com";

const INTERNAL: u32 = 13;

type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

static ARGS: LazyLock<Vec<String>> = LazyLock::new(|| env::args().collect());

#[tokio::main(flavor = "current_thread")]
async fn main() -> Outcome<()> {
    let registrar = Path::new(&ARGS[1]).join(format!("plugins_registry/{NAME}-reg.sock"));
    let mut ended = signal(SignalKind::terminate())?;
    for path in [&endpoint(), &registrar] {
        drop(fs::remove_file(path));
    }
    tokio::spawn(serve(UnixListener::bind(endpoint())?));
    let listener = UnixListener::bind(&registrar)?;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(register(stream));
        }
    });
    ended.recv().await;
    Ok(fs::remove_file(registrar)?)
}

fn endpoint() -> PathBuf {
    Path::new(&ARGS[1]).join("plugins/csi.sock")
}

fn store(name: &str) -> PathBuf {
    Path::new(&ARGS[2]).join(name)
}

async fn serve(listener: UnixListener) {
    while let Ok((stream, _)) = listener.accept().await {
        tokio::spawn(async move {
            let server = auto::Builder::new(TokioExecutor::new()).http2_only();
            drop(
                server
                    .serve_connection(TokioIo::new(stream), service_fn(respond))
                    .await,
            );
        });
    }
}

/// HTTP/2 by hand: a kubelet sends the socket's path as the authority, which hyper refuses. Headers need no decoding, as only
/// the request of `GetInfo` is empty.
async fn register(mut stream: UnixStream) -> Outcome<()> {
    let [data, headers, settings, ping] = [0, 1, 4, 6];
    let end_or_ack = 1;
    let end_headers = 4;
    let frame = |kind: u8, flags: u8, id: &[u8], payload: &[u8]| {
        [
            &(payload.len() as u64).to_be_bytes()[5..],
            &[kind, flags],
            id,
            payload,
        ]
        .concat()
    };
    stream.read_exact(&mut [0; 24]).await?;
    stream.write_all(&frame(settings, 0, &[0; 4], &[])).await?;
    let mut head = [0; 9];
    let mut body = Vec::new();
    loop {
        stream.read_exact(&mut head).await?;
        let mut payload = vec![0; usize::from(u16::from_be_bytes([head[1], head[2]]))];
        stream.read_exact(&mut payload).await?;
        let kind = head[3];
        let is_set = head[4] & end_or_ack != 0;
        let id = &head[5..];
        if (kind == settings || kind == ping) && !is_set {
            let echo = if kind == ping { &payload[..] } else { &[] };
            stream.write_all(&frame(kind, end_or_ack, id, echo)).await?;
        } else if kind == data {
            body.extend(payload);
        }
        if kind == data && is_set {
            let request = std::mem::take(&mut body).split_off(5);
            let method = if request.is_empty() {
                "GetInfo"
            } else {
                "NotifyRegistrationStatus"
            };
            let answer = [
                frame(
                    headers,
                    end_headers,
                    id,
                    b"\x88\x00\x0ccontent-type\x10application/grpc",
                ),
                frame(data, 0, id, &framed(&call(method, &request)?)),
                frame(headers, end_headers | end_or_ack, id, b"\x00\x0bgrpc-status\x010"),
            ];
            stream.write_all(&answer.concat()).await?;
        }
    }
}

/// A message of gRPC: not compressed, and with its length.
fn framed(message: &[u8]) -> Vec<u8> {
    [&(message.len() as u64).to_be_bytes()[3..], message].concat()
}

async fn respond(
    request: Request<Incoming>,
) -> Outcome<Response<impl hyper::body::Body<Data = Bytes, Error = Infallible>>> {
    let method = request
        .uri()
        .path()
        .rsplit('/')
        .next()
        .unwrap_or_default()
        .to_owned();
    let body = request.into_body().collect().await?.to_bytes();
    let fault = || fs::read_to_string(store(&method)).unwrap_or_default();
    if !fault().is_empty() {
        log(&format!("{method} meets the fault {}", fault()))?;
    }
    while fault() == "hang" {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let answer = match fault().parse() {
        Ok(code) => Err((code, "as ordered".to_owned())),
        _ if fault() == "lie" => Ok(Vec::new()),
        _ if fault() == "stumble" => Err((
            INTERNAL,
            call(&method, &body[5..]).map(|_| "stumbled".to_owned())?,
        )),
        _ => call(&method, &body[5..]).map_err(|error| (INTERNAL, error.to_string())),
    };
    let (frame, code, message) = match answer {
        Ok(message) => (framed(&message), 0, String::new()),
        Err((code, message)) => (Vec::new(), code, message),
    };
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", code.into());
    trailers.insert("grpc-message", message.parse()?);
    let body = Full::new(Bytes::from(frame)).with_trailers(async { Some(Ok(trailers)) });
    Ok(Response::builder()
        .header("content-type", "application/grpc")
        .body(body)?)
}

fn call(method: &str, request: &[u8]) -> Outcome<Vec<u8>> {
    match method {
        "GetInfo" => return Ok(plugin_info().encode_to_vec()),
        "NodeGetInfo" => return Ok(node_info().encode_to_vec()),
        "NodeGetCapabilities" => return Ok(capabilities().encode_to_vec()),
        "NodeGetVolumeStats" => {
            let usage = vec![Usage {
                available: 5 << 20,
                used: 3 << 20,
                unit: BYTES,
            }];
            return Ok(Stats { usage }.encode_to_vec());
        }
        "NotifyRegistrationStatus" => drop(logged::<Registration>(method, request)?),
        "NodeExpandVolume" => drop(logged::<Expand>(method, request)?),
        "NodeStageVolume" => stage(&logged(method, request)?)?,
        "NodePublishVolume" => publish(&logged(method, request)?)?,
        "NodeUnpublishVolume" | "NodeUnstageVolume" => {
            undo(&logged(method, request)?, method == "NodeUnstageVolume")?;
        }
        _ => return Err("unknown method".into()),
    }
    Ok(Vec::new())
}

fn logged<T: Message + Default + std::fmt::Debug>(method: &str, request: &[u8]) -> Outcome<T> {
    let request = T::decode(request)?;
    log(&format!("{method} {request:?}")).map(|()| request)
}

fn log(line: &str) -> Outcome<()> {
    let mut file = File::options().create(true).append(true).open(store("calls"))?;
    Ok(file.write_all(format!("{line}\n").as_bytes())?)
}

fn plugin_info() -> PluginInfo {
    PluginInfo {
        kind: "CSIPlugin".to_owned(),
        name: NAME.to_owned(),
        endpoint: endpoint().display().to_string(),
        versions: vec!["1.0.0".to_owned()],
    }
}

fn node_info() -> NodeInfo {
    let segments = [(format!("{NAME}/rack"), "r1".to_owned())].into();
    NodeInfo {
        node_id: format!("id-of-{}", ARGS[3]),
        volumes_max: fs::read_to_string(store("volumes-max"))
            .ok()
            .and_then(|text| text.parse().ok())
            .unwrap_or(3),
        topology: Some(Topology { segments }),
    }
}

fn capabilities() -> NodeCapabilities {
    let kinds = [
        node_capability::STAGE,
        node_capability::STATS,
        node_capability::EXPAND,
        node_capability::COUNT_WRITERS,
    ];
    let group = store("mount-group")
        .exists()
        .then_some(node_capability::MOUNT_GROUP);
    let entry = |kind| NodeCapabilityEntry {
        rpc: Some(NodeCapability { kind }),
    };
    NodeCapabilities {
        entries: kinds.into_iter().chain(group).map(entry).collect(),
    }
}

fn stage(request: &Stage) -> Outcome<()> {
    let data = store(&request.volume_id);
    if request.capability.as_ref().is_some_and(|one| one.block.is_some()) {
        File::options()
            .create(true)
            .append(true)
            .open(&data)?
            .set_len(1 << 20)?;
        let device = losetup(&["-f"])?;
        losetup(&[&device, &data.display().to_string()])?;
        return Ok(fs::write(data.with_extension("device"), device)?);
    }
    fs::create_dir_all(&data)?;
    bind(&data, &request.staging_path)
}

fn publish(request: &Publish) -> Outcome<()> {
    let target = &request.target_path;
    if let Ok(device) = fs::read_to_string(store(&request.volume_id).with_extension("device")) {
        File::options().create(true).append(true).open(target)?;
        return bind(Path::new(&device), target);
    }
    fs::create_dir_all(target)?;
    if store("plain").exists() {
        return Ok(());
    }
    if request.staging_path.is_empty() {
        mount(
            Some("tmpfs"),
            target.as_str(),
            Some("tmpfs"),
            MsFlags::empty(),
            Some("mode=755"),
        )?;
        return Ok(fs::write(
            Path::new(target).join("greeting"),
            &request.volume_context["greeting"],
        )?);
    }
    bind(Path::new(&request.staging_path), target)
}

fn undo(request: &Teardown, is_staging: bool) -> Outcome<()> {
    if is_mounted(&request.path)? {
        umount(request.path.as_str())?;
    }
    if !is_staging {
        drop(fs::remove_dir(&request.path).or_else(|_| fs::remove_file(&request.path)));
    } else if let Ok(device) = fs::read_to_string(store(&request.volume_id).with_extension("device")) {
        losetup(&["-d", &device])?;
    }
    Ok(())
}

fn bind(source: &Path, target: &str) -> Outcome<()> {
    if !is_mounted(target)? {
        mount(Some(source), target, None::<&str>, MsFlags::MS_BIND, None::<&str>)?;
    }
    Ok(())
}

fn is_mounted(path: &str) -> Outcome<bool> {
    Ok(fs::read_to_string("/proc/self/mountinfo")?.contains(&format!(" {path} ")))
}

fn losetup(args: &[&str]) -> Outcome<String> {
    let output = Command::new("busybox").arg("losetup").args(args).output()?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).trim().into());
    }
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}
