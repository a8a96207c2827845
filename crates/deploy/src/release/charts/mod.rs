//! A chart of a release: its values, its objects, and its part of the plan.

mod adoption;
mod authority;
mod upgrade;

use std::collections::BTreeMap;

use serde_json::Value;
use skep_api::{ApplicationObject, ApplicationSpec, yaml};
use skep_client::{Header, discovery, documents::Document};
use skep_deploy_bundle::{Bundle, Chart};
use skep_deploy_plan::{Action, ChartChange, Detail, Item};
use skep_deploy_render::object_name;
use tokio::process::Command;

pub(super) use self::authority::Operator;
use super::{
    Reuse,
    definitions::{Definitions, is_older},
    helm_record::Record,
    session::{Session, is_transient},
    values::SiteValues,
};
use crate::{
    app::{self, Content},
    authority::RecordRef,
    chart::{
        api_versions,
        claims::{DataHolders, Operation},
        helm::{Helm, capture},
        records,
        revision::{self, Revision},
        unpacked::Unpacked,
    },
};

pub(super) struct ChartRelease {
    pub chart: Chart,
    /// Its objects as they were rendered without a cluster.
    pub rendered: Vec<Value>,
    pub namespace: String,
    unpacked: Unpacked,
    helm: Helm,
    /// The texts of the site's values files.
    values: Vec<String>,
    /// True if these are from an earlier installation.
    are_remembered: bool,
    /// The Secret that they were read from.
    values_record: Option<RecordRef>,
    reuse: Reuse,
    operator: Operator,
}

impl ChartRelease {
    /// With the site's values: those of the content, or else the remembered ones.
    pub(super) async fn new(
        &Session { ctx, .. }: &Session<'_>,
        (content, chart): (&Content, &Chart),
        bundle: Option<&Bundle>,
        forgets_values: bool,
        (reuse, operator): (Reuse, Operator),
    ) -> anyhow::Result<Self> {
        let mut values = content.values.get(&chart.release).cloned().unwrap_or_default();
        let namespace = chart.namespace.as_deref().unwrap_or(ctx.namespace());
        let helm = Helm::find(ctx, bundle)?;
        // The values of an uninstalled release count no more.
        let are_remembered = values.is_empty()
            && !forgets_values
            && !records(ctx, namespace, &chart.release).await?.is_empty();
        let mut values_record = None;
        if are_remembered
            && let Some((texts, record)) = SiteValues::of(namespace, &chart.release).read(ctx).await?
        {
            (values, values_record) = (texts, Some(record));
        }
        let mut unpacked = Unpacked::new(chart, |name| content.file(name))?;
        for text in &values {
            unpacked.add_values(text.as_bytes())?;
        }
        // The bundle's own values were checked where it was created.
        unpacked.skip_remote_schema(&helm).await?;
        Ok(Self {
            chart: chart.clone(),
            rendered: content.rendered(chart)?,
            namespace: namespace.to_owned(),
            are_remembered: are_remembered && !values.is_empty(),
            unpacked,
            helm,
            values,
            values_record,
            reuse,
            operator,
        })
    }

    /// As `NAMESPACE/RELEASE`.
    pub(super) fn name(&self) -> String {
        format!("{}/{}", self.namespace, self.chart.release)
    }

    /// The release's name with the site's values, if there are any.
    pub(super) fn site_values(&self) -> Option<(String, Vec<String>)> {
        (!self.values.is_empty()).then(|| (self.chart.release.clone(), self.values.clone()))
    }

    /// The objects that Helm has applied with their record, if it runs this chart with these values; else those that it would apply.
    pub(super) async fn documents(
        &self,
        session: &Session<'_>,
    ) -> anyhow::Result<(Vec<Document>, Vec<RecordRef>)> {
        let (objects, records) = match self.last_record(session).await? {
            Some(record) if self.is_deployed(&record) => {
                let last = Revision::last(session.ctx, &self.namespace, &self.chart.release).await?;
                last.map_or_default(|last| (last.objects, vec![last.record]))
            }
            record => (self.preview(session, record.is_some()).await?, Vec::new()),
        };
        Ok((
            revision::documents(session.ctx, &self.namespace, objects).await?,
            records,
        ))
    }

