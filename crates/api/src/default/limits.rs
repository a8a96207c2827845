//! Defaults of limit ranges.

use super::resources::parts_of_bytes;
use crate::{LimitRangeItem, LimitType, path::Path};

/// Fills in an entry: the default limit is `max`; the default request is the default limit, or else `min`.
pub(crate) fn item(item: &mut LimitRangeItem) {
    if item.r#type != LimitType::Container {
        return;
    }
    for (name, most) in &item.max {
        item.default.entry(name.clone()).or_insert(*most);
    }
    for (name, amount) in item.default.iter().chain(&item.min) {
        item.default_request.entry(name.clone()).or_insert(*amount);
    }
}

/// Warns of fractions of a byte.
pub(crate) fn warn(item: &LimitRangeItem, path: &Path<'_>, warnings: &mut Vec<String>) {
    for (field, amounts) in [
        ("max", &item.max),
        ("min", &item.min),
        ("default", &item.default),
        ("defaultRequest", &item.default_request),
    ] {
        parts_of_bytes(amounts, &path.field(field), warnings);
    }
}
