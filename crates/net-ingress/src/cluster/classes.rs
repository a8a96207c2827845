//! IngressClasses: which Ingresses are served, and the global settings in annotations of classes.

use std::collections::BTreeMap;

use skep_api::marks::{DEFAULT_CERTIFICATE, TRUSTED_PROXIES};
use skep_api::{Cidr, IngressClass, ObjectKey};

use super::rules::Rules;
use crate::{annotations::ACCESS_LOG, block};

/// All classes, by name.
#[derive(Default)]
pub(super) struct Classes(pub(super) BTreeMap<String, IngressClass>);

/// Settings for all traffic.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Settings {
    pub(super) trusted: Vec<Cidr>,
    pub(super) access_log: bool,
    pub(super) default_certificate: Option<ObjectKey>,
}

impl Classes {
    /// True if the Ingress is served.
    pub(super) fn serves(&self, rules: &Rules) -> bool {
        IngressClass::serves(rules.class.as_deref(), self.0.values())
    }

    /// The class of an Ingress, if it does not exist.
    pub(super) fn missing<'a>(&self, rules: &'a Rules) -> Option<&'a str> {
        let name = rules.class.as_deref()?;
        (!self.0.contains_key(name) && !self.serves(rules)).then_some(name)
    }

    /// The combined settings of all served classes.
    pub(super) fn settings(&self) -> Settings {
        let mut settings = Settings::default();
        for class in self.0.values().filter(|class| class.is_served()) {
            let annotation = |name: &str| class.metadata.annotations.get(name).map(String::as_str);
            match block::list(annotation(TRUSTED_PROXIES).unwrap_or_default()) {
                Ok(blocks) => settings.trusted.extend(blocks),
                Err(error) => tracing::warn!(
                    "ingress class {}: {TRUSTED_PROXIES}: {error}",
                    class.metadata.name
                ),
            }
            settings.access_log |= annotation(ACCESS_LOG) == Some("true");
            let certificate = annotation(DEFAULT_CERTIFICATE).and_then(|name| name.split_once('/'));
            if let Some((namespace, name)) = certificate {
                let key = ObjectKey::new(namespace, name);
                settings.default_certificate.get_or_insert(key);
            }
        }
        settings
    }
}

#[cfg(test)]
mod tests {
    use skep_api::Object;

    use super::*;

    fn class(name: &str, controller: &str, annotations: &[(&str, &str)]) -> (String, IngressClass) {
        let mut class = IngressClass::default();
        class.metadata.name = name.to_owned();
        class.spec.controller = controller.to_owned();
        let annotations = annotations
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        class.metadata.annotations = annotations.collect();
        (name.to_owned(), class)
    }

    #[test]
    fn the_old_annotation_names_the_class_too() {
        let document = serde_json::json!({
            "apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
            "metadata": { "name": "a", "annotations": { "kubernetes.io/ingress.class": "traefik" } },
        });
        let Object::Ingress(ingress) = Object::from_value(document).unwrap() else {
            panic!("it is an Ingress");
        };
        assert!(!Classes::default().serves(&Rules::read(*ingress)));
    }

    #[test]
    fn settings_are_those_of_all_served_classes() {
        let classes = Classes(
            [
                class(
                    "a",
                    IngressClass::CONTROLLER,
                    &[(TRUSTED_PROXIES, "10.0.0.0/8"), (ACCESS_LOG, "true")],
                ),
                class("b", IngressClass::CONTROLLER, &[(DEFAULT_CERTIFICATE, "web/all")]),
                class("c", "example.com/x", &[(TRUSTED_PROXIES, "0.0.0.0/0")]),
            ]
            .into(),
        );
        let expected = Settings {
            trusted: vec!["10.0.0.0/8".parse().unwrap()],
            access_log: true,
            default_certificate: Some(ObjectKey::new("web", "all")),
        };
        assert_eq!(classes.settings(), expected);
    }
}
