//! The manual's reference of the public API is written from the comments of its files.

use std::{collections::BTreeSet, fmt::Write as _};

use protox::prost_reflect::{
    DescriptorPool, EnumDescriptor, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor,
    ServiceDescriptor,
};
use skep_proto::{FILE_DESCRIPTOR_SET, PUBLIC_SERVICES};

const HEAD: &str = "# gRPC reference

<!-- Generated from proto/skep/v1: UPDATE_EXPECT=1 ./dev test -p skep-proto reference -->

The public services of the package `skep.v1`. [Programs that use gRPC](../workloads/grpc.md) explains how to connect, and the errors.
";

/// Begins the comment of a field that only skep's own command uses.
const INTERNAL: &str = "Internal";

fn pool() -> DescriptorPool {
    DescriptorPool::decode(FILE_DESCRIPTOR_SET).expect("what was compiled in")
}

#[test]
fn the_public_services_are_those_outside_of_internal_and_their_files_stand_alone() {
    let pool = pool();
    let is_public = |file: &FileDescriptor| !file.name().contains("/internal/");
    let services = pool
        .services()
        .filter(|service| is_public(&service.parent_file()));
    let names = BTreeSet::from_iter(services.map(|service| service.full_name().to_owned()));
    assert_eq!(names, PUBLIC_SERVICES.map(str::to_owned).into());
    for file in pool.files().filter(|file| file.package_name() == "skep.v1") {
        let options = file.file_descriptor_proto().options.clone().unwrap_or_default();
        assert!(
            options.go_package() == "skep/v1;skepv1" && options.java_multiple_files(),
            "{}",
            file.name()
        );
        assert!(
            !is_public(&file) || file.dependencies().all(|import| is_public(&import)),
            "{}",
            file.name()
        );
    }
}

#[test]
fn the_reference_is_current() {
    let pool = pool();
    let mut page = Page::default();
    for name in PUBLIC_SERVICES {
        page.service(&pool.get_service_by_name(name).expect("a public service"));
    }
    page.name_of(&Kind::Message(
        pool.get_message_by_name("skep.v1.ErrorDetail")
            .expect("it is in the trailers"),
    ));
    let mut types = Vec::new();
    while let Some(kind) = page.wanted.pop() {
        types.extend(match &kind {
            Kind::Message(message) => Some(page.message(message)),
            Kind::Enum(words) => Some(enumeration(words)),
            _ => None,
        });
    }
    types.sort();
    let text = format!("{HEAD}{}\n## Messages\n{}", page.services, types.concat());
    expect_test::expect_file!["../../../../docs/reference/grpc-api.md"].assert_eq(&text);
}

/// The services, and the types that they lead to.
#[derive(Default)]
struct Page {
    services: String,
    named: BTreeSet<String>,
    wanted: Vec<Kind>,
}

impl Page {
    fn service(&mut self, service: &ServiceDescriptor) {
        let file = service.parent_file();
        let mut text = heading("##", service.name(), &comment(&file, service.path()));
        text += "\n| RPC | request | answer | meaning |\n|---|---|---|---|\n";
        for method in service.methods() {
            let mut side = |is_stream, message| {
                let stream = if is_stream { "stream of " } else { "" };
                format!("{stream}{}", self.name_of(&Kind::Message(message)))
            };
            let request = side(method.is_client_streaming(), method.input());
            let answer = side(method.is_server_streaming(), method.output());
            let meaning = comment(&file, method.path());
            assert!(!meaning.is_empty(), "{} has no comment", method.full_name());
            writeln!(text, "| `{}` | {request} | {answer} | {meaning} |", method.name())
                .expect("a string takes all");
        }
        self.services += &text;
    }

    fn message(&mut self, message: &MessageDescriptor) -> String {
        let file = message.parent_file();
        let mut text = heading("###", short(message.full_name()), &comment(&file, message.path()));
        if message.fields().len() == 0 {
            return text + "\nIt has no fields.\n";
        }
        text += "\n| field | type | meaning |\n|---|---|---|\n";
        for field in message.fields() {
            let meaning = comment(&file, field.path());
            if !meaning.starts_with(INTERNAL) {
                writeln!(
                    text,
                    "| `{}` | {} | {meaning} |",
                    field.name(),
                    self.type_of(&field)
                )
                .expect("a string takes all");
            }
        }
        text
    }

    fn type_of(&mut self, field: &FieldDescriptor) -> String {
        let kind = field.kind();
        if let Some(entry) = kind.as_message().filter(|_| field.is_map()) {
            return format!("map of {}", self.name_of(&entry.map_entry_value_field().kind()));
        }
        let name = self.name_of(&kind);
        match field.containing_oneof() {
            _ if field.is_list() => format!("list of {name}"),
            Some(choice) if choice.is_synthetic() => format!("optional {name}"),
            Some(choice) => format!("{name}; one of `{}`", choice.name()),
            None => name,
        }
    }

    /// A link, for a type of skep; the page then has to describe it.
    fn name_of(&mut self, kind: &Kind) -> String {
        let name = match kind {
            Kind::Message(message) => message.full_name(),
            Kind::Enum(words) => words.full_name(),
            scalar => return format!("{scalar:?}"),
        };
        if short(name) == name {
            return name.to_owned();
        }
        if self.named.insert(name.to_owned()) {
            self.wanted.push(kind.clone());
        }
        format!(
            "[{}](#{})",
            short(name),
            short(name).replace('.', "").to_lowercase()
        )
    }
}

fn enumeration(words: &EnumDescriptor) -> String {
    let file = words.parent_file();
    let row = |word: protox::prost_reflect::EnumValueDescriptor| {
        format!("| `{}` | {} |\n", word.name(), comment(&file, word.path()))
    };
    let rows: String = words.values().map(row).collect();
    heading("###", short(words.full_name()), &comment(&file, words.path()))
        + "\n| value | meaning |\n|---|---|\n"
        + &rows
}

fn heading(level: &str, name: &str, comment: &str) -> String {
    match comment {
        "" => format!("\n{level} {name}\n"),
        comment => format!("\n{level} {name}\n\n{comment}\n"),
    }
}

fn short(name: &str) -> &str {
    name.trim_start_matches("skep.v1.")
}

/// The comments above and beside a definition, in one line.
fn comment(file: &FileDescriptor, path: &[i32]) -> String {
    let locations = file
        .file_descriptor_proto()
        .source_code_info
        .iter()
        .flat_map(|info| &info.location);
    let found = locations.filter(|location| location.path == path);
    let texts = found.flat_map(|location| [location.leading_comments(), location.trailing_comments()]);
    Vec::from_iter(texts.flat_map(str::split_whitespace)).join(" ")
}
