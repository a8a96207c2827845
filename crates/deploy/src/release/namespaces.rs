//! The namespaces of a release: they are needed before its record, and before Helm runs.

use serde_json::Value;
use skep_client::Header;
use skep_deploy_plan::{Item, Stage, Step};

use super::{
    Installation,
    charts::ChartRelease,
    documents::namespace,
    session::{Session, lacks_namespace},
};

impl Installation<'_> {
    /// Also creates the namespace of the application's record, and that of a Helm release if a chart has it among its templates.
    pub(super) async fn apply_namespaces(&self) -> anyhow::Result<()> {
        let session = self.session;
        let own = session.ctx.namespace();
        let mut steps = Vec::from_iter(self.plan.stage(Stage::Namespaces).cloned());
        let has = |steps: &[Step], name: &str| {
            steps
                .iter()
                .filter_map(Step::written)
                .any(|new| new.id.name == name)
        };
        if !has(&steps, own)
            && session
                .retry(async || lacks_namespace(session.ctx, own).await)
                .await?
        {
            steps.extend(self.plan_now(Stage::Namespaces, &[namespace(own)]).await?);
        }
        for new in steps.iter_mut().filter_map(|step| step.new.as_mut()) {
            mark_for_chart(session, &self.charts, new).await?;
        }
        for chart in &self.charts {
            let mut new = namespace(&chart.namespace);
            if !has(&steps, &chart.namespace) && mark_for_chart(session, &self.charts, &mut new).await? {
                steps.extend(self.plan_now(Stage::Namespaces, &[new]).await?);
            }
        }
        session.run(&steps).await
    }
}

/// If the namespace is new and a chart has it, adds the metadata without which Helm refuses to adopt it. Returns true if so.
async fn mark_for_chart(
    session: &Session<'_>,
    charts: &[ChartRelease],
    namespace: &mut Item,
) -> anyhow::Result<bool> {
    let name = &namespace.id.name.clone();
    if charts.is_empty()
        || !session
            .retry(async || lacks_namespace(session.ctx, name).await)
            .await?
    {
        return Ok(false);
    }
    for chart in charts {
        let objects = session
            .retry(async || chart.preview(session, false).await)
            .await?;
        if objects.iter().any(|object| declares(object, name)) {
            let metadata = &mut namespace.object["metadata"];
            metadata["labels"]["app.kubernetes.io/managed-by"] = "Helm".into();
            metadata["annotations"]["meta.helm.sh/release-name"] = chart.chart.release.as_str().into();
            metadata["annotations"]["meta.helm.sh/release-namespace"] = chart.namespace.as_str().into();
            return Ok(true);
        }
    }
    Ok(false)
}

/// Hooks are not part of a release.
fn declares(object: &Value, name: &str) -> bool {
    let header = Header::of(object);
    header.kind() == "Namespace" && header.name() == name && header.annotation("helm.sh/hook").is_none()
}
