//! Lets a deployment restart a service whose configuration was edited, whether that is mounted or copied.

use serde_json::json;

pub use skep_api::marks::MOUNTED_FILES;

use super::{Converter, content::ProjectFile, fields::hash, sharing::Pod};
use crate::{files, node::Node};

impl<'a> Converter<'a> {
    /// The value of [`MOUNTED_FILES`].
    pub(super) fn mounted_files(&mut self, pod: &Pod<'_>) -> Option<String> {
        let deployed = self.options.site.surroundings.workloads.get(&pod.host().name);
        if let Some(deployed) = deployed.filter(|_| !self.options.restarts_for_edits) {
            return deployed.mounted_files.clone();
        }
        let mut hashes = Vec::new();
        for (service, mounts) in &pod.members {
            for source in self.read_only_sources(service.node) {
                let path = files::join(self.project.directory(), source.str());
                let is_mounted = mounts
                    .volumes
                    .values()
                    .any(|volume| volume["hostPath"]["path"] == path);
                if self.is_on_own_machine(service) && is_mounted && !self.is_written(&path) {
                    hashes.extend(self.read_tree(source).iter().flatten().map(ProjectFile::hash));
                }
            }
        }
        (!hashes.is_empty()).then(|| hash(&json!([self.options.name, hashes])))
    }

    fn read_only_sources<'n>(&self, service: &'n Node) -> Vec<&'n Node>
    where
        'a: 'n,
    {
        let binds = service["volumes"]
            .items()
            .iter()
            .filter(|entry| entry["type"].str() == "bind" && entry["read_only"].is_true());
        let mut sources = Vec::from_iter(
            binds
                .map(|entry| &entry["source"])
                .filter(|source| !source.str().starts_with('/')),
        );
        for section in ["secrets", "configs"] {
            let definitions = &self.project.root[section];
            let grants = service[section].items().iter();
            sources.extend(grants.filter_map(|grant| definitions[grant["source"].str()].get("file")));
        }
        sources
    }
}
