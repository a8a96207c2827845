//! The manual's list of marks. `UPDATE_EXPECT=1 ./dev test -p skep-api marks` rewrites it.

use std::fmt::Write;

use expect_test::expect_file;

use super::{ALL, ANY, Form, Mark, Reader, Writer};

const HEAD: &str = "# Annotations and labels

Look up a key below `skep.io`: what it means, and who may write it. This page is generated from the program's table.

| writer | who that is | what happens to others |
|---|---|---|
| author | whoever may write the object | |
| author, with a privilege | the same, but some values [need an administrator or a grant](../security/overview.md#what-a-namespace-gets-beyond-itself) | refused |
| parent | whoever may also change the Application that the value names | ignored, with a warning |
| administrator | whoever may patch namespaces throughout the cluster | refused |
| skep | the servers and agents; also an administrator, so that objects can be restored | ignored, with a warning, also in templates; a write that omits it keeps it |
| computed | the servers, at each write | replaced |
| status | the servers and agents, and whoever may write the object's status | refused |
| agent | the node's agent | an image's or a pod's value is dropped |
";

const SECTIONS: [(Form, &str); 7] = [
    (Form::Annotation, "Annotations"),
    (Form::Label, "Labels"),
    (Form::Taint, "Taints"),
    (Form::Condition, "Conditions"),
    (Form::ComposeLabel, "Labels in Compose files"),
    (Form::ImageLabel, "Labels of images"),
    (Form::EngineLabel, "Labels in Docker"),
];

#[test]
fn the_manual_lists_each_mark() {
    let mut page = HEAD.to_owned();
    for (form, title) in SECTIONS {
        let mut marks = Vec::from_iter(ALL.iter().filter(|mark| mark.form == form));
        marks.sort_by_key(|mark| mark.key);
        write!(
            page,
            "\n## {title}\n\n| key | type | writer | read by | meaning |\n|---|---|---|---|---|\n"
        )
        .unwrap();
        page.extend(marks.into_iter().map(row));
    }
    expect_file![concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../docs/reference/marks.md"
    )]
    .assert_eq(&page);
}

fn row(mark: &Mark) -> String {
    let name = if mark.key.ends_with('/') { "NAME" } else { "" };
    let carriers = match mark.carriers {
        [] => String::new(),
        ANY => "Any object: ".to_owned(),
        kinds => format!("{}: ", kinds.join(", ")),
    };
    let word = |reader: &Reader| format!("{reader:?}").to_lowercase();
    format!(
        "| `{}{name}` | {} | {} | {} | {carriers}{} |\n",
        mark.key,
        format!("{:?}", mark.value).to_lowercase(),
        match mark.writer {
            Writer::Privileged => "author, with a privilege".to_owned(),
            other => format!("{other:?}").to_lowercase(),
        },
        Vec::from_iter(mark.readers.iter().map(word)).join(", "),
        mark.meaning.trim(),
    )
}
