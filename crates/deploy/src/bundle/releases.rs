//! Installs and upgrades a bundle's charts with Helm, also after an attempt that was cut off.

use std::{collections::BTreeMap, time::Duration};

use anyhow::Context as _;
use serde_json::Value;
use skep_api::yaml;
use skep_bundle::{Bundle, Chart};
use skep_client::{
    ResourceId,
    format::object_name,
    writes::{delete_if_present, request_id},
};
use skep_proto::DeleteRequest;
use tokio::process::Command;

use super::{
    delays,
    session::{Session, is_transient, lacks_namespace},
};
use crate::chart::{
    by_release,
    claims::{DataHolders, Operation},
    helm::{Helm, capture},
    read_values, records,
    unpacked::Unpacked,
};

/// On Helm's record of a revision: `FINGERPRINT-REVISION`. Helm copies labels to later revisions, which the number tells apart.
const LABEL: &str = "skep.io/bundle";

/// Helm has no way to wait without limit.
const UNLIMITED: Duration = Duration::from_hours(365 * 24);

pub(super) struct Release {
    chart: Chart,
    namespace: String,
    unpacked: Unpacked,
    helm: Helm,
}

/// A revision, from the labels of the Secret in which Helm records it.
struct Record {
    id: ResourceId,
    revision: u64,
    status: String,
    /// That of the chart and values, if an installation of a bundle made this revision.
    fingerprint: Option<String>,
}

impl Release {
    /// `values` are the arguments of `--values`.
    pub(super) fn all(
        &Session { ctx, bundle, .. }: &Session<'_>,
        values: &[String],
    ) -> anyhow::Result<Vec<Self>> {
        let charts = &bundle.contents().charts;
        let names: Vec<&str> = charts.iter().map(|chart| chart.release.as_str()).collect();
        let release = |(chart, files): (&Chart, Vec<&str>)| {
            let mut unpacked = Unpacked::from_bundle(bundle, chart)?;
            for file in files {
                unpacked.add_values(&read_values(file)?)?;
            }
            let namespace = chart.namespace.as_deref().unwrap_or(ctx.namespace()).to_owned();
            Ok(Self {
                chart: chart.clone(),
                namespace,
                unpacked,
                helm: Helm::find(ctx, Some(bundle))?,
            })
        };
        charts
            .iter()
            .zip(by_release("--values", values, &names)?)
            .map(release)
            .collect()
    }

    pub(super) fn title(&self) -> String {
        format!("release {} in {}", self.chart.release, self.namespace)
    }

    /// The release's part of the plan; `None` if the cluster runs this chart with these values.
    pub(super) async fn changes(&self, session: &Session<'_>) -> anyhow::Result<Option<String>> {
        let (Chart { release, chart, .. }, title) = (&self.chart, self.title());
        let record = self.last_record(session).await?;
        if record.as_ref().is_some_and(|record| self.is_deployed(record)) {
            return Ok(None);
        }
        if record.is_none_or(|record| record.revision == 1 && self.is_abandoned(&record)) {
            let objects = differences(&[], &self.preview(session, false).await?);
            return Ok(Some(format!("+ {title} is installed from {chart}\n{objects}")));
        }
        let before = capture(self.helm(session).await?.args(["get", "manifest", release])).await?;
        let objects = differences(&yaml::manifests(&before)?, &self.preview(session, true).await?);
        Ok(Some(format!("~ {title} is upgraded to {chart}\n{objects}")))
    }

    /// Refuses an upgrade that would delete a claim, unless the user has asked for that.
    pub(super) async fn check_claims(&self, session: &Session<'_>) -> anyhow::Result<()> {
        let record = self.last_record(session).await?;
        if session.options.delete_claims || record.is_none_or(|record| self.is_deployed(&record)) {
            return Ok(());
        }
        let (ctx, release) = (session.ctx, &self.chart.release);
        let holders = DataHolders::of(ctx, &self.helm, &self.namespace, release, Operation::Upgrade).await?;
        if holders.is_empty() {
            return Ok(());
        }
        holders.check(&self.preview(session, true).await?)
    }

