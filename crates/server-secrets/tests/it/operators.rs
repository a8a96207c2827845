//! The manifests of External Secrets Operator: rotation, shared Secrets and bad input. `tests/providers` has real providers.

use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};
use skep_api::{CustomObject, ObjectMeta, secret_operators::OperatorKind};
use skep_server_secrets::{LocalSources, Sources, Transport, operators};

use super::*;

const GENERATED: &str = "dataFrom: [{sourceRef: {generatorRef: {kind: Password, name: rules}}}]";
const EXTRACTED: &str = "secretStoreRef: {name: vault}, dataFrom: [{extract: {key: db}}]";

/// A Vault whose every secret has its own path as a property.
struct Vault;

#[async_trait::async_trait]
impl Transport for Vault {
    async fn send(&self, request: Request<Bytes>, _: Vec<u8>) -> Result<Response<Bytes>, String> {
        let data =
            json!({"path": request.uri().path(), "password": "hidden value", "a b": {"list": ["b25l"]}});
        Ok(Response::new(json!({"data": {"data": data}}).to_string().into()))
    }

    fn account_token(&self, _: &ObjectKey, _: &[String]) -> Result<String, String> {
        Err("there are no accounts".to_owned())
    }
}

struct Site(State);

impl Site {
    fn new() -> Self {
        let mut site = Self(state());
        create(&mut site.0, &secret("").replace("name: db", "name: token"));
        site.put(
            OperatorKind::Password,
            "rules",
            "length: 20, digits: 3, symbols: 2, symbolCharacters: '-_', noUpper: true",
        );
        site.put_store("name: token");
        site
    }

    fn put_store(&mut self, token: &str) {
        let vault = format!(
            "server: 'https://vault.internal', path: kv, auth: {{tokenSecretRef: {{key: password, {token}}}}}"
        );
        self.put(
            OperatorKind::SecretStore,
            "vault",
            &format!("provider: {{vault: {{{vault}}}}}"),
        );
    }

    fn put(&mut self, kind: OperatorKind, name: &str, spec: &str) -> CustomObject {
        let live = self.0.object(kind.kind(), &ObjectKey::new("shop", name));
        let new = ObjectMeta {
            namespace: "shop".into(),
            name: name.into(),
            ..ObjectMeta::default()
        };
        let spec: Value = yaml::documents(&format!("{{ {spec} }}")).unwrap().remove(0);
        let mut object = CustomObject {
            kind: kind.kind(),
            metadata: live.map_or(new, |live| live.meta().clone()),
            fields: [("spec".to_owned(), spec)].into_iter().collect(),
        };
        let change = if live.is_some() {
            Change::update(object.clone())
        } else {
            Change::create(object.clone())
        };
        object.metadata = write(&mut self.0, change, day(0)).meta().clone();
        object
    }

    /// Syncs as a new leader does, which remembers nothing. True if the Secret was written.
    async fn sync(&mut self, external: &CustomObject, now: Time) -> Result<bool, String> {
        let sources = Sources::new(LocalSources::default(), Box::new(Vault));
        let plan = operators::plan(&sources, &self.0, OperatorKind::ExternalSecret, external, now).await;
        Ok(plan
            .change?
            .map(|change| write(&mut self.0, change, now))
            .is_some())
    }

    async fn apply(&mut self, name: &str, spec: &str) -> Result<bool, String> {
        let external = self.put(OperatorKind::ExternalSecret, name, spec);
        self.sync(&external, day(0)).await
    }

    fn rotating(&mut self) -> CustomObject {
        self.put(
            OperatorKind::ExternalSecret,
            "db",
            &format!("refreshInterval: 2160h, {GENERATED}"),
        )
    }

    fn secret(&self) -> &Secret {
        self.0.get(&db()).unwrap()
    }

    fn value(&self, key: &str) -> String {
        self.secret().text(key).unwrap_or_default()
    }
}

#[tokio::test]
async fn a_password_changes_only_at_its_time_or_on_request() {
    let mut site = Site::new();
    let mut external = site.rotating();
    let mut last = String::new();
    for (number, request, rotates) in [
        (0, "", true),
        (89, "", false),
        (90, "", true),
        (91, "a", true),
        (92, "a", false),
        (180, "", false),
        (181, "", true),
        // The clock is ahead for a while.
        (900, "", true),
        (182, "", true),
        (183, "", false),
    ] {
        external
            .metadata
            .annotations
            .insert("force-sync".into(), request.into());
        assert_eq!(
            site.sync(&external, day(number)).await,
            Ok(rotates),
            "day {number}"
        );
        assert_eq!(site.value("password") != last, rotates, "day {number}");
        last = site.value("password");
    }
    let classes = [
        u8::is_ascii_lowercase,
        u8::is_ascii_digit,
        u8::is_ascii_punctuation,
    ];
    assert_eq!(
        classes.map(|class| last.bytes().filter(class).count()),
        [15, 3, 2]
    );
}

