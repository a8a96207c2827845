//! Volumes of a pod or template.

use skep_api::{HostPathType, StorageMedium, Volume, VolumeProjection};

use super::{page::Page, storage};
use crate::cells::or_none;

pub(super) fn volumes(page: &mut Page, level: usize, volumes: &[Volume]) {
    if volumes.is_empty() {
        page.list(level, "Volumes", [""; 0]);
        return;
    }
    page.heading(level, "Volumes");
    for volume in volumes {
        page.heading(level + 1, &volume.name);
        source(page, level + 2, volume);
    }
}

fn source(page: &mut Page, level: usize, volume: &Volume) {
    if let Some(config_map) = &volume.config_map {
        page.field(level, "Type", "ConfigMap (a volume populated by a ConfigMap)");
        page.field(level, "Name", &config_map.name);
        page.field(
            level,
            "Optional",
            config_map.optional.unwrap_or_default().to_string(),
        );
    } else if let Some(secret) = &volume.secret {
        page.field(level, "Type", "Secret (a volume populated by a Secret)");
        page.field(level, "SecretName", &secret.secret_name);
        page.field(level, "Optional", secret.optional.unwrap_or_default().to_string());
    } else if let Some(empty) = &volume.empty_dir {
        page.field(
            level,
            "Type",
            "EmptyDir (a temporary directory that shares a pod's lifetime)",
        );
        page.field(
            level,
            "Medium",
            if empty.medium == StorageMedium::Memory {
                "Memory"
            } else {
                ""
            },
        );
        let limit = empty
            .size_limit
            .map_or_else(|| "<unset>".to_owned(), |limit| limit.to_string());
        page.field(level, "SizeLimit", limit);
    } else if let Some(host) = &volume.host_path {
        page.field(level, "Type", "HostPath (bare host directory volume)");
        page.field(level, "Path", &host.path);
        let kind = format!("{:?}", host.r#type);
        page.field(
            level,
            "HostPathType",
            if host.r#type == HostPathType::Unset {
                ""
            } else {
                &kind
            },
        );
    } else if let Some(claim) = &volume.persistent_volume_claim {
        page.field(level, "Type", "PersistentVolumeClaim");
        page.field(level, "ClaimName", &claim.claim_name);
        page.field(level, "ReadOnly", claim.read_only.to_string());
    } else if let Some(ephemeral) = &volume.ephemeral {
        page.field(
            level,
            "Type",
            "EphemeralVolume (a claim that is deleted with the pod)",
        );
        storage::request(page, level, &ephemeral.volume_claim_template.spec);
    } else if let Some(export) = &volume.nfs {
        storage::nfs(page, level, export);
    } else if volume.downward_api.is_some() {
        page.field(
            level,
            "Type",
            "DownwardAPI (a volume populated by information about the pod)",
        );
    } else if let Some(projected) = &volume.projected {
        page.field(
            level,
            "Type",
            "Projected (a volume that contains injected data from multiple sources)",
        );
        projected
            .sources
            .iter()
            .for_each(|source| projection(page, level, source));
    } else if let Some(image) = &volume.image {
        page.field(level, "Type", "Image (the files of an image, read-only)");
        page.field(level, "Reference", &image.reference);
    } else if let Some(name) = volume.foreign.name() {
        page.field(level, "Type", format!("{name} (skep has no such driver)"));
    }
}

fn projection(page: &mut Page, level: usize, source: &VolumeProjection) {
    if let Some(config_map) = &source.config_map {
        page.field(level, "ConfigMapName", or_none(&config_map.name));
        page.field(
            level,
            "Optional",
            config_map.optional.unwrap_or_default().to_string(),
        );
    } else if let Some(secret) = &source.secret {
        page.field(level, "SecretName", or_none(&secret.name));
        page.field(level, "Optional", secret.optional.unwrap_or_default().to_string());
    } else if let Some(token) = &source.service_account_token {
        page.field(
            level,
            "TokenExpirationSeconds",
            token.expiration_seconds.to_string(),
        );
    } else {
        page.field(level, "DownwardAPI", "true");
    }
}
