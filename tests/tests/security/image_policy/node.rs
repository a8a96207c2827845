//! The agent's own check, before each start of a container.

use serde_json::json;
use skep_tests::{
    Engine, Loopback, as_soon_as, assert_contains, assert_fails, eventually, registry::Registry, words,
};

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

#[test]
fn an_expired_signature_keeps_new_pods_out_and_lets_a_container_restart() {
    let node = Node::start();
    let image = node.publisher.push("1", "expiring");
    let container = node.enforce(&node.publisher.sign_with_notation(&image, "20s"), &image.name);
    eventually("the signature has expired", SOON, || {
        node.site
            .try_image(&image.name)
            .stderr
            .contains("expired at")
            .then_some(())
    });
    node.site.ok("scale deployment admitted --replicas 2");
    node.site.until("describe replicasets", "expired at");
    node.kill(&container);
    node.until_pod("admitted", "Running 1");
}

#[test]
fn reports_of_clair_and_snyk_gate_admission_and_answer_for_running_images() {
    let node = Node::start();
    let site = &node.site;
    let [web, cache] = ["web", "cache"].map(|name| node.publisher.push(name, name));
    node.deploy("cache", &cache.name);
    node.deploy("web", &web.pinned());
    let issue = json!({"id": "SNYK-1", "identifiers": {"CVE": ["CVE-2026-1"]}, "severity": "critical", "packageName": "zlib", "version": "1.3"});
    let snyk = |path: &str| json!({"ok": false, "docker": {}, "path": path, "vulnerabilities": [issue]});
    assert_fails(
        &site.with_file("image report", &snyk(&web.name)),
        "scan NAME@DIGEST",
    );
    passes(site.with_file("image report", &snyk(&web.pinned())));

    site.ok("create rolebinding viewer --clusterrole view --user viewer");
    let found = site.ok("image find cve-2026-1 --as viewer");
    for part in [
        "CVE-2026-1 (Critical, zlib, no fix)",
        "it has no scan report",
        "1 with it, 0 without, 1 unknown",
    ] {
        assert_contains(&found, part);
    }
    assert_fails(&site.skep("image find zlib -A --as viewer"), "forbidden");
    assert_contains(&site.ok("image find zlib -n kube-system --check"), "0 with it");
    assert_eq!(site.skep("image find zlib -A --check").code, 1);

    let packages = json!({"1": {"name": "musl", "version": "1.2"}});
    let clair = json!({"manifest_hash": cache.digest, "packages": packages, "vulnerabilities": {}, "package_vulnerabilities": {}});
    passes(site.with_file(&format!("image report --image {}", cache.name), &clair));
    assert_contains(&site.ok("image find zlib@1"), "1 with it, 1 without, 0 unknown");
    passes(site.policy(&json!({"scan": {"maxAge": "1h"}})));
    passes(site.try_image(&cache.name));
    assert_fails(&site.try_image(&web.name), "CVE-2026-1");
    passes(site.policy(&json!({"scan": {"ignore": ["CVE-2026-1"]}})));
    passes(site.try_image(&web.name));
}
