//! Current usage beside the requests of a pod's containers, or beside what a node can allocate.

use skep_observe_metrics::top::{Amount, amounts};
use skep_proto::TopRow;

use super::page::Page;

/// Nothing without a recent reading.
pub(super) fn usage(page: &mut Page, row: &TopRow) {
    let Some([cpu, memory]) = amounts(row) else { return };
    page.heading(0, "Usage");
    if row.containers.is_empty() {
        page.field(1, "cpu", share(cpu, "allocatable"));
        page.field(1, "memory", share(memory, "allocatable"));
        return;
    }
    let rows = row.containers.iter().filter_map(|container| {
        let [cpu, memory] = amounts(container)?.map(|amount| share(amount, "requested"));
        Some(vec![container.name.clone(), cpu, memory])
    });
    page.table(1, &["Container", "CPU", "Memory"], rows);
}

fn share(Amount { used, base, percent }: Amount, what: &str) -> String {
    match percent {
        Some(percent) => format!("{used} ({percent}% of {base} {what})"),
        None => format!("{used} (none {what})"),
    }
}
