//! Fuzz targets for all external input. Each accepts arbitrary bytes, and must neither panic, hang, nor accept input that
//! it cannot reproduce. Run by fuzzers (`./dev fuzz`), and by the tests over the seeds.

// Included by path, so that the fuzzers build neither the program nor the client.
#[path = "../../crates/cli/src/output/columns.rs"]
mod columns;
#[expect(unreachable_pub, reason = "it is public in its own crate")]
#[path = "../../crates/client/src/format/table.rs"]
mod table;

mod dashboard;

use std::{collections::BTreeMap, sync::LazyLock};

use prost::Message as _;
use serde_json::{Value, json};
use skep_api::{
    FieldSelector, Kind, Object, Quantity, Time,
    admit::{self, Validation},
    convert, explain as explained, labels, merge as merging, yaml,
};
use skep_cel::{Program, Scope};
use skep_deploy_compose::{Input, Options, Report, Source};
use skep_jsonpath::{self as jsonpath, JsonPath};
use skep_net_gateway::nginx;
use skep_pki::{Bundle, Ca, Certificate, Identity, KeyPairFile, Token, Validity};
use skep_proto::CreateRequest;
use skep_server_rest::{protobuf as kubernetes_protobuf, streams::spdy::Decoder};

use columns::CustomColumns;
pub use dashboard::{bundle, editor, id_token, operation};
use table::Table;