    pub(super) async fn deploy(&self, session: &Session<'_>) -> anyhow::Result<()> {
        // Again, as the chart may render differently now that the bundle's manifests are applied.
        self.check_claims(session).await?;
        let name = &self.chart.release;
        let revision = match self.last_record(session).await? {
            None => 1,
            Some(record) if self.is_deployed(&record) => {
                return session.say(&format!("release {name} unchanged"));
            }
            Some(record) if self.is_abandoned(&record) => {
                let request = DeleteRequest {
                    r#ref: Some(record.id.to_ref()),
                    request_id: request_id(),
                    ..DeleteRequest::default()
                };
                delete_if_present(session.ctx, request).await?;
                record.revision
            }
            Some(record) => record.revision + 1,
        };
        session.say(&format!("deploying revision {revision} of release {name}"))?;
        let timeout = Some(session.options.timeout).filter(|timeout| !timeout.is_zero());
        let mut command = self.helm(session).await?;
        command
            .args(["upgrade", "--install", "--reset-values"])
            .args(&self.unpacked.args);
        command.arg(format!("--labels={LABEL}={}-{revision}", self.fingerprint()));
        command.arg(format!(
            "--timeout={}ms",
            timeout.unwrap_or(UNLIMITED).as_millis()
        ));
        command.args(
            lacks_namespace(session.ctx, &self.namespace)
                .await?
                .then_some("--create-namespace"),
        );
        if session.options.wait {
            command.args(["--wait", "--wait-for-jobs"]);
        }
        tokio::select! {
            result = capture(&mut command) => result.map(drop).with_context(|| format!("cannot deploy the release {name}")),
            never = delays::report(session.ctx, &self.namespace) => match never {},
        }
    }

    /// The objects as Helm renders them for this cluster; else as the bundle has them, since a chart may depend on
    /// manifests that are not applied yet.
    async fn preview(&self, session: &Session<'_>, is_upgrade: bool) -> anyhow::Result<Vec<Value>> {
        let mut command = self.helm(session).await?;
        command
            .args(["template", "--dry-run=server"])
            .args(&self.unpacked.args);
        match capture(command.args(is_upgrade.then_some("--is-upgrade"))).await {
            Ok(text) => Ok(yaml::manifests(&text)?),
            Err(error) if is_transient(&error) => Err(error),
            Err(_) => rendered(session.bundle, &self.chart),
        }
    }

    async fn helm(&self, session: &Session<'_>) -> anyhow::Result<Command> {
        self.helm.connected(session.ctx, &self.namespace).await
    }

    async fn last_record(&self, session: &Session<'_>) -> anyhow::Result<Option<Record>> {
        let secrets = records(session.ctx, &self.namespace, &self.chart.release).await?;
        Ok(secrets
            .iter()
            .filter_map(Record::of)
            .max_by_key(|record| record.revision))
    }

    fn fingerprint(&self) -> String {
        self.unpacked.fingerprint().short()
    }

    fn is_deployed(&self, record: &Record) -> bool {
        record.status == "deployed" && record.fingerprint == Some(self.fingerprint())
    }

    /// True for the record of an earlier attempt that is in the way: Helm refuses to work after a pending revision, and
    /// would run the hooks of an upgrade after a failed installation. Helm adopts the attempt's objects.
    fn is_abandoned(&self, record: &Record) -> bool {
        let was_cut = record.status.starts_with("pending-") && record.fingerprint == Some(self.fingerprint());
        was_cut || record.revision == 1 && record.status == "failed" && record.fingerprint.is_some()
    }
}

impl Record {
    fn of(secret: &Value) -> Option<Self> {
        let label = |name: &str| secret["metadata"]["labels"][name].as_str();
        let revision = label("version")?.parse::<u32>().ok()?.into();
        let fingerprint = label(LABEL).and_then(|value| value.strip_suffix(&format!("-{revision}")));
        Some(Self {
            id: ResourceId::of_document(secret)?,
            revision,
            status: label("status")?.to_owned(),
            fingerprint: fingerprint.map(str::to_owned),
        })
    }
}

/// A chart's objects as they were rendered when the bundle was created.
pub(super) fn rendered(bundle: &Bundle, chart: &Chart) -> anyhow::Result<Vec<Value>> {
    Ok(yaml::manifests(&String::from_utf8(
        bundle.file(&chart.rendered_file())?,
    )?)?)
}

/// A line for each object that is created, changed or deleted. Hooks are not part of a release.
fn differences(before: &[Value], after: &[Value]) -> String {
    let mut before: BTreeMap<String, &Value> = before
        .iter()
        .map(|object| (object_name(object), object))
        .collect();
    let mut text = String::new();
    for object in after
        .iter()
        .filter(|object| object["metadata"]["annotations"]["helm.sh/hook"].is_null())
    {
        let name = object_name(object);
        match before.remove(&name) {
            None => text += &format!("    + {name}\n"),
            Some(old) if old != object => text += &format!("    ~ {name}\n"),
            Some(_) => {}
        }
    }
    text.extend(before.keys().map(|name| format!("    - {name}\n")));
    text
}
