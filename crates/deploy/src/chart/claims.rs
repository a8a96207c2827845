//! Finds the claims that an upgrade, rollback or removal of a release would delete. Helm deletes what a release drops, without a word.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail};
use serde_json::Value;
use skep_api::{Kind, yaml};
use skep_client::{Context, Header, ResourceId, discovery, reads};
use skep_deploy_plan::{cascade::resolve, dropped::holds_data};

use super::helm::{Helm, capture};
use crate::{cascade::read_cascade, marks};

/// The objects of a release whose deletion erases data: that of volumes, or the objects of a definition. Helm would also
/// delete the objects that its manifest protects only for Flux or Argo CD, so these count too.
pub struct DataHolders {
    release: String,
    namespace: String,
    operation: Operation,
    /// The revision that has the objects; 0 if there is no such release.
    revision: u32,
    /// Each with the consequence of its deletion.
    objects: Vec<(ResourceId, String)>,
    kinds: Vec<Kind>,
}

/// A command of Helm that deletes objects of a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Starts from the last deployed revision, else from the last one.
    Upgrade,
    /// Starts from the last revision, also a failed one.
    Rollback,
    /// Starts from the last revision, and reads `helm.sh/resource-policy` from its manifest instead of the live object.
    Uninstall,
}

impl DataHolders {
    /// The data holders of the revision that the operation starts from, without the ones that Helm keeps.
    pub async fn of(
        ctx: &Context,
        helm: &Helm,
        namespace: &str,
        release: &str,
        operation: Operation,
    ) -> anyhow::Result<Self> {
        let records = super::records(ctx, namespace, release).await?;
        let revisions = records.iter().filter_map(|record| {
            let label = |name: &str| Header::of(record).label(name);
            Some((
                operation == Operation::Upgrade && label("status")? == "deployed",
                label("version")?.parse::<u32>().ok()?,
            ))
        });
        let mut holders = Self {
            release: release.to_owned(),
            namespace: namespace.to_owned(),
            operation,
            revision: revisions.max().map_or(0, |(_, revision)| revision),
            objects: Vec::new(),
            kinds: discovery::kinds(ctx).await?,
        };
        if holders.revision == 0 {
            return Ok(holders);
        }
        let manifest = holders.manifest(ctx, helm, holders.revision).await?;
        let (ids, documents): (Vec<_>, Vec<_>) = manifest
            .iter()
            .filter_map(|document| Some((holders.id(document)?, document)))
            .unzip();
        let cascade = read_cascade(ctx, &ids).await?;
        let losses = cascade.losses(&ids);
        for (id, document) in ids.iter().zip(documents) {
            let consequence = match (losses.of(id), marks::against_deletion(document)) {
                _ if id.kind == Kind::CustomResourceDefinition => {
                    "and with it all objects of its kind".to_owned()
                }
                _ if holds_data(document) => "and with it the data of volumes".to_owned(),
                (Some(data), _) => format!("and with it {data}"),
                (None, Some(mark)) if !is_kept(document) => format!("although it has {mark}"),
                (None, _) => continue,
            };
            let is_deleted = |live: &Value| match operation {
                Operation::Upgrade | Operation::Rollback => !is_kept(live),
                Operation::Uninstall => !is_kept(document),
            };
            if reads::find(ctx, id).await?.as_ref().is_some_and(is_deleted) {
                holders.objects.push((id.clone(), consequence));
            }
        }
        Ok(holders)
    }

    /// True if the release has no such object.
    pub fn is_empty(&self) -> bool {
        self.objects.is_empty()
    }

    /// Checks the objects of the next revision.
    ///
    /// # Errors
    /// If they lack one that holds data.
    pub fn check(&self, next: &[Value]) -> anyhow::Result<()> {
        let Some(loss) = self.loss(next) else {
            return Ok(());
        };
        let remedy = match self.operation {
            Operation::Upgrade => "pass the values that it was installed with, ",
            Operation::Rollback => "choose another revision, ",
            Operation::Uninstall => "",
        };
        bail!(
            "{loss}: {remedy}annotate it with helm.sh/resource-policy=keep, or pass --delete-claims (spec.source.deleteClaims if the cluster pulls it)"
        )
    }

    /// Checks the revision that a rollback returns to; `None` for the previous one.
    ///
    /// # Errors
    /// As [`Self::check`], and if there is no such revision.
    pub async fn check_revision(
        &self,
        ctx: &Context,
        helm: &Helm,
        target: Option<u32>,
    ) -> anyhow::Result<()> {
        let target = target.unwrap_or(self.revision.saturating_sub(1));
        // Without a previous revision, Helm refuses.
        if self.is_empty() || target == 0 {
            return Ok(());
        }
        self.check(&self.manifest(ctx, helm, target).await?)
    }

    /// A sentence that names the holders that `next` lacks; `None` if it has all.
    pub fn loss(&self, next: &[Value]) -> Option<String> {
        let kept: Vec<ResourceId> = next.iter().filter_map(|document| self.id(document)).collect();
        let mut groups: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for (id, consequence) in self.objects.iter().filter(|(id, _)| !kept.contains(id)) {
            groups.entry(consequence).or_default().push(id.to_string());
        }
        let dropped = Vec::from_iter(
            groups
                .iter()
                .map(|(consequence, ids)| format!("{}, {consequence}", ids.join(", "))),
        );
        let verb = match self.operation {
            Operation::Upgrade | Operation::Rollback => "would delete",
            Operation::Uninstall => "deletes",
        };
        (!dropped.is_empty()).then(|| {
            format!(
                "release {} in {} {verb} {}",
                self.release,
                self.namespace,
                dropped.join("; ")
            )
        })
    }

    async fn manifest(&self, ctx: &Context, helm: &Helm, revision: u32) -> anyhow::Result<Vec<Value>> {
        let release = &self.release;
        let mut command = helm.connected(ctx, &self.namespace).await?;
        command.args(["get", "manifest", release, &format!("--revision={revision}")]);
        let manifest = capture(&mut command)
            .await
            .with_context(|| format!("cannot read revision {revision} of release {release}"))?;
        Ok(yaml::chart_documents(&manifest)?)
    }

    fn id(&self, document: &Value) -> Option<ResourceId> {
        chart_object(&self.kinds, document, &self.namespace)
    }
}

/// The object of a document in a release of this namespace; `None` if its kind is not served.
pub(crate) fn chart_object(kinds: &[Kind], document: &Value, namespace: &str) -> Option<ResourceId> {
    let meta = &document["metadata"];
    let stated = meta["namespace"].as_str().filter(|stated| !stated.is_empty());
    resolve(
        kinds,
        document,
        stated.unwrap_or(namespace),
        meta["name"].as_str()?,
    )
}

pub(crate) fn is_kept(object: &Value) -> bool {
    Header::of(object).annotation("helm.sh/resource-policy") == Some("keep")
}
