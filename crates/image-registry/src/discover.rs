//! Finds the images that manifests name.

use std::collections::BTreeSet;

use serde_json::Value;

use skep_api::marks;

const CONTAINER_LISTS: [&str; 3] = ["containers", "initContainers", "ephemeralContainers"];

/// Operators get the images of their operands in variables with this prefix (a convention of the Operator Framework).
const RELATED_IMAGE: &str = "RELATED_IMAGE_";

/// Image names, as the manifests spell them.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct NamedImages {
    /// The images of containers, at any depth of any kind, and those that are declared as images.
    pub required: BTreeSet<String>,
    /// Values with a tag or digest in other fields called `image`, `imageName` or `…Image`, as custom resources have them, and
    /// the words in containers' arguments, in variables and in ConfigMaps that look like images.
    possible: BTreeSet<String>,
}

impl NamedImages {
    /// The annotation that lists further images of an object, separated by commas or white space.
    pub const ANNOTATION: &str = marks::IMAGES;

    /// Adds the images in the value of [`Self::ANNOTATION`].
    pub fn declare(&mut self, list: &str) {
        let names = list.split(',').flat_map(str::split_whitespace);
        self.required.extend(names.map(str::to_owned));
    }

    /// Adds the images of a document.
    pub fn search(&mut self, document: &Value) {
        let declared = document["metadata"]["annotations"][Self::ANNOTATION].as_str();
        self.declare(declared.unwrap_or_default());
        // A guess is sent to a registry, which must not happen to the values of a Secret.
        if document["kind"] != "Secret" {
            self.walk(document);
        }
        if document["kind"] == "ConfigMap" {
            for (key, value) in document["data"].as_object().into_iter().flatten() {
                self.guess_in_text(key, value.as_str().unwrap_or_default());
            }
        }
    }

    /// The possible images that are not required too.
    pub fn guesses(&self) -> impl Iterator<Item = &String> {
        self.possible.difference(&self.required)
    }

    fn walk(&mut self, value: &Value) {
        items(value).for_each(|item| self.walk(item));
        for (field, value) in value.as_object().into_iter().flatten() {
            if CONTAINER_LISTS.contains(&field.as_str()) {
                items(value).for_each(|container| self.add_container(container));
            } else if field == "env" {
                for variable in items(value) {
                    let [name, value] =
                        ["name", "value"].map(|key| variable[key].as_str().unwrap_or_default());
                    self.guess(name, value);
                    self.guess_in_text(name, value);
                }
            } else if field == "image" || field == "imageName" || field.ends_with("Image") {
                let name = text(value).filter(|name| name.contains(':') && !name.contains("://"));
                self.possible.extend(name);
            }
            self.walk(value);
        }
    }

    fn add_container(&mut self, container: &Value) {
        self.required.extend(text(&container["image"]));
        for variable in items(&container["env"]) {
            if text(&variable["name"]).is_some_and(|name| name.starts_with(RELATED_IMAGE)) {
                self.required.extend(text(&variable["value"]));
            }
        }
        let mut before = "";
        let words = items(&container["command"]).chain(items(&container["args"]));
        for word in words.filter_map(Value::as_str).flat_map(str::split_whitespace) {
            let (flag, value) = word.split_once('=').unwrap_or((before, word));
            self.guess(flag, value);
            before = if word.starts_with('-') && !word.contains('=') {
                word
            } else {
                ""
            };
        }
    }

    /// Searches a text of any format, such as YAML, JSON or a script. Each word counts as the name of the next one.
    fn guess_in_text(&mut self, name: &str, content: &str) {
        let words = content
            .split([',', '=', '"', '\'', '{', '}', '[', ']'])
            .flat_map(str::split_whitespace);
        let mut before = name;
        for word in words.filter(|word| *word != ":") {
            if word.trim_end_matches(':').contains(':') {
                self.guess(before, word);
            }
            before = word;
        }
    }

    /// Adds the parts of a setting's value that have a tag or digest, and begin with a registry unless the setting's name contains `image`.
    fn guess(&mut self, name: &str, value: &str) {
        let names_image = name.to_ascii_lowercase().contains("image");
        let is_image = |word: &&str| {
            let (registry, path) = word.split_once('/').unwrap_or(("", word));
            let is_versioned = path.rsplit('/').next().is_some_and(|last| last.contains(':'));
            let begins_well = word.starts_with(|first: char| first.is_ascii_alphanumeric());
            (names_image || registry.contains('.'))
                && is_versioned
                && begins_well
                && word.parse::<crate::Reference>().is_ok()
        };
        let words = value.split([',', '=', '"', '\'']).flat_map(str::split_whitespace);
        self.possible.extend(words.filter(is_image).map(str::to_owned));
    }
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> Option<String> {
    value.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(text: &str) -> [String; 2] {
        let mut images = NamedImages::default();
        for document in skep_api::yaml::manifests(text).unwrap() {
            images.search(&document);
        }
        [images.required.clone(), images.guesses().cloned().collect()]
            .map(|names| Vec::from_iter(names).join(" "))
    }

    #[test]
    fn containers_are_found_at_any_depth() {
        let text = "
kind: CronJob
metadata: { annotations: { skep.io/images: 'tool:1, tool:2' } }
spec:
  jobTemplate:
    spec:
      template:
        spec:
          initContainers: [{ image: migrate }]
          containers:
          - image: report:1
            env: [{ name: RELATED_IMAGE_DB, value: db:7 }, { name: ADDRESS, value: db:6379 }]";
        assert_eq!(found(text), ["db:7 migrate report:1 tool:1 tool:2", ""]);
    }

    #[test]
    fn arguments_and_variables_are_guesses() {
        let text = "
kind: Pod
spec:
  containers:
  - image: operator:1
    command: [sh, -c, 'run --init-image busybox:1 --listen 0.0.0.0:80']
    args: ['--reloader=registry.internal/reloader:v2', '--url=https://a.internal/b:c', '--volume=./a/b:c', 'a.internal/untagged']
    env:
    - { name: SIDECAR_IMAGE, value: 'proxy:3' }
    - { name: MORE, value: 'a=registry.internal:5000/a:1,b=registry.internal/b:2' }
    - { name: DATABASE, value: 'user:secret@db.internal/shop:1' }";
        let guessed = "busybox:1 proxy:3 registry.internal/b:2 registry.internal/reloader:v2 registry.internal:5000/a:1";
        assert_eq!(found(text), ["operator:1", guessed]);
    }

    #[test]
    fn other_fields_are_guesses() {
        let text = "
kind: Database
spec: { imageName: db:7, backupImage: backup:2, image: logo.png, bootImage: 'http://files.internal/a' }
---
kind: Secret
stringData: { image: user:password }";
        assert_eq!(found(text), ["", "backup:2 db:7"]);
    }

    #[test]
    fn config_maps_and_the_variables_of_any_kind_are_guesses() {
        let text = r#"
kind: ConfigMap
data:
  WORKER_IMAGE: worker:1
  pod.yaml: "image: helper:2\ncache: redis:6379\nmore: [registry.internal/a:3]"
  settings.json: '{"image":"job:4","listen":"localhost:80","url":"https://a.internal/b:c"}'
---
kind: Runner
spec: { env: [{ name: TEMPLATE, value: '{"image": "step:5"}' }] }"#;
        assert_eq!(
            found(text),
            ["", "helper:2 job:4 registry.internal/a:3 step:5 worker:1"]
        );
    }
}
