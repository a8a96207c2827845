//! Renders a fetched revision with the site's values, and installs it.

mod chart;
mod tree;

use anyhow::{Context as _, ensure};
use skep_api::{Application, ReleaseMethod, yaml};
use skep_client::Context;
use skep_deploy::{
    app::{self, Content, Origin},
    bundle::{self, SiteOptions},
    release::{InstallOptions, Request},
};
use skep_deploy_bundle::Bundle;
use skep_deploy_pull_plan::PullSpec;

use crate::source::Fetcher;

/// One revision on its way into the cluster.
pub(crate) struct Pull<'a> {
    pub ctx: &'a Context,
    pub spec: &'a PullSpec,
    pub fetcher: &'a Fetcher<'a>,
    pub app: Application,
    pub options: InstallOptions,
    /// For the history.
    pub title: String,
}

impl Pull<'_> {
    /// The bundle's own Helm is not run: whoever writes an Application chooses the keys, and may not run programs on a server.
    pub(crate) async fn bundles(&self, chain: &[Bundle], may_switch: bool) -> anyhow::Result<()> {
        let last = chain.last().context("there is no bundle")?;
        let charts = &last.contents().charts;
        let mut content = bundle::request(last, &SiteOptions::default())?.content;
        let is_empty = content.manifests.is_empty() && charts.is_empty();
        ensure!(
            !is_empty || self.spec.source.upgrade_skep,
            "the bundle has no objects, and nothing was deleted: spec.source.upgradeSkep takes its programs"
        );
        self.set_bundle_values(&mut content)?;
        bundle::upload_chain(self.ctx, chain).await?;
        if !may_switch || is_empty {
            return Ok(());
        }
        bundle::install(
            self.ctx,
            (last, self.request(content)),
            (&self.options, &[]),
            async { Ok(()) },
        )
        .await
    }

    /// Puts the site's values onto the deployed release of a bundle.
    pub(crate) async fn change_values(&self) -> anyhow::Result<()> {
        if self.spec.values.is_none() {
            return Ok(());
        }
        app::change_values(
            self.ctx,
            &self.app,
            |content| self.set_bundle_values(content),
            &self.options,
        )
        .await
    }

    fn set_bundle_values(&self, content: &mut Content) -> anyhow::Result<()> {
        let charts = &content.charts;
        let known = Vec::from_iter(
            charts
                .iter()
                .map(|chart| format!("{}.yaml", chart.release))
                .chain(["patches.yaml".to_owned()]),
        );
        content.values = charts
            .iter()
            .filter_map(|chart| {
                Some((
                    chart.release.clone(),
                    vec![self.value(&format!("{}.yaml", chart.release))?],
                ))
            })
            .collect();
        content.patches = self.patches(&known)?;
        Ok(())
    }

    /// Without a Secret for them, the values that the site has given by hand stay in use.
    fn request(&self, content: Content) -> Request<'static> {
        Request {
            forgets_values: self.spec.values.is_some(),
            follows_parent: !self.spec.source.snapshot.is_empty(),
            is_exclusive: true,
            ..Request::new(
                Origin::next_of(&self.app, ReleaseMethod::Manifests, self.title.clone()),
                content,
            )
        }
    }

    fn value(&self, key: &str) -> Option<String> {
        self.spec.values.as_ref()?.get(key).cloned()
    }

    /// A key that is not `known` is an error, as the site would silently run without it.
    fn check_keys(&self, known: &[String]) -> anyhow::Result<()> {
        let mut keys = self.spec.values.iter().flat_map(|values| values.keys());
        match keys.find(|key| !known.contains(key)) {
            Some(key) => anyhow::bail!(
                "the Secret {} has the key {key}, but this release takes only {}",
                self.spec.source.values_secret_name,
                known.join(", ")
            ),
            None => Ok(()),
        }
    }

    fn patches(&self, known: &[String]) -> anyhow::Result<Vec<serde_json::Value>> {
        self.check_keys(known)?;
        let text = self.value("patches.yaml").unwrap_or_default();
        app::check_patches("patches.yaml", yaml::manifests(&text).context("patches.yaml")?)
    }
}
