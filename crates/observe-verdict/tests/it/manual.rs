//! The manual's list of findings is written from the table of codes.

use std::fmt::Write as _;

use skep_observe_verdict::Code;

const HEAD: &str = "# Findings

<!-- Generated from crates/observe-verdict/src/code.rs: UPDATE_EXPECT=1 ./dev test -p skep-observe-verdict manual -->

The codes of [`skep status`](../operate/monitoring.md#status), with causes before their effects. A code never changes its name. Each finding has its own, more exact remedy.

A [receiver](../operate/notifications.md) hears of a finding once it has lasted for the time behind its severity.
";

#[test]
fn each_code_has_its_entry_in_the_manual() {
    let mut page = HEAD.to_owned();
    for code in Code::ALL {
        let (meaning, remedy) = code.entry();
        let hold = skep_api::duration::human(code.hold());
        write!(
            page,
            "\n## {}\n\n*{}, {hold}.* {meaning} {remedy}\n",
            code.name(),
            code.severity()
        )
        .unwrap();
    }
    expect_test::expect_file!["../../../../docs/reference/findings.md"].assert_eq(&page);
}
