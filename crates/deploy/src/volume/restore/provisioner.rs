//! Fills a claim whose class has a provisioner of its own, in the way of Kubernetes' volume populators.
//!
//! The claim itself asks nobody for a volume. A second claim gets one, and a pod that never starts has it mounted. Only once all
//! data is there does the volume go over to the first claim, so its pods never see an empty or a half-filled one.

use std::time::Duration;

use anyhow::{Context as _, bail};
use serde_json::{Value, json};
use skep_api::{Kind, NodeSelector, ObjectKey, PersistentVolumeClaim, StorageClass, well_known::FROM_BACKUP};
use skep_client::{
    Context, ResourceId,
    live::{self, Deletion},
    reads,
    writes::{self, request_id, write_options},
};
use skep_proto::{DeleteRequest, Validation};
use skep_volume_backup::Source;
use tokio::time::Instant;

use super::{
    Restore,
    decision::{Lineage, TargetState},
    existing::{self, claim_id},
};
use crate::volume::{find, volume_id};

/// For a cloud to create, attach and format a disk, or to detach it.
const TIMEOUT: Duration = Duration::from_mins(5);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// No node has it: a running container would count as a writer.
const IMAGE: &str = "skep.io/never-started:1";

/// The second claim, and its pod of the same name. Both belong to the claim that is filled.
pub(super) struct Intermediate<'a> {
    restore: Restore<'a>,
    claim: &'a PersistentVolumeClaim,
    key: ObjectKey,
}

/// True if a program other than skep provisions the volumes of the class.
pub(super) fn provisions(class: &StorageClass) -> bool {
    class.driver().is_none() && class.provisioner != StorageClass::NO_PROVISIONER
}

impl<'a> Intermediate<'a> {
    pub(super) fn of(restore: Restore<'a>, claim: &'a PersistentVolumeClaim) -> Self {
        let key = ObjectKey::new(
            &claim.metadata.namespace,
            format!("restore-{}", claim.metadata.uid),
        );
        Self { restore, claim, key }
    }

    /// Takes the upload.
    pub(super) fn source(&self) -> Source {
        Source::Claim(self.key.clone())
    }

    /// Has a new volume mounted on the node. The volume of an earlier attempt is given up.
    pub(super) async fn mount(&self, node: &str) -> anyhow::Result<()> {
        let ctx = self.restore.ctx;
        self.remove().await?;
        let create = |document| writes::create(ctx, document, write_options(Validation::Strict, false));
        create(self.claim_document()).await?;
        // A LimitRange has its own amounts, and a ResourceQuota without one wants them stated.
        if create(self.pod_document(node, &json!({}))).await.is_err() {
            create(self.pod_document(node, &json!({"limits": {"cpu": "1m", "memory": "8Mi"}}))).await?;
        }
        ctx.note(format_args!(
            "waiting for a volume of class {} on node {node}",
            self.claim.spec.class()
        ));
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match existing::data(self.restore, &self.source(), Lineage::New).await {
                TargetState::Empty(_) => return Ok(()),
                TargetState::Files(_) => bail!("the volume that claim {} has got is not empty", self.key),
                _ if Instant::now() > deadline => bail!(
                    "no volume is mounted for it: `skep describe pod {} -n {}` says why; --node OLD=NEW chooses another node",
                    self.key.name,
                    self.key.namespace
                ),
                _ => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Gives the filled volume to the claim. Idempotent.
    pub(super) async fn hand_over(&self) -> anyhow::Result<()> {
        let ctx = self.restore.ctx;
        delete(ctx, &self.id(Kind::Pod)).await?;
        let Some(filled) = find::<PersistentVolumeClaim>(ctx, &claim_id(&self.key)).await? else {
            return Ok(());
        };
        let meta = &self.claim.metadata;
        // The claim first: a later attempt sees by it that the volume is filled.
        let named = json!({"metadata": {"uid": meta.uid}, "spec": {"volumeName": filled.spec.volume_name}});
        live::merge(ctx, &claim_id(&meta.key()), "", named).await?;
        let reference = json!({"name": meta.name, "uid": meta.uid, "resourceVersion": null});
        let bound =
            json!({"metadata": {"annotations": {FROM_BACKUP: "true"}}, "spec": {"claimRef": reference}});
        live::merge(ctx, &volume_id(&filled), "", bound).await.map(drop)
    }

    /// Idempotent.
    pub(super) async fn remove(&self) -> anyhow::Result<()> {
        delete(self.restore.ctx, &self.id(Kind::Pod)).await?;
        delete(self.restore.ctx, &self.id(Kind::PersistentVolumeClaim)).await
    }

    fn id(&self, kind: Kind) -> ResourceId {
        ResourceId::new(kind, &self.key.namespace, &self.key.name)
    }

    fn metadata(&self, labels: &Value, annotations: &Value) -> Value {
        let meta = &self.claim.metadata;
        let owner =
            json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "name": meta.name, "uid": meta.uid});
        json!({"namespace": self.key.namespace, "name": self.key.name, "ownerReferences": [owner],
            "labels": labels, "annotations": annotations})
    }

    fn claim_document(&self) -> Value {
        let wanted = json!(self.claim.spec);
        let fields = [
            "accessModes",
            "resources",
            "storageClassName",
            "volumeAttributesClassName",
        ];
        let spec = Value::from_iter(
            fields
                .into_iter()
                .filter_map(|name| Some((name, wanted.get(name)?.clone()))),
        );
        let metadata = self.metadata(&json!({}), &json!({}));
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})
    }

    /// It passes the level `restricted` of pod security.
    fn pod_document(&self, node: &str, resources: &Value) -> Value {
        let metadata = self.metadata(
            &json!({"sidecar.istio.io/inject": "false"}),
            &json!({"linkerd.io/inject": "disabled"}),
        );
        let container = json!({
            "name": "none", "image": IMAGE, "imagePullPolicy": "Never", "resources": resources,
            "volumeMounts": [{"name": "data", "mountPath": "/data"}],
            "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
        });
        let on_node = NodeSelector::of_names(vec![node.to_owned()]);
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {
            "containers": [container],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": self.key.name}}],
            "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": on_node}},
            "tolerations": [{"operator": "Exists"}],
            "automountServiceAccountToken": false,
            "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
        }})
    }
}

/// Returns once the object is gone.
async fn delete(ctx: &Context, id: &ResourceId) -> anyhow::Result<()> {
    let Some(object) = reads::find(ctx, id).await? else {
        return Ok(());
    };
    let request = DeleteRequest {
        r#ref: Some(id.to_ref()),
        request_id: request_id(),
        ..DeleteRequest::default()
    };
    writes::delete_if_present(ctx, request).await?;
    let gone = Deletion::of(id, &object)
        .wait(ctx, Instant::now() + TIMEOUT)
        .await;
    gone.with_context(|| format!("{id} does not go away"))
}
