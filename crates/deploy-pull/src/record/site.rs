//! [`Site`]: stands in for the cluster while a bundle is created.

use std::collections::BTreeMap;

use anyhow::{anyhow, ensure};
use serde_json::Value;
use skep_api::{
    ApplicationSource, Kind, Object, ObjectKey,
    admit::{self, Validation},
};
use skep_client::Header;
use skep_deploy_pull_plan::PullSpec;
use skep_deploy_render::{object_name, refuse_encrypted};

/// The ConfigMaps, Secrets and custom kinds that are known so far.
#[derive(Default)]
pub(super) struct Site {
    configs: BTreeMap<(Kind, ObjectKey), Object>,
    /// For Helm.
    pub api_versions: Vec<String>,
}

impl Site {
    /// With the objects that the user gives. They win over those of the sources.
    pub(super) fn new(objects: &[Value], namespace: &str) -> anyhow::Result<Self> {
        let mut site = Self::default();
        for object in objects {
            let name = object_name(object);
            ensure!(
                matches!(
                    Header::of(object).kind(),
                    "ConfigMap" | "Secret" | "CustomResourceDefinition"
                ),
                "{name} is no ConfigMap, Secret or CustomResourceDefinition"
            );
            site.add(object, namespace)?;
        }
        Ok(site)
    }

    /// Fails for a ConfigMap or Secret that is invalid or encrypted.
    pub(super) fn add(&mut self, object: &Value, namespace: &str) -> anyhow::Result<()> {
        match Header::of(object).kind() {
            "ConfigMap" | "Secret" => {
                refuse_encrypted(&object_name(object), object)?;
                let config = decode(object, namespace)?;
                let key = ObjectKey::new(&config.meta().namespace, &config.meta().name);
                self.configs.entry((config.kind(), key)).or_insert(config);
            }
            "CustomResourceDefinition" => {
                let spec = &object["spec"];
                for version in spec["versions"].as_array().into_iter().flatten() {
                    let [group, version, kind] = [&spec["group"], &version["name"], &spec["names"]["kind"]]
                        .map(|text| text.as_str().unwrap_or_default());
                    self.api_versions
                        .push(format!("{group}/{version},{group}/{version}/{kind}"));
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// The ConfigMaps and Secrets that the source names, and that are not known.
    pub(super) fn missing(&self, source: &ApplicationSource, namespace: &str) -> Vec<String> {
        let is_missing = |&(kind, name): &(Kind, &str)| {
            kind != Kind::ServiceAccount && self.find(kind, namespace, name).is_none()
        };
        source
            .references()
            .filter(is_missing)
            .map(|(kind, name)| format!("{kind} {name}"))
            .collect()
    }

    /// Does without the objects that are not known.
    pub(super) fn resolve(&self, spec: &mut PullSpec) -> anyhow::Result<()> {
        let namespace = spec.namespace.clone();
        let source = &mut spec.source;
        let secrets = [
            &mut source.secret_name,
            &mut source.values_secret_name,
            &mut source.decryption_secret_name,
        ];
        for name in secrets
            .into_iter()
            .chain(source.chart.iter_mut().map(|chart| &mut chart.secret_name))
        {
            if self.find(Kind::Secret, &namespace, name).is_none() {
                name.clear();
            }
        }
        for reference in source.helm.iter_mut().flat_map(|helm| &mut helm.values_from) {
            reference.optional = true;
        }
        for reference in &mut source.substitute_from {
            reference.optional = true;
        }
        spec.resolve(&|kind, name| self.find(kind, &namespace, name))
            .map_err(anyhow::Error::msg)
    }

    fn find(&self, kind: Kind, namespace: &str, name: &str) -> Option<&Object> {
        self.configs.get(&(kind, ObjectKey::new(namespace, name)))
    }
}

/// Validates an object of a built-in kind, as a server would.
pub(super) fn decode(object: &Value, namespace: &str) -> anyhow::Result<Object> {
    let mut placed = object.clone();
    if object["metadata"].is_object() && Header::of(object).namespace().is_empty() {
        placed["metadata"]["namespace"] = namespace.into();
    }
    let decoded = admit::decode(placed, Validation::Strict).map_err(|errors| {
        let errors = Vec::from_iter(errors.iter().map(ToString::to_string));
        anyhow!("{} is invalid: {}", object_name(object), errors.join("; "))
    });
    Ok(decoded?.object)
}
