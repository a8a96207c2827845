//! From a [`Project`] to the objects of a [`Stack`]. Each module converts one group of a service's keys.

mod attachments;
mod binds;
mod build;
mod container;
mod content;
mod dependencies;
mod devices;
mod discovery;
mod edits;
mod engine_networks;
mod fields;
mod health;
mod hints;
mod homes;
mod host;
mod host_names;
mod mounts;
mod networks;
mod options;
mod output;
mod placement;
mod pod;
mod ports;
mod resources;
mod restart;
mod security;
mod sharing;
mod storage;
mod traefik;
mod unsupported;
mod update;
mod volumes;
mod workload;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use serde_json::{Value as Json, json};
pub use skep_api::marks::SPEC_HASH;
use skep_api::{Kind, names, stack::member_name};

use self::{dependencies::Dependencies, output::Output};
pub use self::{
    edits::MOUNTED_FILES,
    hints::{CONTAINER_NAME, NO_ENTRYPOINT},
};
use crate::{Adopted, Files, Location, Project, Report, Site, Upload, node::Node};

/// The longest name in a file: that of a host in DNS.
const NAME_BYTES_MAX: usize = 253;

/// Settings that are not part of the files.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The stack's name, and that of its namespace.
    pub name: String,
    /// Pull images at every start, unless a service has a `pull_policy`.
    pub always_pull: bool,
    /// Replace the pods whose small read-only files have changed, also if those are mounted. Compose does not.
    pub restarts_for_edits: bool,
    /// Credentials for registries, in the format of Docker's `config.json`.
    pub registry_auth: Option<Json>,
    /// By the names of services in the files: the images that they run instead of their `image`, because they were built.
    pub images: BTreeMap<String, String>,
    /// The claims, pods and Docker volumes that exist before the deployment.
    pub site: Site,
}

/// The result of a conversion.
#[derive(Clone, Debug)]
pub struct Stack {
    /// Valid documents in the order of their creation: the namespace, other cluster-wide objects, namespaced ones, and
    /// last the workloads, each after its dependencies.
    pub objects: Vec<Json>,
    /// External secrets and configs.
    pub requirements: Vec<Requirement>,
    /// The existing Docker volumes that get a claim now.
    pub adopted: Vec<Adopted>,
    /// The claims that wait for files of the project.
    pub uploads: Vec<Upload>,
    /// True if pods mount paths in the project's directory on a node.
    pub mounts_directory: bool,
    /// By the names of containers that stay when they are unhealthy: how long Docker lets their health check fail.
    pub health_deadlines: BTreeMap<String, Duration>,
}

/// An object that has to exist in the stack's namespace.
#[derive(Clone, Debug)]
pub struct Requirement {
    /// Secret or ConfigMap.
    pub kind: Kind,
    /// The object's name.
    pub name: String,
    /// The key that it has to have.
    pub key: String,
    /// Where it is declared as external.
    pub at: Location,
}

/// Converts a project; `None` if the report has an error.
pub fn convert(
    project: &Project,
    options: &Options,
    files: &dyn Files,
    report: &mut Report,
) -> Option<Stack> {
    let at = Location::of_file(&project.root.at.file);
    if let Some(problem) = names::dns_label(&options.name) {
        report.error(&at, format!("the stack's name `{}` {problem}", options.name));
    }
    let by_key = services(project, report);
    if report.failed() {
        return None;
    }
    project.check_stated(report);
    let order = project.start_order(report).into_iter();
    let services: Vec<&Service<'_>> = order.map(|key| &by_key[key]).collect();
    let mut converter = Converter {
        project,
        options,
        files,
        report,
        services: &services,
        by_key: &by_key,
        dependencies: Dependencies::of(&by_key),
        written: binds::written(project, files),
        uses_engine_networks: false,
        output: Output::default(),
    };
    converter.uses_engine_networks = converter.needs_engine_networks();
    converter.emit(&at, Kind::Namespace, &options.name, json!({}));
    let names = converter.discovery();
    for service in &services {
        let attached = Vec::from_iter(
            networks::keys(service)
                .into_iter()
                .filter(|key| converter.is_attached(key)),
        );
        unsupported::service(service.node, &attached, converter.report);
    }
    let mut pods = converter.pods();
    converter.assign_homes(&mut pods);
    for pod in &pods {
        converter.workload(pod, &names);
    }
    let stack = converter.output.into_stack();
    (!report.failed()).then_some(stack)
}

