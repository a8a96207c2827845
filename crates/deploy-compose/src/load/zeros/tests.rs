//! Compose takes most zero and empty values for absent, and prints a file without them. They must not change an object.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};

use super::{Shape, schema};
use crate::{Input, Options, Report, Source};

/// Has the records that `everything.yaml` lacks, and no `deploy`.
const PLAIN: &str = "
services:
  web:
    image: web
    build: .
    gpus: [{count: 1}]
    devices: [/dev/fuse]
    ulimits: {nofile: {soft: 1, hard: 2}}
    logging: {driver: json-file}
    post_start: [{command: date}]
    volumes:
    - {type: tmpfs, target: /a, tmpfs: {size: 1m}}
    - {type: bind, source: /b, target: /b, bind: {propagation: rslave}}
";

const DIFFERING: [&str; 5] = [
    // The printed file is refused, as it lacks a required key.
    "/configs/site/content",
    "/services/my_db/secrets/0/source",
    "/services/web/configs/0/source",
    // Even empty options choose a volume of Docker, and deployed stacks have their data there.
    "/volumes/backup/driver_opts",
    "/volumes/data/driver_opts",
];

#[test]
fn a_zero_in_any_key_gives_the_objects_of_the_printed_file() {
    let mut differing = Vec::new();
    for text in [include_str!("../../../tests/it/everything.yaml"), PLAIN] {
        let (base, _) = convert(text).unwrap();
        let mut accepted = 0;
        for (record, key, zero) in zeros(&base, schema::FILE, "") {
            let mut file = base.clone();
            file.pointer_mut(&record).unwrap()[key] = zero;
            let Some((printed, objects)) = convert(&file.to_string()) else {
                continue;
            };
            accepted += 1;
            if convert(&printed.to_string()).is_none_or(|(_, again)| again != objects) {
                differing.push(format!("{record}/{key}"));
            }
        }
        assert!(accepted > 100, "only {accepted} files were compared");
    }
    differing.sort();
    assert_eq!(differing, DIFFERING);
}

/// The printed file and the objects, unless the file is refused.
fn convert(text: &str) -> Option<(Json, Vec<Json>)> {
    let input = Input {
        name: Some("shop".to_owned()),
        sources: vec![Source {
            name: "compose.yaml".to_owned(),
            content: text.into(),
        }],
        ..Input::default()
    };
    let options = Options {
        name: "shop".to_owned(),
        ..Options::default()
    };
    let files = BTreeMap::<String, Vec<u8>>::new();
    let mut report = Report::default();
    let project = crate::load(&input, &files, &mut report)?;
    let stack = crate::convert(&project, &options, &files, &mut report)?;
    Some((project.document(), stack.objects))
}

/// For each possible key of each record in `value`: the record's JSON pointer, the key, and its zero.
fn zeros(value: &Json, shape: Shape, pointer: &str) -> Vec<(String, &'static str, Json)> {
    let below = |key: &str, item, shape| zeros(item, shape, &format!("{pointer}/{key}"));
    match (shape, value) {
        (Shape::Record(fields), Json::Object(_)) => schema::keys(fields)
            .flat_map(|(key, shape)| {
                let own = zero(shape).map(|zero| (pointer.to_owned(), key, zero));
                own.into_iter().chain(below(key, &value[key], shape))
            })
            .collect(),
        (Shape::Named(shape), Json::Object(entries)) => entries
            .iter()
            .flat_map(|(key, item)| below(key, item, *shape))
            .collect(),
        (Shape::List(shape), Json::Array(items)) => (items.iter().enumerate())
            .flat_map(|(index, item)| below(&index.to_string(), item, *shape))
            .collect(),
        (Shape::Either(_, record), _) => zeros(value, *record, pointer),
        _ => (shape.inner()).map_or_else(Vec::new, |inner| zeros(value, inner, pointer)),
    }
}

fn zero(shape: Shape) -> Option<Json> {
    Some(match shape {
        Shape::Text | Shape::OneOf(_) => json!(""),
        Shape::Bool => json!(false),
        Shape::Count | Shape::Whole | Shape::Decimal | Shape::Size => json!(0),
        Shape::Duration => json!("0s"),
        Shape::List(_) => json!([]),
        Shape::Pairs | Shape::Environment | Shape::Named(_) => json!({}),
        _ => return zero(shape.inner()?),
    })
}
