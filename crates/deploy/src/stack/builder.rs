//! The local engine as a builder. It is driven by the `docker` program, which knows `.dockerignore`, BuildKit and logins.

use std::{io, process::Stdio};

use anyhow::{Context as _, ensure};
use serde_json::Value;
use skep_deploy_compose::Build;
use skep_image_registry::Engine;
use tokio::{io::AsyncWriteExt, process::Command};

use skep_api::marks::BUILT;

use super::docker;
use crate::untyped::text;

/// Labels of the images that Docker Compose builds.
const BUILT_BY_COMPOSE: [&str; 2] = ["com.docker.compose.service", "com.docker.compose.image.builder"];

/// An engine that answers.
pub(super) struct Builder {
    pub(super) engine: Engine,
}

/// An image in the engine.
pub(super) struct LocalImage {
    /// Hexadecimal digits that change with its content.
    pub(super) id: String,
    /// The image was built from a Compose file, not pulled or made by hand.
    pub(super) is_built: bool,
}

impl Builder {
    /// `None` without the program, or if its engine does not answer.
    pub(super) async fn find() -> Option<Self> {
        docker::run(&["version"]).await.ok()?;
        let host = docker::run(&["context", "inspect", "--format={{.Endpoints.docker.Host}}"])
            .await
            .ok();
        let engine = host.map_or_else(Engine::from_env, |host| Engine::new(host.trim()));
        Some(Self { engine })
    }

    pub(super) async fn inspect(&self, image: &str) -> Option<LocalImage> {
        let found: Value =
            serde_json::from_str(&docker::run(&["image", "inspect", "--", image]).await.ok()?).ok()?;
        let has = |label: &&str| found[0]["Config"]["Labels"][label].is_string();
        Some(LocalImage {
            id: text(&found[0]["Id"]).split_once(':')?.1.to_owned(),
            is_built: has(&BUILT) || BUILT_BY_COMPOSE.iter().any(has),
        })
    }

    /// True if the image's registry has it.
    pub(super) async fn pull(&self, image: &str) -> bool {
        docker::run(&["pull", "--quiet", "--", image]).await.is_ok()
    }

    /// Progress goes to standard error.
    pub(super) async fn build(&self, build: &Build, quiet: bool) -> anyhow::Result<()> {
        let mut child = Command::new("docker")
            .args(["build", &format!("--label={BUILT}=true")])
            .args(quiet.then_some("--quiet"))
            .args(&build.arguments)
            .current_dir(&build.directory)
            // An attestation has the time of the build, and would give an unchanged image a new ID.
            .env("BUILDX_NO_DEFAULT_ATTESTATIONS", "1")
            .envs(&build.variables)
            .stdin(Stdio::piped())
            .stdout(if quiet { Stdio::null() } else { io::stderr().into() })
            .kill_on_drop(true)
            .spawn()
            .context("cannot run docker")?;
        let sent = match child.stdin.take() {
            Some(mut stdin) => stdin.write_all(build.input.as_bytes()).await,
            None => Ok(()),
        };
        let status = child.wait().await?;
        ensure!(
            status.success(),
            "the build of {} failed: nothing was deployed",
            build.image
        );
        sent.context("cannot pass `dockerfile_inline` to docker")
    }
}
