//! Validates volumes and their sources.

use std::collections::BTreeSet;

use super::{
    claim,
    env::{self, Use},
    meta::{self, exactly_one},
    storage::{self, host_path},
};
use crate::{
    DownwardApiVolumeFile, KeyToPath, PodSpec, ProjectedVolumeSource, ServiceAccountTokenProjection, Volume,
    errors::Errors, names, path::Path,
};

pub(super) fn all(spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    let mut seen = BTreeSet::new();
    for (index, volume) in spec.volumes.iter().enumerate() {
        let path = path.index(index);
        let name = path.field("name");
        if volume.name.is_empty() {
            errors.required(&name, "is missing");
        } else if !seen.insert(&volume.name) {
            errors.duplicate(&name, &volume.name);
        } else {
            errors.about(&name, &volume.name, names::dns_label(&volume.name));
        }
        let mut set = vec![
            ("image", volume.image.is_some()),
            ("configMap", volume.config_map.is_some()),
            ("secret", volume.secret.is_some()),
            ("emptyDir", volume.empty_dir.is_some()),
            ("hostPath", volume.host_path.is_some()),
            ("projected", volume.projected.is_some()),
            ("downwardAPI", volume.downward_api.is_some()),
            ("persistentVolumeClaim", volume.persistent_volume_claim.is_some()),
            ("ephemeral", volume.ephemeral.is_some()),
            ("nfs", volume.nfs.is_some()),
        ];
        set.extend(volume.foreign.names().map(|name| (name, true)));
        exactly_one(&set, &path, errors);
        volume.foreign.validate(&path, errors);
        source(volume, spec, &path, errors);
        persistent(volume, &path, errors);
    }
}

fn source(volume: &Volume, spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    if let Some(source) = &volume.config_map {
        let path = path.field("configMap");
        meta::loose_reference(&source.name, &path.field("name"), errors);
        env::mode(source.default_mode, &path.field("defaultMode"), errors);
        items(&source.items, &path.field("items"), errors);
    }
    if let Some(source) = &volume.secret {
        let path = path.field("secret");
        meta::loose_reference(&source.secret_name, &path.field("secretName"), errors);
        env::mode(source.default_mode, &path.field("defaultMode"), errors);
        items(&source.items, &path.field("items"), errors);
    }
    if let Some(limit) = volume.empty_dir.as_ref().and_then(|source| source.size_limit)
        && limit.is_negative()
    {
        errors.invalid(
            &path.field("emptyDir").field("sizeLimit"),
            format!("{limit} is below 0"),
        );
    }
    if let Some(source) = &volume.host_path {
        // No path of Windows begins with a slash.
        if !spec.is_for_windows() || source.path.is_empty() || source.path.contains("..") {
            host_path(&source.path, &path.field("hostPath").field("path"), errors);
        }
    }
    if let Some(source) = &volume.projected {
        projected(source, spec, &path.field("projected"), errors);
    }
    if let Some(source) = &volume.downward_api {
        let path = path.field("downwardAPI");
        env::mode(source.default_mode, &path.field("defaultMode"), errors);
        downward_files(&source.items, spec, &path.field("items"), errors);
    }
}

fn items(items: &[KeyToPath], path: &Path<'_>, errors: &mut Errors) {
    let mut seen = BTreeSet::new();
    for (index, item) in items.iter().enumerate() {
        let path = path.index(index);
        if item.key.is_empty() {
            errors.required(&path.field("key"), "is missing");
        } else {
            errors.warn_about(&path.field("key"), &item.key, names::config_key(&item.key));
        }
        file(&item.path, item.mode, &path, errors);
        if !item.path.is_empty() && !seen.insert(&item.path) {
            errors.warn(
                &path.field("path"),
                format!("`{}` appears more than once; the last one wins", item.path),
            );
        }
    }
}

