//! Kustomizations, variables and encrypted files in a pull. The real kustomize and sops make the expected values.

use std::fs;

use serde_json::Value;
use skep_api::yaml;
use skep_tests::{GitHost, kubernetes::in_repository};

use super::{Site, map};

impl Site {
    /// For the server and the workstation.
    pub(super) fn install(&self, program: &str) {
        let path = in_repository(&format!("target/gitops/bin/{program}"));
        for copy in [
            self.programs.path().join(program),
            self.workstation.path(&format!("bin/{program}")),
        ] {
            fs::hard_link(&path, &copy)
                .or_else(|_| fs::copy(&path, &copy).map(drop))
                .unwrap();
        }
    }

    /// Each file starts with a line `== NAME`.
    pub(super) fn commit_all(&self, host: &GitHost, files: &str) {
        let files = files.replace("@HOST@", &host.https);
        self.commit(&Vec::from_iter(
            files.split("== ").filter_map(|file| file.split_once('\n')),
        ));
    }

    /// The chart `store`, in `work/store` and in the repository. Its ConfigMap shows the values `a` to `d`.
    pub(super) fn publish_store(&self) {
        let values = "{{ .Values.a }}/{{ .Values.b }}/{{ .Values.c }}/{{ .Values.d }}";
        self.workstation
            .chart("work/store", "1.0.0", &map("'{{ .Release.Name }}'", values));
        self.publish("work/store");
    }
}

fn add(host: &GitHost, flags: &str) -> String {
    format!(
        "skep app add shop --replace --git {}/work/.git --secret https {flags}",
        host.https
    )
}

#[test]
fn kustomize_builds_remote_bases_charts_and_plugins_within_the_source() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    let url = &host.https;
    site.install("kustomize");
    site.publish_store();
    workstation.write("files/remote.yaml", map("remote", "fetched"));
    site.commit_all(&host, include_str!("repositories/kustomize.txt"));
    workstation.refuses(&add(&host, "--path site"), "skep.io/allow-sources");
    workstation.ok(&format!(
        "skep annotate namespace default skep.io/allow-sources={url}/; skep app sync shop"
    ));

    let built = workstation.ok(&format!(
        "cp -r work local; cp files/remote.yaml local/site; mkdir -p local/site/charts/store-1.0.0; cp -r work/store local/site/charts/store-1.0.0; \
         sed -i 's|- {url}/work.*|- ../base|; s|- {url}/files/|- |' local/site/kustomization.yaml; \
         kustomize build --enable-helm --load-restrictor LoadRestrictionsNone local/site"
    ));
    let expected = yaml::documents(&built).unwrap();
    assert_eq!(expected.len(), 4);
    for object in expected {
        let live = workstation.ok(&format!("skep get cm {} -o json", object["metadata"]["name"]));
        assert_eq!(
            serde_json::from_str::<Value>(&live).unwrap()["data"],
            object["data"]
        );
    }

    let outside = site.programs.path().join("outside");
    fs::write(&outside, "A=1").unwrap();
    let outside = outside.display();
    let plugin = |fields: &str| format!("generators: ['{{metadata: {{name: a}}, {fields}}}']");
    for (kustomization, reason) in [
        (
            format!("configMapGenerator: [{{name: a, Files: [{outside}]}}]"),
            "lies outside the source",
        ),
        (
            plugin(&format!(
                "apiVersion: builtin, kind: SecretGenerator, envs: [{outside}]"
            )),
            "lies outside the source",
        ),
        (
            plugin("apiVersion: example.com/v1, kind: Exec"),
            "exec/a is no built-in plugin",
        ),
        (
            "helmCharts: [{name: store, releaseName: --help}]".to_owned(),
            "releaseName: must start",
        ),
        ("resources: [.]".to_owned(), "includes itself"),
    ] {
        site.commit(&[("site/kustomization.yaml", &kustomization)]);
        workstation.refuses("skep app sync shop", reason);
    }

    workstation.write(
        "work/site/kustomization.yaml",
        "{resources: [../base], transformers: [plugins]}",
    );
    workstation.prints(
        "skep create -k work/site --dry-run=client -o yaml",
        &["key: patched"],
    );
}

