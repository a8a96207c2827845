//! Removes secrets from objects and texts. Pure.
//!
//! Fields in which people put passwords lose their values, whatever these are. Then each known secret is masked wherever else it
//! stands, as in an event or a log.

use std::{
    collections::{BTreeSet, HashMap},
    fmt::Write as _,
    iter,
};

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use skep_api::{
    MASKED as MASK,
    marks::{Form, Mark, Type},
    well_known::SELECTED_NODE,
};

/// Shorter values would mask parts of any text.
const SECRET_BYTES_MIN: usize = 6;

/// All texts below these fields are removed; keys stay.
const OPAQUE: [&str; 16] = [
    "args",
    "binaryData",
    "command",
    "data",
    "default",
    "encryptedData",
    "enum",
    "headers",
    "httpHeaders",
    "mountOptions",
    "options",
    "parameters",
    "provider",
    "stringData",
    "volumeAttributes",
    "request",
];

/// These fields stay as they are, also if a Secret has the same word.
const NAMES: [&str; 11] = [
    "apiVersion",
    "generateName",
    "image",
    "imageID",
    "kind",
    "labels",
    "matchLabels",
    "name",
    "namespace",
    "nodeName",
    "selector",
];

/// The annotations that keep their values, by prefix.
const PLAIN_ANNOTATIONS: [&str; 5] = [
    skep_api::marks::SHARE,
    skep_api::marks::ACCEPT,
    "deployment.kubernetes.io/",
    "meta.helm.sh/",
    "kubernetes.io/ingress.class",
];

/// In the names of variables and settings whose values are masked everywhere.
const SECRET_WORDS: [&str; 7] = ["PASS", "PWD", "SECRET", "TOKEN", "KEY", "CREDENTIAL", "AUTH"];

/// The known secrets, by their first bytes.
#[derive(Default)]
pub struct Redactor(HashMap<[u8; SECRET_BYTES_MIN], BTreeSet<String>>);

impl Redactor {
    /// Takes note of the values of a Secret, and of variables and settings that are named like secrets.
    pub fn learn(&mut self, object: &Value) {
        let data = object["data"]
            .as_object()
            .filter(|_| object["kind"] == "Secret")
            .into_iter()
            .flatten();
        for (_, encoded) in
            data.filter(|(key, _)| *key != "namespace" && *key != "release" && !key.ends_with(".crt"))
        {
            let encoded = encoded.as_str().unwrap_or_default();
            self.add(encoded);
            let bytes = BASE64_STANDARD.decode(encoded).unwrap_or_default();
            let text = String::from_utf8_lossy(&bytes);
            // A program may print a file in Latin-1 or UTF-16 as UTF-8: the runs of ASCII stay the same.
            let runs = text.replace('\0', "").replace(char::REPLACEMENT_CHARACTER, "\n");
            for text in BTreeSet::from([&*text, &runs]) {
                text.lines().for_each(|line| self.add(line));
                self.add_settings(text);
            }
        }
        let files = object["data"]
            .as_object()
            .filter(|_| object["kind"] == "ConfigMap")
            .into_iter()
            .flatten();
        for (key, text) in files.filter_map(|(key, text)| Some((key, text.as_str()?))) {
            self.add_settings(text);
            if is_secret(key) {
                self.add(text);
            }
        }
        self.learn_variables(object);
    }

    fn learn_variables(&mut self, value: &Value) {
        if let Some((name, text)) = value["name"].as_str().zip(value["value"].as_str()) {
            self.add_settings(text);
            if is_secret(name) {
                self.add(text);
            }
        }
        // The engine's errors quote a command line that was written as one word.
        let words = ["command", "args"]
            .into_iter()
            .filter_map(|list| value[list].as_array())
            .flatten();
        for word in words.filter_map(Value::as_str) {
            self.add_settings(word);
            if word.contains(' ') {
                self.add(word);
            }
        }
        match value {
            Value::Array(items) => items.iter().for_each(|item| self.learn_variables(item)),
            Value::Object(fields) => fields.values().for_each(|field| self.learn_variables(field)),
            _ => {}
        }
    }

    /// The passwords within a text: in URLs, and after names like `password=` or `"token":`.
    fn add_settings(&mut self, text: &str) {
        for url in text.split("://").skip(1) {
            let login = url
                .split_whitespace()
                .next()
                .and_then(|url| url.rsplit_once('@')?.0.split_once(':'));
            login.iter().for_each(|(_, password)| self.add(password));
        }
        for setting in text.split(['\n', ',', ';', '&', '{', '}']) {
            if let Some((_, value)) = setting.split_once(['=', ':']).filter(|(name, _)| is_secret(name)) {
                self.add(value.trim().trim_matches(['"', '\'']));
            }
        }
    }