/// A target, and the name of its seeds' directory.
pub type Target = (&'static str, fn(&[u8]));

/// All of them.
pub const TARGETS: [Target; 23] = [
    ("compose", compose),
    ("manifest", manifest),
    ("annotations", annotations),
    ("merge", merge),
    ("json_patch", json_patch),
    ("template", template),
    ("columns", columns),
    ("cel", cel),
    ("selector", selector),
    ("quantity", quantity),
    ("document", document),
    ("explain", explain),
    ("token", token),
    ("certificate", certificate),
    ("log_record", log_record),
    ("snapshot", snapshot),
    ("peer_message", peer_message),
    ("protobuf", protobuf),
    ("spdy", spdy),
    ("editor", editor),
    ("operation", operation),
    ("bundle", bundle),
    ("id_token", id_token),
];

/// A Compose file, then after NUL bytes its `.env` and `other.yaml`. A refusal has a reason, and the merged file that
/// `skep stack config` prints gives the same file and the same objects again.
pub fn compose(bytes: &[u8]) {
    let mut parts = bytes.split(|byte| *byte == 0).map(<[u8]>::to_vec);
    let first = parts.next().unwrap_or_default();
    let names = ["./.env", "./other.yaml"].map(str::to_owned);
    let files: BTreeMap<_, _> = names.into_iter().zip(parts).collect();
    let convert = |content, report: &mut Report| {
        let name = "shop".to_owned();
        let input = Input {
            name: Some(name.clone()),
            sources: vec![Source {
                name: name.clone(),
                content,
            }],
            ..Input::default()
        };
        let project = skep_deploy_compose::load(&input, &files, report)?;
        let stack = skep_deploy_compose::convert(
            &project,
            &Options {
                name,
                ..Options::default()
            },
            &files,
            report,
        )?;
        Some((project.document(), stack.objects))
    };
    let mut report = Report::default();
    let converted = convert(first, &mut report);
    assert_eq!(converted.is_none(), report.failed(), "{report}");
    // The long forms may exceed a limit that the short ones did not.
    if let Some(first) = converted
        && let Some(again) = convert(yaml::to_string(&first.0).into(), &mut report)
    {
        assert_eq!(again.0, first.0);
        if !is_for_either(&first.0) {
            assert_eq!(again.1, first.1);
        }
    }
}

/// True if a service may count as written for Swarm in only one of a file and its printed form: as by Compose, empty keys of
/// `deploy` are left out, and `scale` is repeated there.
fn is_for_either(document: &Value) -> bool {
    let mut services = document["services"].as_object().into_iter().flatten();
    services.any(|(_, service)| {
        let deploy = service["deploy"].as_object();
        let is_common = |key: &String| key == "resources" || key == "replicas";
        deploy.is_some_and(|deploy| !service["scale"].is_null() || deploy.keys().all(is_common))
    })
}

/// A manifest of any kind, in YAML or JSON. What is admitted is admitted again as it was stored, and stays the same.
pub fn manifest(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    for value in yaml::documents(text).unwrap_or_default() {
        let written = yaml::to_string(&value);
        let read = yaml::documents(&written);
        assert!(read.is_ok(), "written, and not read: {read:?}\n{written}");
        drop(admit::decode(value.clone(), Validation::Ignore));
        drop(admit::decode(value.clone(), Validation::Warn));
        let Ok(first) = admit::decode(value, Validation::Strict) else {
            continue;
        };
        let stored = first.object.to_value();
        let again =
            admit::decode(stored.clone(), Validation::Strict).expect("what was admitted is admitted again");
        assert_eq!(again.object.to_value(), stored, "defaults settle at once");
    }
}

/// Two or three documents with a zero byte between: what is there, what is wanted, and what was wanted before. A strategic
/// or three-way merge done again changes nothing more, where no directive asks for it.
pub fn merge(bytes: &[u8]) {
    let mut parts = bytes.split(|byte| *byte == 0);
    let mut next = || {
        parts
            .next()
            .and_then(|part| serde_json::from_slice::<Value>(part).ok())
    };
    let (Some(live), Some(wanted)) = (next(), next()) else {
        return;
    };
    let before = next();
    let merged = merging::merge_patch(&live, &wanted);
    assert_eq!(merging::merge_patch(&merged, &wanted), merged);
    for kind in Kind::ALL {
        drop(merging::strategic(&live, &wanted, kind));
        drop(merging::three_way(before.as_ref(), &live, &wanted, kind));
    }
}

/// Lines of `KEY=VALUE`, as the annotations of the kinds that skep reads some of. A line without `=` is the path of an Ingress.
pub fn annotations(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let annotations: BTreeMap<&str, &str> = text.lines().filter_map(|line| line.split_once('=')).collect();
    let path = text.lines().find(|line| !line.contains('=')).unwrap_or("/");
    let backend = json!({ "service": { "name": "web", "port": { "number": 80 } } });
    let route = json!({ "path": path, "pathType": "ImplementationSpecific", "backend": backend });
    let labels = json!({ "app": "web" });
    let containers = json!([{ "name": "main", "image": "web" }]);
    let template = json!({ "metadata": { "labels": labels }, "spec": { "containers": containers } });
    for (kind, spec) in [
        (
            Kind::Ingress,
            json!({ "rules": [{ "http": { "paths": [route] } }] }),
        ),
        (
            Kind::Deployment,
            json!({ "selector": { "matchLabels": labels }, "template": template }),
        ),
        (Kind::Service, json!({ "ports": [{ "port": 80 }] })),
        (Kind::Namespace, json!({})),
    ] {
        let metadata = json!({ "name": "web", "annotations": annotations });
        let document = json!({ "apiVersion": kind.api_version(), "kind": kind.as_str(), "metadata": metadata, "spec": spec });
        if let Ok(Object::Ingress(ingress)) =
            admit::decode(document, Validation::Warn).map(|decoded| decoded.object)
        {
            assert!(nginx::unknown_guards(&ingress).all(|key| annotations.contains_key(key)));
        }
    }
}

/// A document and a JSON patch with a zero byte between.
pub fn json_patch(bytes: &[u8]) {
    let mut parts = bytes.splitn(2, |byte| *byte == 0);
    let mut next = || serde_json::from_slice::<Value>(parts.next()?).ok();
    if let (Some(mut document), Some(patch)) = (next(), next()) {
        drop(merging::json_patch::apply(&mut document, &patch));
        let text = document.to_string();
        assert!(text.len() <= bytes.len() * 8 + (4 << 20), "the result is bounded");
    }
}

/// Templates of `-o jsonpath`.
pub fn template(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    if let Ok(template) = JsonPath::parse(text) {
        drop(template.render(&POD));
    }
}

/// Columns of `-o custom-columns` and of a template file.
pub fn columns(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    for columns in [CustomColumns::parse(text), CustomColumns::parse_template(text)] {
        let Ok(columns) = columns else { continue };
        let mut table: Table = columns.table();
        if let Ok(row) = columns.row(&POD) {
            table.push(row);
        }
        let lines = table.render().lines().count();
        assert!(lines >= 1, "a table has its headings: {text}");
    }
}

/// What templates and columns are about.
static POD: LazyLock<Value> = LazyLock::new(|| {
    serde_json::json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": { "name": "web", "labels": { "app": "web", "a.b/c": "d" }, "finalizers": [] },
        "spec": { "containers": [
            { "name": "main", "image": "web:1", "ports": [{ "containerPort": 80 }, { "containerPort": 443 }] },
            { "name": "side", "image": "side:1", "args": ["-v", "1", null, true, 1.5] },
        ] },
        "status": { "phase": "Running", "conditions": [{ "type": "Ready", "status": "True" }] },
    })
});

