//! Loads a [`StoredProject`], and answers a conversion's reads from it. Pure.

use std::collections::BTreeSet;

use anyhow::{Context as _, anyhow};
use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::Value;
use skep_deploy_compose::{Entry, FILE_BYTES_MAX, Files, Input, Project, Report, Source, Variables};

use crate::app::{Outline, StoredProject};

/// Fills the stand-in for a file that is only outlined.
const FILLER: u8 = 0x1a;

/// The stored paths; all others do not exist.
pub(super) struct Replay<'a> {
    pub project: &'a StoredProject,
    /// True answers for an outlined file with a stand-in, so that it is mounted as before. See [`copied_stand_in`].
    pub has_stand_ins: bool,
}

impl Files for Replay<'_> {
    fn read(&self, path: &str) -> Result<Option<Entry>, String> {
        let path = key(path);
        if let Some(file) = self.project.files.get(path) {
            return Ok(Some(Entry::File {
                content: file.content()?,
                mode: file.mode,
                owner: file.owner,
            }));
        }
        match self.project.outlines.get(path) {
            Some(&Outline::File {
                bytes,
                is_text,
                mode,
                owner,
            }) if self.has_stand_ins => Ok(Some(Entry::File {
                content: stand_in(bytes, is_text),
                mode,
                owner,
            })),
            Some(Outline::File { .. }) => {
                Err("only the project's directory has it: upload it, or deploy there".to_owned())
            }
            Some(Outline::Unreadable(why)) => Err(why.clone()),
            Some(Outline::Directory(names)) => Ok(Some(Entry::Directory(names | &self.names_in(path)))),
            None => Ok(Some(self.names_in(path))
                .filter(|names| !names.is_empty())
                .map(Entry::Directory)),
        }
    }
}

impl Replay<'_> {
    fn names_in(&self, directory: &str) -> BTreeSet<String> {
        let prefix = if directory == "." {
            String::new()
        } else {
            format!("{directory}/")
        };
        let paths = self.project.files.keys();
        let names = paths.filter_map(|path| path.strip_prefix(&prefix)?.split('/').next());
        names
            .filter(|name| !["", ".."].contains(name))
            .map(str::to_owned)
            .collect()
    }
}

/// A path as a [`StoredProject`] has it.
pub(super) fn key(path: &str) -> &str {
    path.trim_start_matches("./")
}

/// Loads the project with its side files from `files`. The site's variables are over those of its files, and below those of the shell.
pub(super) fn load(
    project: &StoredProject,
    site_variables: &str,
    files: &dyn Files,
    report: &mut Report,
) -> anyhow::Result<Project> {
    let input = input(project, site_variables, report)?;
    skep_deploy_compose::load(&input, files, report).context("the Compose file has errors")
}

/// The services that the project's profiles do not enable, by the names of their containers.
pub(super) fn disabled(
    project: &StoredProject,
    site_variables: &str,
    files: &dyn Files,
    loaded: &Project,
) -> BTreeSet<String> {
    let report = &mut Report::default();
    let input = input(project, site_variables, report).ok();
    let outline = input.and_then(|input| skep_deploy_compose::Outline::of(&input, files, report));
    let all = outline.iter().flat_map(skep_deploy_compose::Outline::services);
    let disabled = all.filter(|key| loaded.services().all(|enabled| enabled != *key));
    disabled.map(skep_api::stack::member_name).collect()
}

/// All variables that the project is loaded with.
pub(super) fn variables(
    project: &StoredProject,
    site_variables: &str,
    files: &dyn Files,
) -> Option<Variables> {
    let report = &mut Report::default();
    let input = input(project, site_variables, report).ok()?;
    skep_deploy_compose::variables(&input.variables, &input.env_files, files, report)
}

fn input(project: &StoredProject, site_variables: &str, report: &mut Report) -> anyhow::Result<Input> {
    let source = |name: &String| {
        let file = project
            .files
            .get(name)
            .with_context(|| format!("the release lacks {name}"))?;
        let content = file.content().map_err(|why| anyhow!("{name}: {why}"))?;
        anyhow::Ok(Source {
            name: name.clone(),
            content,
        })
    };
    let site = Source {
        name: "the site's variables".to_owned(),
        content: site_variables.into(),
    };
    let files = Replay {
        project,
        has_stand_ins: false,
    };
    Ok(Input {
        name: project.name.clone(),
        directory: project.directory.clone(),
        sources: project
            .compose_files
            .iter()
            .map(source)
            .collect::<Result<_, _>>()?,
        env_files: project.env_files.iter().map(source).collect::<Result<_, _>>()?,
        variables: skep_deploy_compose::variables(&project.environment, &[site], &files, report)
            .context("the site's variables have errors")?,
        profiles: project.profiles.clone(),
    })
}

/// The path of a stand-in that a conversion has copied. Such objects must not be applied.
pub(super) fn copied_stand_in<'a>(project: &'a StoredProject, objects: &[Value]) -> Option<&'a str> {
    let copies = copies(objects);
    let is_copied = |outline: &Outline| matches!(*outline, Outline::File { bytes: bytes @ 1.., is_text, .. } if copies.contains(&stand_in(bytes, is_text)));
    let mut outlines = project.outlines.iter();
    outlines
        .find(|(_, outline)| is_copied(outline))
        .map(|(path, _)| path.as_str())
}

/// The values of the Secrets and ConfigMaps among a stack's objects.
pub(super) fn copies(objects: &[Value]) -> BTreeSet<Vec<u8>> {
    let mut copies = BTreeSet::new();
    for object in objects {
        for field in ["data", "binaryData"] {
            let is_plain = object["kind"] == "ConfigMap" && field == "data";
            let values = object[field]
                .as_object()
                .into_iter()
                .flat_map(|data| data.values());
            copies.extend(
                values
                    .filter_map(Value::as_str)
                    .filter_map(|text| match is_plain {
                        true => Some(text.as_bytes().to_vec()),
                        false => BASE64_STANDARD.decode(text).ok(),
                    }),
            );
        }
    }
    copies
}

fn stand_in(bytes: usize, is_text: bool) -> Vec<u8> {
    let mut content = vec![FILLER; bytes.min(FILE_BYTES_MAX + 1)];
    if let Some(first) = content.first_mut().filter(|_| !is_text) {
        *first = 0;
    }
    content
}
