//! Where the data of services is, and what keeps them with it.

use serde_json::{Value, json};
use skep_api::{
    stack::{DOCKER_VOLUME, MOUNT_PATH, anonymous_claim},
    well_known::SELECTED_NODE,
};
use skep_deploy_compose::{Directory, ExistingClaim, ExistingService, Report, Stack};

use crate::{Fixture, compose, web};

impl Fixture {
    /// The client runs on node `a`, in `/srv/shop`.
    pub(crate) fn on_node(mut self) -> Self {
        self.input.directory = "/srv/shop".to_owned();
        self.site.node = Some("a".to_owned());
        self.site.directory = Directory::On {
            node: "a".to_owned(),
            path: "/srv/shop".to_owned(),
        };
        self
    }

    fn elsewhere(mut self) -> Self {
        self.site.directory = Directory::Elsewhere;
        self
    }

    fn with_claim(mut self, name: &str, node: &str) -> Self {
        let claim = ExistingClaim {
            node: Some(node.to_owned()),
            ..ExistingClaim::default()
        };
        self.site.claims.insert(name.to_owned(), claim);
        self
    }

    pub(crate) fn ran(mut self, service: &str, node: &str, volumes: &[(&str, &str)]) -> Self {
        let known = ExistingService {
            node: Some(node.to_owned()),
            volumes: volumes
                .iter()
                .map(|(path, name)| ((*path).to_owned(), (*name).to_owned()))
                .collect(),
            always_restarts: false,
        };
        self.site.services.insert(service.to_owned(), known);
        self
    }

    fn stack(&self) -> Stack {
        self.convert(&mut Report::default())
            .unwrap_or_else(|| panic!("{}", self.report()))
    }

    /// The sources of a service's volumes: paths, claims, and `copy` for a Secret.
    pub(crate) fn sources(&self, service: &str) -> Vec<String> {
        let objects = self.objects();
        let mut workloads = objects
            .iter()
            .filter(|object| object["spec"]["template"].is_object());
        let workload = workloads
            .find(|object| object["metadata"]["name"] == service)
            .unwrap();
        let source = |volume: &Value| {
            let named = volume["hostPath"]["path"]
                .as_str()
                .or(volume["persistentVolumeClaim"]["claimName"].as_str());
            named.unwrap_or("copy").to_owned()
        };
        let volumes = workload["spec"]["template"]["spec"]["volumes"].as_array();
        let mut sources: Vec<String> = volumes.into_iter().flatten().map(source).collect();
        sources.sort();
        sources
    }

    fn claim_annotation(&self, claim: &str, key: &str) -> Value {
        self.object("PersistentVolumeClaim", claim)["metadata"]["annotations"][key].take()
    }
}

#[test]
fn a_relative_path_keeps_its_service_on_the_node_that_has_it() {
    let relative = web("volumes: ['./data:/d']").on_node();
    assert_eq!(relative.sources("web"), ["/srv/shop/data", "web-home"]);
    assert_eq!(relative.claim_annotation("web-home", SELECTED_NODE), "a");
    assert_eq!(relative.report(), "");
}

#[test]
fn an_absolute_path_keeps_its_service_on_the_node_that_has_it() {
    let absolute = || web("volumes: ['/srv/db:/d']");
    assert_eq!(
        absolute().on_node().claim_annotation("web-home", SELECTED_NODE),
        "a"
    );
    assert_eq!(
        absolute()
            .on_node()
            .ran("web", "b", &[])
            .claim_annotation("web-home", SELECTED_NODE),
        "b"
    );
    assert!(
        absolute()
            .elsewhere()
            .claim_annotation("web-home", SELECTED_NODE)
            .is_null()
    );
}

#[test]
fn paths_that_every_node_has_keep_nothing() {
    for keys in [
        "volumes: ['/var/run/docker.sock:/s']",
        "volumes: ['/etc/ssl:/s:ro']",
        "volumes: ['/srv/db:/d'], deploy: {mode: global}",
        "volumes: ['/mnt/nfs/db:/d'], labels: {skep.io/shared-paths: '/opt, /mnt/nfs/'}",
    ] {
        assert_eq!(web(keys).on_node().sources("web").len(), 1, "{keys}");
    }
}

