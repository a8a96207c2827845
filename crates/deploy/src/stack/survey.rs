//! Finds out, before a conversion, where a stack's data is: in the cluster, and on the client's machine if that is a node.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail, ensure};
use skep_api::{
    ConditionStatus, Kind, Node, PersistentVolume, PersistentVolumeClaim, Pod, ReclaimPolicy, RestartPolicy,
    stack::{CONTAINER_OPTIONS, DIRECTORY, DOCKER_VOLUME, MOUNT_PATH, SERVICE, STACK, member_name},
    well_known::{FROM_BACKUP, SELECTED_NODE},
};
use skep_client::{Context, Header, ResourceId, errors::if_permitted, live, reads};
use skep_deploy_compose::{Directory, ExistingClaim, ExistingService, Project, Site};

use super::{
    Scope, docker,
    former::{self, Former},
    inventory::{self, Item, WORKLOADS},
    left_volumes::{self, Left},
    local_images::warn_of_local_images,
    local_node::{is_this_machine, settled_nodes, visible_nodes},
    restricted, surroundings,
};

/// The state of the cluster and the engine before a deployment.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// For the conversion.
    pub site: Site,
    /// Set by the caller; by default, all services are deployed alike.
    pub scope: Scope,
    /// The project's services under Compose or Swarm.
    pub(super) former: Vec<Former>,
    /// The workloads that keep the pods of an earlier version.
    pub(super) earlier: Vec<Item>,
    /// The volumes of Compose on this machine, in whose place the stack has data of its own.
    pub(super) superseded: Vec<String>,
    /// The volumes of Compose on other nodes, for which the stack has no data yet.
    pub(super) left: Left,
    /// True if the stack has pods.
    pub(super) is_deployed: bool,
}

impl Survey {
    /// `copy_to` is the node for a copy of the project's files; an empty name leaves the choice.
    ///
    /// # Errors
    /// If the server or the local engine fails, or Swarm has data on a machine that is no node.
    pub async fn of(
        ctx: &Context,
        stack: &str,
        project: &Project,
        copy_to: Option<&str>,
    ) -> anyhow::Result<Self> {
        let nodes = settled_nodes(ctx, copy_to.is_none() && uses_machine(project)).await?;
        let survey = Self::take(ctx, stack, project, copy_to, &nodes, is_this_machine).await?;
        survey.warn_of_remote_data(ctx);
        Ok(survey)
    }

    /// For files that will not stay: their directory is not mounted, also if this machine is a node.
    ///
    /// # Errors
    /// If the server fails.
    pub async fn of_cluster(ctx: &Context, stack: &str, project: &Project) -> anyhow::Result<Self> {
        let survey = Self::of_stored(ctx, stack, project).await?;
        survey.warn_of_remote_data(ctx);
        Ok(survey)
    }

    /// As [`Self::of_cluster`], for files that stand in for the stack's directory.
    pub(super) async fn of_stored(ctx: &Context, stack: &str, project: &Project) -> anyhow::Result<Self> {
        let nodes = visible_nodes(ctx).await?;
        let mut survey = Self::take(ctx, stack, project, None, &nodes, |_| false).await?;
        survey.earlier.clear();
        Ok(survey)
    }

    fn warn_of_remote_data(&self, ctx: &Context) {
        left_volumes::warn(ctx, &self.left.volumes);
        if let Directory::On { node, path } = &self.site.directory
            && self.site.node.as_ref() != Some(node)
        {
            ctx.warn(format_args!("the stack keeps its directory {path} on node {node}: only small read-only files are taken from here"));
        }
    }

