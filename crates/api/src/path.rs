//! The path of a field in a document: `spec.template.spec.containers[0].resources.limits[cpu]`.

use std::fmt;

/// A longer name or key is cut: each error below it repeats it.
const SEGMENT_CHARS_MAX: usize = 512;

/// A path in a document, as a linked list on the stack: it is formatted only when there is an error to report.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Path<'a> {
    parent: Option<&'a Path<'a>>,
    segment: Segment<'a>,
}

#[derive(Clone, Copy, Debug)]
enum Segment<'a> {
    Root,
    Field(&'a str),
    Index(usize),
    Key(&'a str),
}

impl<'a> Path<'a> {
    /// The whole document.
    pub(crate) const ROOT: Path<'static> = Path {
        parent: None,
        segment: Segment::Root,
    };

    pub(crate) fn field(&'a self, name: &'a str) -> Path<'a> {
        Path {
            parent: Some(self),
            segment: Segment::Field(name),
        }
    }

    pub(crate) fn index(&'a self, index: usize) -> Path<'a> {
        Path {
            parent: Some(self),
            segment: Segment::Index(index),
        }
    }

    pub(crate) fn key(&'a self, key: &'a str) -> Path<'a> {
        Path {
            parent: Some(self),
            segment: Segment::Key(key),
        }
    }
}

impl fmt::Display for Path<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let dot = match self.parent {
            Some(parent) => {
                parent.fmt(f)?;
                if matches!(parent.segment, Segment::Root) {
                    ""
                } else {
                    "."
                }
            }
            None => "",
        };
        match self.segment {
            Segment::Root => Ok(()),
            Segment::Field(name) => write!(f, "{dot}{name:.SEGMENT_CHARS_MAX$}"),
            Segment::Index(index) => write!(f, "[{index}]"),
            Segment::Key(key) => write!(f, "[{key:.SEGMENT_CHARS_MAX$}]"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_reads_as_kubernetes_writes_it() {
        let spec = Path::ROOT.field("spec");
        let containers = spec.field("containers");
        let limits = containers.index(1).field("limits").key("cpu").to_string();
        assert_eq!(limits, "spec.containers[1].limits[cpu]");
        assert_eq!(Path::ROOT.to_string(), "");
        let long = "k".repeat(10_000);
        assert_eq!(Path::ROOT.key(&long).to_string().len(), SEGMENT_CHARS_MAX + 2);
    }
}