struct Converter<'a> {
    project: &'a Project,
    options: &'a Options,
    files: &'a dyn Files,
    report: &'a mut Report,
    /// Each after its dependencies.
    services: &'a [&'a Service<'a>],
    by_key: &'a BTreeMap<&'a str, Service<'a>>,
    dependencies: Dependencies<'a>,
    /// The absolute paths of the machine that a service may write to.
    written: BTreeSet<String>,
    /// True if the stack's networks are also networks of the engine.
    uses_engine_networks: bool,
    output: Output,
}

/// A service of the project.
struct Service<'a> {
    /// Its name in the file.
    key: &'a str,
    /// The name of its objects.
    name: String,
    node: &'a Node,
    /// The key of the service whose pod it runs in: its own, unless it shares another's network.
    host: &'a str,
}

fn services<'a>(project: &'a Project, report: &mut Report) -> BTreeMap<&'a str, Service<'a>> {
    let mut services = BTreeMap::new();
    let mut keys = BTreeMap::new();
    for (key, node) in project.root["services"].entries() {
        let name = report.keep(&node.at, checked_name(key)).unwrap_or_default();
        if let Some(other) = keys.insert(name.clone(), key).filter(|_| !name.is_empty()) {
            report.error(
                &node.at,
                format!("`{key}` and `{other}` both become `{name}`: rename one of them"),
            );
        }
        let host = report
            .keep(&node["network_mode"].at, sharing::host(project, key))
            .unwrap_or(key);
        services.insert(
            key,
            Service {
                key,
                name,
                node,
                host,
            },
        );
    }
    services
}

/// The object name for the name of a service, alias, volume, secret or config.
fn checked_name(key: &str) -> Result<String, String> {
    let name = member_name(key);
    let is_plain = key
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
    if is_plain && !name.is_empty() && key.len() <= NAME_BYTES_MAX {
        return Ok(name);
    }
    Err(format!(
        "`{key}` is not a valid name: use up to {NAME_BYTES_MAX} letters, digits, `.`, `_` and `-`"
    ))
}

impl<'a> Converter<'a> {
    fn service(&self, key: &str) -> Option<&'a Service<'a>> {
        self.by_key.get(key)
    }

    /// The node that a service has run on.
    fn former_node(&self, service: &Service<'_>) -> Option<&'a str> {
        self.options.site.services.get(&service.name)?.node.as_deref()
    }
}

impl Service<'_> {
    /// The number of replicas, if the file has one.
    fn replicas(&self) -> Option<u32> {
        self.node["deploy"]["replicas"].or(&self.node["scale"]).number()
    }

    fn is_global(&self) -> bool {
        self.node["deploy"]["mode"].str() == "global"
    }

    /// True if it has one pod at a time.
    fn is_single(&self) -> bool {
        self.replicas().unwrap_or(1) <= 1 && !self.is_global() && !self.starts_first()
    }

    /// True if it was written for Swarm: files for Compose alone use `deploy` only for limits.
    fn is_swarms(&self) -> bool {
        self.node["deploy"].keys().any(|key| key != "resources")
    }

    fn starts_first(&self) -> bool {
        self.node["deploy"]["update_config"]["order"].str() == "start-first"
    }

    fn uses_host_network(&self) -> bool {
        self.node["network_mode"].str() == "host"
    }
}