#[test]
fn only_what_nobody_writes_is_a_copy() {
    let project = compose(
        "services:
          web: {image: a, volumes: ['./conf:/c:ro']}
          reader: {image: a, volumes: ['./data/out:/d:ro']}
          writer: {image: a, volumes: ['./data:/d']}",
    );
    let mut project = project.file("conf/a", "a").file("data/out/b", "b").on_node();
    project.site.copy_to = Some("a".to_owned());
    assert_eq!(project.sources("web"), ["copy"]);
    assert_eq!(project.sources("reader"), ["/srv/shop/data/out", "reader-home"]);
    assert_eq!(project.sources("writer"), ["/srv/shop/data", "reader-home"]);
}

#[test]
fn services_that_are_linked_by_volumes_have_one_home() {
    let project = || {
        compose(
            "services:
              app: {image: a, volumes: ['files:/d']}
              db: {image: a, volumes: ['rows:/d']}
              nightly: {image: a, volumes: ['files:/a:ro', 'rows:/b:ro']}
              other: {image: a, volumes: ['own:/d']}
volumes: {files: , rows: , own: }",
        )
    };
    assert_eq!(project().sources("db"), ["app-home", "rows"]);
    assert_eq!(project().sources("other"), ["own"]);
    assert_eq!(
        project()
            .with_claim("rows", "b")
            .claim_annotation("app-home", SELECTED_NODE),
        "b"
    );
    let split = project()
        .with_claim("rows", "b")
        .with_claim("files", "a")
        .report();
    assert!(
        split.contains(
            "error: services.nightly.volumes: volume files is on node a, and volume rows on node b"
        ),
        "{split}"
    );
}

#[test]
fn replicas_of_a_path_that_are_apart_stay_apart() {
    let project =
        compose("services: {x: {image: a, volumes: ['/srv:/d']}, y: {image: a, volumes: ['/srv:/d']}}");
    let project = project.ran("x", "a", &[]).ran("y", "b", &[]);
    assert_eq!(project.claim_annotation("y-home", SELECTED_NODE), "b");
    assert!(project.report().contains("each stays where it is"));
}

#[test]
fn a_writer_stays_with_its_copy_of_a_global_services_volume() {
    let project = compose(
        "services: {db: {image: a, volumes: ['data:/d']}, ship: {image: a, volumes: ['data:/d:ro'], deploy: {mode: global}}}
volumes: {data: }",
    );
    assert_eq!(project.sources("db"), ["data", "db-home"]);
    assert_eq!(project.sources("ship"), ["data"]);
}

#[test]
fn from_another_machine_files_are_copied_once_and_on_request() {
    let project = || {
        web("volumes: ['./data:/d', './data/x:/x', './new:/n']")
            .file("data/x/a", "a")
            .elsewhere()
    };
    assert!(project().report().contains("pass --copy-files"));

    let mut copying = project();
    copying.site.copy_to = Some("b".to_owned());
    let uploads = copying.stack().uploads;
    assert_eq!(
        Vec::from_iter(uploads.iter().map(|upload| &upload.source)),
        ["./data"]
    );
    assert_eq!(copying.container()["volumeMounts"][2]["subPath"], "content/x");

    let later = project().with_claim(&uploads[0].claim, "b");
    assert!(later.stack().uploads.is_empty());
    assert_eq!(later.workload(), copying.workload());
}

#[test]
fn volumes_of_compose_are_taken_over_and_never_erased() {
    let mut project =
        web("volumes: ['data:/d', /cache]")
            .on_node()
            .ran("web", "a", &[("/cache", "3f"), ("/state", "9e")]);
    project.input.name = Some("shop".to_owned());
    project.site.volumes.insert("shop_data".to_owned());
    let adopted = project.stack().adopted;
    assert_eq!(
        Vec::from_iter(adopted.iter().map(|one| &one.volume)),
        ["shop_data", "3f", "9e"]
    );
    for one in adopted {
        assert_eq!(
            project.object("StorageClass", &format!("shop.{}", one.claim))["reclaimPolicy"],
            "Retain"
        );
        assert_eq!(project.claim_annotation(&one.claim, SELECTED_NODE), "a");
    }
    assert_eq!(
        project.claim_annotation(&anonymous_claim("web", "/state"), MOUNT_PATH),
        "/state"
    );
}