    async fn take(
        ctx: &Context,
        stack: &str,
        project: &Project,
        copy_to: Option<&str>,
        nodes: &[Node],
        is_here: fn(&Node) -> bool,
    ) -> anyhow::Result<Self> {
        let selector = format!("{},{SERVICE}", inventory::selector(stack));
        let id = ResourceId::new(Kind::Namespace, "", stack);
        let (access, volumes, claims, pods, workloads, namespace) = tokio::join!(
            restricted::opens_localhost(ctx),
            reads::list::<PersistentVolume>(ctx),
            live::list_as::<PersistentVolumeClaim>(ctx, stack, ""),
            live::list_as::<Pod>(ctx, stack, &selector),
            inventory::list(ctx, &WORKLOADS, stack, &selector),
            reads::find(ctx, &id),
        );
        let volumes = if_permitted(volumes)?;
        let pods = pods?;
        let workloads = workloads?;
        let node = nodes
            .iter()
            .find(|node| is_here(node))
            .map(|node| node.metadata.name.clone());
        let namespace = namespace?.unwrap_or_default();
        let claims = known_claims(stack, &claims?, volumes.as_deref().unwrap_or_default());
        // On another node, it counts only while a service or a volume may still be where it is.
        let recorded = Header::of(&namespace).annotation(DIRECTORY).filter(|recorded| {
            let there = recorded.split_once(':').map(|(node, _)| node);
            let may_be_there = |claim: &ExistingClaim| claim.node.is_none() || claim.node.as_deref() == there;
            node.is_none()
                || node.as_deref() == there
                || !workloads.is_empty()
                || claims.values().any(may_be_there)
        });
        let mut site = Site {
            directory: directory(ctx, node.as_deref(), project, recorded),
            node,
            is_restricted: volumes.is_none(),
            opens_localhost: access?,
            claims,
            services: known_services(&pods),
            ..Site::default()
        };
        site.surroundings =
            surroundings::of_cluster(ctx, stack, &namespace, &workloads, site.opens_localhost).await?;
        site.surroundings.has_one_node = nodes.len() == 1;
        site.surroundings.is_closed = nodes
            .iter()
            .any(|node| is_here(node) && (node.spec.unschedulable || !node.spec.taints.is_empty()));
        if let (Some(_), Directory::On { node, path }) = (copy_to, &site.directory) {
            ctx.warn(format_args!(
                "--copy-files copies only small read-only files: the stack mounts the project's directory {path} on node {node}"
            ));
        }
        site.copy_to = copy_to.map(|name| copy_target(name, &site, nodes)).transpose()?;
        let mut survey = Self {
            site,
            scope: Scope::default(),
            former: Vec::new(),
            superseded: Vec::new(),
            left: Left::default(),
            earlier: workloads.into_iter().filter(is_earlier).collect(),
            is_deployed: !pods.is_empty(),
        };
        if survey.site.node.is_some() {
            survey.query_engine(ctx, stack, project, nodes).await?;
            survey.superseded = left_volumes::superseded(project, &survey.site);
        }
        if !survey.is_deployed {
            survey.left = left_volumes::on_other_nodes(ctx, project, &survey.site, nodes).await;
        }
        Ok(survey)
    }

