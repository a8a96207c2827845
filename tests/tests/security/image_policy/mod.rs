//! Image policies on real servers and agents, with Debian's registry and signatures by cosign.

mod admission;
mod node;
mod publisher;
mod scans;
mod signatures;

use std::{fs, time::Duration};

use serde_json::{Value, json};
use skep_tests::{ControlPlane, Outcome, eventually, words};

const SOON: Duration = Duration::from_secs(120);

/// A server, at first without nodes.
struct Site(ControlPlane);

impl Site {
    fn start() -> Self {
        Self(ControlPlane::on_loopback(1))
    }

    fn skep(&self, line: &str) -> Outcome {
        self.0.skep(&words(line))
    }

    #[track_caller]
    fn ok(&self, line: &str) -> String {
        self.0.ok(&words(line))
    }

    /// Runs a command that ends with the path of a file with this document.
    fn with_file(&self, line: &str, document: &Value) -> Outcome {
        let path = self.0.path("document.json");
        fs::write(&path, document.to_string()).unwrap();
        self.skep(&format!("{line} {}", path.display()))
    }

    fn apply(&self, document: &Value) -> Outcome {
        self.with_file("apply -f", document)
    }

    /// Creates or changes the policy `release`.
    fn policy(&self, spec: &Value) -> Outcome {
        self.apply(&json!({"apiVersion": "skep.io/v1", "kind": "ImagePolicy", "metadata": {"name": "release"}, "spec": spec}))
    }

    fn try_image(&self, image: impl std::fmt::Display) -> Outcome {
        self.skep(&format!("run trial --dry-run=server --image {image}"))
    }

    /// Waits until the command prints the text.
    #[track_caller]
    fn until(&self, line: &str, text: &str) {
        eventually(&format!("`{line}` prints `{text}`"), SOON, || {
            self.skep(line).stdout.contains(text).then_some(())
        });
    }
}

fn deployment(name: &str, image: &str) -> Value {
    let spec = json!({"terminationGracePeriodSeconds": 0, "containers": [{"name": "main", "image": image}]});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": {
        "selector": {"matchLabels": {"app": name}}, "template": {"metadata": {"labels": {"app": name}}, "spec": spec},
    }})
}

/// Returns both outputs.
#[track_caller]
fn passes(outcome: Outcome) -> String {
    assert_eq!(outcome.code, 0, "{outcome:?}");
    outcome.stdout + &outcome.stderr
}
