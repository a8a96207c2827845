//! Checks of containers by HTTP, TCP, command and gRPC, for probes and lifecycle hooks.

mod exec;
mod grpc;
mod http;
mod target;
mod tcp;
#[cfg(test)]
mod tests;

use std::time::Duration;

use skep_api::{LifecycleHandler, Probe};
pub(crate) use target::{Network, Target};

/// The success of a probe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Passed {
    Clean,
    /// With the reason why it may say little about the container.
    Warning(String),
}

/// Why a check did not succeed, for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CheckError {
    /// The container failed the check, or did not answer in time.
    Failed(String),
    /// The check could not be carried out, which says nothing about the container.
    NotRun(String),
}

impl std::fmt::Display for CheckError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (Self::Failed(words) | Self::NotRun(words)) = self;
        f.write_str(words)
    }
}

/// Runs a probe's check once.
pub(crate) async fn probe(target: &Target, probe: &Probe) -> Result<Passed, CheckError> {
    let is_paused = || {
        target
            .runtime
            .storage()
            .is_some_and(|engine| engine.is_paused(&target.id))
    };
    let was_paused = is_paused();
    match run_probe(target, probe).await {
        Err(_) if was_paused || is_paused() => Err(CheckError::NotRun(
            "the container is paused while its volume is copied".to_owned(),
        )),
        answer => answer,
    }
}

async fn run_probe(target: &Target, probe: &Probe) -> Result<Passed, CheckError> {
    let limit = Duration::from_secs(u64::try_from(probe.timeout_seconds).unwrap_or(1).max(1));
    if let Some(action) = &probe.exec {
        return exec::run_within(target, &action.command, limit)
            .await
            .map(|()| Passed::Clean);
    }
    let ports = [
        probe.http_get.as_ref().map(|action| &action.port),
        probe.tcp_socket.as_ref().map(|action| &action.port),
    ];
    if let Some(port) = ports.into_iter().flatten().next() {
        target.port(port).map_err(CheckError::NotRun)?;
    }
    let attempt = async {
        if let Some(action) = &probe.http_get {
            return http::probe(target, action).await;
        }
        if let Some(action) = &probe.tcp_socket {
            tcp::connect(target, action).await?;
        } else if let Some(action) = &probe.grpc {
            grpc::check(target, action).await?;
        }
        Ok(Passed::Clean)
    };
    let answer = tokio::time::timeout(limit, attempt).await;
    answer
        .unwrap_or_else(|_| Err(late(limit)))
        .map_err(CheckError::Failed)
}

/// Runs a lifecycle hook.
pub(crate) async fn hook(target: &Target, handler: &LifecycleHandler) -> Result<(), CheckError> {
    if let Some(action) = &handler.exec {
        exec::run(target, &action.command).await
    } else if let Some(action) = &handler.http_get {
        http::call(target, action).await.map_err(CheckError::Failed)
    } else if let Some(action) = &handler.tcp_socket {
        tcp::connect(target, action).await.map_err(CheckError::Failed)
    } else if let Some(action) = &handler.sleep {
        tokio::time::sleep(skep_agent_node::clock::seconds(action.seconds)).await;
        Ok(())
    } else {
        Ok(())
    }
}

fn late(limit: Duration) -> String {
    format!("no answer within {} s", limit.as_secs())
}