    fn add(&mut self, secret: &str) {
        let secret = secret.trim();
        if secret.len() < SECRET_BYTES_MIN {
            return;
        }
        for spelling in spellings(secret) {
            let start = spelling.as_bytes().first_chunk().expect("escapes only add bytes");
            self.0.entry(*start).or_default().insert(spelling);
        }
    }

    /// Of an object whose kind skep does not know, only the metadata and the conditions stay.
    pub fn object(&self, mut object: Value, is_known: bool) -> Value {
        if !is_known {
            let status = json!({ "conditions": object["status"]["conditions"] });
            object = json!({ "apiVersion": object["apiVersion"], "kind": object["kind"], "metadata": object["metadata"], "status": status });
        }
        let plain = object.clone();
        self.value(&mut object);
        if let Ok(kind) = skep_api::Object::kind_of(&plain) {
            skep_api::schema::unmask_typed(kind, &mut object, &plain);
        }
        // These have only names and numbers, and the scheduler needs them.
        let is_own_class = plain
            .get("provisioner")
            .is_some_and(|name| name == "skep.io/local" || name == "skep.io/replicated");
        if let Some((masked, plain)) = object
            .get_mut("parameters")
            .zip(plain.get("parameters"))
            .filter(|_| is_known && is_own_class)
        {
            masked.clone_from(plain);
        }
        object
    }

    pub(super) fn value(&self, value: &mut Value) {
        match value {
            Value::String(text) => *text = self.text(text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.value(item)),
            Value::Object(fields) => {
                fields.remove("managedFields");
                for (name, field) in fields {
                    match (name.as_str(), &mut *field) {
                        ("env", Value::Array(variables)) => variables
                            .iter_mut()
                            .filter_map(|one| one.get_mut("value"))
                            .for_each(mask),
                        ("annotations", Value::Object(annotations)) => {
                            let is_plain = |key: &str, text: &Value| {
                                text == "true"
                                    || text == "false"
                                    || is_plain_mark(key)
                                    || PLAIN_ANNOTATIONS.iter().any(|prefix| key.starts_with(prefix))
                            };
                            annotations
                                .iter_mut()
                                .filter(|(key, text)| !is_plain(key, text))
                                .for_each(|(_, text)| mask(text));
                        }
                        ("path", Value::String(path)) => path.truncate(path.find('?').unwrap_or(path.len())),
                        // The message may be the end of the container's log.
                        ("terminated", state) => state.get_mut("message").into_iter().for_each(mask),
                        (name, _) if NAMES.contains(&name) => continue,
                        (name, field) if OPAQUE.contains(&name) => mask(field),
                        _ => {}
                    }
                    self.value(field);
                }
            }
            _ => {}
        }
    }

    /// Masks the known secrets, and cuts each URL down to its scheme and host.
    pub fn text(&self, text: &str) -> String {
        let mut masked = String::new();
        let mut rest = text;
        while let Some(first) = rest.chars().next() {
            let candidates = rest
                .as_bytes()
                .first_chunk()
                .and_then(|start| self.0.get(start))
                .into_iter()
                .flatten();
            let secret = candidates
                .filter(|secret| rest.starts_with(*secret))
                .map(String::len)
                .max();
            masked += secret.map_or(&rest[..first.len_utf8()], |_| MASK);
            rest = &rest[secret.unwrap_or(first.len_utf8())..];
        }
        let mut pieces = masked.split("://");
        let start = pieces.next().unwrap_or_default().to_owned();
        pieces.fold(start, |text, piece| {
            let word = piece.split(char::is_whitespace).next().unwrap_or_default();
            let login = word.rfind('@').unwrap_or(0);
            let (url, after) = piece.split_at(
                word[login..]
                    .find(['"', '\'', '<', '>', '`'])
                    .map_or(word.len(), |at| login + at),
            );
            // A password may have a slash, and a query an `@`: where both are possible, nothing stays.
            let (host, path) = url.split_at(url.find(['/', '?', '#']).unwrap_or(url.len()));
            let host = if path.contains('@') {
                ""
            } else {
                host.rsplit('@').next().unwrap_or_default()
            };
            text + "://" + host + if path.len() > 1 { "/[removed]" } else { path } + after
        })
    }
}

