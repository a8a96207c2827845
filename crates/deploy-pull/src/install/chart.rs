//! Packages the chart of a revision with its values.

use std::path::Path;

use anyhow::{Context as _, ensure};
use skep_deploy::{
    app::Content,
    chart::{helm::Helm, packaged::Packaged, read_values},
};

use super::Pull;

impl Pull<'_> {
    /// The Helm release has the application's name.
    pub(super) async fn chart(&self, path: &Path) -> anyhow::Result<Content> {
        self.check_keys(&["values.yaml".to_owned()])?;
        let helm = Helm::find(self.ctx, None).context("the server has no Helm")?;
        let spec = self.spec;
        let mut chart = Packaged::read(
            &helm,
            &path.canonicalize()?,
            Some(&spec.name),
            Some(spec.namespace.clone()),
        )
        .await?;
        let mut values = spec
            .source
            .values_files
            .iter()
            .map(|file| read_values(file))
            .collect::<anyhow::Result<Vec<_>>>()?;
        values.extend(self.value("values.yaml").map(String::into_bytes));
        chart.set_values(values, Vec::new());
        chart.render(&helm).await?;
        ensure!(
            !chart.objects.is_empty(),
            "the chart has no objects, and nothing was deleted: `skep app rm` removes an application"
        );
        let mut content = Content::default();
        chart
            .files
            .iter()
            .for_each(|(name, bytes)| content.add_file(name, bytes));
        content.charts.push(chart.chart);
        Ok(content)
    }
}
