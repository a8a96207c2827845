//! The names of a project's services, with their profiles and dependencies: what a command needs to choose among them.

use std::collections::{BTreeMap, BTreeSet};

use super::{Input, Loader, consistency::implied_dependencies};
use crate::{Files, Report, node::Node};

/// All services of a project, whatever their profiles.
#[derive(Clone, Debug, Default)]
pub struct Outline {
    /// The services that each one starts with it.
    needs: BTreeMap<String, Vec<String>>,
    /// The profiles that services name.
    pub profiles: BTreeSet<String>,
}

impl Outline {
    /// `None` if the files have errors. No `env_file` is read.
    pub fn of(input: &Input, files: &dyn Files, report: &mut Report) -> Option<Self> {
        let mut loader = Loader::new(files, report);
        loader.only = Some(BTreeSet::new());
        let project = loader.merged(input)?;
        loader.only = None;
        let services = &project.root["services"];
        let is_needed = |(key, dependency): &(&str, &Node)| {
            !dependency["required"].is_false() || loader.is_enabled(key, &services[*key])
        };
        let mut outline = Self::default();
        for (key, service) in services.entries() {
            let stated = service["depends_on"]
                .entries()
                .filter(is_needed)
                .map(|(key, _)| key);
            let needs = stated.chain(implied_dependencies(service).map(|(key, ..)| key));
            outline
                .needs
                .insert(key.to_owned(), needs.map(str::to_owned).collect());
            outline
                .profiles
                .extend(service["profiles"].texts().into_iter().map(str::to_owned));
        }
        Some(outline)
    }

    /// The names in the files.
    pub fn services(&self) -> impl Iterator<Item = &str> {
        self.needs.keys().map(String::as_str)
    }

    /// These services, and all that they depend on.
    pub fn with_dependencies(&self, services: impl IntoIterator<Item = String>) -> BTreeSet<String> {
        let mut all = BTreeSet::new();
        let mut pending = Vec::from_iter(services);
        while let Some(service) = pending.pop() {
            if let Some(needs) = self.needs.get(&service)
                && all.insert(service)
            {
                pending.extend(needs.iter().cloned());
            }
        }
        all
    }
}