/// A text as it is, and as messages and logs escape it: quoted up to three times, in the JSON of Go and Python, and in a form.
fn spellings(text: &str) -> impl Iterator<Item = String> + use<> {
    let quoted = |text: &str| {
        let json = Value::from(text).to_string();
        json[1..json.len() - 1].to_owned()
    };
    let with_codes = |is_coded: fn(char) -> bool| {
        let mut coded = String::new();
        for sign in quoted(text).chars() {
            if is_coded(sign) {
                for unit in sign.encode_utf16(&mut [0; 2]) {
                    write!(coded, "\\u{unit:04x}").expect("a string takes all text");
                }
            } else {
                coded.push(sign);
            }
        }
        coded
    };
    let others = [
        with_codes(|sign| "<>&".contains(sign)),
        with_codes(|sign| !sign.is_ascii()),
        form_urlencoded::byte_serialize(text.as_bytes()).collect(),
    ];
    let levels = iter::successors(Some(text.to_owned()), move |text| Some(quoted(text)));
    levels.take(4).chain(others)
}

/// True for those of skep's annotations that cannot hold a free text.
fn is_plain_mark(key: &str) -> bool {
    let is_plain = |mark: &Mark| {
        matches!(
            mark.value,
            Type::Name | Type::Number | Type::Time | Type::Duration
        )
    };
    key == SELECTED_NODE || Mark::find(Form::Annotation, key).is_some_and(is_plain)
}

fn is_secret(name: &str) -> bool {
    let name = name.to_uppercase();
    SECRET_WORDS.iter().any(|word| name.contains(word))
}

fn mask(value: &mut Value) {
    match value {
        Value::String(text) => MASK.clone_into(text),
        Value::Array(items) => items.iter_mut().for_each(mask),
        Value::Object(fields) => fields.values_mut().for_each(mask),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_masked_object_can_still_be_read() {
        let mut redactor = Redactor::default();
        redactor
            .learn(&json!({ "kind": "Secret", "data": { "a": BASE64_STANDARD.encode("Retain\n2027-01") } }));
        let metadata = json!({"name": "a", "creationTimestamp": "2027-01-05T00:00:00Z"});
        let spec = json!({"persistentVolumeReclaimPolicy": "Retain", "storageClassName": "Retain"});
        let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec, "status": {"data": "Erased"}});
        let mut expected = volume.clone();
        expected["spec"]["storageClassName"] = MASK.into();
        assert_eq!(redactor.object(volume, true), expected);
        let limits = json!({"apiVersion": "v1", "kind": "LimitRange", "spec": {"limits": [{"default": {"cpu": "1"}}]}});
        assert_eq!(redactor.object(limits.clone(), true), limits);
    }

    #[test]
    fn known_secrets_and_the_credentials_of_urls_are_masked_in_any_text() {
        let mut redactor = Redactor::default();
        redactor.learn(&json!({ "kind": "Secret", "data": { "a": BASE64_STANDARD.encode("hunter2\nhunter2-länger\n"), "b": "" } }));
        redactor.learn(&json!({ "spec": { "env": [{ "name": "db_password", "value": "in the pod" }, { "name": "MODE", "value": "verbose" }] } }));
        redactor.learn(&json!({ "kind": "Secret", "data": { "a": BASE64_STANDARD.encode("db://me:of-url@host\n{\"user\": \"harmless\", \"token\": \"of-json\"}") } }));
        let cases = [
            ("of-url, of-json, harmless", "[removed], [removed], harmless"),
            ("db://me:it's@db", "db://db"),
            (
                "ä hunter2-länger, hunter2, in the pod, verbose",
                "ä [removed], [removed], [removed], verbose",
            ),
            ("postgres://me:pw@db:5432 failed", "postgres://db:5432 failed"),
            (
                "get \"https://hooks.example/T0/abc?key=1\": no",
                "get \"https://hooks.example/[removed]\": no",
            ),
            ("amqp://me:p/w@queue/", "amqp:///[removed]"),
        ];
        for (text, expected) in cases {
            assert_eq!(redactor.text(text), expected);
        }
    }

    #[test]
    fn a_secret_is_masked_whatever_its_encoding_and_its_quoting() {
        let utf16 = "\u{feff}token=of-utf-16\r\n"
            .encode_utf16()
            .flat_map(u16::to_le_bytes);
        let mut redactor = Redactor::default();
        for bytes in [
            b"# f\xfcr B\xfcro\npassword=of-latin-1\n".to_vec(),
            utf16.collect(),
            r#"a\b"<ä>"#.into(),
        ] {
            redactor.learn(&json!({ "kind": "Secret", "data": { "a": BASE64_STANDARD.encode(bytes) } }));
        }
        for text in [
            "of-latin-1",
            "of-utf-16",
            r#"a\b"<ä>"#,
            r#"a\\b\"<ä>"#,
            r#"a\\\\b\\\"<ä>"#,
            r#"a\\b\"\u003cä\u003e"#,
            r#"a\\b\"<\u00e4>"#,
            "a%5Cb%22%3C%C3%A4%3E",
        ] {
            assert_eq!(redactor.text(&format!("is {text}.")), "is [removed].", "{text}");
        }
    }
}
