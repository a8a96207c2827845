//! Tracks the nodes that a batch has changed, so that rankings are updated incrementally.

/// The log of nodes changed by a batch, and the number of changes of each.
#[derive(Debug, Default)]
pub(crate) struct Touched {
    pub(crate) log: Vec<usize>,
    /// The templates of the placed pods, in order.
    pub(crate) placed: Vec<usize>,
    versions: Vec<u32>,
}

impl Touched {
    pub(crate) fn new(nodes: usize) -> Self {
        Self {
            log: Vec::new(),
            placed: Vec::new(),
            versions: vec![0; nodes],
        }
    }

    pub(crate) fn touch(&mut self, node: usize) {
        if self.versions.len() <= node {
            self.versions.resize(node + 1, 0);
        }
        self.versions[node] += 1;
        self.log.push(node);
    }

    pub(crate) fn version(&self, node: usize) -> u32 {
        self.versions.get(node).copied().unwrap_or(0)
    }
}
