//! A cluster, and a store in which tests make their images.

use std::{process::Command, time::Duration};

use skep_image_registry::Store;
use skep_tests::{Cluster, as_soon_as, eventually, manifest};

const TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) struct Fixture {
    pub(crate) cluster: Cluster,
    pub(crate) store: Store,
}

impl Fixture {
    pub(crate) fn new(cluster: Cluster) -> Self {
        Self {
            store: Store::new(cluster.path("made")),
            cluster,
        }
    }

    /// Runs `skep` with the words of the line.
    pub(crate) fn ok(&self, line: &str) -> String {
        succeed(&mut self.skep(line))
    }

    pub(crate) fn refused(&self, line: &str, reason: &str) {
        fail(&mut self.skep(line), reason);
    }

    pub(crate) fn skep(&self, line: &str) -> Command {
        self.prepare(self.cluster.command(&[]), line)
    }

    /// A program in the node's network namespace.
    pub(crate) fn tool(&self, program: &str, line: &str) -> Command {
        self.prepare(self.cluster.engine.command(program), line)
    }

    /// Starts a pod that always pulls; `spec` adds lines to its spec.
    pub(crate) fn start(&self, pod: &str, image: &str, spec: &str) {
        let container = format!("{{name: main, image: '{image}', imagePullPolicy: Always}}");
        self.cluster.apply(&manifest::pod(pod, &container, spec));
    }

    pub(crate) fn prints(&self, pod: &str, payload: &str) {
        let log = eventually(&format!("{pod} prints"), TIMEOUT, || {
            assert_eq!(self.pull_error(pod), None, "{pod}");
            Some(self.cluster.skep(&["logs", pod]).stdout).filter(|log| !log.is_empty())
        });
        assert_eq!(log.trim(), payload, "{pod}");
    }

    pub(crate) fn cannot_pull(&self, pod: &str, reason: &str) {
        let error = as_soon_as(&format!("the pull of {pod} fails"), TIMEOUT, || {
            self.pull_error(pod)
        });
        assert!(error.contains(reason), "{error}");
    }

    fn pull_error(&self, pod: &str) -> Option<String> {
        let pod = self.cluster.object(&format!("pod/{pod}"));
        let waiting = &pod["status"]["containerStatuses"][0]["state"]["waiting"];
        waiting["reason"]
            .as_str()?
            .contains("ImagePull")
            .then(|| waiting["message"].to_string())
    }

    fn prepare(&self, mut command: Command, line: &str) -> Command {
        command
            .args(line.split_whitespace())
            .current_dir(self.cluster.path(""))
            .env("DOCKER_HOST", self.cluster.engine.host())
            .env("DOCKER_CONFIG", self.cluster.path("docker"));
        command
    }
}

pub(crate) fn succeed(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(
        output.status.success(),
        "{command:?}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

pub(crate) fn fail(command: &mut Command, reason: &str) {
    let output = command.output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        !output.status.success() && stderr.contains(reason),
        "{command:?}: {stderr}"
    );
}