#[test]
fn a_directory_takes_kustomizations_an_overlay_and_variables_and_keeps_its_type() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    site.commit(&[
        ("a.yaml", &map("a", "${SITE}")),
        ("fleet.yaml", "namespace: other"),
        (
            "built/kustomization.yaml",
            "{resources: [b.yaml], nameSuffix: -built}",
        ),
        ("built/b.yaml", &map("b", "$${SITE}")),
        ("built/unlisted.yaml", &map("unlisted", "1")),
        ("more/c.yaml", &map("c", "1")),
        ("lib/main.jsonnet", "local a = 1; {}"),
    ]);
    workstation.ok(&add(&host, ""));
    workstation.has_maps("a=${SITE} b-built=$${SITE} c=1");
    site.set("shop", r#"{"substitute": {"OTHER": "1"}}"#);
    site.reports("shop", "configmap/a: data.key: the variable SITE is not set");
    workstation.ok("skep create cm variables --from-literal=SITE=north");
    site.set(
        "shop",
        r#"{"substituteFrom": [{"kind": "ConfigMap", "name": "variables"}], "kustomize": {"namePrefix": "x-"}, "directory": {"exclude": "{more,less}/*"}}"#,
    );
    site.gets_maps("x-a=north x-b-built=${SITE}");

    site.commit(&[
        ("compose.yaml", "services: {dev: {image: absent}}"),
        ("a.yaml", &map("a", "2")),
    ]);
    workstation.ok("skep app sync shop");
    site.commit(&[("kustomization.yaml", "resources: [a.yaml]")]);
    workstation.refuses("skep app sync shop", "now looks like Kustomize");
    workstation.has_maps("x-a=2 x-b-built=${SITE}");
    site.set("shop", r#"{"type": "Kustomize", "directory": null}"#);
    site.gets_maps("x-a=2");
    site.set("shop", r#"{"path": "more", "type": null, "kustomize": null}"#);
    site.gets_maps("c=1");
    site.set("shop", r#"{"path": "lib"}"#);
    site.reports("shop", "lib/main.jsonnet is Jsonnet");
}

#[test]
fn an_object_that_disables_decryption_is_installed_with_its_ciphertext() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    site.install("sops");
    site.install("age-keygen");
    let metadata = |name: &str, value: &str| {
        format!("metadata: {{name: {name}, annotations: {{kustomize.toolkit.fluxcd.io/decrypt: {value}}}}}")
    };
    workstation.ok(
        "age-keygen -o site.agekey; skep create secret generic age --from-file=site.agekey; \
        echo key=hunter2 >a.env; sops encrypt -i --age $(age-keygen -y site.agekey) a.env",
    );
    let file = workstation.ok("base64 -w0 a.env");
    let secret = |name, value| {
        format!(
            "---\n{{apiVersion: v1, kind: Secret, {}, data: {{a.env: {file}}}}}\n",
            metadata(name, value)
        )
    };
    workstation.write(
        "definition.yaml",
        "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: safes.example.com}, \
         spec: {group: example.com, scope: Namespaced, names: {kind: Safe, plural: safes}, versions: [{name: v1, served: true, storage: true, \
         schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}",
    );
    workstation.write(
        "work/safe.yaml",
        format!(
            "apiVersion: example.com/v1\nkind: Safe\n{}\nspec: {{code: hunter3}}\n",
            metadata("safe", "Disabled")
        ),
    );
    workstation.write(
        "work/text.yaml",
        format!(
            "apiVersion: v1\nkind: Secret\n{}\nstringData: {{a.env: hunter4}}\n",
            metadata("text", "Disabled")
        ),
    );
    workstation.ok("skep apply -f definition.yaml; \
        skep create role safes --verb '*' --resource safes.example.com; \
        skep create rolebinding safes --role safes --serviceaccount default:skep-app-shop; \
        for file in work/*.yaml; do sops encrypt -i --age $(age-keygen -y site.agekey) --encrypted-regex '^(spec|stringData)$' $file; done");
    site.commit(&[(
        "secrets.yaml",
        &(secret("left", "disabled") + &secret("opened", "Enabled")),
    )]);
    workstation.ok(&add(&host, "--decryption-secret age"));

    let stored = |name: &str| {
        workstation.ok(&format!(
            r#"skep get secret {name} -o json | jq -j '.data["a.env"]'"#
        ))
    };
    assert_eq!(stored("left"), file);
    assert_eq!(
        stored("text"),
        workstation.ok("sed -n 's/^ *a.env: //p' work/text.yaml | tr -d '\\n' | base64 -w0")
    );
    assert_eq!(stored("opened"), workstation.ok("echo key=hunter2 | base64 -w0"));
    workstation.ok(
        "skep get safes.example.com safe -o json | jq '{spec, sops}' >safe.json; grep 'code.*ENC' safe.json",
    );
    workstation.prints(
        "SOPS_AGE_KEY_FILE=site.agekey sops decrypt --ignore-mac safe.json",
        &["hunter3"],
    );
}

#[test]
fn the_files_of_sops_are_decrypted_or_refused_and_no_message_quotes_them() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    site.install("sops");
    site.install("age-keygen");
    site.publish_store();
    site.commit(&[
        ("app/kustomization.yaml", "{resources: [maps.yaml], secretGenerator: [{name: made, envs: [a.env], files: [b.yaml, c.json, d.pem], options: {disableNameSuffixHash: true}}]}"),
        ("app/maps.yaml", &(map("a", "hunter2") + &map("b", "hunter3"))),
        ("app/a.env", "key=hunter4\n"),
        ("app/b.yaml", "z: 1\n# why\na: [hunter5]\n"),
        ("app/c.json", r#"{"z": true, "a": "hunter6"}"#),
        ("app/d.pem", "hunter7\n"),
        ("values.yaml", "a: hunter8"),
    ]);
    workstation.ok("for key in right wrong; do age-keygen -o $key.agekey; skep create secret generic $key --from-file=$key.agekey; done; \
        export SOPS_AGE_RECIPIENTS=$(age-keygen -y right.agekey); sops encrypt -i --encrypted-regex '^data$' work/app/maps.yaml; \
        for file in work/app/?.* work/values.yaml; do sops encrypt -i $file; done; sed -i 's/$/\r/' work/app/maps.yaml");
    site.commit(&[]);
    workstation.refuses("skep apply -k work/app", "is encrypted with SOPS");
    workstation.refuses(
        &add(&host, "--path app"),
        "maps.yaml: is encrypted with SOPS, and there is no key",
    );
    workstation.refuses(
        &add(&host, "--path app --decryption-secret wrong"),
        "no key of spec.source.decryptionSecretName",
    );
    workstation.has_maps("");
    workstation.ok(&add(&host, "--path app --decryption-secret right"));
    workstation.has_maps("a=hunter2 b=hunter3");
    let stored = |key: &str| {
        workstation.ok(&format!(
            r#"skep get secret made -o json | jq -r '.data["{key}"]' | base64 -d"#
        ))
    };
    assert_eq!(stored("key"), "hunter4");
    for file in ["b.yaml", "c.json", "d.pem"] {
        assert_eq!(
            stored(file),
            workstation.ok(&format!(
                "SOPS_AGE_KEY_FILE=right.agekey sops decrypt work/app/{file}"
            ))
        );
    }

    let chart = add(&host, "--path store --values-file values.yaml").replace("add shop", "add chart");
    workstation.refuses(&chart, "values.yaml: is encrypted with SOPS");
    workstation.ok(&format!("{chart} --decryption-secret right"));
    workstation.has_maps("a=hunter2 b=hunter3 chart=hunter8///");
    site.commit(&[(
        "store/templates/all.yaml",
        r#"{{ fail (print "weak: " .Values.a) }}"#,
    )]);
    workstation.refuses("skep app sync chart", "weak: ***");
    site.until(
        &format!(
            "grep -rlIs 'hunter[2-8]' {} || true",
            site.programs.path().display()
        ),
        str::is_empty,
    );
}

#[test]
fn the_errors_of_a_compose_file_quote_no_part_of_a_value() {
    let site = Site::new(1);
    let host = site.git_host();
    let fields =
        "mem_limit: $ONE, ports: [$TWO], stop_grace_period: $ONE, restart: $ONE, tmpfs: ['/a:size=$ONE']";
    site.commit(&[(
        "compose.yaml",
        &format!("services: {{a: {{image: a, {fields}}}}}"),
    )]);
    site.workstation
        .write("variables.env", "ONE=swordfish\nTWO=marlin:halibut\n");
    site.workstation
        .ok("skep create secret generic own --from-file=variables.env");
    site.follow(&host, "shop --values-secret own");
    site.reports("shop", "***");
    let shown = site.workstation.ok("skep get app,events -o json") + &site.cluster.logs();
    for value in ["swordfish", "marlin", "halibut"] {
        assert!(!shown.contains(value), "{value} is in {shown}");
    }
}
