//! Formats tables and amounts for people.

mod table;

pub use table::Table;

/// Formats bytes for people.
pub fn size(bytes: u64) -> String {
    let units = ["KiB", "MiB", "GiB", "TiB"];
    let mut size = bytes as f64 / 1024.0;
    let mut unit = 0;
    while size >= 1000.0 && unit + 1 < units.len() {
        size /= 1024.0;
        unit += 1;
    }
    format!("{size:.1} {}", units[unit])
}

/// A table after a blank line; nothing if there are no rows.
pub fn section<const N: usize>(
    headers: [&str; N],
    rows: impl ExactSizeIterator<Item = [String; N]>,
) -> String {
    if rows.len() == 0 {
        return String::new();
    }
    let mut table = Table::new(headers);
    rows.for_each(|row| table.push(row));
    format!("\n{}", table.render())
}
