//! The name of a project. It is needed before the files are interpolated, as they may use `${COMPOSE_PROJECT_NAME}`.

use super::{Input, Variables, interpolate, yaml};
use crate::{Location, Report};

pub(super) const VARIABLE: &str = "COMPOSE_PROJECT_NAME";

/// The name that the caller, the variable or the files choose, as it is written.
pub(super) fn chosen(input: &Input, variables: &Variables) -> Option<String> {
    let mut given = input.name.iter().chain(variables.get(VARIABLE));
    let given = given.find(|name| !name.is_empty()).cloned();
    given.or_else(|| in_files(input, variables))
}

/// The chosen name or that of the directory, with the characters that Compose keeps: `My.App_2` is `myapp_2`.
pub(super) fn normal(chosen: Option<&str>, directory: &str) -> String {
    let name = chosen.or(directory.rsplit('/').next()).unwrap_or_default();
    let mut name = name.to_lowercase();
    name.retain(|c| c.is_ascii_alphanumeric() || "_-".contains(c));
    name.trim_start_matches(['_', '-']).to_owned()
}

fn in_files(input: &Input, variables: &Variables) -> Option<String> {
    // Mistakes are reported when the files are loaded.
    let at = &Location::default();
    let report = &mut Report::default();
    let files = input.sources.iter();
    let documents = files.filter_map(|source| yaml::parse(at, &source.content, report));
    let names = documents.flatten().filter_map(|root| root["name"].scalar());
    let last = names.filter(|name| !name.is_empty()).last()?;
    interpolate::text(&last, at, &[variables], report).filter(|name| !name.is_empty())
}
