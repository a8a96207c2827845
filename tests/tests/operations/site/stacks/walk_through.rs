//! Runs the manual's page that leads from a Compose file to HTTPS, an update and a restored backup.

use skep_tests::assert_contains;

use super::build;
use crate::site::founded;

const PAGE: &str = include_str!("../../../../../docs/start/first-stack.md");

/// A block of YAML is the file that the text before it names last. In the output of a command, `...` stands for any text.
#[test]
fn a_newcomer_gets_to_https_an_update_and_a_restored_backup() {
    let site = founded();
    // The cluster's registry stands in for the public one.
    let release = |number| {
        site.ok(
            1,
            &(build("busybox:1", number) + "skep image push busybox:1; mkdir -p notes"),
        )
    };
    release(1);
    let parts = Vec::from_iter(PAGE.split("```"));
    assert!(parts.len() > 10);
    for [text, block] in parts.as_chunks().0 {
        if text.contains("## 3. Update") {
            release(2);
        }
        if let Some(content) = block.strip_prefix("yaml\n") {
            let name = text.rsplit('`').nth(1).expect("the text names the file");
            site.ok(1, &format!("cat >notes/{name} <<'END'\n{content}END"));
            continue;
        }
        for exchange in block.split("\n$ ").skip(1) {
            let (command, shown) = exchange.split_once('\n').unwrap_or((exchange, ""));
            let line = format!("cd notes; exec 2>&1; {command}");
            // A person reloads a page until it is there.
            let output = if command.starts_with("curl") {
                site.until(1, &line)
            } else {
                site.ok(1, &line)
            };
            for part in shown.lines().flat_map(|line| line.split("...")) {
                assert_contains(&output, part.trim());
            }
        }
    }
    assert_eq!(site.ok(1, "skep stack exec notes web sh -c 'echo $BUILD'"), "1\n");
}