#[tokio::test]
async fn a_restored_password_gets_a_whole_interval_however_old_its_backup_is() {
    let mut old = Site::new();
    let external = old.rotating();
    old.sync(&external, day(0)).await.unwrap();
    let mut saved = old.secret().clone();
    saved.metadata.owner_references.clear();
    saved.metadata.creation_timestamp = Some(day(400));
    let mut site = Site::new();
    write(&mut site.0, Change::create(saved), day(400));
    let external = site.rotating();
    for (number, is_kept) in [(400, true), (489, true), (490, false)] {
        site.sync(&external, day(number)).await.unwrap();
        assert_eq!(
            site.value("password") == old.value("password"),
            is_kept,
            "day {number}"
        );
        assert_eq!(
            site.secret().metadata.controller().unwrap().uid,
            external.metadata.uid
        );
    }
}

#[tokio::test]
async fn an_existing_secret_is_taken_only_if_handed_over_and_keeps_its_password() {
    let mut site = Site::new();
    create(&mut site.0, &secret(""));
    assert_fails(site.apply("db", GENERATED).await, "exists already");
    edit_secret(&mut site.0, day(0), |secret| {
        secret
            .metadata
            .annotations
            .insert("skep.io/adopt".into(), "true".into());
    });
    assert_eq!(site.apply("db", GENERATED).await, Ok(true));
    assert_eq!(site.apply("db", GENERATED).await, Ok(false));
    assert_eq!(site.value("password"), "old");
}

#[tokio::test]
async fn merging_writers_keep_to_their_own_keys() {
    let merge = |key: &str| {
        format!(
            "{EXTRACTED}, target: {{name: db, creationPolicy: Merge, template: {{data: {{{key}: x}}, metadata: {{labels: {{by: {key}}}}}}}}}"
        )
    };
    let mut site = Site::new();
    assert_fails(site.apply("one", &merge("a")).await, "no Secret db to merge into");
    create(&mut site.0, &secret(""));
    for (name, key, writes) in [
        ("one", "a", true),
        ("two", "b", true),
        ("one", "a", false),
        ("one", "c", true),
    ] {
        assert_eq!(site.apply(name, &merge(key)).await, Ok(writes), "{name} {key}");
    }
    assert_fails(
        site.apply("one", &merge("b")).await,
        "ExternalSecret/two writes the Secret too",
    );
    assert_eq!(Vec::from_iter(site.secret().data.keys()), ["b", "c", "password"]);
    assert!(site.secret().metadata.owner_references.is_empty());
}

#[tokio::test]
async fn values_are_selected_renamed_and_templated() {
    let mut site = Site::new();
    create(
        &mut site.0,
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: files, namespace: shop}, data: {ini: 'n={{ .nested }}'}}",
    );
    let spec = "secretStoreRef: {name: vault}, \
        data: [{secretKey: nested, remoteRef: {key: db, property: a b.list.0, decodingStrategy: Base64}}], \
        dataFrom: [{extract: {key: 'kv/data/db?x'}}, \
            {extract: {key: db}, rewrite: [{regexp: {source: '(\\w+).*', target: 'db_$1'}}, {transform: {template: '{{ upper .value }}'}}]}], \
        target: {template: {mergePolicy: Merge, templateFrom: [{configMap: {name: files, items: [{key: ini}]}}]}}";
    assert_eq!(site.apply("db", spec).await, Ok(true));
    assert_eq!(
        ["ini", "path", "DB_PATH", "a_b"].map(|key| site.value(key)),
        [
            "n=one",
            "/v1/kv/data/db%3Fx",
            "/v1/kv/data/db",
            r#"{"list":["b25l"]}"#
        ]
    );
    assert_eq!(site.apply("db", spec).await, Ok(false));
}

