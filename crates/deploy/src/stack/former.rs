//! A project's containers under Compose or Swarm: finds them, stops them so that they stay stopped, and restarts them.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use anyhow::Context as _;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_api::stack::member_name;
use skep_deploy_compose::Project;

use super::docker;
use crate::untyped::{items, text};

const PROJECT: &str = "com.docker.compose.project";
const DIRECTORY: &str = "com.docker.compose.project.working_dir";
/// A constraint that no node of Swarm meets.
const NOWHERE: &str = "node.labels.skep.io.adopted==true";
/// How often a container is started while its port is in use.
const STARTS_MAX: usize = 50;
/// The interval of checks whether Swarm's tasks have ended.
const POLL: Duration = Duration::from_millis(200);

/// A container of Compose, or a service of Swarm.
#[derive(Clone, Debug)]
pub(super) struct Former {
    /// The name of the service's objects.
    pub(super) service: String,
    /// For people.
    pub(super) title: String,
    /// Swarm's names of the machines that run it; none for a container of this machine.
    pub(super) hosts: Vec<String>,
    /// The id of a container's image.
    pub(super) image_id: Option<String>,
    /// True if the stack has a pod of its service.
    pub(super) has_pod: bool,
    /// Docker volumes by path.
    pub(super) volumes: BTreeMap<String, String>,
    /// The project's directory, if its container was started in one.
    pub(super) directory: Option<String>,
    /// How to bring it back; `None` if it neither runs nor would start by itself.
    pub(super) undo: Option<Undo>,
    /// Flags of `docker service update` that stop a service and free its ports.
    flags: Vec<String>,
}

/// A container or service that `--adopt` has stopped, with the settings to restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Undo {
    Container { id: String, restart: String, ran: bool },
    Service { id: String },
}

/// The project's containers and Swarm's services of that name, oldest first.
pub(super) async fn find(project: &Project) -> anyhow::Result<Vec<Former>> {
    let list = async |label: &str, value: &str| {
        let filter = format!("--filter=label={label}={value}");
        docker::run(&["container", "ls", "--all", "--quiet", &filter]).await
    };
    let stack = format!("--filter=label=com.docker.stack.namespace={}", project.name());
    let of_swarm = ["service", "ls", "--quiet", &stack];
    let (by_name, by_directory, services) = tokio::join!(
        list(PROJECT, project.name()),
        list(DIRECTORY, project.directory()),
        docker::run(&of_swarm)
    );
    let mut containers = docker::inspect(
        "container",
        &Some(by_name?)
            .filter(|ids| !ids.is_empty())
            .unwrap_or(by_directory?),
    )
    .await?;
    containers.sort_by(|a, b| text(&a["Created"]).cmp(text(&b["Created"])));
    let projects: BTreeSet<&str> = containers
        .iter()
        .map(|one| text(&one["Config"]["Labels"][PROJECT]))
        .collect();
    // A stack with a name of its own beside the directory's project is a second instance, and of several projects none is meant.
    let is_meant =
        projects.contains(project.name()) || projects.len() == 1 && project.chosen_name().is_none();
    let mut found: Vec<Former> = containers
        .iter()
        .filter(|_| is_meant)
        .filter_map(of_container)
        .collect();
    // Only a manager of Swarm lists services.
    for service in docker::inspect("service", &services.unwrap_or_default()).await? {
        found.push(of_service(project.name(), &service).await?);
    }
    Ok(found)
}

pub(super) fn of_container(container: &Value) -> Option<Former> {
    let labels = &container["Config"]["Labels"];
    let policy = &container["HostConfig"]["RestartPolicy"];
    if labels["com.docker.compose.oneoff"] == "True" {
        return None;
    }
    let restart = match (text(&policy["Name"]), policy["MaximumRetryCount"].as_u64()) {
        ("on-failure", Some(most @ 1..)) => format!("on-failure:{most}"),
        ("", _) => "no".to_owned(),
        (name, _) => name.to_owned(),
    };
    let ran = container["State"]["Running"] == true;
    Some(Former {
        service: member_name(labels["com.docker.compose.service"].as_str()?),
        title: format!("container {}", text(&container["Name"]).trim_start_matches('/')),
        hosts: Vec::new(),
        image_id: container["Image"].as_str().map(str::to_owned),
        has_pod: false,
        volumes: volumes(&container["Mounts"], "Destination", "Name"),
        directory: labels[DIRECTORY].as_str().map(str::to_owned),
        undo: (ran || restart == "always").then(|| Undo::Container {
            id: text(&container["Id"]).to_owned(),
            restart,
            ran,
        }),
        flags: Vec::new(),
    })
}