fn downward_files(items: &[DownwardApiVolumeFile], spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    let mut seen = BTreeSet::new();
    for (index, item) in items.iter().enumerate() {
        let path = path.index(index);
        file(&item.path, item.mode, &path, errors);
        if !item.path.is_empty() && !seen.insert(&item.path) {
            errors.warn(
                &path.field("path"),
                format!("`{}` appears more than once; the last one wins", item.path),
            );
        }
        let set = [
            ("fieldRef", item.field_ref.is_some()),
            ("resourceFieldRef", item.resource_field_ref.is_some()),
        ];
        exactly_one(&set, &path, errors);
        if let Some(reference) = &item.field_ref {
            env::field_ref(reference, Use::File, &path.field("fieldRef"), errors);
        }
        if let Some(reference) = &item.resource_field_ref {
            env::resource_ref(
                reference,
                spec,
                Use::File,
                &path.field("resourceFieldRef"),
                errors,
            );
        }
    }
}

fn file(text: &str, mode: Option<i32>, path: &Path<'_>, errors: &mut Errors) {
    env::file_path(text, &path.field("path"), errors);
    if let Some(mode) = mode {
        env::mode(mode, &path.field("mode"), errors);
    }
}

fn persistent(volume: &Volume, path: &Path<'_>, errors: &mut Errors) {
    if let Some(source) = &volume.persistent_volume_claim {
        meta::loose_reference(
            &source.claim_name,
            &path.field("persistentVolumeClaim").field("claimName"),
            errors,
        );
    }
    if let Some(source) = &volume.ephemeral {
        claim::template(
            &source.volume_claim_template,
            &path.field("ephemeral").field("volumeClaimTemplate"),
            errors,
        );
    }
    if let Some(source) = &volume.nfs {
        storage::nfs(source, &path.field("nfs"), errors);
    }
}

fn projected(projected: &ProjectedVolumeSource, spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    env::mode(projected.default_mode, &path.field("defaultMode"), errors);
    let list = path.field("sources");
    let mut seen = BTreeSet::new();
    for (index, source) in projected.sources.iter().enumerate() {
        let path = list.index(index);
        let set = [
            ("configMap", source.config_map.is_some()),
            ("secret", source.secret.is_some()),
            ("downwardAPI", source.downward_api.is_some()),
            ("serviceAccountToken", source.service_account_token.is_some()),
        ];
        if set.iter().any(|(_, is_set)| *is_set) {
            exactly_one(&set, &path, errors);
        }
        let mut paths: Vec<&str> = Vec::new();
        if let Some(source) = &source.config_map {
            let path = path.field("configMap");
            meta::loose_reference(&source.name, &path.field("name"), errors);
            items(&source.items, &path.field("items"), errors);
            paths.extend(source.items.iter().map(|item| item.path.as_str()));
        }
        if let Some(source) = &source.secret {
            let path = path.field("secret");
            meta::loose_reference(&source.name, &path.field("name"), errors);
            items(&source.items, &path.field("items"), errors);
            paths.extend(source.items.iter().map(|item| item.path.as_str()));
        }
        if let Some(source) = &source.downward_api {
            downward_files(
                &source.items,
                spec,
                &path.field("downwardAPI").field("items"),
                errors,
            );
            paths.extend(source.items.iter().map(|item| item.path.as_str()));
        }
        if let Some(source) = &source.service_account_token {
            token(source, &path.field("serviceAccountToken"), errors);
            paths.push(&source.path);
        }
        for file in paths.into_iter().filter(|file| !seen.insert(*file)) {
            errors.invalid(&path, format!("`{file}` comes from another source already"));
        }
    }
}

fn token(token: &ServiceAccountTokenProjection, path: &Path<'_>, errors: &mut Errors) {
    env::file_path(&token.path, &path.field("path"), errors);
    let seconds = token.expiration_seconds;
    let min = 600;
    let max = 1 << 32;
    if !(min..=max).contains(&seconds) {
        errors.invalid(
            &path.field("expirationSeconds"),
            format!("{seconds} must be from {min} to {max}"),
        );
    }
}
