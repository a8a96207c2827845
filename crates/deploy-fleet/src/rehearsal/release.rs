//! [`Release`]: the objects of a bundle, as far as they can be known without a site.

use serde_json::Value;
use skep_api::{ObjectKey, PublicKey, default::NAMESPACE, yaml};
use skep_deploy_bundle::{Bundle, Image, MANIFESTS, Preview, SNAPSHOT_REPOSITORY};

/// A bundle, read once for all sites.
#[derive(Debug, Default)]
pub struct Release {
    /// The bundle's own objects first.
    pub parts: Vec<Part>,
    /// Its images, also those whose layers a delta leaves out.
    pub images: Vec<Image>,
    /// The size of the bundle's file.
    pub bytes: u64,
    /// The architectures of its programs; empty without any.
    pub programs: Vec<String>,
    /// `None` for a release that any key has signed.
    pub bundle: Option<Bundle>,
}

/// The objects that one application installs.
#[derive(Clone, Debug, Default)]
pub struct Part {
    /// `None` for the site's own application.
    pub application: Option<Child>,
    /// `None` if only a site can render them.
    pub objects: Option<Vec<Value>>,
}

/// An application of a bundle's sources.
#[derive(Clone, Debug)]
pub struct Child {
    /// The Application's namespace and name.
    pub key: ObjectKey,
    /// The namespace of the objects that state none.
    pub namespace: String,
    /// The ServiceAccount that installs it.
    pub account: String,
}

impl Release {
    /// # Errors
    /// If the bundle is damaged.
    pub fn of(bundle: &Bundle) -> anyhow::Result<Self> {
        let contents = bundle.contents();
        let mut objects: Vec<Value> = bundle.json(MANIFESTS)?;
        for chart in &contents.charts {
            for mut object in
                yaml::chart_documents(&String::from_utf8(bundle.file(&chart.rendered_file())?)?)?
            {
                let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) else {
                    continue;
                };
                // A chart without a namespace was rendered for the default one.
                match (
                    &chart.namespace,
                    metadata.get("namespace").and_then(Value::as_str),
                ) {
                    (Some(own), None | Some("")) => {
                        drop(metadata.insert("namespace".to_owned(), own.as_str().into()));
                    }
                    (None, Some(NAMESPACE)) => drop(metadata.remove("namespace")),
                    _ => {}
                }
                objects.push(object);
            }
        }
        let mut parts = vec![Part {
            application: None,
            objects: Some(objects),
        }];
        let (snapshots, images): (Vec<_>, _) = contents
            .images
            .iter()
            .cloned()
            .partition(|image| image.name.repository() == SNAPSHOT_REPOSITORY);
        match Preview::of(bundle)? {
            Some(preview) => parts.extend(preview.applications.into_iter().map(|one| Part {
                application: Some(Child {
                    key: one.key,
                    namespace: one.namespace,
                    account: one.account,
                }),
                objects: one.objects,
            })),
            None => parts.extend(snapshots.iter().map(|_| Part::default())),
        }
        Ok(Self {
            parts,
            images,
            bytes: bundle.size(),
            programs: bundle.architectures().into_iter().collect(),
            bundle: Some(bundle.clone()),
        })
    }

    pub(super) fn is_signed_by(&self, keys: &[PublicKey]) -> bool {
        self.bundle
            .as_ref()
            .is_none_or(|bundle| bundle.is_signed_by(keys))
    }

    /// True if an application of it has this very object.
    pub(super) fn has(&self, object: &Value) -> bool {
        self.parts
            .iter()
            .flat_map(|part| part.objects.iter().flatten())
            .any(|own| own == object)
    }
}
