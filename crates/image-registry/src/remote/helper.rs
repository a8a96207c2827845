//! The machine's Docker configuration, and the protocol of `docker-credential-*` programs.

use std::{
    env, io,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use serde_json::Value;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    process::Command,
    time::timeout,
};

use super::credentials::{Credentials, DockerConfig, users};
use crate::{Error, Reference, Result};

const TIMEOUT: Duration = Duration::from_secs(30);
const OUTPUT_BYTES_MAX: u64 = 64 << 10;

pub(super) async fn of_machine(image: &Reference) -> Result<Option<Credentials>> {
    let Some((path, config)) = read_config().await? else {
        return Ok(None);
    };
    match config.helper(image) {
        Some(helper) => from_helper(helper, &path, image).await,
        None => Ok(users(&[config], image).into_iter().next()),
    }
}

pub(super) async fn of_named_helper(image: &Reference) -> Result<Option<Credentials>> {
    let Some((path, config)) = read_config().await? else {
        return Ok(None);
    };
    match config.named_helper(image) {
        None | Some("") => Ok(None),
        Some(helper) => from_helper(helper, &path, image).await,
    }
}

async fn read_config() -> Result<Option<(PathBuf, DockerConfig)>> {
    let directory = env::var_os("DOCKER_CONFIG")
        .map(PathBuf::from)
        .or_else(|| Some(env::home_dir()?.join(".docker")));
    let Some(path) = directory
        .map(|directory| directory.join("config.json"))
        .filter(|path| path.is_file())
    else {
        return Ok(None);
    };
    let text = tokio::fs::read(&path).await.map_err(Error::disk(&path))?;
    // The parser's own message could quote a password.
    let config = DockerConfig::parse(&text).map_err(|error| {
        Error::Denied(format!(
            "{} is not a valid Docker configuration: see line {}",
            path.display(),
            error.line()
        ))
    })?;
    Ok(Some((path, config)))
}

async fn from_helper(helper: &str, path: &Path, image: &Reference) -> Result<Option<Credentials>> {
    let program = format!("docker-credential-{helper}");
    let answer = timeout(TIMEOUT, run_helper(&program, &Credentials::server(image)))
        .await
        .unwrap_or_else(|late| Err(late.into()));
    answer.map_err(|error| {
        Error::Denied(format!(
            "the credential helper {program}, named in {}, failed: {error}",
            path.display()
        ))
    })
}

async fn run_helper(program: &str, server: &str) -> io::Result<Option<Credentials>> {
    let mut child = Command::new(program)
        .arg("get")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    // A helper may exit without reading.
    let _ = child
        .stdin
        .take()
        .expect("stdin is piped")
        .write_all(server.as_bytes())
        .await;
    let mut output = String::new();
    child
        .stdout
        .take()
        .expect("stdout is piped")
        .take(OUTPUT_BYTES_MAX)
        .read_to_string(&mut output)
        .await?;
    let status = child.wait().await?;
    let answer: Value = serde_json::from_str(&output).unwrap_or_default();
    match (answer["Username"].as_str(), answer["Secret"].as_str()) {
        (Some(username), Some(secret)) if status.success() => {
            Ok((!secret.is_empty()).then(|| Credentials::new(username, secret)))
        }
        _ if output.contains("credentials not found") => Ok(None),
        _ if status.success() => Err(io::Error::other(
            "its output is not JSON with Username and Secret",
        )),
        _ => Err(io::Error::other(status.to_string())),
    }
}
