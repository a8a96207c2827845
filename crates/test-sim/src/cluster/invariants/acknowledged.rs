//! Acknowledged writes are never lost, whichever servers stop, crash, start or move.

use std::collections::BTreeSet;

use skep_api::ConfigMap;

/// Names of the objects whose creation was acknowledged, and which nobody deletes.
#[derive(Clone, Default)]
pub(in crate::cluster) struct Acknowledged(BTreeSet<String>);

impl Acknowledged {
    /// Records an acknowledged creation.
    pub(in crate::cluster) fn note(&mut self, name: String) {
        self.0.insert(name);
    }

    /// Checks a linearizable list.
    ///
    /// # Panics
    /// If an acknowledged object is missing.
    pub(in crate::cluster) fn observe(&self, found: &[ConfigMap]) {
        let found: BTreeSet<&str> = found.iter().map(|map| map.metadata.name.as_str()).collect();
        let lost: Vec<_> = self
            .0
            .iter()
            .filter(|name| !found.contains(name.as_str()))
            .collect();
        assert!(lost.is_empty(), "acknowledged and lost: {lost:?}");
    }

    pub(in crate::cluster) fn count(&self) -> usize {
        self.0.len()
    }
}

#[cfg(test)]
mod tests {
    use skep_test_kit::config_map;

    use super::*;

    fn two() -> Acknowledged {
        let mut acknowledged = Acknowledged::default();
        acknowledged.note("a".to_owned());
        acknowledged.note("b".to_owned());
        acknowledged
    }

    #[test]
    fn unacknowledged_writes_may_exist_too() {
        two().observe(&["a", "b", "c"].map(|name| config_map(name).build()));
    }

    #[test]
    #[should_panic(expected = "acknowledged and lost: [\"b\"]")]
    fn a_write_that_is_gone_is_noticed() {
        two().observe(&[config_map("a").build()]);
    }
}