async fn of_service(stack: &str, service: &Value) -> anyhow::Result<Former> {
    let id = text(&service["ID"]);
    let spec = &service["Spec"];
    let name = text(&spec["Name"]);
    let task = &spec["TaskTemplate"];
    let tasks = docker::run(&["service", "ps", "--format={{.DesiredState}} {{.Node}}", "--", id]).await?;
    let tasks = || {
        tasks
            .lines()
            .filter_map(|line| line.split_once(' '))
            .filter(|(_, host)| !host.is_empty())
    };
    let running = tasks().filter(|(state, _)| *state == "Running");
    let mut hosts: Vec<String> = running.map(|(_, host)| host.to_owned()).collect();
    if hosts.is_empty() {
        hosts.extend(tasks().next().map(|(_, host)| host.to_owned()));
    }
    hosts.sort();
    hosts.dedup();
    let (is_stopped, stop) = match spec["Mode"]["Replicated"]["Replicas"].as_u64() {
        Some(count) => (count == 0, "--replicas=0".to_owned()),
        None => (
            items(&task["Placement"]["Constraints"]).any(|constraint| constraint == NOWHERE),
            format!("--constraint-add={NOWHERE}"),
        ),
    };
    let ports = items(&spec["EndpointSpec"]["Ports"]).map(|port| {
        let protocol = text(&port["Protocol"]);
        let mode = text(&port["PublishMode"]);
        format!(
            "--publish-rm=target={},protocol={protocol},mode={mode}",
            port["TargetPort"]
        )
    });
    Ok(Former {
        image_id: None,
        has_pod: false,
        service: member_name(name.strip_prefix(stack).unwrap_or(name)),
        title: format!("service {name} of Swarm"),
        hosts,
        volumes: volumes(&task["ContainerSpec"]["Mounts"], "Target", "Source"),
        directory: None,
        undo: (!is_stopped).then(|| Undo::Service { id: id.to_owned() }),
        flags: ports.chain([stop]).collect(),
    })
}

fn volumes(mounts: &Value, path: &str, name: &str) -> BTreeMap<String, String> {
    let volumes = items(mounts).filter(|mount| mount["Type"] == "volume" && !text(&mount[name]).is_empty());
    volumes
        .map(|mount| {
            (
                text(&mount[path]).trim_end_matches('/').to_owned(),
                text(&mount[name]).to_owned(),
            )
        })
        .collect()
}

/// Stops all of them, and waits until none writes to its volumes.
pub(super) async fn stop(all: &[&Former]) -> anyhow::Result<()> {
    let stops = all.iter().map(async |former| {
        let stopped = former.stop().await;
        stopped.with_context(|| format!("cannot stop {}", former.title))
    });
    try_join_all(stops).await.map(drop)
}

impl Former {
    async fn stop(&self) -> anyhow::Result<()> {
        match &self.undo {
            None => {}
            Some(Undo::Container { id, .. }) => {
                // With `always`, the engine would start it after a reboot.
                docker::run(&["update", "--restart=no", "--", id]).await?;
                docker::run(&["stop", "--", id]).await?;
            }
            Some(Undo::Service { id }) => {
                let flags: Vec<&str> = self.flags.iter().map(String::as_str).collect();
                let update = ["service", "update", "--detach", "--no-resolve-image"];
                docker::run(&[&update[..], &flags, &["--", id]].concat()).await?;
                let states = ["service", "ps", "--format={{.CurrentState}}", "--", id];
                while docker::run(&states)
                    .await?
                    .lines()
                    .any(|state| state.starts_with("Running") || state.starts_with("Starting"))
                {
                    tokio::time::sleep(POLL).await;
                }
            }
        }
        Ok(())
    }
}

impl Undo {
    pub(super) fn id(&self) -> &str {
        let (Self::Container { id, .. } | Self::Service { id }) = self;
        id
    }

    /// # Errors
    /// If the local engine does not have it.
    pub(super) async fn check(&self) -> anyhow::Result<()> {
        match self {
            Self::Container { id, .. } => docker::inspect("container", id).await.map(drop),
            Self::Service { id } => docker::inspect("service", id).await.map(drop),
        }
    }

    /// Starts it as it was.
    pub(super) async fn apply(&self) -> anyhow::Result<()> {
        match self {
            Self::Container { id, restart, ran } => {
                docker::run(&["update", &format!("--restart={restart}"), "--", id]).await?;
                if *ran {
                    start(id).await?;
                }
                Ok(())
            }
            Self::Service { id } => docker::run(&["service", "rollback", "--detach", "--", id])
                .await
                .map(drop),
        }
    }
}

/// The agent closes a Service's ports a moment after the Service has gone.
async fn start(id: &str) -> anyhow::Result<()> {
    let mut starts = 1;
    loop {
        match docker::run(&["start", "--", id]).await {
            Err(error) if starts < STARTS_MAX && error.to_string().contains("address already in use") => {
                starts += 1;
            }
            result => return result.map(drop),
        }
        tokio::time::sleep(POLL).await;
    }
}
