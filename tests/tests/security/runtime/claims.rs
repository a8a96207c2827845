//! What a pod's annotations and its image's labels claim, against what the engine runs.

use serde_json::{Value, json};
use skep_api::marks;
use skep_tests::{Cluster, Engine, Outcome, SLEEPER, assert_contains, words};

use super::{assert_prints, run, shows, start};

/// Images that differ from [`SLEEPER`] in their config.
struct Images {
    engine: Engine,
    names: Vec<String>,
}

impl Images {
    fn new() -> Self {
        Self {
            engine: Engine::shared(),
            names: Vec::new(),
        }
    }

    /// Returns the image's id.
    fn make(&mut self, name: &str, changes: &[&str]) -> String {
        let container = self.engine.docker_lines(&["create", SLEEPER]).remove(0);
        let changes = changes.iter().flat_map(|change| ["--change", change]);
        let commit = ["commit"]
            .into_iter()
            .chain(changes)
            .chain([container.as_str(), name]);
        let id = self.engine.docker_lines(&Vec::from_iter(commit)).remove(0);
        self.engine.docker_lines(&["rm", &container]);
        self.names.push(name.to_owned());
        id
    }
}

impl Drop for Images {
    fn drop(&mut self) {
        for name in &self.names {
            self.engine.docker(&["rmi", "--force", name]);
        }
    }
}

/// The namespace `default` enforces `baseline`, and the config `ann` edits it.
fn confined() -> Cluster {
    let cluster = start();
    let add = |name: &str| {
        let line = format!(
            "user add {name} --role edit --file {}",
            cluster.path(name).display()
        );
        cluster.skep(&words(&line)).stderr
    };
    assert_contains(&add("early"), "namespace default enforces no pod security");
    run(
        &cluster,
        "label namespace default pod-security.kubernetes.io/enforce=baseline",
    );
    assert_eq!(add("ann"), "");
    cluster
}

fn pod(name: &str, image: &str, annotation: Option<(&str, Value)>) -> Value {
    let container = json!({"name": "main", "image": image, "imagePullPolicy": "Never"});
    let mut pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name},
        "spec": {"terminationGracePeriodSeconds": 0, "containers": [container]}});
    if let Some((key, of_container)) = annotation {
        pod["metadata"]["annotations"][key] = json!({"main": of_container}).to_string().into();
    }
    pod
}

fn apply_as_ann(cluster: &Cluster, object: &Value) -> Outcome {
    let config = cluster.path("ann");
    cluster.skep_with_input(
        &["--config", config.to_str().unwrap(), "apply", "-f", "-"],
        &object.to_string(),
    )
}

/// The engine's view of the pod's container, once it runs.
fn container(cluster: &Cluster, pod: &str) -> Value {
    run(
        cluster,
        &format!("wait --for=condition=Ready pod/{pod} --timeout=120s"),
    );
    let id = cluster.object(&format!("pod/{pod}"))["status"]["containerStatuses"][0]["containerID"].take();
    let id = id.as_str().unwrap().trim_start_matches("docker://");
    let text = Engine::shared().docker_lines(&["inspect", "--format={{json .}}", id]);
    serde_json::from_str(&text[0]).unwrap()
}

#[test]
fn labels_for_a_program_of_the_node_need_a_grant_and_an_image_brings_none() {
    let mut images = Images::new();
    let cluster = confined();
    let rule = "traefik.http.routers.x.rule";
    let labelled = |name, key: &str| {
        pod(
            name,
            SLEEPER,
            Some((marks::CONTAINER_OPTIONS, json!({"labels": {key: "Host(`a`)"}}))),
        )
    };
    let remedy = "`traefik` in the annotation skep.io/allow-labels of namespace default";
    assert_prints(&apply_as_ann(&cluster, &labelled("router", rule)), 1, remedy);
    assert_prints(
        &apply_as_ann(&cluster, &labelled("plain", "com.example.team")),
        0,
        "",
    );
    let update = labelled("plain", rule);
    assert_prints(&apply_as_ann(&cluster, &update), 1, remedy);
    cluster.apply(&labelled("router", rule).to_string());
    shows(&cluster, "status", remedy);

    let image = format!("skep-test/labelled:{}", cluster.node());
    let devices = format!(
        r#"LABEL {}='{{"main":{{"example.com/scale":["one"]}}}}'"#,
        marks::ENGINE_DEVICES
    );
    images.make(&image, &[&devices, &format!("LABEL {rule}=Host maintainer=ann")]);
    assert_prints(&apply_as_ann(&cluster, &pod("image", &image, None)), 0, "");
    let labels = container(&cluster, "image")["Config"]["Labels"].take();
    let found = [marks::ENGINE_DEVICES, rule, "traefik.enable", "maintainer"].map(|key| labels[key].as_str());
    assert_eq!(found, ["", "", "false", "ann"].map(Some));
    shows(
        &cluster,
        "describe pod image",
        "The image's labels for traefik have no effect",
    );

    run(
        &cluster,
        "annotate namespace default skep.io/allow-labels=traefik",
    );
    assert_prints(&apply_as_ann(&cluster, &labelled("granted", rule)), 0, "");
    assert_eq!(
        container(&cluster, "granted")["Config"]["Labels"][rule],
        "Host(`a`)"
    );
}

#[test]
fn a_pin_gives_a_container_no_other_image_than_the_one_that_was_checked() {
    let mut images = Images::new();
    let cluster = confined();
    let repository = format!("skep-test/pinned-{}", cluster.node());
    let [stated, latest] = ["1", "latest"].map(|tag| format!("{repository}:{tag}"));
    let own = images.make(&stated, &["USER 0"]);
    let newest = images.make(&latest, &["USER 1000"]);
    let foreign = images.make(&format!("{repository}-other:1"), &["USER 1001"]);
    let pinned = |name, image: &str, id: &str| {
        pod(
            name,
            image,
            Some((marks::IMAGE_PINS, json!({"image": image, "id": id}))),
        )
    };

    assert_prints(&apply_as_ann(&cluster, &pinned("moved", &stated, &newest)), 0, "");
    assert_eq!(container(&cluster, "moved")["Image"], newest);
    assert_prints(
        &apply_as_ann(&cluster, &pinned("foreign", &stated, &foreign)),
        0,
        "",
    );
    assert_eq!(container(&cluster, "foreign")["Image"], own);

    // The name is an id, which has one meaning, as a digest has.
    let mut root = pinned("root", &own, &foreign);
    root["spec"]["securityContext"] = json!({"runAsNonRoot": true});
    assert_prints(&apply_as_ann(&cluster, &root), 0, "");
    shows(&cluster, "describe pod root", "image will run as root");

    cluster.apply(
        "{apiVersion: skep.io/v1, kind: ImagePolicy, metadata: {name: tags}, spec: {denyLatest: true}}",
    );
    // The policy reaches the node no later than a pod that is created after it.
    assert_prints(
        &apply_as_ann(&cluster, &pinned("latest", &stated, &newest)),
        0,
        "",
    );
    shows(
        &cluster,
        "describe pod latest",
        &format!("{stated} is pinned to {latest}"),
    );
}
