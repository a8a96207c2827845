//! Charts and their dependencies from Helm repositories and registries. Helm says which version is meant.

use serde_json::{Value, json};
use skep_api::VersionRange;
use skep_tests::registry::Registry;

use super::{Site, Workstation, map};

/// Helm's flags for the Git host.
const HELM_LOGIN: &str = r#"--ca-file tls.crt --username ci --password "$(cat password)""#;

fn versioned() -> String {
    map("'{{ .Release.Name }}'", "{{ .Chart.Version }}{{ .Values.mark }}")
}

#[test]
fn ranges_have_the_versions_that_helm_finds() {
    let versions = "0.0.3 0.0.4 0.2.3 0.2.9 0.3.0 1.0.0-rc.1 1.0.0 v1.2.0 1.2.3 1.2.4-beta.2 1.2.10+up3 1.3 1.10.0 2.0.0-rc.1 2.0.0 2024.01.5";
    let ranges = "*;1;1.x;1.2;1.2.X;v1.2.3;=1.2.10;!=1.2.3;!=1.x;>1;>1.2;>1.2.3;<1.2;<=1.2;<=1;>= 1.2, < 2;>=1.2 <1.3 || 0.x;~1;~1.2.3;~>1.2;\
        ~0.0.0;^1.2.3;^0.2.3;^0.0.3;^0.0;^0;1.2 - 1.3;>=1.0.0-0;>=1.0.0-0 <2;~1.2.3-0;1.x.x-0;2024.1.x;latest;>=;1.2.3.4;1 ||";
    let workstation = Workstation::new();
    let entry = |version| json!({ "apiVersion": "v2", "name": "a", "version": version, "urls": ["a.tgz"] });
    let index =
        json!({ "apiVersion": "v1", "entries": { "a": Vec::from_iter(versions.split(' ').map(entry)) } });
    workstation.write("r-index.yaml", index.to_string());
    workstation.write("repositories", "repositories: [{name: r}]");
    for range in ranges.split(';') {
        let found = workstation.ok(&format!(
            "helm search repo --repository-config repositories --repository-cache . --versions -o json --version '{range}' 2>/dev/null || echo null"
        ));
        let found: Option<Vec<Value>> = serde_json::from_str(&found).unwrap();
        let own = range.parse::<VersionRange>().ok();
        for version in versions.split(' ') {
            assert_eq!(
                own.as_ref()
                    .map(|own| own.contains(&VersionRange::version(version).unwrap())),
                found
                    .as_ref()
                    .map(|found| found.iter().any(|one| one["version"] == version)),
                "{version} in {range}"
            );
        }
    }
}

#[test]
fn a_chart_follows_its_range_and_its_values_and_is_refused_if_it_was_replaced() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let mut host = site.git_host();
    let publish = |version, templates: &str| {
        workstation.chart("store", version, templates);
        site.publish("store");
    };
    publish("1.0.0", &versioned());
    site.commit(&[("values.yaml", "mark: a")]);
    let url = host.https.clone();
    let add = format!("skep app add --replace --interval 1s --repo {url}/files/charts --chart-secret https");
    workstation.ok(&format!(
        "{add} fixed --chart store --chart-version 1.0.0; \
         {add} shop --chart store --chart-version 1.x --git {url}/work/.git --secret https --values-file values.yaml"
    ));
    workstation.has_maps("fixed=1.0.0 shop=1.0.0a");
    for version in ["2.0.0", "1.2.0-rc.1", "1.1.0"] {
        publish(version, &versioned());
    }
    site.gets_maps("fixed=1.0.0 shop=1.1.0a");
    site.until(
        "grep index.yaml access.log | tail -n 3 | grep -c 304$ || true",
        |count| count == "3",
    );
    workstation.ok(": >access.log");
    site.commit(&[("values.yaml", "mark: b")]);
    site.gets_maps("fixed=1.0.0 shop=1.1.0b");
    workstation.run("grep 'index.yaml - 200' access.log", 1);

    publish("1.0.0", &map("fixed", "replaced"));
    site.reports("fixed", "the chart was replaced under its version");
    workstation.has_maps("fixed=1.0.0 shop=1.1.0b");
    workstation.ok("skep app sync fixed");
    for (flags, reason) in [
        ("--chart store --chart-version 3.x", "has no version 3.x"),
        ("--chart stor", "has no chart stor"),
    ] {
        workstation.refuses(&format!("{add} other {flags}"), reason);
    }
    workstation.ok(&format!(
        "{} other --chart store",
        add.replace("/charts", "/charts/store-1.1.0.tgz")
    ));
    workstation.has_maps("fixed=replaced other=1.1.0 shop=1.1.0b");
    workstation.ok("skep app rm other");
    site.set(
        "fixed",
        &format!(r#"{{"chart": {{"digest": "sha256:{}"}}}}"#, "0".repeat(64)),
    );
    site.reports("fixed", "as chart.digest demands");
    workstation.write("files/charts/index.yaml", "<html>");
    site.reports("shop", "not that of a Helm repository's index");
    host.switch_off();
    site.reports("shop", "Unreachable: git");
    workstation.has_maps("fixed=replaced shop=1.1.0b");
}

