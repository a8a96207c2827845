//! Converts documents as they are, without rendering anything.

use anyhow::{Context as _, ensure};
use serde_json::Value;

use crate::{
    Notes, Options, Repository, accounts, converter::Converter, fleet::is_fleet_file, foreign::Foreign, json,
};

/// The Applications for the documents of these files, after their accounts. Other objects are left out.
///
/// # Errors
/// If there is nothing to convert, or an object cannot be converted.
pub fn applications(
    files: &[(String, Vec<Value>)],
    repository: &Repository,
    options: &Options,
    notes: &mut Notes,
) -> anyhow::Result<Vec<Value>> {
    let documents = || {
        files
            .iter()
            .flat_map(|(file, all)| all.iter().map(move |document| (file, document)))
    };
    let converter = Converter::new(
        options,
        repository,
        documents().map(|(file, one)| (file.clone(), one.clone())),
    );
    let mut applications = Vec::new();
    let mut errors = Notes::default();
    for (file, document) in documents() {
        if Foreign::of(document).is_some() {
            match converter.convert(document, file, false, notes) {
                Ok(converted) => applications.extend(converted),
                Err(error) => errors.add(&json::title(document), format!("{error:#}")),
            }
        } else if is_fleet_file(file) && document["kind"].is_null() {
            applications.push(
                converter
                    .fleet(document, file, notes)
                    .with_context(|| file.clone())?,
            );
        }
    }
    for application in applications
        .iter_mut()
        .filter(|one| json::namespace(one).is_empty())
    {
        application["metadata"]["namespace"] = options.namespace.as_str().into();
    }
    let all = Vec::from_iter(&applications);
    accounts::validate(&all, &mut errors);
    let errors = errors.lines();
    ensure!(errors.is_empty(), "nothing is converted: {}", errors.join("; "));
    ensure!(
        !all.is_empty(),
        "the files have no Kustomization or HelmRelease of Flux, no Application of Argo CD, no HelmChart and no fleet.yaml"
    );
    Ok([accounts::for_applications(&all, notes), applications].concat())
}
