//! References to other services and files: `extends` and `include`.

use super::{Loader, Scope, Source, merge::merge};
use crate::{files, node::Node};

const CHAIN_MAX: usize = 16;

impl Loader<'_> {
    /// Replaces each service of a file by its merge with those that it extends.
    pub(super) fn extend_services(
        &mut self,
        file: &mut Node,
        file_name: &str,
        scope: Scope<'_>,
    ) -> Option<()> {
        let mut services = file.take("services");
        let mut extended = Vec::new();
        for (name, _) in services
            .entries()
            .filter(|(_, service)| service["extends"].is_set())
        {
            extended.push((
                name.to_owned(),
                self.extended(&services, file_name, name, scope, &mut Vec::new())?,
            ));
        }
        for (name, service) in extended {
            services.insert(&name, service);
        }
        file.insert("services", services);
        Some(())
    }

    fn extended(
        &mut self,
        services: &Node,
        file_name: &str,
        name: &str,
        scope: Scope<'_>,
        chain: &mut Vec<String>,
    ) -> Option<Node> {
        self.report.spend(&services[name].at, services[name].weight())?;
        let mut service = services[name].clone();
        let extends = service.take("extends");
        let Some(parent) = extends["service"].text() else {
            return Some(service);
        };
        self.report
            .keep(&extends.at, follow(chain, format!("{name} ({file_name})")))?;
        let (source, other);
        let (services, file_name) = match extends["file"].text() {
            None => (services, file_name),
            Some(path) => {
                source = self.read(&extends.at, path)?;
                other = self.file(
                    &source,
                    Scope {
                        directory: &files::parent(path),
                        ..scope
                    },
                )?;
                (&other["services"], source.name.as_str())
            }
        };
        if services.get(parent).is_none() {
            self.report.unknown(
                &extends.at,
                "service",
                parent,
                services.keys(),
                &format!("define it in {file_name}"),
            );
            return None;
        }
        let mut base = self.extended(services, file_name, parent, scope, chain)?;
        base.at = service.at.clone();
        merge(&mut base, service);
        Some(base)
    }

    /// Adds the definitions of the projects that a file includes. Its own are merged over them.
    pub(super) fn include(&mut self, file: &mut Node, scope: Scope<'_>) -> Option<()> {
        for include in file.take("include").items() {
            let project = self.included(include, scope)?;
            for section in ["services", "networks", "volumes", "secrets", "configs"] {
                for (name, node) in project[section].entries() {
                    let own = file.map_mut()?.entry(section.to_owned()).or_default();
                    let mut merged = node.clone();
                    if own.get(name).is_some() {
                        merge(&mut merged, own.take(name));
                    }
                    own.insert(name, merged);
                }
            }
        }
        Some(())
    }

    fn included(&mut self, include: &Node, scope: Scope<'_>) -> Option<Node> {
        let first = include["path"].items().first().map_or(".", Node::str);
        self.report
            .keep(&include.at, follow(&mut self.including, first.to_owned()))?;
        let parent = files::parent(first);
        let directory = include["project_directory"].text().unwrap_or(&parent);
        let sources = self.read_all(&include["path"])?;
        let env_files = self.read_all(&include["env_file"])?;
        let variables = &self.variables(&env_files, Scope { directory, ..scope })?;
        let project = self.project(&sources, Scope { directory, variables });
        self.including.pop();
        project
    }

    fn read_all(&mut self, paths: &Node) -> Option<Vec<Source>> {
        paths
            .items()
            .iter()
            .map(|path| self.read(&path.at, path.str()))
            .collect()
    }
}

/// Appends a link to a chain of references, unless that closes a cycle or makes the chain too long.
fn follow(chain: &mut Vec<String>, link: String) -> Result<(), String> {
    if let Some(start) = chain.iter().position(|known| *known == link) {
        return Err(format!(
            "cycle {} -> {link}: remove one of these references",
            chain[start..].join(" -> ")
        ));
    }
    if chain.len() == CHAIN_MAX {
        return Err(format!(
            "the chain of references is longer than the limit of {CHAIN_MAX}"
        ));
    }
    chain.push(link);
    Ok(())
}
