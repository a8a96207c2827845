//! The variables of a project and of its services, in their order of precedence.

use super::{
    Loader, Scope, Source, Variables,
    dotenv::{self, Format},
};
use crate::{
    Entry, Location, files,
    node::{Node, Value},
};

impl Loader<'_> {
    /// The variables of the scope, over those of the files or else of its `.env`.
    pub(super) fn variables(&mut self, env_files: &[Source], scope: Scope<'_>) -> Option<Variables> {
        let path = files::join(scope.directory, ".env");
        let at = Location::of_file(&path);
        // Python's virtual environments are often directories of this name.
        let has_default =
            env_files.is_empty() && !matches!(self.files.read(&path), Ok(None | Some(Entry::Directory(_))));
        let default = if has_default {
            Some(self.read(&at, &path)?)
        } else {
            None
        };
        let mut variables = Variables::new();
        for Source { name, content } in env_files.iter().chain(&default) {
            dotenv::read(
                name,
                content,
                Format::Compose,
                scope.variables,
                &mut variables,
                self.report,
            )?;
        }
        for (name, value) in scope.variables {
            self.report.spend(&at, name.len() + value.len())?;
            variables.insert(name.clone(), value.clone());
        }
        Some(variables)
    }

    /// Folds `env_file` and `label_file` into a service, and looks up the variables that it lists without a value.
    pub(super) fn resolve_environment(&mut self, service: &mut Node, scope: Scope<'_>) -> Option<()> {
        self.fold_files(service, "env_file", "environment", scope)?;
        self.fold_files(service, "label_file", "labels", scope)?;
        self.look_up(service.get_mut("environment")?, scope)
    }

    /// Gives a build its default context, and looks up the arguments without a value; those that are not set are left out.
    pub(super) fn resolve_build(&mut self, service: &mut Node, scope: Scope<'_>) -> Option<()> {
        let build = service.get_mut("build").filter(|build| build.is_set())?;
        if !build["context"].is_set() {
            let context = Value::Text(scope.directory.to_owned());
            build.insert("context", Node::new(&build.at, context));
        }
        let arguments = build.get_mut("args")?;
        self.look_up(arguments, scope)?;
        arguments.map_mut()?.retain(|_, value| value.is_set());
        Some(())
    }

    fn look_up(&mut self, pairs: &mut Node, scope: Scope<'_>) -> Option<()> {
        for (name, node) in pairs.map_mut()? {
            if let Some(value) = scope.variables.get(name).filter(|_| !node.is_set()) {
                self.report.spend(&node.at, value.len())?;
                node.value = Value::Text(value.clone());
            }
        }
        Some(())
    }

    fn fold_files(&mut self, service: &mut Node, from: &str, into: &str, scope: Scope<'_>) -> Option<()> {
        let (list, mut values) = (service.take(from), Variables::new());
        for file in list.items() {
            let path = file["path"].str();
            if file["required"].is_false() && matches!(self.files.read(path), Ok(None)) {
                continue;
            }
            let Source { name, content } = self.read(&file.at, path)?;
            let format = if file["format"].is_set() {
                Format::Raw
            } else {
                Format::Compose
            };
            dotenv::read(&name, &content, format, scope.variables, &mut values, self.report)?;
        }
        for (name, value) in values {
            let own = service
                .map_mut()?
                .entry(into.to_owned())
                .or_insert_with(|| Node::new(&list.at, Value::Null));
            if own.get(&name).is_none() {
                own.insert(&name, Node::new(&list.at, Value::Text(value)));
            }
        }
        Some(())
    }
}
