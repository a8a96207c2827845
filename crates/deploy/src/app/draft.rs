//! [`Draft`]: a stored release that is edited, and installed as the next one.

use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use skep_api::{Application, ReleaseMethod};
use skep_client::Context;
use skep_image_registry::digest_of;

use super::{Content, Origin, store, texts::Text, verbs::release_of};
use crate::{
    release::{self, InstallOptions, Request},
    stack,
};

/// Ends the `source` of a release that was made from a draft.
const EDITED: &str = ", edited in the dashboard";

/// The content of one release of an application.
pub struct Draft<'a> {
    app: &'a Application,
    method: ReleaseMethod,
    content: Content,
}

impl<'a> Draft<'a> {
    /// Reads a release; by default the last.
    ///
    /// # Errors
    /// If Helm keeps its content, that is lost, or the user may not read it.
    pub async fn read(ctx: &Context, app: &'a Application, number: Option<i32>) -> anyhow::Result<Self> {
        let release = release_of(app, number)?;
        ensure!(
            release.method != ReleaseMethod::Helm,
            "Helm keeps the files of {}: `skep chart` changes them, and {} compares them",
            app.metadata.name,
            app.command("diff")
        );
        let content = store::read(ctx, app, release).await?;
        Ok(Self {
            app,
            method: release.method,
            content,
        })
    }

    /// # Errors
    /// If the release cannot be edited; the message says where it is changed instead.
    pub fn check_is_editable(&self) -> anyhow::Result<()> {
        check_is_not_pulled(self.app)?;
        ensure!(
            !self.lacks_files(),
            "this release has not kept its files: run `skep stack up` in the project's directory once, or upload them"
        );
        Ok(())
    }

    /// The files and values.
    pub fn texts(&self) -> Vec<Text> {
        if self.lacks_files() {
            return Vec::new();
        }
        self.content.texts(self.app.spec.origin.starts_with("bundle "))
    }

    /// The objects, without the site's patches and those of charts.
    pub fn manifests(&self) -> &[Value] {
        &self.content.manifests
    }

    /// The node and the directory that a stack was deployed in.
    pub fn directory(&self) -> Option<(&str, &str)> {
        let project = self.content.project.as_ref()?;
        Some((project.node.as_deref()?, &project.directory))
    }

    /// Changes whenever the texts do.
    pub fn version(&self) -> String {
        digest_of(json!(self.texts()).to_string().as_bytes()).to_string()
    }

    /// Replaces texts by name.
    ///
    /// # Errors
    /// If they are changes to another [`version`](Self::version), or cannot be parsed.
    pub fn edit(&mut self, version: &str, changed: &BTreeMap<String, String>) -> anyhow::Result<()> {
        self.check_is_editable()?;
        ensure!(
            version == self.version(),
            "other files of {} were deployed meanwhile, and nothing was changed: copy your changes, and reload the page",
            self.app.metadata.name
        );
        let known = self.texts();
        let before = self.content.project.clone();
        for (name, text) in changed {
            ensure!(
                known.iter().any(|known| known.name == *name),
                "the release has no {name}: upload a new file"
            );
            self.content.set_text(name, text).with_context(|| name.clone())?;
        }
        if self.content.project != before
            && let Some(project) = &mut self.content.project
        {
            project.is_edited = true;
        }
        Ok(())
    }

    /// # Errors
    /// If the texts are invalid, or the release fails.
    pub async fn install(mut self, ctx: &Context, options: &InstallOptions) -> anyhow::Result<()> {
        let namespace = &self.app.metadata.namespace;
        let origin = Origin::next_of(self.app, self.method, format!("{}{EDITED}", self.app.spec.origin))
            .with_records_of(&self.content);
        if let Some(project) = self.content.project.take() {
            return stack::deploy_stored(
                ctx,
                namespace,
                &project,
                (origin, self.content.variables),
                options,
            )
            .await;
        }
        ensure!(
            !self.content.manifests.is_empty() || !self.content.charts.is_empty(),
            "there are no objects, and nothing was deleted: remove the application instead"
        );
        let request = Request {
            forgets_values: true,
            ..Request::new(origin, self.content)
        };
        release::install(&ctx.with_default_namespace(namespace), request, options).await
    }

    pub(crate) fn into_content(self) -> Content {
        self.content
    }

    fn lacks_files(&self) -> bool {
        self.method == ReleaseMethod::Stack && self.content.project.is_none()
    }
}

/// # Errors
/// If the application has a source, whose next revision would overwrite any other release.
pub fn check_is_not_pulled(app: &Application) -> anyhow::Result<()> {
    ensure!(
        app.spec.source.is_none(),
        "the cluster pulls {} from its source: edit it there",
        app.metadata.name
    );
    Ok(())
}
