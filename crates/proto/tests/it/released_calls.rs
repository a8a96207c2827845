//! Compatibility of the gRPC API: services, messages and enumerations of a release stay as they were.

use std::{collections::BTreeMap, path::Path};

use prost::Message;
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, FileDescriptorSet,
};
use skep_proto::FILE_DESCRIPTOR_SET;

/// The directories in `released` with the API of a release, and the number of its RPCs. `1` is the first format.
const RELEASED: [(&str, usize); 2] = [("1", 49), ("1.0.0", 104)];

#[test]
fn a_released_call_is_never_taken_back_or_changed() {
    let now = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).expect("what was compiled in");
    let now = promises(&now.file);
    for (release, calls) in RELEASED {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/released/{release}"));
        let files = std::fs::read_dir(directory.join("skep/v1")).expect("the API of the release");
        let files = files.map(|file| file.expect("a file").path());
        let released = protox::compile(files, [directory]).expect("it was compiled before");
        let released = promises(&released.file);
        assert!(released.len() > 300, "{} promises", released.len());
        assert_eq!(released.keys().filter(|name| name.contains('/')).count(), calls);
        let broken: Vec<_> = released
            .iter()
            .filter(|(name, what)| now.get(*name) != Some(what))
            .map(|(name, what)| format!("{name}: {what}; now {:?}", now.get(name)))
            .collect();
        assert!(broken.is_empty(), "release {release}: {broken:#?}");
    }
}

/// Everything that clients may rely on, by name: methods, fields with their numbers, and enum values.
fn promises(files: &[FileDescriptorProto]) -> BTreeMap<String, String> {
    let mut promises = BTreeMap::new();
    for file in files.iter().filter(|file| file.package() == "skep.v1") {
        for service in &file.service {
            for method in &service.method {
                let streams = (method.client_streaming(), method.server_streaming());
                let what = format!(
                    "{} to {}, streams {streams:?}",
                    method.input_type(),
                    method.output_type()
                );
                promises.insert(format!("{}/{}", service.name(), method.name()), what);
            }
        }
        file.message_type
            .iter()
            .for_each(|inner| message("", inner, &mut promises));
        file.enum_type
            .iter()
            .for_each(|inner| words("", inner, &mut promises));
    }
    promises
}

fn message(outer: &str, message: &DescriptorProto, promises: &mut BTreeMap<String, String>) {
    let path = format!("{outer}{}.", message.name());
    for field in &message.field {
        promises.insert(format!("{path}{}", field.number()), describe(message, field));
    }
    let inner = &message.nested_type;
    let enums = &message.enum_type;
    inner
        .iter()
        .for_each(|inner| self::message(&path, inner, promises));
    enums.iter().for_each(|inner| words(&path, inner, promises));
}

fn describe(message: &DescriptorProto, field: &FieldDescriptorProto) -> String {
    let choice = field
        .oneof_index
        .and_then(|index| message.oneof_decl.get(usize::try_from(index).ok()?));
    format!(
        "{} is {:?} {:?} {} of {:?}",
        field.name(),
        field.label(),
        field.r#type(),
        field.type_name(),
        choice.map(prost_types::OneofDescriptorProto::name)
    )
}

fn words(outer: &str, words: &EnumDescriptorProto, promises: &mut BTreeMap<String, String>) {
    for word in &words.value {
        promises.insert(
            format!("{outer}{}={}", words.name(), word.number()),
            word.name().to_owned(),
        );
    }
}