/// A CEL expression about `self`. It gives the same answer twice.
pub fn cel(bytes: &[u8]) {
    let Ok(program) = Program::compile(&String::from_utf8_lossy(bytes), &["self"]) else {
        return;
    };
    let object = json!({ "count": 3, "text": "Héllo", "list": [3, 1.5, null], "map": { "a": "1Gi" } });
    let answer = || {
        let mut scope = Scope::default();
        scope.set("self", &object);
        scope.holds(&program)
    };
    assert_eq!(answer(), answer());
}

/// Label and field selectors.
pub fn selector(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    if let Ok(selector) = labels::parse(text) {
        selector.matches(&[("app".to_owned(), "web".to_owned())].into());
    }
    for kind in Kind::ALL {
        drop(FieldSelector::parse(kind, text));
    }
}

/// Quantities. What is read is written so that it is read as the same.
pub fn quantity(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    let Ok(quantity) = text.parse::<Quantity>() else {
        return;
    };
    let written = quantity.to_string();
    let again: Quantity = written.parse().expect("what is written can be read");
    assert_eq!(
        again.millis(),
        quantity.millis(),
        "{text} is written as {written}"
    );
    quantity.units();
}

/// A document on the wire, as `google.protobuf.Struct`.
pub fn document(bytes: &[u8]) {
    let Ok(request) = CreateRequest::decode(bytes) else {
        return;
    };
    let value = convert::value_from_struct(request.object.unwrap_or_default());
    let again = convert::struct_from_value(value.clone()).expect("a document is a mapping");
    assert_eq!(convert::value_from_struct(again), value);
    drop(admit::decode(value, Validation::Strict));
}

/// Paths of `explain`.
pub fn explain(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    drop(explained::explain(text, false));
}

/// Join tokens. What is read is written so that it is read as the same.
pub fn token(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    if let Ok(token) = text.parse::<Token>() {
        assert_eq!(
            token.to_string().parse::<Token>().expect("it was read before"),
            token
        );
    }
}

/// Certificates, bundles, keys and CSRs.
pub fn certificate(bytes: &[u8]) {
    static CA: LazyLock<Ca> = LazyLock::new(|| Ca::create(Time::from_secs(1_800_000_000)));
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    drop(Certificate::from_pem(text));
    drop(Bundle::from_pem(text));
    drop(KeyPairFile::from_pem(text));
    let identity = Identity::Server {
        id: 1,
        name: "a".to_owned(),
    };
    let validity = Validity::from(Time::from_secs(1_800_000_000), std::time::Duration::from_secs(60));
    drop(CA.issue(text, &identity, &["a".to_owned()], validity));
}

/// Records of the log on the disk.
pub fn log_record(bytes: &[u8]) {
    skep_store::fuzzing::log_record(bytes);
}

/// Snapshots: as a file, and as what stands behind checksums that are right.
pub fn snapshot(bytes: &[u8]) {
    let directory = tempfile::tempdir().expect("a directory");
    skep_store::fuzzing::snapshot(&directory.path().join("any.snapshot"), bytes);
}

/// Messages from other servers.
pub fn peer_message(bytes: &[u8]) {
    skep_store::fuzzing::peer_message(bytes);
}

/// A request body in Kubernetes' protobuf. What is decoded can be encoded and decoded again.
pub fn protobuf(bytes: &[u8]) {
    let Ok(document) = kubernetes_protobuf::decode(bytes) else {
        return;
    };
    let text = |name: &str| document[name].as_str().expect("the envelope has it");
    let encoded = kubernetes_protobuf::encode(text("apiVersion"), text("kind"), &document);
    let mut again = kubernetes_protobuf::decode(&encoded.expect("it fits its kind")).expect("it is valid");
    kubernetes_protobuf::restore_extensions(&mut again, &document);
    drop(admit::decode(again, Validation::Strict));
}

/// A SPDY connection. The frames do not depend on how the bytes are split.
pub fn spdy(bytes: &[u8]) {
    let frames = |size: usize| {
        let mut decoder = Decoder::default();
        let chunks = bytes.chunks(size).flat_map(|chunk| {
            decoder.push(chunk);
            std::iter::from_fn(|| decoder.pop().transpose()).collect::<Vec<_>>()
        });
        chunks.map_while(Result::ok).collect::<Vec<_>>()
    };
    assert_eq!(frames(3), frames(usize::MAX));
}
