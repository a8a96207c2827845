//! The media types of JSON and YAML.

pub(crate) const JSON: &str = "application/json";

pub(crate) const YAML: &str = "application/yaml";