    async fn query_engine(
        &mut self,
        ctx: &Context,
        stack: &str,
        project: &Project,
        nodes: &[Node],
    ) -> anyhow::Result<()> {
        let (host, volumes, former) = tokio::join!(
            docker::run(&["context", "inspect", "--format={{.Endpoints.docker.Host}}"]),
            docker::run(&["volume", "ls", "--quiet"]),
            former::find(project),
        );
        let volumes = match volumes {
            Ok(_) if host.is_ok_and(|host| !host.starts_with("unix://")) => {
                Err(anyhow::anyhow!("docker uses another machine's engine"))
            }
            other => other,
        };
        match volumes {
            Ok(names) => self.site.volumes = names.lines().map(str::to_owned).collect(),
            Err(_) if self.is_deployed => return Ok(()),
            Err(error) => {
                ctx.warn(format_args!(
                    "containers and volumes of Compose are not looked for: {error}"
                ));
                return Ok(());
            }
        }
        let document = project.document();
        let wanted: Vec<String> = document["services"]
            .as_object()
            .into_iter()
            .flatten()
            .map(|(key, _)| member_name(key))
            .collect();
        for mut former in former? {
            former.has_pod = self.site.services.contains_key(&former.service);
            if wanted.contains(&former.service) {
                self.former.push(former);
            } else if former.undo.is_some() && !self.is_deployed {
                ctx.warn(format_args!(
                    "{} is not among the deployed services, and keeps running",
                    former.title
                ));
            }
        }
        self.site.surroundings.networks = surroundings::engine_networks(stack, &self.former).await?;
        if nodes.len() > 1 && !self.is_deployed && !self.former.is_empty() {
            warn_of_local_images(ctx, project).await;
        }
        // The pods have gone on with data of their own.
        for former in self
            .former
            .iter()
            .filter(|former| !self.is_deployed || !former.has_pod && former.undo.is_some())
        {
            let node = node_of(ctx, former, &self.site, nodes)?;
            self.site
                .services
                .entry(former.service.clone())
                .or_insert_with(|| ExistingService {
                    node,
                    volumes: former.volumes.clone(),
                    always_restarts: false,
                });
        }
        Ok(())
    }
}

/// True if the project has paths, devices or networks that may be those of this machine.
fn uses_machine(project: &Project) -> bool {
    let document = project.document();
    let section = |name: &str| {
        document[name]
            .as_object()
            .into_iter()
            .flat_map(serde_json::Map::values)
    };
    let mut mounts = section("services").flat_map(|service| crate::untyped::items(&service["volumes"]));
    mounts.any(|mount| mount["type"] == "bind")
        || section("services").any(|service| service["devices"].is_array())
        || section("secrets")
            .chain(section("configs"))
            .any(|content| content["file"].is_string())
        || section("networks").any(|network| network["external"] == true)
}

/// A stack keeps the directory that it mounts, also when it is deployed from another machine.
fn directory(ctx: &Context, here: Option<&str>, project: &Project, recorded: Option<&str>) -> Directory {
    let on = |node: &str, path: &str| Directory::On {
        node: node.to_owned(),
        path: path.to_owned(),
    };
    match (recorded.and_then(|text| text.split_once(':')), here) {
        (Some((node, path)), here) if here != Some(node) => on(node, path),
        (Some((node, path)), _) if path != project.directory() => {
            ctx.warn(format_args!(
                "the stack has used the directory {path}, and now gets the data in {}",
                project.directory()
            ));
            on(node, project.directory())
        }
        (_, Some(node)) => on(node, project.directory()),
        (_, None) => Directory::Elsewhere,
    }
}

/// The claims that have their data, or will have without the client.
fn known_claims(
    stack: &str,
    claims: &[PersistentVolumeClaim],
    volumes: &[PersistentVolume],
) -> BTreeMap<String, ExistingClaim> {
    let volumes: BTreeMap<&str, &PersistentVolume> = volumes
        .iter()
        .map(|volume| (volume.metadata.name.as_str(), volume))
        .collect();
    let known = |claim: &PersistentVolumeClaim| {
        let meta = &claim.metadata;
        let class = claim.spec.class();
        let volume = volumes.get(claim.spec.volume_name.as_str());
        let is_own = meta.labels.get(STACK).is_some_and(|owner| owner == stack);
        // Not every user sees volumes.
        let is_usable = volume.map_or(!claim.spec.volume_name.is_empty(), |volume| volume.is_usable());
        let is_empty = meta.annotations.contains_key(FROM_BACKUP) && !is_usable && !claim.is_moving();
        let selected = meta.annotations.get(SELECTED_NODE).filter(|_| volume.is_none());
        let known = ExistingClaim {
            node: volume
                .and_then(|volume| volume.home())
                .map(str::to_owned)
                .or(selected.cloned()),
            docker_volume: meta.annotations.get(DOCKER_VOLUME).cloned(),
            image_volume_of: meta
                .annotations
                .get(MOUNT_PATH)
                .and(meta.labels.get(SERVICE))
                .cloned(),
            is_adopted: volume
                .is_some_and(|volume| volume.spec.persistent_volume_reclaim_policy == ReclaimPolicy::Retain),
            is_foreign: !is_own || !(class.is_empty() || class == format!("{stack}.{}", meta.name)),
        };
        (!(meta.is_deleting() || is_own && is_empty)).then(|| (meta.name.clone(), known))
    };
    claims.iter().filter_map(known).collect()
}

