//! [`Twin`]: a generated site. It posts the linked site's report and copy, with a node of its own size and architecture.
//!
//! Whether a release runs there is plain arithmetic, which shares no code with the rehearsal.

use std::{
    collections::BTreeSet,
    fs,
    io::{self, Write},
};

use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use serde_json::{Value, json};
use skep_image_registry::digest_of;

use super::{
    calendar::Release,
    fleet::{Fleet, OFFICE, REAL, URL},
};

pub(super) struct Twin {
    name: String,
    token: String,
    memory_mib: u32,
    architecture: &'static str,
    /// The request of the pod that runs.
    used_mib: u32,
}

impl Twin {
    pub(super) fn enroll(fleet: &Fleet, number: u32) -> Self {
        let name = format!("twin-{number}");
        Self {
            token: fleet
                .site
                .query(OFFICE, &format!("skep fleet enroll shop {name}"))
                .stdout
                .trim()
                .to_owned(),
            name,
            memory_mib: 64 * number,
            architecture: if number.is_multiple_of(5) {
                "arm64"
            } else {
                "amd64"
            },
            used_mib: 0,
        }
    }

    /// Reports the outcome of the last release, which has ended at the linked site. Its copy follows only if both run that release.
    pub(super) fn take(&mut self, fleet: &Fleet, release: Release) {
        let record =
            fs::read(fleet.site.shared(&format!("shop/sites/{}.json", REAL[0]))).expect("it has reported");
        let mut report = serde_json::from_slice::<Value>(&record).expect("JSON")["report"].take();
        let runs = match release {
            Release::Image(architecture) if architecture != self.architecture => false,
            Release::OtherKey => false,
            // The new pod starts beside the old one.
            _ => !release.has_bug() && self.used_mib + release.memory_mib() <= self.memory_mib,
        };
        let is_alike = runs && report["rejection"] == "";
        if runs {
            self.used_mib = release.memory_mib();
        }
        report["rejection"] = if runs { "" } else { "it does not run here" }.into();
        report["site"] = self.name.as_str().into();
        report["key"] = "".into();
        report["intervalSeconds"] = 86_400.into();
        report["details"]["findings"] = json!([]);
        self.post(fleet, "report", report.to_string().as_bytes());
        if is_alike {
            self.post(fleet, "copy", &self.copy(fleet));
        }
    }

    fn copy(&self, fleet: &Fleet) -> Vec<u8> {
        let packed =
            fs::read(fleet.site.shared(&format!("shop/copies/{}.gz", REAL[0]))).expect("it has a copy");
        let text = io::read_to_string(GzDecoder::new(&packed[..])).expect("gzip");
        let (head, lines) = text.split_once('\n').expect("a head");
        let lines = Vec::from_iter(lines.lines().map(|line| self.own(line)));
        let hash = |text: &str, length| digest_of(text.as_bytes()).hex()[..length].to_owned();
        let hashes = BTreeSet::from_iter(lines.iter().map(|line| hash(line, 24)));
        let mut head: Value = serde_json::from_str(head).expect("JSON");
        head["site"] = self.name.as_str().into();
        head["digest"] = hash(&String::from_iter(hashes), 32).into();
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        writeln!(encoder, "{head}\n{}", lines.join("\n")).expect("it is in memory");
        encoder.finish().expect("it is in memory")
    }

    fn own(&self, line: &str) -> String {
        if !line.contains("\"nodeInfo\"") {
            return line.to_owned();
        }
        let mut entry: Value = serde_json::from_str(line).expect("JSON");
        let status = &mut entry["object"]["status"];
        status["allocatable"]["memory"] = format!("{}Mi", self.memory_mib).into();
        status["nodeInfo"]["architecture"] = self.architecture.into();
        entry.to_string()
    }

    fn post(&self, fleet: &Fleet, route: &str, body: &[u8]) {
        fs::write(fleet.site.shared("body"), body).expect("a writable directory");
        let Self { name, token, .. } = self;
        let posted = fleet.site.outside(&format!(
            "curl -sS --fail-with-body --cacert ca.crt -u {name}:{token} --data-binary @body {URL}/{route}"
        ));
        assert_eq!(posted.code, 0, "{posted:?}");
    }
}
