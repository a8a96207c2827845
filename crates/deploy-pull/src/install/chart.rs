//! Renders the chart of a revision for this cluster.

use std::{path::Path, time::Duration};

use anyhow::{Context as _, ensure};
use skep_deploy::{app::Content, chart::helm::Helm};
use skep_deploy_render::refuse_encrypted_objects;

use super::Pull;
use crate::{
    chart,
    source::{lfs, snapshot::takes_snapshot},
};

/// For a chart's templates, which can loop.
const RENDER_TIMEOUT: Duration = Duration::from_secs(120);

impl Pull<'_> {
    pub(super) async fn chart(&self, root: &Path) -> anyhow::Result<Content> {
        self.check_keys(&["values.yaml".to_owned()])?;
        let helm = Helm::find(self.ctx, None)
            .ok()
            .context("the server has no Helm: put `helm` on its PATH")?;
        let mut packaged = chart::package(self.fetcher, self.renderer(root, self.fetcher), &helm).await?;
        tokio::time::timeout(RENDER_TIMEOUT, packaged.render_for(&helm, self.ctx))
            .await
            .context("the chart is not rendered after 2 minutes")??;
        ensure!(
            !packaged.objects.is_empty(),
            "the chart has no objects, and nothing was deleted: `skep app rm` removes an application"
        );
        lfs::refuse_pointers(&packaged.objects)?;
        refuse_encrypted_objects(&packaged.objects)?;
        if packaged.objects.iter().any(takes_snapshot) {
            let settings = packaged.chart.settings.get_or_insert_default();
            settings.snapshot.clone_from(&self.spec.source.snapshot);
        }
        let mut content = Content::default();
        for (name, bytes) in &packaged.files {
            content.add_file(name, bytes);
        }
        content.charts.push(packaged.chart);
        Ok(content)
    }
}
