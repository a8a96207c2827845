//! The settings of a pulled chart, and the takeover of releases and objects, with Helm 3 and Helm 4.

use serde_json::json;
use skep_tests::{GitHost, kubernetes::in_repository};

use super::{super::applications::DEFINITION, Site, deployment, map};

#[test]
fn with_helm_3() {
    check("helm-3");
}

#[test]
fn with_helm_4() {
    check("helm-4");
}

fn check(helm: &str) {
    let site = Site::new(1);
    std::fs::copy(
        in_repository("target/clients/bin").join(helm),
        site.programs.path().join("helm"),
    )
    .unwrap();
    let host = site.git_host();
    values_are_layered_as_by_helms_flags(&site, &host);
    settings_reach_helm_and_outlast_a_rollback(&site, &host);
    releases_and_objects_are_taken_over_without_new_pods(&site, &host);
}

fn add(host: &GitHost, name: &str) -> String {
    format!(
        "skep app add {name} --replace --git {}/work/.git --secret https --path {name} --cluster-admin",
        host.https
    )
}

fn values_are_layered_as_by_helms_flags(site: &Site, host: &GitHost) {
    let workstation = &site.workstation;
    workstation.chart("work/layers", "1.0.0", &map("layers", "{{ toJson .Values }}"));
    site.commit(&[
        ("layers/values.yaml", "{gone: 1, kept: 1}"),
        ("file.yaml", "{a: file, b: file, c: file, list: [{k: 1}]}"),
    ]);
    workstation.write("from.yaml", "{b: from, c: from, d: {e: from}}");
    let inline = json!({ "c": "inline", "d": { "e": "inline" }, "gone": null });
    workstation.write("inline.yaml", inline.to_string());
    let mut flags = String::new();
    let mut references = vec![json!({ "kind": "ConfigMap", "name": "absent", "optional": true })];
    let single = [
        ("d.e", "12"),
        ("list[0].m", "True"),
        (r"f\.g[1]", "007"),
        ("h", r"a\,b"),
        ("i", "{1,b}"),
        ("j", "\"12\""),
    ];
    for (index, (path, text)) in single.into_iter().enumerate() {
        workstation.write(&format!("single/{index}"), text);
        references.push(
            json!({ "kind": "Secret", "name": "single", "valuesKey": index.to_string(), "targetPath": path }),
        );
        let flag = if text.starts_with('"') {
            "set-string"
        } else {
            "set"
        };
        flags += &format!(" --{flag} '{path}={}'", text.trim_matches('"'));
    }
    references.push(json!({ "kind": "ConfigMap", "name": "from" }));
    let patch = json!([{ "op": "add", "path": "/spec/source/helm", "value": { "values": inline, "valuesFrom": references } }]);
    workstation.ok(&format!(
        "skep create secret generic single --from-file=single; skep create configmap from --from-file=values.yaml=from.yaml; \
         {} --values-file file.yaml; skep patch app layers --type json -p '{patch}'; skep app sync layers; \
         helm template layers work/layers -f work/file.yaml -f from.yaml -f inline.yaml {flags} >expected.yaml; \
         helm get manifest layers --kubeconfig $SKEP_CONFIG | diff -B - expected.yaml; skep app rm layers",
        add(host, "layers")
    ));
}

fn settings_reach_helm_and_outlast_a_rollback(site: &Site, host: &GitHost) {
    let workstation = &site.workstation;
    let asking = r#"{{ if not (.Capabilities.APIVersions.Has "argoproj.io/v1") }}{{ fail "no operator" }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata: {name: '{{ .Release.Name }}', labels: {twice: a, twice: b}}
data: {key: '{{ required "no Secret" (lookup "v1" "Secret" "default" "https").type }}', text: 'no'}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: hook, annotations: {helm.sh/hook: pre-install}}}
"#;
    workstation.chart("work/asks", "1.0.0", asking);
    let own = DEFINITION.lines().nth(1).unwrap().replace("argoproj", "skipped");
    site.commit(&[("asks/crds/own.yaml", &own)]);
    workstation.refuses(
        &format!(
            "{} --release-name named --target-namespace other",
            add(host, "asks")
        ),
        "no operator",
    );
    let annotate = |value: &str| {
        let source = json!({ "helm": { "skipCrds": true, "disableHooks": true }, "kustomize": { "commonAnnotations": { "laid": value } } });
        site.set("asks", &source.to_string());
    };
    let shown =
        "skep get cm named -n other -o jsonpath='{.data.key} {.data.text} {.metadata.annotations.laid}'";
    annotate("one");
    site.cluster.apply(
        DEFINITION
            .lines()
            .nth(1)
            .unwrap()
            .replace("applications", "widgets")
            .replace("Application", "Widget")
            .as_str(),
    );
    workstation.prints(&format!("skep app sync asks; {shown}"), &["Opaque no one"]);
    workstation.refuses("skep get cm hook -n other", "not found");
    workstation.refuses("skep get crd applications.skipped.io", "not found");
    annotate("two");
    workstation.prints(&format!("skep app sync asks; {shown}"), &["Opaque no two"]);
    workstation.prints(&format!("skep app rollback asks; {shown}"), &["Opaque no one"]);
    site.set(
        "asks",
        r#"{"kustomize": {"replicas": [{"name": "mistyped", "count": 1}]}}"#,
    );
    workstation.refuses("skep app sync asks", "mistyped");
}

fn releases_and_objects_are_taken_over_without_new_pods(site: &Site, host: &GitHost) {
    let workstation = &site.workstation;
    let old = map("a", "old").replace("name: a", "name: a, labels: {dropped: later, tracked: argo}");
    let new = map("a", "new").replace(
        "name: a",
        "name: a, labels: { {{ if not .Values.drop }}dropped: later{{ end }} }",
    );
    workstation.write("web.yaml", deployment(0) + &old);
    workstation.chart("work/web", "1.0.0", &(deployment(0) + &new));
    site.commit(&[("plain/web.yaml", &deployment(0))]);
    let add = add(host, "web");
    let helm = "helm --kubeconfig $SKEP_CONFIG";
    let sets = "skep get replicasets -o jsonpath='{.items[*].metadata.uid}'";
    for earlier in [
        format!(
            "{helm} install web work/web; skep apply --server-side --force-conflicts --field-manager helm-controller -f web.yaml"
        ),
        "skep apply -f web.yaml".to_owned(),
        "skep apply --server-side --field-manager argocd-controller -f web.yaml".to_owned(),
        add.replace("--path web", "--path plain"),
    ] {
        workstation.ok(&earlier);
        site.until(sets, |uids| !uids.is_empty());
        let before = workstation.ok(sets);
        workstation.ok(&format!("{add} --type Helm"));
        workstation.has_maps("a=new");
        site.set("web", r#"{"helm": {"values": {"drop": true}}}"#);
        workstation.ok("skep app sync web");
        let labels = workstation.ok("skep get cm a -o jsonpath='{.metadata.labels}'");
        assert!(!labels.contains("dropped"), "{earlier}: {labels}");
        assert_eq!(workstation.ok(sets), before, "{earlier}");
        workstation.ok("skep app rm web");
        site.until(sets, str::is_empty);
    }
    workstation.refuses(
        &format!("{helm} install foreign work/web; {add}"),
        "belongs to the Helm release foreign in default",
    );
}
