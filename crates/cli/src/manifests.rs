//! Reads manifests for `-f` from files, directories and standard input, and builds those of `-k`.

use std::path::PathBuf;

use clap::Args;
use serde_json::Value;
use skep_client::{
    Context,
    documents::{self, Document},
};
use skep_deploy::manifests;
pub(crate) use skep_deploy::manifests::read_stdin;
use skep_deploy_render::refuse_bare_ciphertext;

use crate::failures::Failures;

/// `-f`, `-R` and `-k`; to be flattened into a command's arguments.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct FileArgs {
    /// File or directory with manifests, or - for standard input; can be repeated
    #[arg(short = 'f', long = "filename", value_name = "FILE", value_delimiter = ',')]
    pub(crate) files: Vec<String>,
    /// Read subdirectories as well
    #[arg(short = 'R', long)]
    pub(crate) recursive: bool,
    /// Directory with a kustomization.yaml, from which the manifests are built
    #[arg(short = 'k', long, value_name = "DIR", conflicts_with_all = ["files", "recursive"])]
    pub(crate) kustomize: Option<PathBuf>,
}

impl FileArgs {
    /// True if no file is given.
    pub(crate) fn is_empty(&self) -> bool {
        self.files.is_empty() && self.kustomize.is_none()
    }

    /// The documents of all files in the order of creation: dependencies first. Unreadable ones are reported as failures
    /// and skipped.
    pub(crate) async fn load(&self, ctx: &Context, failures: &mut Failures) -> Vec<Document> {
        let (documents, errors) = documents::resolve(ctx, self.read(failures)).await;
        errors.iter().for_each(|error| failures.add(error));
        documents
    }

    /// As [`Self::load`], for documents that are to be written: an encrypted one is a failure too.
    pub(crate) async fn load_plaintext(&self, ctx: &Context, failures: &mut Failures) -> Vec<Document> {
        let mut documents = self.load(ctx, failures).await;
        documents.retain(|Document { origin, id, value }| {
            failures
                .keep(refuse_bare_ciphertext(&format!("{origin}: {id}"), value))
                .is_some()
        });
        documents
    }

    /// The files under the named directories that look like manifests and are not read: in subdirectories, or with an extension in capitals.
    pub(crate) fn skipped(&self) -> Vec<PathBuf> {
        manifests::skipped(&self.files, self.recursive)
    }

    /// The origin and the documents of each file.
    pub(crate) fn read(&self, failures: &mut Failures) -> Vec<(String, Vec<Value>)> {
        let mut files = Vec::new();
        if let Some(directory) = &self.kustomize {
            let built = failures.keep(skep_deploy_render::kustomize::build(directory));
            files.extend(built.map(|values| (directory.display().to_string(), values)));
        }
        files.extend(manifests::read(&self.files, self.recursive, |error| {
            failures.add(error);
        }));
        files
    }
}

/// Sorts documents for deletion: dependencies last.
pub(crate) fn in_order_of_deletion(mut documents: Vec<Document>) -> Vec<Document> {
    documents.sort_by_key(|document| std::cmp::Reverse(document.id.kind));
    documents
}
