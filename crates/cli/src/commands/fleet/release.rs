//! The flags that name the manifests or the bundle of a command.

use std::path::PathBuf;

use anyhow::ensure;
use clap::Args;
use skep_client::Context;
use skep_deploy::{
    app::{Origin, check_name},
    fleet::{Files, Release},
};
use skep_deploy_render::{object_name, refuse_bare_ciphertext_in};

use crate::{commands::bundle::TrustArgs, failures::Failures, manifests::FileArgs};

#[derive(Args, Debug)]
pub(super) struct ReleaseArgs {
    #[command(flatten)]
    files: FileArgs,
    /// A bundle, instead of manifests
    #[arg(long, value_name = "FILE", conflicts_with = "FileArgs")]
    bundle: Option<PathBuf>,
    #[command(flatten)]
    trust: TrustArgs,
    /// The application that this is a release of [default: the one with the same files or bundle name, and an object in common]
    #[arg(long, value_name = "NAME", value_parser = check_name)]
    app: Option<String>,
}

impl ReleaseArgs {
    pub(super) fn read(&self, ctx: &Context) -> anyhow::Result<Release> {
        if let Some(path) = &self.bundle {
            return Ok(Release::Bundle(
                Box::new(self.trust.open(ctx, path)?),
                self.app.clone(),
            ));
        }
        ensure!(
            !self.files.is_empty(),
            "must specify -f, -k or --bundle, such as -f app.yaml"
        );
        let mut failures = Failures::default();
        let files = self.files.read(&mut failures);
        ensure!(!failures.any(), "not all files could be read");
        ensure!(
            files.iter().any(|(_, documents)| !documents.is_empty()),
            "the files contain no objects"
        );
        for (file, documents) in &files {
            refuse_bare_ciphertext_in(documents).map_err(|error| error.context(file.clone()))?;
        }
        let mut origin = Origin::manifests(&self.arguments(&files));
        origin.app.clone_from(&self.app);
        Ok(Release::Manifests(
            origin,
            Files {
                read: files,
                skipped: self.files.skipped(),
            },
        ))
    }

    /// The same arguments mean the same application. A pipe does not reveal where its manifests are from, so its objects stand for it.
    fn arguments(&self, read: &[(String, Vec<serde_json::Value>)]) -> Vec<String> {
        let FileArgs {
            files,
            recursive,
            kustomize,
        } = &self.files;
        let paths = files.iter().map(PathBuf::from).chain(kustomize.clone());
        let plain = |path: PathBuf| {
            if path.as_os_str() == "-" || path.starts_with("/dev") || path.starts_with("/proc") {
                let names = String::from_iter(read.iter().flat_map(|(_, objects)| objects).map(object_name));
                return format!(
                    "piped-{}",
                    skep_api::hash::word(skep_api::hash::fnv(&[names.as_bytes()]), 6)
                );
            }
            // Each checkout may have another parent directory.
            let whole = path.canonicalize().ok().filter(|_| path.file_name().is_none());
            let parts = whole
                .as_deref()
                .and_then(|whole| whole.file_name())
                .map_or(path.as_path(), AsRef::as_ref)
                .components();
            parts
                .filter(|part| *part != std::path::Component::CurDir)
                .collect::<PathBuf>()
                .display()
                .to_string()
        };
        paths
            .map(plain)
            .chain(recursive.then(|| "-R".to_owned()))
            .collect()
    }
}
