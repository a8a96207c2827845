//! A bundle from a definition file: charts from repositories, Compose files, parts, and the bill of materials.

use std::net::TcpStream;

use serde_json::Value;
use skep_image_registry::Store;
use skep_tests::{
    Background, ControlPlane, eventually, free_port,
    registry::{Registry, small_image},
};

use super::{WITHIN, Workstation, applications::map, noise};

/// By CycloneDX's own schema.
const VALIDATE: &str = "repository/target/python/bin/python -c 'from cyclonedx.schema import SchemaVersion; \
    from cyclonedx.validation.json import JsonStrictValidator; \
    exit(JsonStrictValidator(SchemaVersion.V1_6).validate_str(open(\"sbom/sbom.cdx.json\").read()))'";

#[tokio::test]
async fn a_definition_gives_a_bundle_in_parts_with_remote_charts_a_stack_and_an_sbom() {
    let cluster = ControlPlane::on_loopback(1);
    let registry = Registry::start();
    let port = free_port();
    let workstation = Workstation::with_config(&cluster.config());
    let address = registry.address();
    let store = Store::new(workstation.path("store"));
    let name = "registry.internal/shop:1";
    small_image(&store, name, &noise(1, 2_500_000)).await;
    let image = registry.push(&store, &name.parse().unwrap()).await;
    for version in ["1.4.0", "1.5.0-rc-1", "2.0.0"] {
        workstation.chart(
            "chart",
            version,
            &map("{{ .Release.Name }}", "{{ .Chart.Version }}-{{ .Values.site }}")
                .replace("{{ .Release.Name }}", "'{{ .Release.Name }}'"),
        );
        workstation.ok("helm package chart -d charts");
    }
    workstation.write("image.spdx.json", r#"{"spdxVersion": "SPDX-2.3"}"#);
    workstation.ok(&format!(
        "helm repo index charts; helm push --plain-http charts/store-1.5.0-rc-1.tgz oci://{address}/charts; \
         repository/target/cosign/bin/cosign attach sbom --type spdx --sbom image.spdx.json {image}"
    ));
    let _repository = Background(
        workstation
            .command(&format!(
                "exec python3 -m http.server -b 127.0.0.1 -d charts {port} 2>served.log"
            ))
            .spawn()
            .unwrap(),
    );
    eventually("the repository is served", WITHIN, || {
        TcpStream::connect(("127.0.0.1", port)).ok()
    });
    workstation.write("project/app/a.yaml", map("plain", "1"));
    workstation.write("project/site.yaml", "site: north");
    workstation.write(
        "project/compose.yaml",
        format!("{{name: till, services: {{web: {{image: '{image}', deploy: {{replicas: 0}}}}}}}}"),
    );
    workstation.write(
        "project/bundle.yaml",
        format!(
            "\u{feff}output: ../shop-1.bundle\r\nsplit: 1M\r\nnoPrograms: true\r\npull: true\r\ninsecure: true\r\nmanifests: [app]\r\ncompose: [compose.yaml]\r\ncharts:\r\n\
             - {{release: ranged, chart: 'http://127.0.0.1:{port}/store:>=1.0.0 <2', values: [site.yaml]}}\r\n\
             - {{release: tagged, chart: 'oci://{address}/charts/store:1.5.0-rc-1', set: [site=south]}}\r\n"
        ),
    );
    workstation.prints(
        "skep bundle create --definition project/bundle.yaml",
        &["deployment/web in till", "in 4 parts"],
    );

    workstation.ok("skep bundle verify shop-1.bundle.001; cat shop-1.bundle.0* >joined.bundle; skep bundle verify joined.bundle; skep bundle sbom shop-1.bundle --extract sbom");
    workstation.ok(&format!("{VALIDATE}; cmp image.spdx.json sbom/blobs/sha256/*"));
    let sbom: Value = serde_json::from_str(&workstation.ok("skep bundle sbom shop-1.bundle")).unwrap();
    let components = sbom["components"]
        .as_array()
        .unwrap()
        .iter()
        .map(|one| format!("{} {}", one["name"], one["version"]).replace('"', ""));
    assert_eq!(
        Vec::from_iter(components),
        [&format!("{address}/shop 1"), "store 1.4.0", "store 1.5.0-rc-1"]
    );
    workstation.refuses(
        "mv shop-1.bundle.002 aside; skep bundle install shop-1.bundle",
        "or shop-1.bundle.002 is missing",
    );

    workstation.ok("mv aside shop-1.bundle.002; skep bundle create --definition project/bundle.yaml --exclude-image $(skep bundle inspect joined.bundle -o json | jq -r '.images[0].name')");
    workstation.ok(
        "test ! -e shop-1.bundle.001; skep bundle install shop-1.bundle; skep get deployment web -n till",
    );
    workstation.has_maps("plain=1 ranged=1.4.0-north tagged=1.5.0-rc-1-south");
}

#[test]
fn mistakes_in_a_definition_name_their_field() {
    let workstation = Workstation::new();
    for (text, reason) in [
        (
            "manifest: [app]",
            "`manifest` is no field of a definition: these are split, output",
        ),
        ("manifests: app", "manifests: invalid type: string"),
        (
            "charts: [{release: a, chart: b, value: [c]}]",
            "charts: unknown field `value`",
        ),
        ("images: [ok, 'NOT OK']", "images[1]: "),
        ("split: floppy", "split: must be fat32, dvd, cd, or a size"),
        ("- a", "must be a mapping"),
        ("noPrograms: true", "name the file to write"),
    ] {
        workstation.write("bundle.yaml", text);
        workstation.refuses("skep bundle create --definition bundle.yaml", reason);
    }
}

#[test]
fn the_flags_of_compose_need_a_compose_file() {
    let workstation = Workstation::new();
    for flag in ["--env-file", "--profile", "--project-directory"] {
        workstation.refuses(
            &format!("skep bundle create --no-programs -o shop.bundle {flag} any"),
            &format!("{flag} is for Compose files"),
        );
    }
}
