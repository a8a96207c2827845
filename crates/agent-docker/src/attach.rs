//! Attaches to the main process of a container.

use bollard::Docker as Client;
use skep_agent_runtime::{AttachSpec, Exec, LogOptions, RunState, RuntimeError};
use tokio::sync::mpsc;

use super::{
    error,
    exec::{self, Terminal},
    hijack, lifecycle, logs,
};

pub(super) async fn attach(
    client: &Client,
    host: &str,
    id: &str,
    spec: AttachSpec,
) -> Result<Exec, RuntimeError> {
    let AttachSpec { stdin, replay } = spec;
    if replay && !stdin {
        return follow_log(client, host, id).await;
    }
    let query = format!("stream=true&stdout=true&stderr=true&stdin={stdin}&logs={replay}");
    let path = format!("/v{}/containers/{id}/attach?{query}", client.client_version());
    let (reader, writer) = hijack::post(host, &path, "").await?;
    // Checked after attaching: the engine would wait for an exited container to start again.
    let found = client.inspect_container(id, None).await.map_err(error::from)?;
    match found.state.and_then(|state| state.running) {
        Some(true) => {}
        _ if replay => return follow_log(client, host, id).await,
        _ => return Err(RuntimeError::Invalid("the container is not running".to_owned())),
    }
    let tty = found.config.and_then(|config| config.tty) == Some(true);
    Ok(exec::process(
        exec::input_of(client, Terminal::Container(id.to_owned()), writer),
        exec::output_of(reader, tty),
        exit_code(client.clone(), id.to_owned()),
    ))
}

/// All output from the start, each line exactly once; takes no input.
async fn follow_log(client: &Client, host: &str, id: &str) -> Result<Exec, RuntimeError> {
    let options = LogOptions {
        follow: true,
        ..LogOptions::default()
    };
    let log = logs::read(client, host, id, &options).await?;
    Ok(exec::process(
        mpsc::channel(1).0,
        log,
        exit_code(client.clone(), id.to_owned()),
    ))
}

/// The engine closes the streams and records the exit under the container's lock, which an inspection waits for.
async fn exit_code(client: Client, id: String) -> Result<i32, RuntimeError> {
    match lifecycle::find(&client, &id).await?.map(|found| found.state) {
        Some(RunState::Exited { code, .. }) => Ok(code),
        Some(_) => Ok(0),
        None => Err(RuntimeError::NotFound("the container was removed".to_owned())),
    }
}
