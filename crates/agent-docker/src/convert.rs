//! Converts the engine's reports to the agent's types.

use std::collections::{BTreeMap, HashMap};

use bollard::models::{
    ContainerInspectResponse, ContainerState, ContainerStateStatusEnum, ContainerSummary,
    ContainerSummaryStateEnum, EndpointSettings,
};
use skep_agent_runtime::{Container, ContainerNetwork, RunState};
use skep_api::{Time, marks};

/// Exit codes for a command that cannot be run or does not exist. Other failures to start have 128 and are the engine's
/// own.
const CANNOT_RUN: [i64; 2] = [126, 127];

pub(super) fn container(found: ContainerInspectResponse) -> Container {
    let network = network(
        found.config.as_ref().and_then(|config| config.labels.as_ref()),
        found
            .host_config
            .and_then(|config| config.network_mode)
            .as_deref(),
        found.network_settings.and_then(|settings| settings.networks),
    );
    let config = found.config.unwrap_or_default();
    let state = found.state.unwrap_or_default();
    Container {
        id: found.id.unwrap_or_default(),
        name: found.name.unwrap_or_default().trim_start_matches('/').to_owned(),
        labels: labels(config.labels),
        image: config.image.unwrap_or_default(),
        image_id: found.image.unwrap_or_default(),
        pid: state.pid.and_then(|pid| i32::try_from(pid).ok()).unwrap_or(0),
        network,
        state: run_state(&state, found.created.as_deref()),
        mounts: found
            .mounts
            .into_iter()
            .flatten()
            .filter_map(|mount| Some(mount.source?.into()))
            .collect(),
    }
}

/// An entry of the engine's list: without a process id, and with its creation as its start. `None` if the container has ended,
/// since the entry has no exit code.
pub(super) fn summary(found: ContainerSummary) -> Option<Container> {
    use ContainerSummaryStateEnum as Status;
    let state = match found.state? {
        Status::CREATED => RunState::Created,
        Status::RUNNING | Status::PAUSED | Status::RESTARTING => RunState::Running {
            started: Time::from_secs(found.created?),
        },
        _ => return None,
    };
    let mounts = found.mounts.into_iter().flatten();
    let network = network(
        found.labels.as_ref(),
        found
            .host_config
            .and_then(|config| config.network_mode)
            .as_deref(),
        found.network_settings.and_then(|settings| settings.networks),
    );
    Some(Container {
        id: found.id?,
        name: found.names?.first()?.trim_start_matches('/').to_owned(),
        labels: labels(found.labels),
        image: found.image.unwrap_or_default(),
        image_id: found.image_id.unwrap_or_default(),
        pid: 0,
        network,
        state,
        mounts: mounts.filter_map(|mount| Some(mount.source?.into())).collect(),
    })
}

/// Without the empty marks, which only cover those of the image.
pub(super) fn labels(found: Option<HashMap<String, String>>) -> BTreeMap<String, String> {
    let all = found.into_iter().flatten();
    all.filter(|(key, value)| !(value.is_empty() && key.starts_with(marks::PREFIX)))
        .collect()
}

/// One that was taken off its network still names it as its mode, so its networks count.
fn network(
    labels: Option<&HashMap<String, String>>,
    mode: Option<&str>,
    networks: Option<HashMap<String, EndpointSettings>>,
) -> ContainerNetwork {
    if mode.is_some_and(|mode| mode == "host" || mode.starts_with("container:")) {
        return ContainerNetwork::Shared;
    }
    let beside = labels.and_then(|labels| labels.get(marks::ENGINE_BESIDE_POD_NETWORK));
    if beside.is_some_and(|value| !value.is_empty()) {
        return ContainerNetwork::Own;
    }
    let mut names = networks.unwrap_or_default().into_keys();
    names
        .find(|name| name != "none")
        .map_or(ContainerNetwork::Own, ContainerNetwork::Engine)
}

/// A container that could not be started stays `created`, with an error. It counts as exited if another start would fail as
/// well.
fn run_state(state: &ContainerState, created: Option<&str>) -> RunState {
    use ContainerStateStatusEnum as Status;
    let message = state.error.clone().unwrap_or_default();
    let cannot_run = state.exit_code.is_some_and(|code| CANNOT_RUN.contains(&code));
    let started = time(state.started_at.as_deref());
    match state.status {
        Some(Status::RUNNING | Status::PAUSED | Status::RESTARTING) => RunState::Running {
            started: started.unwrap_or_default(),
        },
        Some(Status::CREATED) | None if !cannot_run => RunState::Created,
        _ => {
            let finished = time(state.finished_at.as_deref()).or_else(|| time(created));
            let finished = finished.unwrap_or_default();
            RunState::Exited {
                code: state
                    .exit_code
                    .and_then(|code| i32::try_from(code).ok())
                    .unwrap_or(-1),
                oom_killed: state.oom_killed.unwrap_or(false),
                message,
                // The engine may record the start after the process has exited.
                started: started.map(|started| started.min(finished)),
                finished,
            }
        }
    }
}

/// The engine writes year 1 for "never".
fn time(text: Option<&str>) -> Option<Time> {
    let time: Time = text?.parse().ok()?;
    (time.as_millis() > 0).then_some(time)
}

/// A filter for labels of this name.
pub(super) fn label_filter(name: &str) -> HashMap<String, Vec<String>> {
    HashMap::from([("label".to_owned(), vec![name.to_owned()])])
}

/// A filter for all of these labels.
pub(super) fn label_filters(labels: &BTreeMap<String, String>) -> HashMap<String, Vec<String>> {
    let labels = labels
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    HashMap::from([("label".to_owned(), labels)])
}
