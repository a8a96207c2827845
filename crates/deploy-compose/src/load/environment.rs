//! The variables of a project and of its services, in their order of precedence.

use super::{
    Loader, Scope, Source, Variables,
    dotenv::{self, Format},
};
use crate::{
    Entry, Files, Location, Report, files,
    node::{Node, Value},
    units,
};

/// The key under which an item of `env_file` or `label_file` holds its variables, until all files are merged.
const CONTENT: &str = "variables";

/// The variables of a project: the environment, over `env_files` or else over the `.env` of `files`.
pub fn variables(
    environment: &Variables,
    env_files: &[Source],
    files: &dyn Files,
    report: &mut Report,
) -> Option<Variables> {
    let scope = Scope {
        directory: ".",
        variables: environment,
    };
    let disabled = environment.get("COMPOSE_DISABLE_ENV_FILE");
    let is_set =
        |text: &String| text == "1" || text.eq_ignore_ascii_case("t") || units::boolean(text) == Ok(true);
    if env_files.is_empty() && disabled.is_some_and(is_set) {
        return Some(environment.clone());
    }
    Loader::new(files, report).variables(env_files, scope)
}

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
        for source in env_files.iter().chain(&default) {
            let own = dotenv::read(
                source,
                Format::Compose,
                &[scope.variables],
                &variables,
                self.report,
            )?;
            variables.extend(own);
        }
        for (name, value) in scope.variables {
            self.report.spend(&at, name.len() + value.len())?;
            variables.insert(name.clone(), value.clone());
        }
        Some(variables)
    }

    /// Does what depends on the directory and variables of the project that defines a service, which may be an included one.
    pub(super) fn resolve(&mut self, service: &mut Node, scope: Scope<'_>) {
        self.resolve_build(service, scope);
        self.look_up(service.get_mut("environment"), scope);
        let own = texts(&service["environment"]);
        self.read_files(service.get_mut("env_file"), &[scope.variables, &own]);
        self.read_files(service.get_mut("label_file"), &[]);
    }

    /// Gives a build its default context. Arguments without a value that are not set either are left out.
    fn resolve_build(&mut self, service: &mut Node, scope: Scope<'_>) -> Option<()> {
        let build = service.get_mut("build").filter(|build| build.is_set())?;
        if !build["context"].is_set() {
            let context = Value::Text(scope.directory.to_owned());
            build.insert("context", Node::new(&build.at, context));
        }
        self.look_up(build.get_mut("args"), scope)?;
        build
            .get_mut("args")?
            .map_mut()?
            .retain(|_, value| value.is_set());
        Some(())
    }

    /// Looks up the variables that are listed without a value.
    fn look_up(&mut self, pairs: Option<&mut Node>, scope: Scope<'_>) -> Option<()> {
        for (name, node) in pairs?.map_mut()? {
            if let Some(value) = scope.variables.get(name).filter(|_| !node.is_set()) {
                self.report.spend(&node.at, value.len())?;
                node.value = Value::Text(value.clone());
            }
        }
        Some(())
    }

    fn read_files(&mut self, list: Option<&mut Node>, outer: &[&Variables]) -> Option<()> {
        let mut earlier = Variables::new();
        for file in list?.items_mut() {
            let path = file["path"].str();
            let is_skipped = file["required"].is_false() && matches!(self.files.read(path), Ok(None));
            if !is_skipped && !file[CONTENT].is_set() {
                let source = self.read(&file.at, path)?;
                let format = if file["format"].is_set() {
                    Format::Raw
                } else {
                    Format::Compose
                };
                let own = dotenv::read(&source, format, outer, &earlier, self.report)?;
                let node = |(name, value)| (name, Node::new(&file.at, Value::Text(value)));
                let content = Value::Map(own.into_iter().map(node).collect());
                file.insert(CONTENT, Node::new(&file.at, content));
            }
            earlier.extend(texts(&file[CONTENT]));
        }
        Some(())
    }
}

/// Adds the variables of a service's `env_file` and `label_file` to its own. Later files win over earlier ones.
pub(super) fn fold_files(service: &mut Node) {
    for (from, into) in [("env_file", "environment"), ("label_file", "labels")] {
        let files = service.get_mut(from).map_or_default(Node::items_mut);
        let contents: Vec<Node> = files.iter_mut().rev().map(|file| file.take(CONTENT)).collect();
        for (name, value) in contents.iter().flat_map(Node::entries) {
            if !service[into].is_set() {
                service.insert(into, Node::new(&value.at, Value::Null));
            }
            if let Some(own) = service.get_mut(into).filter(|own| own.get(name).is_none()) {
                own.insert(name, value.clone());
            }
        }
    }
    service.take("env_file");
}

fn texts(pairs: &Node) -> Variables {
    let text = |(name, value): (&str, &Node)| Some((name.to_owned(), value.text()?.to_owned()));
    pairs.entries().filter_map(text).collect()
}
