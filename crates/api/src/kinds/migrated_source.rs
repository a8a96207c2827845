//! Translates the volume sources that were once part of Kubernetes into those of their CSI drivers.
//!
//! A driver's provisioner still writes such a source for a class like `kubernetes.io/aws-ebs`, and its attacher makes the same
//! translation. So the handles and attributes are those of Kubernetes' `csi-translation-lib`.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::{CsiVolumeSource, ForeignPersistentSource, ObjectMeta, SecretReference};

/// For each driver: the field of the source, the provisioner of a class after `kubernetes.io/`, and the driver's name.
pub(super) const DRIVERS: [(&str, &str, &str); 7] = [
    ("awsElasticBlockStore", "aws-ebs", "ebs.csi.aws.com"),
    ("azureDisk", "azure-disk", "disk.csi.azure.com"),
    ("azureFile", "azure-file", "file.csi.azure.com"),
    ("cinder", "cinder", "cinder.csi.openstack.org"),
    ("gcePersistentDisk", "gce-pd", "pd.csi.storage.gke.io"),
    ("portworxVolume", "portworx-volume", "pxd.portworx.com"),
    ("vsphereVolume", "vsphere-volume", "csi.vsphere.vmware.com"),
];

/// The driver that stands in for the source.
pub(super) fn driver(foreign: &ForeignPersistentSource) -> Option<&'static str> {
    let field = foreign.name()?;
    DRIVERS.iter().find(|one| one.0 == field).map(|one| one.2)
}

/// `None` for any other source, and for a disk that its driver cannot serve.
pub(super) fn translate(
    volume: &ObjectMeta,
    foreign: &ForeignPersistentSource,
    claim_namespace: Option<&str>,
) -> Option<CsiVolumeSource> {
    let driver = driver(foreign)?;
    let field = foreign.name()?;
    let stated = foreign.get(field)?;
    let mut source = match field {
        "awsElasticBlockStore" => aws_disk(stated)?,
        "azureDisk" => azure_disk(stated)?,
        "azureFile" => azure_share(volume, stated, claim_namespace)?,
        "gcePersistentDisk" => google_disk(volume, stated),
        "portworxVolume" => portworx(volume, stated),
        "vsphereVolume" => {
            let policy = text(stated, "storagePolicyName");
            let policy = (!policy.is_empty()).then_some(("storagepolicyname", policy));
            source(text(stated, "volumePath"), policy)
        }
        _ => source(text(stated, "volumeID"), None),
    };
    driver.clone_into(&mut source.driver);
    text(stated, "fsType").clone_into(&mut source.fs_type);
    source.read_only = stated["readOnly"] == true;
    Some(source)
}

fn text<'a>(stated: &'a Value, field: &str) -> &'a str {
    stated[field].as_str().unwrap_or_default()
}

fn source<'a>(handle: &str, attributes: impl IntoIterator<Item = (&'a str, &'a str)>) -> CsiVolumeSource {
    let attributes = attributes.into_iter();
    CsiVolumeSource {
        volume_handle: handle.to_owned(),
        volume_attributes: BTreeMap::from_iter(attributes.map(|(key, value)| (key.into(), value.into()))),
        ..CsiVolumeSource::default()
    }
}

fn secret(namespace: &str, name: &str) -> Box<SecretReference> {
    Box::new(SecretReference {
        name: name.to_owned(),
        namespace: namespace.to_owned(),
    })
}

/// The id may have the form `aws://ZONE/vol-…`.
fn aws_disk(stated: &Value) -> Option<CsiVolumeSource> {
    let id = text(stated, "volumeID");
    let handle = match id.strip_prefix("aws://") {
        Some(rest) => Some(rest.split_once('/')?.1.trim_matches('/'))
            .filter(|name| name.starts_with("vol-") && !name.contains('/'))?,
        None => id,
    };
    let partition = stated["partition"].as_i64().unwrap_or(0).to_string();
    Some(source(handle, [("partition", partition.as_str())]))
}

/// The driver has only managed disks.
fn azure_disk(stated: &Value) -> Option<CsiVolumeSource> {
    let kind = stated["kind"].as_str().unwrap_or("Managed");
    let optional = [("cachingmode", "cachingMode"), ("fstype", "fsType")];
    let optional = optional
        .into_iter()
        .filter_map(|(key, field)| Some((key, stated[field].as_str()?)));
    kind.eq_ignore_ascii_case("Managed")
        .then(|| source(text(stated, "diskURI"), optional.chain([("kind", "Managed")])))
}

fn azure_share(
    volume: &ObjectMeta,
    stated: &Value,
    claim_namespace: Option<&str>,
) -> Option<CsiVolumeSource> {
    let [name, share] = ["secretName", "shareName"].map(|field| text(stated, field));
    let namespace = stated["secretNamespace"].as_str().or(claim_namespace)?;
    let account = name
        .strip_prefix("azure-storage-account-")
        .and_then(|rest| rest.strip_suffix("-secret"))
        .unwrap_or(name);
    let annotations = &volume.annotations;
    let group = annotations.get("kubernetes.io/azure-file-resource-group");
    let group = group.map_or("", String::as_str);
    let handle = [group, account, share, &volume.name, namespace].join("#");
    Some(CsiVolumeSource {
        node_stage_secret_ref: Some(secret(namespace, name)),
        ..source(&handle, [("sharename", share)])
    })
}

/// The volume's label has its zone, or the zones of a regional disk.
fn google_disk(volume: &ObjectMeta, stated: &Value) -> CsiVolumeSource {
    const LABELS: [&str; 2] = [
        "failure-domain.beta.kubernetes.io/zone",
        "topology.kubernetes.io/zone",
    ];
    let mut zones = LABELS.iter().filter_map(|key| volume.labels.get(key));
    let zones = zones.find(|zones| !zones.is_empty());
    let zones = zones.map_or("UNSPECIFIED", String::as_str);
    let place = match zones
        .split_once("__")
        .and_then(|(first, _)| first.rsplit_once('-'))
    {
        Some((region, _)) => format!("regions/{region}"),
        None => format!("zones/{zones}"),
    };
    let partition = stated["partition"].as_i64().filter(|number| *number != 0);
    let partition = partition.map_or_default(|number| number.to_string());
    let handle = format!("projects/UNSPECIFIED/{place}/disks/{}", text(stated, "pdName"));
    source(&handle, [("partition", partition.as_str())])
}

fn portworx(volume: &ObjectMeta, stated: &Value) -> CsiVolumeSource {
    let [namespace, name] = ["namespace", "name"].map(|part| {
        let key = format!("openstorage.io/auth-secret-{part}");
        volume.annotations.get(&key)
    });
    let login = namespace
        .zip(name)
        .map(|(namespace, name)| secret(namespace, name));
    CsiVolumeSource {
        controller_publish_secret_ref: login.clone(),
        controller_expand_secret_ref: login.clone(),
        node_stage_secret_ref: login.clone(),
        node_publish_secret_ref: login.clone(),
        node_expand_secret_ref: login,
        ..source(text(stated, "volumeID"), None)
    }
}
