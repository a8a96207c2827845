//! The choice of a revision.

use skep_api::{ApplicationSource, GitSource};
use skep_deploy_pull_plan::{choose_revision, short_revision};

#[test]
fn a_range_chooses_the_commit_of_its_highest_release() {
    let references = "h\tHEAD\na\trefs/tags/v1.9.0\nt\trefs/tags/v1.10.0\nb\trefs/tags/v1.10.0^{}\nc\trefs/tags/2.0.0\nd\trefs/tags/2.1.0-rc1\ne\trefs/heads/3.0.0\n";
    let chosen = |version: &str| {
        let git = GitSource {
            version: version.to_owned(),
            ..GitSource::default()
        };
        let source = ApplicationSource {
            git: Some(git),
            ..ApplicationSource::default()
        };
        choose_revision(&source, references)
            .map_or_else(|problem| problem, |revision| short_revision(&revision))
    };
    assert_eq!(chosen("1.x"), "v1.10.0@b");
    assert_eq!(chosen("v1.9.0"), "v1.9.0@a");
    assert_eq!(chosen(">= 1.2 <1.10"), "v1.9.0@a");
    assert_eq!(chosen("*"), "2.0.0@c");
    assert_eq!(chosen(">=2.1.0-0"), "2.1.0-rc1@d");
    assert_eq!(chosen("^3"), "the repository has no tag in the range ^3");
    assert_eq!(chosen(""), "HEAD@h");
}
