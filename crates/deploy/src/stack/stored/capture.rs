//! Finds out which files and variables a project depends on, by loading and converting it again with its reads recorded.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use serde_json::Value;
use skep_api::yaml;
use skep_deploy_compose::{Directory, Entry, Files, Options, Report, Source};

use super::replay::{self, Replay};
use crate::{
    app::{Outline, StoredFile, StoredProject},
    stack::project::Loaded,
};

/// More than a conversion copies of one directory.
const NAMES_MAX: usize = 300;

struct Recorder<'a> {
    files: &'a dyn Files,
    reads: RefCell<BTreeMap<String, Result<Option<Entry>, String>>>,
}

impl Files for Recorder<'_> {
    fn read(&self, path: &str) -> Result<Option<Entry>, String> {
        let result = self.files.read(path);
        self.reads
            .borrow_mut()
            .insert(replay::key(path).to_owned(), result.clone());
        result
    }
}

/// The copy of a project that its release keeps; `None` if only some services are deployed, and the others have errors.
pub fn capture(
    loaded: &Loaded,
    options: &Options,
    site_variables: &str,
    pins_images: bool,
) -> Option<StoredProject> {
    let (input, files) = loaded.inputs();
    let site = &options.site;
    let is_in_directory =
        |here: &String| matches!(&site.directory, Directory::On { node, .. } if node == here);
    let mut named = StoredProject {
        name: input.name.clone(),
        directory: input.directory.clone(),
        node: site.node.clone().filter(is_in_directory),
        has_one_node: site.surroundings.has_one_node,
        copy_to: site.copy_to.clone(),
        profiles: input.profiles.clone(),
        environment: input.variables.clone(),
        always_pull: options.always_pull,
        pins_images,
        ..StoredProject::default()
    };
    named.compose_files = add_sources(&mut named, &input.sources);
    named.env_files = add_sources(&mut named, &input.env_files);
    let mut stored = with_side_files(&named, files, options, site_variables)?;
    reduce_environment(&mut stored, site_variables)?;
    Some(stored)
}

/// The project with exactly those of `files` that it uses.
pub(super) fn with_side_files(
    named: &StoredProject,
    files: &dyn Files,
    options: &Options,
    site_variables: &str,
) -> Option<StoredProject> {
    let report = &mut Report::default();
    let recorder = Recorder {
        files,
        reads: RefCell::default(),
    };
    let project = replay::load(named, site_variables, &recorder, report).ok()?;
    let mut parsed = BTreeSet::from_iter(recorder.reads.borrow().keys().cloned());
    parsed.extend(named.compose_files.iter().chain(&named.env_files).cloned());
    let stack = skep_deploy_compose::convert(&project, options, &recorder, report)?;
    let copies = replay::copies(&stack.objects);
    let mut stored = named.without_outlines();
    stored.files.retain(|path, _| parsed.contains(path));
    for (path, read) in recorder.reads.into_inner() {
        let outline = match read {
            Ok(None) => continue,
            Ok(Some(Entry::File { content, mode, owner }))
                if parsed.contains(&path) || copies.contains(&content) =>
            {
                stored.files.insert(path, StoredFile::new(&content, mode, owner));
                continue;
            }
            Ok(Some(Entry::File { content, mode, owner })) => Outline::File {
                bytes: content.len(),
                is_text: !content.contains(&0),
                mode,
                owner,
            },
            Ok(Some(Entry::Directory(names))) => {
                Outline::Directory(names.into_iter().take(NAMES_MAX).collect())
            }
            Err(why) => Outline::Unreadable(why),
        };
        stored.outlines.insert(path, outline);
    }
    Some(stored)
}

/// Stores the files that the user has named, and returns their paths as the project's own files would name them.
fn add_sources(project: &mut StoredProject, sources: &[Source]) -> Vec<String> {
    let directory = fs::canonicalize(&project.directory).unwrap_or_default();
    let mut paths = Vec::new();
    for source in sources {
        let real = fs::canonicalize(&source.name).unwrap_or_else(|_| Path::new(&source.name).to_owned());
        let path = real
            .strip_prefix(&directory)
            .unwrap_or(&real)
            .display()
            .to_string();
        project.write(&path, &source.content);
        paths.push(path);
    }
    paths
}

/// Drops each variable without which the project is the same: a shell has secrets that are not the stack's.
fn reduce_environment(stored: &mut StoredProject, site_variables: &str) -> Option<()> {
    let expected = effect(stored, site_variables)?;
    let contents = stored.files.values().filter_map(|file| file.content().ok());
    let mut texts =
        Vec::from_iter(contents.filter_map(|content| Some(yaml::decode(&content).ok()?.into_owned())));
    texts.push(site_variables.to_owned());
    stored.environment.retain(|name, _| {
        name == "HOME"
            || name.starts_with("COMPOSE_")
            || texts.iter().any(|text| text.contains(name.as_str()))
    });
    // A shortcut for the many that only repeat a file's value.
    let mut bare = StoredProject {
        environment: BTreeMap::new(),
        ..stored.clone()
    };
    let files = Replay {
        project: stored,
        has_stand_ins: false,
    };
    let of_files = replay::variables(&bare, site_variables, &files).unwrap_or_default();
    bare.environment.clone_from(&stored.environment);
    bare.environment
        .retain(|name, value| of_files.get(name) != Some(&*value));
    if effect(&bare, site_variables).as_ref() == Some(&expected) {
        *stored = bare;
    }
    for (name, value) in stored.environment.clone() {
        stored.environment.remove(&name);
        if effect(stored, site_variables).as_ref() != Some(&expected) {
            stored.environment.insert(name, value);
        }
    }
    Some(())
}

/// All that variables decide: the document, and the values of the secrets and configs that are variables.
fn effect(project: &StoredProject, site_variables: &str) -> Option<(Value, Vec<Option<String>>)> {
    let files = Replay {
        project,
        has_stand_ins: false,
    };
    let loaded = replay::load(project, site_variables, &files, &mut Report::default()).ok()?;
    let variables = replay::variables(project, site_variables, &files)?;
    let document = loaded.document();
    let sections = ["secrets", "configs"]
        .into_iter()
        .filter_map(|section| document[section].as_object());
    let names = sections
        .flatten()
        .filter_map(|(_, definition)| definition["environment"].as_str());
    let values = names.map(|name| variables.get(name).cloned()).collect();
    Some((document, values))
}