    /// The objects of the last revision, for the application's list.
    pub(super) async fn entries(
        &self,
        session: &Session<'_>,
        listed: &ApplicationSpec,
    ) -> anyhow::Result<Vec<ApplicationObject>> {
        match Revision::last(session.ctx, &self.namespace, &self.chart.release).await? {
            Some(last) => app::entries_of_revision(session.ctx, &self.name(), last, listed).await,
            None => Ok(Vec::new()),
        }
    }

    async fn applied(&self, session: &Session<'_>) -> anyhow::Result<Vec<Value>> {
        let last = Revision::last(session.ctx, &self.namespace, &self.chart.release).await?;
        Ok(last.map_or_default(|last| last.objects))
    }

    pub(super) fn title(&self) -> String {
        let values = if self.are_remembered {
            ", with the site's values,"
        } else {
            ""
        };
        format!("release {} in {}{values}", self.chart.release, self.namespace)
    }

    /// The release's objects with the site's values.
    pub(super) async fn objects(&self, session: &Session<'_>) -> anyhow::Result<Vec<Value>> {
        if self.values.is_empty() {
            return Ok(self.rendered.clone());
        }
        self.preview(session, self.last_record(session).await?.is_some())
            .await
    }

    /// Has [`Self::deploy`] go back to a revision with this chart and these values.
    pub(super) fn roll_back(&mut self) {
        self.reuse = Reuse::RollBack;
    }

    /// The release's part of the plan.
    pub(super) async fn changes(&self, session: &Session<'_>) -> anyhow::Result<ChartChange> {
        let mut change = ChartChange {
            name: self.name(),
            action: Action::Unchanged,
            chart: self.chart.chart.clone(),
            has_site_values: self.are_remembered,
            parts: Vec::new(),
            restarted: Vec::new(),
        };
        let record = self.last_record(session).await?;
        if record.as_ref().is_some_and(|record| self.is_deployed(record)) {
            return Ok(change);
        }
        if record.is_none_or(|record| record.revision == 1 && self.is_abandoned(&record)) {
            change.action = Action::Create;
            add_differences(&mut change, &[], &self.preview(session, false).await?);
        } else {
            change.action = Action::Change;
            change.parts = self.definitions(session).await?.apply(session, true).await?;
            add_differences(
                &mut change,
                &self.applied(session).await?,
                &self.preview(session, true).await?,
            );
        }
        Ok(change)
    }

    /// Refuses an upgrade that would delete a claim, unless the user has allowed that.
    pub(super) async fn check_claims(&self, session: &Session<'_>) -> anyhow::Result<()> {
        let record = self.last_record(session).await?;
        if session.options.pruning.delete_claims || record.is_none_or(|record| self.is_deployed(&record)) {
            return Ok(());
        }
        let ctx = session.ctx;
        let release = &self.chart.release;
        let holders = DataHolders::of(ctx, &self.helm, &self.namespace, release, Operation::Upgrade).await?;
        if holders.is_empty() {
            return Ok(());
        }
        holders.check(&self.preview(session, true).await?)
    }

    /// The definitions that an upgrade applies; none if a revision of the release has had a newer chart. A release of the
    /// history only creates missing ones: a later one may have added fields under the same version.
    async fn definitions(&self, session: &Session<'_>) -> anyhow::Result<Definitions> {
        if self
            .rendered
            .iter()
            .all(|object| Header::of(object).kind() != "CustomResourceDefinition")
        {
            return Ok(Definitions::default());
        }
        let show = |part: &str| {
            let mut command = self.helm.command();
            command.args(["show", part]).arg(self.unpacked.package());
            command
        };
        let own = yaml::documents(&capture(&mut show("chart")).await?)?
            .pop()
            .unwrap_or_default();
        let history =
            capture(
                self.helm(session)
                    .await?
                    .args(["history", "--output=json", &self.chart.release]),
            )
            .await?;
        let prefix = format!("{}-", own["name"].as_str().unwrap_or_default());
        let history = serde_json::from_str::<Vec<Value>>(&history)?;
        let version = self.chart.chart.strip_prefix(&prefix).unwrap_or_default();
        let mut earlier = history
            .iter()
            .filter_map(|revision| revision["chart"].as_str()?.strip_prefix(&prefix));
        if earlier.any(|earlier| is_older(version, earlier)) {
            return Ok(Definitions::default());
        }
        let definitions = Definitions::of(session, &mut show("crds"), &self.rendered).await?;
        match self.reuse {
            Reuse::None => Ok(definitions),
            Reuse::Restore | Reuse::RollBack | Reuse::Repeat => definitions.missing(session).await,
        }
    }

