//! Prints results: a table for people, JSON lines for programs.

use serde_json::json;

/// Collects rows.
#[derive(Default)]
pub(crate) struct Report {
    /// Print JSON lines.
    pub(crate) json: bool,
    rows: Vec<(Row, Aim)>,
}

/// Whether a ratio has to be at most or at least the aim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Aim {
    AtMost,
    AtLeast,
}

/// A result and the figure that it is compared with.
pub(crate) struct Row {
    /// The benchmark.
    pub(crate) bench: &'static str,
    /// The measured quantity and its baseline.
    pub(crate) row: String,
    /// skep's figure.
    pub(crate) ours: f64,
    /// The other program's figure, or the limit.
    pub(crate) peer: f64,
    /// The unit of both.
    pub(crate) unit: &'static str,
    /// Limit for `ours / peer`: an upper one, or a lower one with [`Report::add_at_least`].
    pub(crate) aim: f64,
}

impl Row {
    pub(crate) fn new(
        bench: &'static str,
        row: String,
        [ours, peer]: [f64; 2],
        unit: &'static str,
        aim: f64,
    ) -> Self {
        Self {
            bench,
            row,
            ours,
            peer,
            unit,
            aim,
        }
    }

    fn ratio(&self) -> f64 {
        self.ours / self.peer
    }

    fn met(&self, aim: Aim) -> bool {
        match aim {
            Aim::AtMost => self.ratio() <= self.aim,
            Aim::AtLeast => self.ratio() >= self.aim,
        }
    }
}

impl Report {
    /// Adds a result for which less is better; printed at once in JSON.
    pub(crate) fn add(&mut self, row: Row) {
        self.add_with(row, Aim::AtMost);
    }

    /// Adds a result for which more is better.
    pub(crate) fn add_at_least(&mut self, row: Row) {
        self.add_with(row, Aim::AtLeast);
    }

    fn add_with(&mut self, row: Row, aim: Aim) {
        if self.json {
            println!(
                "{}",
                json!({
                    "bench": row.bench, "row": row.row, "ours": row.ours, "peer": row.peer, "unit": row.unit,
                    "ratio": row.ratio(), "aim": row.aim,
                    "more_is_better": aim == Aim::AtLeast, "met": row.met(aim),
                })
            );
        }
        self.rows.push((row, aim));
    }

    /// Prints the table.
    pub(crate) fn finish(&self) {
        if self.json {
            return;
        }
        let width = self
            .rows
            .iter()
            .map(|(row, _)| row.row.len())
            .max()
            .unwrap_or(0)
            .max(3);
        println!(
            "{:13} {:width$} {:>10} {:>10} {:5} {:>7} {:>9}  met",
            "bench", "row", "ours", "peer", "unit", "ratio", "aim"
        );
        for (row, wanted) in &self.rows {
            let ratio = row.ratio();
            let met = if row.met(*wanted) { "yes" } else { "no" };
            let sign = if *wanted == Aim::AtMost { "<=" } else { ">=" };
            let Row {
                bench,
                row: name,
                ours,
                peer,
                unit,
                aim,
            } = row;
            println!(
                "{bench:13} {name:width$} {ours:>10.2} {peer:>10.2} {unit:5} {ratio:>7.4} {sign}{aim:>7.2}  {met}"
            );
        }
    }
}