#[tokio::test]
async fn bad_input_is_named_and_quotes_no_value() {
    let target = |template: &str| format!("{EXTRACTED}, target: {{template: {{{template}}}}}");
    let template = |text: &str| target(&format!("data: {{a: '{text}'}}"));
    let mut site = Site::new();
    for (spec, expected) in [
        (
            "dataFrom: [{find: {path: a}}]".to_owned(),
            "spec.dataFrom[0].find: is not implemented",
        ),
        (
            GENERATED.replace("Password", "Webhook"),
            "generatorRef.kind: `Webhook` is not implemented",
        ),
        (
            format!("refreshInterval: '90', {GENERATED}"),
            "spec.refreshInterval: is not a duration",
        ),
        (EXTRACTED.replace("key: db", "key: ../db"), "without `.` and `..`"),
        (
            target("type: kubernetes.io/service-account-token"),
            "filled by the cluster itself",
        ),
        (
            target("metadata: {labels: {a: '{{ .password }}'}}"),
            "check its metadata.labels",
        ),
        (
            template("{{ .pasword }}"),
            "spec.target.template.data.a: there is no key `pasword`",
        ),
        (template("{{ env .path }}"), "`env` is not implemented"),
        (template("{{ .password | b64dec }}"), "`b64dec` cannot take"),
        (template("{{ if .password }}"), "lacks its `end`"),
        (template("{{ upper .password"), "is missing"),
        (template(&"{{ if 1 }}".repeat(5000)), "nested more than"),
        (
            template(&("{{ range $ }}".repeat(20) + &"{{ end }}".repeat(20))),
            "more than 16 MiB",
        ),
        (
            template(&("{{ $a := 1 }}".to_owned() + &"{{ $a = list $a }}".repeat(50))),
            "nested too deeply",
        ),
    ] {
        let error = site.apply("db", &spec).await.unwrap_err();
        assert!(
            error.contains(expected) && !error.contains("hidden"),
            "{expected}: {error}"
        );
    }
    site.put_store("name: token, namespace: kube-system");
    assert_fails(site.apply("db", EXTRACTED).await, "reads only its own namespace");
    site.put(OperatorKind::Password, "rules", "length: 64");
    assert_fails(
        site.apply("db", GENERATED).await,
        "Password rules: spec.allowRepeat",
    );
}

#[test]
fn before_the_first_handover_an_installed_definition_leaves_its_objects_to_the_operator() {
    let mut site = Site::new();
    let external = site.put(
        OperatorKind::ExternalSecret,
        "db",
        "dataFrom: [{find: {path: a}}]",
    );
    let attention = |state: &State| {
        let is_served = state.served_operator_kind(external.kind).is_some();
        (is_served, operators::warnings(state, &external).len())
    };
    assert_eq!(attention(&site.0), (true, 1));
    let definition = site
        .0
        .catalog()
        .definition(external.kind)
        .unwrap()
        .resource()
        .clone();
    write(&mut site.0, Change::create(definition), day(0));
    assert_eq!(attention(&site.0), (false, 0));
    assert_eq!(site.0.count(external.kind), 1);
}

#[tokio::test]
async fn neither_the_defaults_of_a_definition_nor_a_turn_of_the_operator_change_a_password() {
    let mut site = Site::new();
    let external = site.rotating();
    site.sync(&external, day(0)).await.unwrap();
    let password = site.value("password");
    let defaulted = GENERATED.replace(
        "kind:",
        "apiVersion: generators.external-secrets.io/v1alpha1, kind:",
    );
    let mut external = site.put(
        OperatorKind::ExternalSecret,
        "db",
        &format!("refreshInterval: 2160h, {defaulted}"),
    );
    assert_eq!(site.sync(&external, day(1)).await, Ok(false));
    let withdrawal = operators::withdraw(&site.0, &external).unwrap();
    write(&mut site.0, withdrawal, day(2));
    external
        .fields
        .insert("status".to_owned(), json!({ "refreshTime": day(10) }));
    for (number, is_kept) in [(20, true), (99, true), (100, false)] {
        site.sync(&external, day(number)).await.unwrap();
        assert_eq!(site.value("password") == password, is_kept, "day {number}");
    }
}

#[tokio::test]
async fn the_operator_finds_its_hashes_of_the_data_and_the_version() {
    let mut site = Site::new();
    let spec = format!("target: {{template: {{data: {{a: hi}}}}}}, {GENERATED}");
    let mut external = site.put(OperatorKind::ExternalSecret, "db", &spec);
    site.sync(&external, day(0)).await.unwrap();
    // SHA3-224 of `map[a:[104 105]]`, and of `{annotations:map[] labels:map[]}`.
    assert_eq!(
        site.secret().metadata.annotations["reconcile.external-secrets.io/data-hash"],
        "4ff142fdfbffa99a208cef0e7968b5e48868cbd34ac0c9be3b668e0f"
    );
    operators::report(OperatorKind::ExternalSecret, &mut external, Ok(true), day(0));
    assert_eq!(
        external.text("status.syncedResourceVersion"),
        "1-f47fe3c0b255b6dd8047cdffa772587bb829efe7a1cb70febeda2eb2"
    );
}
