//! A root of Applications in a bundle: a site without a link gets the objects that a connected one pulls.

use skep_image_registry::Store;
use skep_tests::{
    Engine, GitHost, Loopback,
    registry::{Registry, small_image},
};

use super::{Site, deployment, map};

const ACCOUNTS: &str = "for role in edit cluster-admin; do skep create serviceaccount $role; done; \
    skep create rolebinding edit --clusterrole edit --serviceaccount default:edit; \
    skep create clusterrolebinding root --clusterrole cluster-admin --serviceaccount default:cluster-admin";

fn application(name: &str, account: &str, source: &str) -> String {
    format!(
        "---\n{{apiVersion: skep.io/v1, kind: Application, metadata: {{name: {name}}}, spec: {{source: {{serviceAccountName: {account}, {source}}}}}}}\n"
    )
}

/// The root has itself, a kustomization with a remote base, and a chart that makes the Application of a repository's chart.
fn write_repository(site: &Site, host: &GitHost, image: &str) {
    let workstation = &site.workstation;
    let url = &host.https;
    let git = format!("git: {{url: '{url}/work/.git'}}, secretName: https");
    workstation.chart(
        "store",
        "1.0.0",
        &(map("shop", "{{ .Values.mark }}") + &deployment(0).replace("absent", &format!("'{image}'"))),
    );
    site.publish("store");
    site.commit(&[
        ("base/kustomization.yaml", "resources: [a.yaml]"),
        ("base/a.yaml", &map("base", "${TOWN}")),
    ]);
    workstation.ok("git -C work tag v1; git -C work rm -qr base");
    let chart = format!("chart: {{repository: '{url}/files/charts', name: store, secretName: https}}");
    let shop = format!(
        "{git}, {chart}, valuesFiles: [values.yaml], decryptionSecretName: age, dependsOn: [{{name: built}}]"
    );
    workstation.chart("work/group", "1.0.0", &application("shop", "edit", &shop));
    let built = format!("{git}, path: built, substituteFrom: [{{kind: ConfigMap, name: site}}]");
    site.commit(&[
        (
            "site/root.yaml",
            &application("root", "cluster-admin", &format!("{git}, path: site")),
        ),
        ("site/built.yaml", &application("built", "edit", &built)),
        (
            "site/group.yaml",
            &application("group", "cluster-admin", &format!("{git}, path: group")),
        ),
        (
            "built/kustomization.yaml",
            &format!("resources: ['{url}/work/.git//base?ref=v1']"),
        ),
    ]);
    site.install("sops");
    site.install("age-keygen");
    workstation.ok("age-keygen -o site.agekey; skep create secret generic age --from-file=site.agekey");
    commit_mark(site, "one");
}

fn commit_mark(site: &Site, mark: &str) {
    site.workstation
        .write("work/values.yaml", format!("mark: {mark}"));
    site.workstation
        .ok("sops encrypt -i --age $(age-keygen -y site.agekey) work/values.yaml");
    site.commit(&[]);
}

#[tokio::test]
async fn a_dark_site_gets_what_a_connected_one_pulls() {
    let connected = Site::new(1);
    let office = &connected.workstation;
    let host = connected.git_host();
    let registry = Registry::start();
    let store = Store::new(office.path("images"));
    small_image(&store, "registry.internal/web:1", b"web").await;
    let image = registry
        .push(&store, &"registry.internal/web:1".parse().unwrap())
        .await
        .to_string();
    write_repository(&connected, &host, &image);
    office.ok(&format!(
        "{ACCOUNTS}; skep create configmap site --from-literal=TOWN=north; skep apply -f work/site/root.yaml"
    ));
    connected.gets_maps("base=north shop=one");

    let create = "skep bundle create --no-programs --pull --sources -f work/site/root.yaml";
    office.refuses(
        &format!("{create} -o site-1.bundle"),
        "without Secret https: see --site-objects",
    );
    let create = format!("{create} --site-objects objects.yaml");
    office.ok(&format!(
        "skep get secret https -o yaml >objects.yaml; {create} -o site-1.bundle"
    ));
    commit_mark(&connected, "two");
    office.ok(&format!("{create} --since site-1.bundle -o site-2.bundle"));
    commit_mark(&connected, "three");
    office.ok(&format!(
        "mkdir stick; skep get secret https age -o yaml >objects.yaml; {create} -o stick/site-3.bundle"
    ));
    let unpacked =
        office.ok("mkdir all; tar -xf stick/site-3.bundle -C all; find all -type f | xargs zcat -f");
    assert!(
        unpacked.contains("mark: ENC[") && !unpacked.contains("three") && !unpacked.contains("AGE-SECRET")
    );
    drop((host, registry));

    let mut dark = Site::new(3);
    dark.cluster.add_agent(&Loopback, &Engine::shared().host(), &[]);
    dark.cluster.wait_for_node(0, "True");
    dark.install("sops");
    let bundles = office.path("").display().to_string();
    let key = format!(
        "--key {}",
        connected.cluster.config().with_file_name("bundle.pub").display()
    );
    let install = |number: u32| format!("skep bundle install {key} {bundles}/site-{number}.bundle");
    dark.workstation
        .ok(&format!("{ACCOUNTS}; skep image settings --offline; skep create secret generic age --from-file={bundles}/site.agekey"));
    dark.workstation.refuses(
        &format!("{} --timeout 15s", install(1)),
        "there is no ConfigMap site in default",
    );
    dark.workstation.prints(
        &format!(
            "skep create configmap site --from-literal=TOWN=south; {}; skep image ls",
            install(1)
        ),
        &[&image],
    );
    dark.workstation.has_maps("base=south shop=one");
    dark.workstation.ok(&install(2));
    dark.workstation.has_maps("base=south shop=two");
    dark.workstation
        .ok("skep image prune --all; skep app rollback site");
    dark.workstation.has_maps("base=south shop=one");
    another_namespace_reads_nothing(&dark);
    dark.workstation.ok(&format!(
        "skep app add site --folder {bundles}/stick {key} --cluster-admin"
    ));
    dark.gets_maps("base=south shop=three");

    let leader = dark.cluster.leader();
    dark.cluster.servers[leader].stop();
    dark.until(
        r#"skep patch configmap site -p '{"data": {"TOWN": "west"}}' || true"#,
        |text| text.contains("patched"),
    );
    dark.gets_maps("base=west shop=three");
}

fn another_namespace_reads_nothing(site: &Site) {
    let source = site.cluster.object("app/built")["spec"]["source"].take();
    let source = format!("git: {}, snapshot: {}", source["git"], source["snapshot"]);
    site.workstation
        .write("guest.yaml", application("guest", "guest", &source));
    site.workstation.ok(
        "skep create namespace guest; skep -n guest create serviceaccount guest; \
         skep -n guest create rolebinding guest --clusterrole edit --serviceaccount guest:guest; skep -n guest apply -f guest.yaml",
    );
    site.reports("guest -n guest", "for the namespace guest");
}