#[test]
fn a_wrong_digest_in_an_index_gets_a_warning_and_a_pinned_one_is_compared_with_the_package() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    workstation.chart("store", "1.0.0", &versioned());
    site.publish("store");
    let wrong = "1a".repeat(32);
    let repository = format!("{}/files/charts", host.https);
    workstation.ok(&format!(
        "sed -i 's/digest: .*/digest: {wrong}/' files/charts/index.yaml; helm pull store --repo {repository} {HELM_LOGIN}; \
         skep app add shop --interval 1s --repo {repository} --chart store --chart-secret https"
    ));
    workstation.has_maps("shop=1.0.0");
    let pulled = workstation.ok("sha256sum store-1.0.0.tgz")[..64].to_owned();
    let warning = format!("has the digest sha256:{pulled}, but its repository's index states sha256:{wrong}");
    site.until("skep get events", |events| events.contains(&warning));

    let pin = |digest: &str| {
        site.set(
            "shop",
            &format!(r#"{{"chart": {{"digest": "sha256:{digest}"}}}}"#),
        );
    };
    pin(&wrong);
    site.reports("shop", &format!("not sha256:{wrong} as chart.digest demands"));
    pin(&pulled);
    workstation.ok("skep delete cm shop; skep app sync shop");
    workstation.has_maps("shop=1.0.0");
}

#[test]
fn the_query_of_a_repository_is_sent_as_helm_sends_it() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let mut host = site.git_host();
    workstation.chart("store", "1.0.0", &versioned());
    site.publish("store");
    host.switch_off();
    workstation.ok("sed -i 's/$uri $http_range $status/$request_uri/' nginx.conf");
    host.switch_on();
    let requests = |command: String| {
        workstation.ok(&format!(": >access.log; {command}"));
        workstation.ok("sort -u access.log")
    };
    let add = "skep app add shop --replace --chart store --chart-secret https --repo";
    for path in ["charts?sig=a/b%2E..c&v=1", "charts/?sig=d/"] {
        let url = format!("'{}/files/{path}'", host.https);
        assert_eq!(
            requests(format!("{add} {url}")),
            requests(format!("helm pull store --repo {url} {HELM_LOGIN}"))
        );
        workstation.has_maps("shop=1.0.0");
        workstation.ok("skep app rm shop");
    }
    let url = format!("'{}/files/charts/store-1.0.0.tgz?sig=e'", host.https);
    assert_eq!(
        requests(format!("{add} {url}")),
        requests(format!("helm pull {url} {HELM_LOGIN}"))
    );
}

#[test]
fn a_range_matches_the_tags_of_a_registry_that_helm_matches() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let registry = Registry::start();
    let url = format!("oci://{}/charts", registry.address());
    let manifests = format!("http://{}/v2/charts/store/manifests", registry.address());
    for version in ["1.2.0", "0.0.1"] {
        workstation.chart("store", version, &versioned());
        workstation.ok(&format!(
            "helm package store; helm push --plain-http store-{version}.tgz {url}"
        ));
    }
    workstation.ok(&format!(
        "type=application/vnd.oci.image.manifest.v1+json; curl -fsS --noproxy '*' -H accept:$type -o manifest {manifests}/0.0.1; \
         for tag in 20260101 4821937-dirty 1.9 1.03.0 v3.0.0; do \
         curl -fsS --noproxy '*' -X PUT -H content-type:$type --data-binary @manifest {manifests}/$tag; done"
    ));
    let installed = |range: &str| {
        workstation.ok(&format!(
            "skep app add shop --repo {url} --chart store --chart-version '{range}'"
        ));
        let version = workstation.ok("skep get cm shop -o jsonpath={.data.key}");
        workstation.ok("skep app rm shop");
        version
    };
    for range in ["*", ">=1.2", "1.x", ">=1.0.0-0"] {
        let shown = workstation.ok(&format!(
            "helm show chart --plain-http {url}/store --version '{range}' 2>/dev/null | grep ^version:"
        ));
        assert_eq!(format!("version: {}\n", installed(range)), shown, "{range}");
    }
    for other_tag in ["20260101", "3.x"] {
        assert_eq!(installed(other_tag), "0.0.1");
    }
}

