//! [`Budget`]: keeps an answer below the 4 MiB that gRPC's libraries accept by default.

use prost::Message;

/// The bytes of a page, or of a text. The rest is for the other fields of its message.
pub(crate) const ANSWER_BYTES_MAX: usize = 3 << 20;

/// The key and the length of a field.
const FIELD_BYTES: usize = 5;

/// The bytes that are left for the items of an answer. After one item that does not fit, no other does.
#[derive(Debug)]
pub(crate) struct Budget(Option<usize>);

impl Budget {
    pub(crate) fn new(bytes: usize) -> Self {
        Self(Some(bytes))
    }

    /// Counts an item of this size; false if it does not fit.
    pub(crate) fn take(&mut self, bytes: usize) -> bool {
        self.0 = self.0.and_then(|left| left.checked_sub(bytes + FIELD_BYTES));
        self.0.is_some()
    }

    /// Removes the items that do not fit, and returns their number.
    pub(crate) fn keep(&mut self, items: &mut Vec<impl Message>) -> u32 {
        let all = items.len();
        items.retain(|item| self.take(item.encoded_len()));
        u32::try_from(all - items.len()).unwrap_or(u32::MAX)
    }

    /// The first items that fit into a page; at least one, so that a list always advances.
    pub(crate) fn page<T>(items: impl Iterator<Item = T>, bytes: impl Fn(&T) -> usize) -> Vec<T> {
        let mut budget = Self::new(ANSWER_BYTES_MAX);
        let fitting = items
            .enumerate()
            .take_while(|(index, item)| budget.take(bytes(item)) || *index == 0);
        fitting.map(|(_, item)| item).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_has_no_gap_and_is_never_empty() {
        let page = |sizes: &[usize]| Budget::page(sizes.iter().copied(), |mib| mib << 20);
        assert_eq!(page(&[1, 1, 2, 0]), [1, 1]);
        assert_eq!(page(&[9, 0]), [9]);
    }
}
