//! Finds the claims that an upgrade of a release would delete. Helm deletes what a release drops, without a word.

use anyhow::ensure;
use serde_json::Value;
use skep_api::{Kind, yaml};
use skep_client::{Context, ResourceId, reads};

use super::helm::{Helm, capture};

/// The objects of a release whose deletion erases the data of volumes.
pub struct DataHolders {
    release: String,
    namespace: String,
    objects: Vec<ResourceId>,
}

impl DataHolders {
    /// Those of the revision that Helm upgrades from: the last deployed one, else the last one.
    pub async fn of(ctx: &Context, helm: &Helm, namespace: &str, release: &str) -> anyhow::Result<Self> {
        let mut holders = Self {
            release: release.to_owned(),
            namespace: namespace.to_owned(),
            objects: Vec::new(),
        };
        let records = super::records(ctx, namespace, release).await?;
        let revisions = records.iter().filter_map(|record| {
            let label = |name: &str| record["metadata"]["labels"][name].as_str();
            Some((
                label("status")? == "deployed",
                label("version")?.parse::<u32>().ok()?,
            ))
        });
        let Some((_, revision)) = revisions.max() else {
            return Ok(holders);
        };
        let mut command = helm.connected(ctx, namespace).await?;
        let manifest =
            capture(command.args(["get", "manifest", release, &format!("--revision={revision}")])).await?;
        for document in yaml::manifests(&manifest)? {
            let Some(id) = holders.id(&document).filter(|_| holds_data(&document)) else {
                continue;
            };
            let is_kept = |live: &Value| live["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep";
            if reads::find(ctx, &id).await?.is_some_and(|live| !is_kept(&live)) {
                holders.objects.push(id);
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
        let kept: Vec<ResourceId> = next.iter().filter_map(|document| self.id(document)).collect();
        let dropped = self.objects.iter().filter(|id| !kept.contains(id));
        let dropped: Vec<String> = dropped.map(ToString::to_string).collect();
        ensure!(
            dropped.is_empty(),
            "release {} in {} would delete {}, and with it the data of volumes: pass the values that it was installed with, \
             annotate it with helm.sh/resource-policy=keep, or pass --delete-claims",
            self.release,
            self.namespace,
            dropped.join(", ")
        );
        Ok(())
    }

    fn id(&self, document: &Value) -> Option<ResourceId> {
        let mut id = ResourceId::of_document(document)?;
        if id.kind.namespaced()
            && document["metadata"]["namespace"]
                .as_str()
                .is_none_or(str::is_empty)
        {
            id.namespace.clone_from(&self.namespace);
        }
        Some(id)
    }
}

fn holds_data(document: &Value) -> bool {
    match document["kind"].as_str().and_then(Kind::from_name) {
        Some(Kind::PersistentVolumeClaim | Kind::Namespace) => true,
        Some(Kind::StatefulSet) => {
            document["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] == "Delete"
        }
        _ => false,
    }
}
