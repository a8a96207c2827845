//! Authentication and authorization, through gRPC (`skep`) and REST (`kubectl`). Servers, users and the identity provider are the test's own.

mod audit;
mod clock;
mod login;
mod oidc;
mod privileges;
mod secrets;
mod table;
mod threats;
mod users;

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use skep_tests::{ControlPlane, Loopback, Outcome, kubernetes::Tool, words};

const SOON: Duration = Duration::from_secs(60);

/// A server without nodes, with the namespace `shop`.
struct Site(ControlPlane);

impl Site {
    fn start(flags: &[&str]) -> Self {
        let mut plane = ControlPlane::new();
        plane.add_server(&Loopback, flags);
        plane.ok(&words("create namespace shop"));
        Self(plane)
    }

    /// Runs `skep` as the administrator.
    fn ok(&self, line: &str) -> String {
        self.0.ok(&words(line))
    }

    /// The kubeconfig that `skep user add` writes.
    fn user(&self, name: &str, flags: &str) -> PathBuf {
        let path = self.0.path(name);
        self.ok(&format!(
            "user add {name} {flags} -n shop --file {}",
            path.display()
        ));
        path
    }

    fn with_token(&self, name: &str, token: &str) -> PathBuf {
        self.kubeconfig(name, json!({ "token": token.trim() }))
    }

    fn with_certificate(&self, name: &str, certificate: &str, key: &str) -> PathBuf {
        self.kubeconfig(name, json!({ "client-certificate-data": STANDARD.encode(certificate), "client-key-data": STANDARD.encode(key) }))
    }

    fn kubeconfig(&self, name: &str, user: Value) -> PathBuf {
        let mut config = skep_api::yaml::documents(&fs::read_to_string(self.0.config()).unwrap())
            .unwrap()
            .remove(0);
        config["users"][0]["user"] = user;
        config["contexts"][0]["context"]["namespace"] = "shop".into();
        fs::write(self.0.path(name), config.to_string()).unwrap();
        self.0.path(name)
    }

    fn skep(&self, config: &Path, line: &str) -> Outcome {
        self.0
            .skep(&words(&format!("--config {} {line}", config.display())))
    }

    /// The authorization decision on a command line, which `skep` and `kubectl` must agree on.
    #[track_caller]
    fn decision(&self, config: &Path, line: &str) -> &'static str {
        let grpc = self.skep(config, line);
        let rest = Tool::new("kubectl", config).run(&words(line));
        assert_eq!(
            decision(&grpc),
            decision(&rest),
            "{}: {line}: {grpc:?} {rest:?}",
            config.display()
        );
        decision(&grpc)
    }
}

#[track_caller]
fn decision(outcome: &Outcome) -> &'static str {
    match &outcome.stderr {
        _ if outcome.code == 0 => "yes",
        text if text.contains("forbidden") => "no",
        text if text.contains("Unauthorized") || text.contains("logged in") => "401",
        text if text.contains("NotFound") => "404",
        // Authorized: logs and exec then find that the pod has no node.
        text if text.contains("node") || text.contains("host") => "yes",
        _ => panic!("{outcome:?}"),
    }
}
