//! Copies files into and out of a running container, through `/proc/PID/root`.
//!
//! The engine's archive API would lock the container for the whole transfer, so that it could be neither inspected nor stopped.

use std::io;

use futures::{StreamExt, future::ready};
use skep_agent_node::{
    Roster,
    spec::{self, ContainerLabels},
};
use skep_agent_runtime::{Container, Runtime};
use skep_proto::{CopyStart, Opened, Upload, tunnel_down::Message as Down, tunnel_up::Message as Up};
use skep_sys_archive::{Destination, Packed, Root};

use super::tunnel::Tunnel;
use crate::streams::{self, Refusal};

pub(super) async fn serve(tunnel: &mut Tunnel, start: CopyStart) -> Result<(), Refusal> {
    let run = streams::running(
        &tunnel.handles.streams,
        &tunnel.pod_uid,
        &start.pod,
        &start.container,
    )
    .await?;
    let uid = configured_uid(
        &tunnel.handles.roster,
        &*tunnel.handles.runtime,
        &tunnel.pod_uid,
        &run,
    )
    .await;
    let root = Root::of_container(&run.id, run.pid, uid)
        .map_err(|error| Refusal::new("Internal", format!("cannot reach the container's files: {error}")))?;
    let path = start.path.into();
    let copied = match start.upload {
        Some(Upload { name, preserve }) => {
            receive(
                tunnel,
                Destination {
                    root,
                    path,
                    name,
                    preserve,
                },
            )
            .await
        }
        None => send(tunnel, root, path).await,
    };
    copied.map_err(|error| {
        Refusal::new(
            "BadRequest",
            format!("in container {:?}: {error}", start.container),
        )
    })?;
    tunnel.send(Up::ExitCode(0)).await;
    Ok(())
}

/// The uid that the container was created with; `None` if it is unknown, or a name that only the image resolves.
async fn configured_uid(
    roster: &Roster,
    runtime: &dyn Runtime,
    pod_uid: &str,
    run: &Container,
) -> Option<u32> {
    let pods = roster.all();
    let pod = pods.iter().find(|pod| pod.metadata.uid == pod_uid)?;
    let container = pod
        .spec
        .container(&ContainerLabels::parse(&run.labels)?.container_name)?;
    let image = runtime.image(&run.image_id).await.ok()??;
    let stated = spec::user(pod, container, &image).ok()?;
    let user = if stated.is_empty() { &image.user } else { &stated };
    match user.split(':').next()? {
        "" | "root" => Some(0),
        number => number.parse().ok(),
    }
}

async fn send(tunnel: &Tunnel, root: Root, path: std::path::PathBuf) -> io::Result<()> {
    let mut packed = skep_sys_archive::pack(root, path);
    while let Some(message) = packed.recv().await {
        let message = match message? {
            Packed::Size(bytes) => Up::Opened(Opened {
                bytes,
                ..Opened::default()
            }),
            Packed::Data(data) => Up::Stdout(data),
            Packed::Skipped(warning) => Up::Stderr(warning.into_bytes()),
        };
        if !tunnel.send(message).await {
            break;
        }
    }
    Ok(())
}

async fn receive(tunnel: &mut Tunnel, destination: Destination) -> io::Result<()> {
    tunnel.send(Up::Opened(Opened::default())).await;
    let chunks = (&mut tunnel.down).scan((), |(), received| {
        ready(match received.map(|received| received.message) {
            Ok(Some(Down::Stdin(data))) => Some(data),
            _ => None,
        })
    });
    skep_sys_archive::unpack(destination, chunks).await
}
