//! Upgrades the CustomResourceDefinitions in a chart's `crds/`, which Helm only creates, and only with the first revision.

use serde_json::Value;
use skep_api::yaml;
use skep_client::{Header, documents::Document, errors, reads};
use skep_deploy_plan::Detail;
use skep_proto::WriteResult;
use tokio::process::Command;

use super::{
    documents::typed,
    session::{Session, is_transient},
};
use crate::{apply::apply_strictly, chart::helm::capture, execute::effect_of};

/// The definitions of one release.
#[derive(Default)]
pub(super) struct Definitions(Vec<Document>);

impl Definitions {
    /// The definitions that `helm show crds` lists, and that are `rendered`: a disabled subchart's are not.
    pub(super) async fn of(
        session: &Session<'_>,
        show: &mut Command,
        rendered: &[Value],
    ) -> anyhow::Result<Self> {
        let is_definition = |object: &&Value| Header::of(object).kind() == "CustomResourceDefinition";
        let mut wanted = Vec::from_iter(rendered.iter().filter(is_definition).cloned());
        if !wanted.is_empty() {
            let listed = capture(show).await?;
            // Helm 3 writes the files one after the other, without a separator.
            let listed = yaml::documents(&listed)
                .or_else(|_| yaml::chart_documents(&listed.replace("\napiVersion:", "\n---\napiVersion:")))?;
            wanted.retain(|one| {
                listed
                    .iter()
                    .any(|other| Header::of(other).name() == Header::of(one).name())
            });
        }
        typed(session.ctx, wanted).await.map(Self)
    }

    /// Without those that the cluster has.
    pub(super) async fn missing(self, session: &Session<'_>) -> anyhow::Result<Self> {
        let mut missing = Vec::new();
        for document in self.0 {
            match reads::find(session.ctx, &document.id).await {
                Ok(None) => missing.push(document),
                Err(error) if is_transient(&error) => return Err(error),
                // A user who may not read it could not create it.
                _ => {}
            }
        }
        Ok(Self(missing))
    }

    /// Applies them, and returns each whose spec changes. A refusal is a warning: the definition may be an administrator's.
    pub(super) async fn apply(&self, session: &Session<'_>, dry_run: bool) -> anyhow::Result<Vec<Detail>> {
        let mut changed = Vec::new();
        for document in &self.0 {
            let before = reads::find(session.ctx, &document.id).await.ok().flatten();
            match apply_strictly(session.ctx, document, dry_run).await {
                // The first apply to a definition that Helm has created only changes its field managers.
                Ok(written) if before.is_some_and(|before| before["spec"] == written.object["spec"]) => {}
                Ok(written) if written.result == WriteResult::Unchanged => {}
                Ok(written) => changed.push(Detail::Part {
                    action: effect_of(written.result),
                    name: document.id.to_string(),
                }),
                Err(error) if is_transient(&error) => return Err(error),
                Err(error) => {
                    session.ctx.warn(format_args!(
                        "{} is not applied: {}",
                        document.id,
                        errors::message(&error)
                    ));
                }
            }
        }
        Ok(changed)
    }
}

/// True if a chart's version is lower than another, by their numbers. Definitions do not go back: stored objects would lose fields.
pub(super) fn is_older(version: &str, than: &str) -> bool {
    let numbers = |version: &str| -> Vec<u64> {
        let release = version
            .trim_start_matches('v')
            .split(['-', '+'])
            .next()
            .unwrap_or_default();
        release
            .split('.')
            .map(|number| number.parse().unwrap_or(0))
            .collect()
    };
    numbers(version) < numbers(than)
}
