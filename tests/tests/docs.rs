//! Checks that the relative links of the manual lead to existing files and headings.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

/// The Markdown files in a directory.
fn pages_in(directory: &Path, recursive: bool) -> Vec<PathBuf> {
    let mut pages = Vec::new();
    for entry in fs::read_dir(directory).expect("a readable directory") {
        let path = entry.expect("an entry").path();
        if recursive && path.is_dir() {
            pages.extend(pages_in(&path, true));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            pages.push(path);
        }
    }
    pages
}

/// The lines outside of fenced code blocks.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    let mut fenced = false;
    page.lines().filter(move |line| {
        let fence = line.trim_start().starts_with("```");
        fenced ^= fence;
        !fenced && !fence
    })
}

/// The targets of the inline links and images, without those in code spans.
fn targets(page: &str) -> impl Iterator<Item = &str> {
    prose(page)
        .flat_map(|line| line.split('`').step_by(2))
        .flat_map(|text| text.split("](").skip(1))
        .filter_map(|rest| Some(rest.split_once(')')?.0))
}

/// The anchors of the headings, by GitHub's rules: lower case, no punctuation, and a number for a repeated one.
fn anchors(page: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for heading in prose(page).filter(|line| line.starts_with('#')) {
        let title = heading.trim_start_matches('#').trim().to_lowercase();
        let mut slug = title.replace(' ', "-");
        slug.retain(|letter| letter.is_alphanumeric() || matches!(letter, '-' | '_'));
        let mut anchor = slug.clone();
        let mut repeats = 0;
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
    anchors
}

fn resolves(page: &Path, target: &str) -> bool {
    let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
    let path = if file.is_empty() {
        page.to_owned()
    } else {
        page.with_file_name(file)
    };
    if anchor.is_empty() {
        return path.exists();
    }
    fs::read_to_string(path).is_ok_and(|text| anchors(&text).contains(anchor))
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

#[test]
fn every_relative_link_resolves() {
    let mut checked = 0;
    let mut broken = Vec::new();
    for page in [pages_in(&root(), false), pages_in(&root().join("docs"), true)].concat() {
        let text = fs::read_to_string(&page).expect("a readable page");
        for target in targets(&text).filter(|target| !target.contains("://")) {
            checked += 1;
            if !resolves(&page, target) {
                broken.push(format!("{}: {target}", page.display()));
            }
        }
    }
    assert!(checked > 100, "only {checked} links were found");
    assert!(broken.is_empty(), "broken links: {broken:#?}");
}

#[test]
fn the_contents_list_every_page_for_users() {
    let docs = root().join("docs");
    let summary = fs::read_to_string(docs.join("SUMMARY.md")).unwrap();
    let known = Vec::from_iter(targets(&summary).chain(["SUMMARY.md", "develop", "decisions"]));
    let mut unlisted = pages_in(&docs, true);
    unlisted.retain(|page| !known.iter().any(|path| page.starts_with(docs.join(path))));
    assert!(unlisted.is_empty(), "add these to SUMMARY.md: {unlisted:#?}");
}

#[test]
fn the_written_pages_stay_short() {
    let reference = root().join("docs/reference");
    let generated = [
        "commands",
        "commands.md",
        "findings.md",
        "grpc-api.md",
        "ingress-annotations.md",
        "marks.md",
    ];
    let mut pages = pages_in(&root().join("docs"), true);
    pages.retain(|page| {
        !generated
            .iter()
            .any(|path| page.starts_with(reference.join(path)))
    });
    let words_of = |page| fs::read_to_string(page).unwrap().split_whitespace().count();
    let words: usize = pages.iter().map(words_of).sum();
    assert!(
        words <= 90_000,
        "the manual has {words} words: cut as many as you add"
    );
}

#[test]
fn missing_files_and_headings_do_not_resolve() {
    let readme = root().join("README.md");
    assert!(resolves(&readme, "#skep"));
    assert!(!resolves(&readme, "#no-such-heading"));
    assert!(!resolves(&readme, "docs/no-such-page.md"));
}

#[test]
fn code_has_neither_links_nor_headings() {
    let page = "# `skep up`, now\n[`a`](a.md) `[b](b.md)`\n```\n# comment\n[c](c.md)\n```\n## skep up now\n";
    assert_eq!(targets(page).collect::<Vec<_>>(), ["a.md"]);
    assert_eq!(Vec::from_iter(anchors(page)), ["skep-up-now", "skep-up-now-1"]);
}
