//! From files to a [`Project`]: each file is parsed, interpolated and normalized; then `extends`, `include`, the merge of
//! several files, profiles and `env_file` are resolved.

mod consistency;
mod document;
mod dotenv;
mod environment;
mod interpolate;
mod merge;
mod name;
mod normalize;
mod outline;
mod print;
mod references;
mod scalars;
mod schema;
mod short;
mod words;
mod yaml;
mod zeros;

use std::collections::{BTreeMap, BTreeSet};

use skep_api::stack::member_name;

pub use self::{environment::variables, outline::Outline};
use crate::{Files, Location, Report, files, node::Node};

const SERVICES_MAX: usize = 500;
/// The cost of opening a file, however small the file is.
const OPEN_BYTES: usize = 16 << 10;

/// Variables by name.
pub type Variables = BTreeMap<String, String>;

/// A file that the user has named.
#[derive(Clone, Debug)]
pub struct Source {
    /// Its name in diagnostics.
    pub name: String,
    /// UTF-8 or UTF-16.
    pub content: Vec<u8>,
}

/// The inputs that a project is loaded from.
#[derive(Clone, Debug, Default)]
pub struct Input {
    /// The project's name, if the user has given one.
    pub name: Option<String>,
    /// The absolute path of the project's directory.
    pub directory: String,
    /// Compose files; later ones override earlier ones.
    pub sources: Vec<Source>,
    /// Files of variables; without any, `.env` is read if it exists, unless `COMPOSE_DISABLE_ENV_FILE` is set.
    pub env_files: Vec<Source>,
    /// The environment, which overrides these files.
    pub variables: Variables,
    /// The enabled profiles, or `*`; without any, those in `COMPOSE_PROFILES`.
    pub profiles: Vec<String>,
}

/// Merged Compose files, with the enabled services only.
#[derive(Debug)]
pub struct Project {
    name: String,
    chosen_name: Option<String>,
    directory: String,
    pub(crate) root: Node,
    pub(crate) variables: Variables,
    /// The services whose profiles are not enabled.
    pub(crate) disabled: BTreeSet<String>,
}

impl Project {
    /// The name that Compose gives the project, and puts before those of its containers, volumes and networks. It may contain `_`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The name as it is written in [`Input::name`], `COMPOSE_PROJECT_NAME` or `name`; `None` if the directory names the project.
    pub fn chosen_name(&self) -> Option<&str> {
        self.chosen_name.as_deref()
    }

    /// The absolute path of the directory that relative paths start from.
    pub fn directory(&self) -> &str {
        &self.directory
    }

    /// The names of the enabled services.
    pub fn services(&self) -> impl Iterator<Item = &str> {
        self.root["services"].keys()
    }

    /// The names that the claims of its services' volumes can have, without those for paths.
    pub fn claim_names(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for (service, node) in self.root["services"].entries() {
            for entry in node["volumes"]
                .items()
                .iter()
                .filter(|entry| entry["type"].str() == "volume")
            {
                let Some(key) = entry["source"].filled() else {
                    let path = crate::files::join("/", entry["target"].str());
                    names.insert(skep_api::stack::anonymous_claim(&member_name(service), &path));
                    continue;
                };
                names.insert(member_name(key));
                names.extend(self.root["volumes"][key]["name"].filled().map(member_name));
            }
        }
        names
    }

    /// True unless the service's image is built, or its `pull_policy` forbids a pull.
    pub fn is_pulled(&self, service: &str) -> bool {
        self.root["services"][service]["pull_policy"].str() != "never"
            && self
                .builds()
                .iter()
                .all(|build| build.services.iter().all(|key| key != service))
    }

    /// The images of the services.
    pub fn images(&self) -> impl Iterator<Item = &str> {
        self.root["services"]
            .entries()
            .filter_map(|(_, service)| service["image"].text())
    }
}

/// Splits a line into words, as a `command` is.
///
/// # Errors
/// If it is malformed.
pub fn split_command(line: &str) -> Result<Vec<String>, String> {
    serde_json::from_value(short::command(line)?).map_err(|error| error.to_string())
}

/// Loads a project; `None` if the report has an error.
pub fn load(input: &Input, files: &dyn Files, report: &mut Report) -> Option<Project> {
    load_only(input, None, files, report)
}