    /// The objects as Helm renders them for this cluster; else as the bundle has them, since a chart may depend on
    /// manifests that are not applied yet.
    pub(super) async fn preview(
        &self,
        session: &Session<'_>,
        is_upgrade: bool,
    ) -> anyhow::Result<Vec<Value>> {
        if matches!(self.operator, Operator::Nobody) {
            return Ok(self.rendered.clone());
        }
        let mut command = self.helm_as_operator(session).await?;
        command.args(["template", "--dry-run=server"]);
        self.unpacked.add_to(&mut command, &self.helm).await?;
        // Helm 3 does not ask for them.
        for versions in api_versions(&discovery::kinds(session.ctx).await?) {
            command.arg(format!("--api-versions={versions}"));
        }
        match capture(command.args(is_upgrade.then_some("--is-upgrade"))).await {
            Ok(text) => Ok(yaml::chart_documents(&text)?),
            Err(error) if is_transient(&error) => Err(error),
            Err(_) => Ok(self.rendered.clone()),
        }
    }

    async fn helm(&self, session: &Session<'_>) -> anyhow::Result<Command> {
        self.helm.connected(session.ctx, &self.namespace).await
    }

    /// For the commands that render the chart.
    async fn helm_as_operator(&self, session: &Session<'_>) -> anyhow::Result<Command> {
        match &self.operator {
            Operator::User => self.helm(session).await,
            Operator::Author(author) => {
                let user = (Some(&author.username), &author.groups[..]);
                self.helm.connected_as(session.ctx, &self.namespace, user).await
            }
            Operator::Nobody => anyhow::bail!("{} has changed meanwhile: repeat the command", self.title()),
        }
    }

    /// In the order of revisions.
    async fn records(&self, session: &Session<'_>) -> anyhow::Result<Vec<Record>> {
        let secrets = records(session.ctx, &self.namespace, &self.chart.release).await?;
        let mut records = Vec::from_iter(secrets.iter().filter_map(Record::of));
        records.sort_by_key(|record| record.revision);
        Ok(records)
    }

    async fn last_record(&self, session: &Session<'_>) -> anyhow::Result<Option<Record>> {
        Ok(self.records(session).await?.pop())
    }

    pub(super) fn fingerprint(&self) -> String {
        self.unpacked.fingerprints()[0].short()
    }

    /// True for a revision with this chart and these values.
    fn has_made(&self, record: &Record) -> bool {
        let mut own = self.unpacked.fingerprints().into_iter();
        own.any(|own| record.fingerprint == Some(own.short()))
    }

    fn is_deployed(&self, record: &Record) -> bool {
        record.status == "deployed" && self.has_made(record)
    }

    /// True for the record of an earlier attempt that is in the way: Helm refuses to work after a pending revision, and
    /// would run the hooks of an upgrade after a failed installation. Helm adopts the attempt's objects.
    fn is_abandoned(&self, record: &Record) -> bool {
        let is_pending = record.status.starts_with("pending-");
        let is_first = record.revision == 1 && record.fingerprint.is_some();
        is_pending && self.has_made(record) || is_first && (is_pending || record.status == "failed")
    }
}

/// Adds each object that is created, changed or deleted. Hooks are not part of a release.
fn add_differences(change: &mut ChartChange, before: &[Value], after: &[Value]) {
    let mut before = BTreeMap::from_iter(before.iter().map(|object| (object_name(object), object)));
    for object in after
        .iter()
        .filter(|object| Header::of(object).annotation("helm.sh/hook").is_none())
    {
        let name = object_name(object);
        let action = match before.remove(&name) {
            None => Action::Create,
            Some(old) if old == object => continue,
            Some(old) => {
                let workload = Item::new(object.clone())
                    .ok()
                    .filter(|new| new.template().is_some());
                change
                    .restarted
                    .extend(workload.filter(|new| new.has_other_template(old)));
                Action::Change
            }
        };
        change.parts.push(Detail::Part { action, name });
    }
    let action = Action::Delete;
    change
        .parts
        .extend(before.into_keys().map(|name| Detail::Part { action, name }));
}
