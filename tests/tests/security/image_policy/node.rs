//! The agent's own check, before each start of a container.

use serde_json::json;
use skep_tests::{Engine, Loopback, as_soon_as, eventually, registry::Registry, words};

use super::{
    SOON, Site, deployment, passes,
    publisher::{Form, Publisher},
};

/// A site with one node on the machine's engine.
struct Node {
    site: Site,
    publisher: Publisher,
    /// Dropped last, when the containers are gone.
    images: PulledImages,
}

/// Removes the images of a registry from the engine.
struct PulledImages {
    engine: Engine,
    registry: String,
}

impl Node {
    fn start() -> Self {
        let mut site = Site::start();
        let publisher = Publisher::new(Registry::start());
        let engine = Engine::shared();
        site.0.add_agent(&Loopback, &engine.host(), &[]);
        let registry = format!("{}/", publisher.address());
        Self {
            site,
            publisher,
            images: PulledImages { engine, registry },
        }
    }

    /// The ID of the deployment's container, once it runs.
    fn deploy(&self, name: &str, image: &str) -> String {
        passes(self.site.apply(&deployment(name, image)));
        self.site
            .ok(&format!("rollout status deployment/{name} --timeout 120s"));
        self.site
            .0
            .containers_of(&format!("app={name}"))
            .remove(0)
            .replace("docker://", "")
    }

    fn kill(&self, container: &str) {
        self.images.engine.docker_lines(&["kill", container]);
    }

    /// Waits for a line of the agent's own table of pods.
    fn until_pod(&self, name: &str, status: &str) {
        let line = format!(
            "agent pods --data-dir {}",
            self.site.0.agents[0].data_dir().display()
        );
        as_soon_as(&format!("{name} is {status}"), SOON, || {
            let table = self.site.skep(&line).stdout;
            table
                .lines()
                .any(|row| row.contains(name) && words(row).join(" ").contains(status))
                .then_some(())
        });
    }

    /// Assignments arrive in order: a node that runs a later pod has the policy.
    fn enforce(&self, spec: &serde_json::Value, allowed: &str) -> String {
        passes(self.site.policy(spec));
        self.deploy("admitted", allowed)
    }
}

impl Drop for PulledImages {
    fn drop(&mut self) {
        for line in self
            .engine
            .docker_lines(&["images", "--format", "{{.ID}} {{.Repository}}"])
        {
            if line.contains(&self.registry) {
                self.engine.docker(&["rmi", "--force", words(&line)[0]]);
            }
        }
    }
}

#[test]
fn a_node_without_server_and_registry_restarts_only_signed_images() {
    let mut node = Node::start();
    let signed = node.publisher.push("1", "good");
    let unsigned = node.publisher.push("2", "bad");
    node.publisher.sign(&signed, "release", Form::Tag);
    let older = node.deploy("older", &signed.name);
    let refused = node.deploy("refused", &unsigned.name);
    let admitted = node.enforce(&node.publisher.signed_by("release"), &signed.name);

    // The pod carries no signature, so the node looks it up. The engine's own tag does not count.
    node.images
        .engine
        .docker_lines(&["tag", &unsigned.name, &signed.name]);
    node.kill(&older);
    node.until_pod("older", "Running 1");
    node.site.until("logs deployment/older", "good");

    node.publisher.registry = None;
    node.site.0.agents[0].stop();
    node.site.0.servers[0].kill();
    node.kill(&admitted);
    node.kill(&refused);
    node.site.0.start_agent(0, &Loopback);
    node.until_pod("admitted", "Running 1");
    node.until_pod("refused", "ErrImagePolicy");
}

#[test]
fn a_new_finding_prevents_restarts_of_a_pushed_image_until_it_is_ignored() {
    let mut node = Node::start();
    let image = node.publisher.push("1", "good");
    node.publisher.sign(&image, "release", Form::Bundle);
    node.site.ok(&format!("image push {}", image.name));
    node.publisher.registry = None;
    passes(node.site.with_file("image report", &image.scan("LOW", 1)));
    let mut spec = node.publisher.signed_by("release");
    spec["scan"] = json!({"maxSeverity": "Medium"});
    node.enforce(&spec, &image.name);

    passes(node.site.with_file("image report", &image.scan("HIGH", 0)));
    // A first restart may overtake the report.
    eventually("a restart is refused", SOON, || {
        for container in node.site.0.containers_of("app=admitted") {
            node.images
                .engine
                .docker(&["kill", container.trim_start_matches("docker://")]);
        }
        node.site
            .ok("describe pods")
            .contains("has vulnerabilities above Medium: TEST-1")
            .then_some(())
    });
    assert!(
        node.site
            .ok("describe imagepolicy release")
            .contains("default/admitted-")
    );
    spec["scan"]["ignore"] = json!(["TEST-1"]);
    passes(node.site.policy(&spec));
    node.until_pod("admitted", "1/1 Running");
}