/// As [`load`]. With `only`, exactly these services are enabled, whatever their profiles.
pub fn load_only(
    input: &Input,
    only: Option<&BTreeSet<String>>,
    files: &dyn Files,
    report: &mut Report,
) -> Option<Project> {
    let mut loader = Loader::new(files, report);
    loader.only = only.cloned();
    let mut project = loader.merged(input)?;
    project.disabled = loader.finish(&mut project.root);
    zeros::remove(&mut project.root, schema::FILE);
    let file = Location::of_file(input.sources.first().map_or("", |source| &source.name));
    match project.root["services"].keys().count() {
        0 if project.disabled.is_empty() => {
            report.error(&file, "there are no services: write them under `services`");
        }
        0 => report.error(&file, "all services have profiles: enable one with --profile"),
        1..=SERVICES_MAX => {}
        count => report.error(
            &file,
            format!("{count} services are more than the limit of {SERVICES_MAX}: split the stack"),
        ),
    }
    (!report.failed()).then_some(project)
}

/// The scope in which the paths and variables of a file are resolved.
#[derive(Clone, Copy)]
struct Scope<'a> {
    directory: &'a str,
    variables: &'a Variables,
}

struct Loader<'a> {
    files: &'a dyn Files,
    report: &'a mut Report,
    profiles: Vec<String>,
    /// The enabled services, in place of those of the profiles.
    only: Option<BTreeSet<String>>,
    /// The chain of `include`s that is being loaded.
    including: Vec<String>,
}

impl<'a> Loader<'a> {
    fn new(files: &'a dyn Files, report: &'a mut Report) -> Self {
        Self {
            files,
            report,
            profiles: Vec::new(),
            only: None,
            including: Vec::new(),
        }
    }

    /// The project with all its services, of which only the enabled ones are resolved.
    fn merged(&mut self, input: &Input) -> Option<Project> {
        let mut variables = variables(&input.variables, &input.env_files, self.files, self.report)?;
        let chosen_name = name::chosen(input, &variables);
        let name = name::normal(chosen_name.as_deref(), &input.directory);
        variables.insert(name::VARIABLE.to_owned(), name.clone());
        self.profiles.clone_from(&input.profiles);
        if input.profiles.is_empty() {
            // As in Compose, an unset variable enables the profile "".
            let profiles = variables.get("COMPOSE_PROFILES").map_or("", String::as_str);
            self.profiles = profiles.split(',').map(|name| name.trim().to_owned()).collect();
        }
        let root = self.project(
            &input.sources,
            Scope {
                directory: ".",
                variables: &variables,
            },
        )?;
        Some(Project {
            name,
            chosen_name,
            directory: input.directory.clone(),
            root,
            variables,
            disabled: BTreeSet::new(),
        })
    }

    fn project(&mut self, sources: &[Source], scope: Scope<'_>) -> Option<Node> {
        let mut root = Node::default();
        for source in sources {
            let mut file = self.file(source, scope)?;
            self.extend_services(&mut file, &source.name, scope)?;
            self.include(&mut file, scope)?;
            merge::merge(&mut root, file);
        }
        merge::finish(&mut root);
        let services = root.get_mut("services").and_then(Node::map_mut);
        for (key, service) in services.into_iter().flatten() {
            if self.is_enabled(key, service) {
                self.resolve(service, scope);
            }
        }
        Some(root)
    }

    /// Completes the services, and removes those whose profiles are not enabled. Returns their names.
    fn finish(&self, root: &mut Node) -> BTreeSet<String> {
        let Some(services) = root.get_mut("services").and_then(Node::map_mut) else {
            return BTreeSet::new();
        };
        let disabled = services.extract_if(.., |key, service| !self.is_enabled(key, service));
        let disabled = disabled.map(|(name, _)| name).collect();
        services.values_mut().for_each(environment::fold_files);
        disabled
    }

    /// The normalized documents of a file, merged.
    fn file(&mut self, source: &Source, scope: Scope<'_>) -> Option<Node> {
        let mut root = Node::default();
        for mut document in yaml::parse(&Location::of_file(&source.name), &source.content, self.report)? {
            interpolate::tree(&mut document, scope.variables, self.report);
            if self.report.failed() {
                return None;
            }
            normalize::document(&mut document, scope, self.report);
            self.report.spend(&document.at, root.weight())?;
            merge::merge(&mut root, document);
        }
        (!self.report.failed()).then_some(root)
    }

    fn read(&mut self, at: &Location, path: &str) -> Option<Source> {
        self.report.spend(at, OPEN_BYTES)?;
        let content = self.report.keep(at, files::content(self.files, path))?;
        self.report.spend(at, content.len())?;
        Some(Source {
            name: path.trim_start_matches("./").to_owned(),
            content,
        })
    }

    fn is_enabled(&self, key: &str, service: &Node) -> bool {
        if let Some(only) = &self.only {
            return only.contains(key);
        }
        let own = service["profiles"].texts();
        let enables = |profile: &String| profile == "*" || own.contains(&profile.as_str());
        own.is_empty() || self.profiles.iter().any(enables)
    }
}
