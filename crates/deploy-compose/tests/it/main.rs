//! Compose files from text to objects and diagnostics.
#![expect(clippy::unwrap_used, reason = "tests say what they expect by unwrapping it")]

mod bad_input;
mod converting;
mod data;
mod loading;
mod networks;

use std::collections::BTreeMap;

use serde_json::Value;
use skep_deploy_compose::{Input, Options, Report, Site, Source, Stack};

/// Files and variables of the stack `shop`.
#[derive(Default)]
struct Fixture {
    input: Input,
    files: BTreeMap<String, Vec<u8>>,
    site: Site,
}

fn compose(text: impl AsRef<[u8]>) -> Fixture {
    Fixture::default().source("compose.yaml", text)
}

/// The service `web` with an image and these keys.
fn web(keys: &str) -> Fixture {
    compose(format!(
        "services: {{web: {{image: web,\n  {keys}}}}}\nvolumes: {{data: }}"
    ))
}

impl Fixture {
    fn source(mut self, name: &str, text: impl AsRef<[u8]>) -> Self {
        self.input.sources.push(Source {
            name: name.to_owned(),
            content: text.as_ref().to_vec(),
        });
        self.file(name, text)
    }

    fn file(mut self, name: &str, text: impl AsRef<[u8]>) -> Self {
        self.files.insert(format!("./{name}"), text.as_ref().to_vec());
        self
    }

    fn variable(mut self, name: &str, value: &str) -> Self {
        self.input.variables.insert(name.to_owned(), value.to_owned());
        self
    }

    fn document(&self) -> Value {
        let mut report = Report::default();
        let project = skep_deploy_compose::load(&self.input, &self.files, &mut report);
        project.unwrap_or_else(|| panic!("{report}")).document()
    }

    fn convert(&self, report: &mut Report) -> Option<Stack> {
        let options = Options {
            name: "shop".to_owned(),
            site: self.site.clone(),
            ..Options::default()
        };
        let project = skep_deploy_compose::load(&self.input, &self.files, report)?;
        skep_deploy_compose::convert(&project, &options, &self.files, report)
    }

    fn objects(&self) -> Vec<Value> {
        let mut report = Report::default();
        self.convert(&mut report)
            .unwrap_or_else(|| panic!("{report}"))
            .objects
    }

    fn object(&self, kind: &str, name: &str) -> Value {
        self.objects()
            .into_iter()
            .find(|object| object["kind"] == kind && object["metadata"]["name"] == name)
            .unwrap()
    }

    fn workload(&self) -> Value {
        self.objects().pop().unwrap()
    }

    fn container(&self) -> Value {
        self.workload()["spec"]["template"]["spec"]["containers"][0].take()
    }

    fn report(&self) -> String {
        let mut report = Report::default();
        assert_eq!(self.convert(&mut report).is_none(), report.failed());
        report.to_string()
    }
}