#[test]
fn a_name_is_that_of_the_engines_volume_unless_the_claim_has_data_already() {
    let project =
        || compose("services: {web: {image: a, volumes: ['data:/d']}}\nvolumes: {data: {name: pgdata}}");
    assert_eq!(project().claim_annotation("pgdata", DOCKER_VOLUME), "pgdata");
    let released = project().with_claim("pgdata", "a");
    assert_eq!(
        released.object("StorageClass", "shop.pgdata")["parameters"],
        json!({"limit": "none"})
    );
}

#[test]
fn volumes_from_shares_named_and_anonymous_volumes() {
    let project = compose(
        "services: {db: {image: a, volumes: ['data:/d', /cache]}, copy: {image: a, volumes_from: ['db:ro']}}\nvolumes: {data: }",
    );
    assert_eq!(project.sources("copy"), project.sources("db"));
    let copy = project.object("Deployment", "copy");
    assert_eq!(
        copy["spec"]["template"]["spec"]["containers"][0]["volumeMounts"][0]["readOnly"],
        true
    );
}

#[test]
fn a_restricted_user_needs_no_class() {
    let mut project = web("volumes: ['data:/d']");
    project.site.is_restricted = true;
    assert!(
        project
            .objects()
            .iter()
            .all(|object| object["kind"] != "StorageClass")
    );
    assert!(project.report().contains("of the default class"));
}

#[test]
fn a_file_that_one_service_writes_is_no_copy_for_its_readers() {
    let file =
        "services: {a: {image: a, volumes: ['./state:/s']}, b: {image: b, volumes: ['./state:/s:ro']}}";
    let project = compose(file).file("./state", "text").on_node();
    assert_eq!(project.sources("b"), ["/srv/shop/state", "a-home"]);
}

#[test]
fn a_port_at_one_address_keeps_its_service_on_the_machine() {
    let project = || web("ports: ['127.0.0.1:8080:80']");
    assert_eq!(project().on_node().sources("web"), ["web-home"]);
    assert_eq!(
        project().elsewhere().with_claim("web-home", "a").sources("web"),
        ["web-home"]
    );
    assert!(project().elsewhere().sources("web").is_empty());
}

#[test]
fn a_volume_that_gets_its_name_of_compose_keeps_its_claim() {
    let named = |name: &str| {
        compose(format!(
            "{{services: {{web: {{image: a, volumes: ['data:/d']}}}}, volumes: {{data: {{name: {name}}}}}}}"
        ))
        .with_claim("data", "a")
    };
    assert_eq!(named("old_data").sources("web"), ["data"]);
    assert_eq!(
        named("old_data").with_claim("old-data", "a").sources("web"),
        ["old-data"]
    );
    assert!(
        named("rows")
            .report()
            .contains("its data so far stays in claim data")
    );
}

#[test]
fn an_images_volume_stays_with_a_service_that_gets_more_replicas() {
    let holding = |keys: &str| {
        let mut project = web(keys);
        let claim = ExistingClaim {
            image_volume_of: Some("web".to_owned()),
            ..ExistingClaim::default()
        };
        project.site.claims.insert("web-state".to_owned(), claim);
        project
    };
    let lasts = |project: Fixture| {
        json!(project.objects())
            .to_string()
            .contains(r#"imageVolumes\":\"stack"#)
    };
    assert!(lasts(holding("scale: 2")) && !lasts(web("scale: 2")));
    assert!(
        holding("deploy: {mode: global}")
            .report()
            .contains("the data stays in claim web-state")
    );
}

#[test]
fn a_read_only_file_is_mounted_if_its_service_can_run_beside_it() {
    let project = || {
        web("volumes: ['./conf:/c:ro', 'data:/d']")
            .file("conf", "a")
            .on_node()
    };
    assert_eq!(project().sources("web"), ["/srv/shop/conf", "data", "web-home"]);
    let mut cordoned = project();
    cordoned.site.surroundings.is_closed = true;
    let mut guarded = project();
    guarded.site.surroundings.forbids_host_paths = true;
    for apart in [
        project().with_claim("data", "b"),
        project().ran("web", "b", &[]),
        cordoned,
        guarded,
    ] {
        assert_eq!(apart.sources("web"), ["copy", "data"]);
        assert!(apart.report().contains("a copy of ./conf"));
    }
}