fn known_services(pods: &[Pod]) -> BTreeMap<String, ExistingService> {
    let mut services: BTreeMap<String, ExistingService> = BTreeMap::new();
    let placed = pods
        .iter()
        .filter(|pod| !pod.spec.node_name.is_empty() && !pod.metadata.is_deleting());
    for (pod, container) in
        placed.flat_map(|pod| pod.spec.containers.iter().map(move |container| (pod, container)))
    {
        let service = services
            .entry(container.name.clone())
            .or_insert_with(|| ExistingService {
                node: Some(pod.spec.node_name.clone()),
                always_restarts: pod.spec.restart_policy == RestartPolicy::Always
                    && !pod.metadata.annotations.contains_key(CONTAINER_OPTIONS),
                ..ExistingService::default()
            });
        service.node.take_if(|node| *node != pod.spec.node_name);
    }
    services
}

/// The node for a copy: the named one, one that has data of the stack, or any that takes pods.
pub(super) fn copy_target(name: &str, site: &Site, nodes: &[Node]) -> anyhow::Result<String> {
    if !name.is_empty() {
        let is_known = nodes.is_empty()
            || nodes
                .iter()
                .any(|node| node.metadata.name == name && node.serves_volumes());
        ensure!(
            is_known,
            "--copy-files: there is no ready node {name}: see `skep get nodes`"
        );
        return Ok(name.to_owned());
    }
    let with_data = site.claims.values().find_map(|claim| claim.node.clone());
    let open = nodes
        .iter()
        .filter(|node| node.serves_volumes() && !node.spec.unschedulable);
    let any = open
        .min_by_key(|node| node.spec.taints.len())
        .map(|node| node.metadata.name.clone());
    with_data
        .or(any)
        .context("--copy-files: no node is known to be ready: name one, as in --copy-files=NODE")
}

/// The node that has the data of a container or of a service of Swarm.
fn node_of(ctx: &Context, former: &Former, site: &Site, nodes: &[Node]) -> anyhow::Result<Option<String>> {
    let Some(host) = former.hosts.first() else {
        return Ok(site.node.clone());
    };
    let here = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let named = nodes
        .iter()
        .map(|node| &node.metadata.name)
        .find(|name| name.eq_ignore_ascii_case(host));
    let node = if host == here.trim() {
        site.node.as_ref()
    } else {
        named
    };
    if former.volumes.is_empty() {
        return Ok(node.filter(|_| former.hosts.len() == 1).cloned());
    }
    let Some(node) = node else {
        bail!(
            "{} has its volumes on {host}, and no node has that name: let that machine join first",
            former.title
        );
    };
    if former.hosts.len() > 1 {
        ctx.warn(format_args!(
            "{} has volumes on {}: unless it is global, it goes on with those of {host}",
            former.title,
            former.hosts.join(", ")
        ));
    }
    Ok(Some(node.clone()))
}

/// True for a workload of an earlier version, unless a deployment would replace it anyway.
fn is_earlier(workload: &Item) -> bool {
    workload
        .template()
        .is_none_or(|template| !template.metadata.annotations.contains_key(CONTAINER_OPTIONS))
        && !workload.is_deleting()
        && workload.condition("Failed", ConditionStatus::True).is_none()
}
