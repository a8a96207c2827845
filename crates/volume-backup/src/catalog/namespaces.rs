//! Backups as each namespace sees them: the failure of one namespace's data makes a backup no worse for the others.

use std::collections::BTreeSet;

use skep_api::names;

use super::Backup;
use crate::{Part, Source};

impl Backup {
    /// True if it has all data of this namespace. A partial backup of release 1.0 does not say whose data it lacks.
    pub fn is_complete_for(&self, namespace: &str) -> bool {
        let spares = |lacking: &Vec<String>| lacking.is_empty() || !names::is_selected(lacking, namespace);
        self.is_complete || self.lacking.as_ref().is_some_and(spares)
    }

    /// True if it is complete, or complete for some namespace with data.
    pub fn is_useful(&self) -> bool {
        self.is_complete
            || self
                .sources()
                .any(|source| self.is_complete_for(source.namespace()))
    }

    /// The namespaces that it is not complete for, as names or patterns; `None` if it is complete for all, or for none.
    pub fn lacking(&self) -> Option<&[String]> {
        self.lacking.as_deref()
    }

    /// The namespaces that [`Self::complete_from`] has taken from older backups, each with that backup.
    pub fn borrowed(&self) -> &[(String, Self)] {
        &self.borrowed
    }

    /// Takes each namespace that it is not complete for from the last of the `earlier` backups that is, if that has data of it.
    pub fn complete_from(&mut self, earlier: &[Self]) {
        let namespaces = earlier.iter().flat_map(Self::sources).map(Source::namespace);
        let lacking = BTreeSet::from_iter(namespaces.filter(|name| !self.is_complete_for(name)));
        for namespace in lacking {
            let is_inside = |source: &Source| source.namespace() == namespace;
            let last = earlier.iter().rfind(|one| one.is_complete_for(namespace));
            let Some(older) = last.filter(|one| one.sources().any(is_inside)) else {
                continue;
            };
            self.sources.retain(|source, _| !is_inside(source));
            self.contents.retain(|source, _| !is_inside(source));
            for (source, base) in older.sources.iter().filter(|(source, _)| is_inside(source)) {
                self.sources.insert(source.clone(), base.clone());
                self.contents
                    .extend(older.has_files(source).map(|has| (source.clone(), has)));
                let paths = Vec::from_iter(older.parts(source).iter().map(Part::path));
                let files = older.files.iter().filter(|(path, _)| paths.contains(path));
                self.files
                    .extend(files.map(|(path, id)| (path.clone(), id.clone())));
            }
            self.borrowed.push((namespace.to_owned(), older.clone()));
        }
    }

    /// A copy with the data of only this namespace.
    pub(super) fn narrowed(&self, namespace: &str) -> Self {
        let sources = self
            .sources
            .iter()
            .filter(|(source, _)| source.namespace() == namespace);
        let sources = sources.map(|(source, base)| (source.clone(), base.clone()));
        let contents = self
            .contents
            .iter()
            .filter(|(source, _)| source.namespace() == namespace);
        Self {
            label: self.label.clone(),
            files: Default::default(),
            sources: sources.collect(),
            contents: contents.map(|(source, has)| (source.clone(), *has)).collect(),
            lacking: None,
            borrowed: Vec::new(),
            author: self.author.clone(),
            ..*self
        }
    }
}
