//! Namespaces that a chart has among its templates, but that are needed before Helm runs.

use serde_json::Value;
use skep_client::{Header, documents::Document};

use super::{
    charts::ChartRelease,
    session::{Session, lacks_namespace},
};

/// If the namespace is new and a chart has it, adds the metadata without which Helm refuses to adopt it. Returns true if so.
pub(super) async fn mark_for_chart(
    session: &Session<'_>,
    charts: &[ChartRelease],
    namespace: &mut Document,
) -> anyhow::Result<bool> {
    let name = namespace.id.name.as_str();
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
            let metadata = &mut namespace.value["metadata"];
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
