//! Builds a kustomization with skep's own reader, and with the program kustomize where that ends.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use serde_json::Value;
use skep_api::{Object, yaml};
use skep_deploy_kustomize::BuildError;
use tokio::process::Command;

use crate::{files, program};

const MESSAGE_BYTES_MAX: usize = 1200;

/// `kustomize` on `PATH`, or else `kubectl`.
pub fn find() -> Option<PathBuf> {
    program::find("kustomize").or_else(|| program::find("kubectl"))
}

/// Builds a user's own directory as `kubectl apply -k` does: kustomize fetches remote bases, and runs neither Helm nor plugins.
///
/// # Errors
/// If it cannot be built.
pub fn build(directory: &Path) -> anyhow::Result<Vec<Value>> {
    skep_deploy_kustomize::build(directory)
        .or_else(|own| program::block_on(async move || fall_back(own, directory, &|_| {}).await))
}

/// Runs the program on a directory that skep's reader has refused with `own`.
pub(crate) async fn fall_back(
    own: BuildError,
    directory: &Path,
    configure: &dyn Fn(&mut Command),
) -> anyhow::Result<Vec<Value>> {
    let program = match find() {
        Some(program) if !own.exceeds_limit() => program,
        None if own.needs_kustomize() => bail!("{own}: put `kustomize` or `kubectl` on PATH"),
        _ => bail!(own),
    };
    let mut command = Command::new(&program);
    command.arg(if program.ends_with("kubectl") {
        "kustomize"
    } else {
        "build"
    });
    configure(command.arg(std::path::absolute(directory)?));
    let output = program::run(&mut command, &[])
        .await
        .context("cannot run kustomize")?;
    let errors = String::from_utf8_lossy(&output.stderr);
    if output.status.success() {
        parse(&String::from_utf8(output.stdout)?)
    } else if errors.contains("must specify --enable-helm") {
        bail!(
            "helmCharts: -k runs no Helm: use `kustomize build --enable-helm {} | skep apply -f -`",
            directory.display()
        )
    } else if errors.contains("unknown shorthand flag: 'c' in -c") {
        bail!(
            "helmCharts: {} is too old for Helm 4: put kustomize 5.8.1 or later on PATH",
            program.display()
        )
    } else if own.needs_kustomize() {
        bail!("kustomize has failed ({}): {}", output.status, cause(&errors))
    } else {
        // It names the file and the field, and quotes no value.
        bail!(own)
    }
}

/// kustomize gives its namespace to the cluster-wide kinds that it does not know, such as ClusterIssuer. Kubernetes ignores that.
pub(crate) fn drop_stray_namespace(object: &mut Value) {
    if Object::kind_of(object).is_ok_and(|kind| !kind.namespaced())
        && let Some(Value::Object(metadata)) = object.get_mut("metadata")
    {
        metadata.remove("namespace");
    }
}

/// Each document alone, as the parser's limits are meant for one file.
fn parse(output: &str) -> anyhow::Result<Vec<Value>> {
    let mut objects = Vec::new();
    for document in files::split_documents(output) {
        objects.extend(yaml::documents(document).context("the output of kustomize")?);
    }
    objects.iter_mut().for_each(drop_stray_namespace);
    Ok(objects)
}

/// Without warnings, and up to the first object that kustomize quotes: it may be a Secret.
fn cause(errors: &str) -> String {
    let lines = errors.lines().filter(|line| !line.starts_with("# Warning"));
    let text = Vec::from_iter(lines.map(str::trim)).join(" ");
    let marks = [
        "{\"",
        "map[",
        "apiVersion:",
        "data:",
        "Data:",
        ": unable to run: ",
    ];
    let end = marks.iter().filter_map(|mark| text.find(mark)).min();
    let text = text[..end.unwrap_or(text.len())]
        .trim()
        .trim_start_matches("Error: ");
    // The innermost cause comes last. Words stay whole, so that redaction finds them.
    let mut starts = text.match_indices(": ").map(|(at, _)| at + 2);
    match text.len().checked_sub(MESSAGE_BYTES_MAX) {
        Some(excess) => text[starts.find(|at| *at >= excess).unwrap_or(0)..].to_owned(),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_namespaced_kind_keeps_the_namespace_that_kustomize_sets() {
        let has_namespace = ["Issuer", "ClusterIssuer"].map(|kind| {
            let output = format!(
                "apiVersion: cert-manager.io/v1\nkind: {kind}\nmetadata: {{name: a, namespace: b}}\n"
            );
            parse(&output).unwrap()[0]["metadata"]["namespace"].is_string()
        });
        assert_eq!(has_namespace, [true, false]);
    }
}
