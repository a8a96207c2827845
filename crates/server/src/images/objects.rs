//! The catalog as Image objects, and the settings as a ConfigMap.

use std::collections::BTreeSet;

use skep_api::{
    Application, ConfigMap, Image, ImageSpec, Kind, Object, ObjectKey, Upgrade, image::Reference, validate,
};
use skep_controllers::SYSTEM_NAMESPACE;
use skep_image_registry::NamedImages;
use skep_image_transfer::{Settings, object_name};
use skep_proto::ImageEntry;
use skep_state::{Change, DeleteOptions, Precondition, State};

use crate::failure::Failure;

pub(super) fn settings_key() -> ObjectKey {
    ObjectKey::new(SYSTEM_NAMESPACE, "skep-images")
}

pub(super) fn settings(state: &State) -> Settings {
    let data = state
        .get::<ConfigMap>(&settings_key())
        .map(|map| map.data.clone());
    Settings::from_data(&data.unwrap_or_default())
}

pub(super) fn save_settings(state: &State, settings: &Settings) -> Result<Change, Failure> {
    let key = settings_key();
    let mut map = state.get::<ConfigMap>(&key).cloned().unwrap_or_default();
    (map.metadata.namespace, map.metadata.name, map.data) = (key.namespace, key.name, settings.to_data());
    save(map.into())
}

pub(crate) fn entries(state: &State) -> Vec<ImageEntry> {
    state.list::<Image>(None).map(entry).collect()
}

/// The images that objects name, as a bundle would find them. Includes old ReplicaSets and the kept releases of applications, which a rollback needs.
pub(super) fn in_use(state: &State) -> BTreeSet<Reference> {
    let mut named = NamedImages::default();
    let mut names = BTreeSet::new();
    for object in state.all_objects() {
        let meta = object.meta();
        let spec = object.pod_spec();
        let containers = spec.into_iter().flat_map(|(spec, _)| spec.all_containers());
        names.extend(containers.map(|container| &container.image));
        // The many pods of controllers repeat the variables and arguments of their templates.
        let is_repeated = object.kind() == Kind::Pod && !meta.owner_references.is_empty();
        if object.kind().is_custom() || object.kind() == Kind::ConfigMap || spec.is_some() && !is_repeated {
            named.search(&object.to_value());
        } else if let Some(list) = meta.annotations.get(NamedImages::ANNOTATION) {
            named.declare(list);
        }
    }
    names.extend(state.list::<Upgrade>(None).map(|upgrade| &upgrade.spec.image));
    let releases = state.list::<Application>(None).flat_map(|app| &app.spec.releases);
    names.extend(releases.flat_map(|release| &release.images));
    names.extend(named.required.iter().chain(named.guesses()));
    names.into_iter().filter_map(|name| name.parse().ok()).collect()
}

/// The changes that replace entries, if the state has exactly the old ones.
pub(super) fn replace(state: &State, old: &[ImageEntry], new: &[ImageEntry]) -> Result<Vec<Change>, Failure> {
    let names: BTreeSet<_> = old.iter().chain(new).map(|entry| &entry.reference).collect();
    let change = |name: &String| {
        let [old, new] = [old, new].map(|entries| entries.iter().find(|entry| entry.reference == *name));
        let stored = state
            .list::<Image>(None)
            .find(|image| image.spec.reference == *name);
        if stored.map(entry).as_ref() != old {
            return Err(Failure::Conflict(
                Kind::Image,
                ObjectKey::cluster(object_name(name)),
                "it was written meanwhile".to_owned(),
            ));
        }
        let mut image = stored.cloned().unwrap_or_default();
        let Some(new) = new else {
            let object = image.into();
            return Ok(Change {
                only_if: Precondition::of(&object),
                ..Change::delete(&object, DeleteOptions::default())
            });
        };
        if stored.is_none() {
            image.metadata.name = object_name(name);
        }
        image.spec = spec(new.clone());
        save(image.into())
    };
    names.into_iter().map(change).collect()
}

fn save(object: Object) -> Result<Change, Failure> {
    let causes = validate::object(&object);
    if !causes.is_empty() {
        return Err(Failure::Invalid {
            kind: Some(object.kind()),
            key: object.key(),
            causes,
        });
    }
    Ok(if object.meta().uid.is_empty() {
        Change::create(object)
    } else {
        Change::update(object)
    })
}

fn entry(image: &Image) -> ImageEntry {
    let ImageSpec {
        reference,
        digest,
        manifests,
        size,
        origin,
        pulled_by,
        pinned,
    } = image.spec.clone();
    let created_millis = image
        .metadata
        .creation_timestamp
        .map_or(0, skep_api::Time::as_millis);
    ImageEntry {
        reference,
        digest,
        manifests,
        size: size.unsigned_abs(),
        origin,
        pulled_by,
        pinned,
        created_millis,
        in_use: false,
    }
}

fn spec(entry: ImageEntry) -> ImageSpec {
    let ImageEntry {
        reference,
        digest,
        manifests,
        size,
        origin,
        pulled_by,
        pinned,
        ..
    } = entry;
    ImageSpec {
        reference,
        digest,
        manifests,
        size: size.cast_signed(),
        origin,
        pulled_by,
        pinned,
    }
}