#[test]
fn a_registry_has_ranges_and_signed_charts() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let registry = Registry::start();
    let url = format!("oci://{}/charts", registry.address());
    // Helm sorts the layers by their digests, and that of this text begins with 0000.
    for version in ["1.0.0", "1.1.0+up2", "2.0.0"] {
        workstation.chart("store", version, &versioned());
        workstation.ok(&format!(
            "helm package store; printf 88484 >store-{version}.tgz.prov; helm push --plain-http store-{version}.tgz {url}"
        ));
    }
    workstation.ok(&format!(
        "skep app add a --repo {url} --chart store --chart-version '>=1 <2'; skep app add b --repo {url} --chart store; \
         skep app add c --oci {url}/store:1.0.0"
    ));
    workstation.has_maps("a=1.1.0+up2 b=2.0.0 c=1.0.0");
    workstation.chart("store", "2.0.0", &map("b", "replaced"));
    workstation.ok(&format!("helm package store; helm push --plain-http store-2.0.0.tgz {url}; skep annotate app b skep.io/check=now"));
    site.reports("b", "the chart was replaced under its version");
}

#[test]
fn dependencies_are_those_that_helm_builds_and_have_to_be_allowed() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    let registry = Registry::start();
    let url = &host.https;
    let oci = format!("oci://{}/charts", registry.address());
    let chart = |name: &str, version: &str, dependencies: &str| {
        let head =
            format!("{{apiVersion: v2, name: {name}, version: {version}, dependencies: [{dependencies}]}}");
        workstation.write(&format!("work/{name}/Chart.yaml"), head);
        workstation.write(
            &format!("work/{name}/templates/a.yaml"),
            map("'{{ .Chart.Name }}'", "{{ .Chart.Version }}"),
        );
    };
    let cache = |alias: &str| {
        format!("{{name: cache, version: 1.x, repository: '{url}/files/charts', alias: {alias}}}")
    };
    let local = |path: &str| format!("{{name: lib, version: '*', repository: '{path}'}}");
    chart("cache", "1.0.0", "");
    site.publish("work/cache");
    chart("queue", "3.0.0", "");
    chart(
        "lib",
        "0.1.0",
        &format!("{{name: queue, version: ^3, repository: '{oci}'}}"),
    );
    chart(
        "shop",
        "1.0.0",
        &[cache("one"), cache("two"), local("file://../lib")].join(", "),
    );
    workstation.ok(&format!(
        "helm package work/queue; helm push --plain-http queue-3.0.0.tgz {oci}; \
         helm repo add own {url}/files/charts --ca-file $PWD/tls.crt --username ci --password-stdin <password; \
         for chart in lib shop; do helm dependency update --plain-http work/$chart; done; \
         helm template shop work/shop >expected.yaml; rm -r work/*/charts"
    ));
    chart("cache", "1.1.0", "");
    site.publish("work/cache");
    site.commit(&[]);
    workstation.refuses(
        &format!("skep app add shop --git {url}/work/.git --secret https --path shop"),
        &format!("{url}/files/charts is not an allowed source"),
    );
    workstation.ok(&format!(
        "skep annotate namespace default skep.io/allow-sources={url}/files/,{oci}; skep app sync shop; \
         helm get manifest shop --kubeconfig $SKEP_CONFIG | diff -B - expected.yaml"
    ));
    workstation.has_maps("lib=0.1.0 one=1.0.0 queue=3.0.0 shop=1.0.0 two=1.0.0");

    chart("lib", "0.1.0", &local("file://."));
    for (dependency, reason) in [
        (
            cache("one").replace("1.x", "1.1.0"),
            "Chart.lock has no version of it that fits",
        ),
        (local("file://../.."), "is no directory of the source"),
        (local("file://../lib"), "part of a cycle"),
        (local("@own"), "its repository must be a URL"),
    ] {
        chart("shop", "1.0.0", &dependency);
        site.commit(&[]);
        workstation.refuses("skep app sync shop", reason);
    }
}

#[test]
fn the_index_of_a_granted_repository_names_no_package_outside_the_grant() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    let url = &host.https;
    workstation.chart("store", "1.0.0", &versioned());
    workstation.ok(&format!(
        "helm package store -d files/bank; helm repo index files/bank --url ../bank; mkdir files/team; mv files/bank/index.yaml files/team
         skep annotate namespace default skep.io/allow-sources={url}/files/team/"
    ));
    workstation.refuses(
        &format!("skep app add shop --repo {url}/files/team --chart store --chart-secret https"),
        "/files/bank/store-1.0.0.tgz is not an allowed source",
    );
    workstation.ok("! grep /files/bank access.log");
    workstation.ok("skep annotate namespace default skep.io/allow-sources-; skep app sync shop");
    workstation.has_maps("shop=1.0.0");
}
