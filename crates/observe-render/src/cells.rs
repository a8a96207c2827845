//! Formatting shared by tables and descriptions.

use skep_api::{Container, LabelSelector, PodSpec, Quantity, ResourceList};

/// The placeholder for empty values.
pub(crate) const NONE: &str = "<none>";

/// The text, or `<none>` if it is empty.
pub(crate) fn or_none(text: impl Into<String>) -> String {
    let text = text.into();
    if text.is_empty() { NONE.to_owned() } else { text }
}

/// As many items of a list as a cell shows.
const ITEMS_MAX: usize = 3;

/// `a,b,c + 4 more...`: the first items of a list.
pub(crate) fn first_of(items: &[String]) -> String {
    let shown = items[..items.len().min(ITEMS_MAX)].join(",");
    match items.len().saturating_sub(ITEMS_MAX) {
        0 => shown,
        more => format!("{shown} + {more} more..."),
    }
}

/// A selector as it is written on a command line.
pub(crate) fn selector(selector: &LabelSelector) -> String {
    or_none(selector.to_string())
}

/// Labels that a node must have.
pub(crate) fn node_selector(spec: &PodSpec) -> String {
    selector(&LabelSelector {
        match_labels: spec.node_selector.clone(),
        ..LabelSelector::default()
    })
}

/// The containers' names and images, each joined by commas.
pub(crate) fn containers(containers: &[Container]) -> (String, String) {
    let join = |field: fn(&Container) -> &str| containers.iter().map(field).collect::<Vec<_>>().join(",");
    (
        join(|container| &container.name),
        join(|container| &container.image),
    )
}

/// Usage and limit, as `250m/2`.
pub(crate) fn usage(used: &ResourceList, name: &str, hard: &Quantity) -> String {
    format!("{}/{hard}", used.get(name).copied().unwrap_or_default())
}
