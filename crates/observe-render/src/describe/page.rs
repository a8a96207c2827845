//! Text with aligned columns.

/// Text made of labelled values, lists and tables. The cells of a column have the same width in consecutive lines, as with
/// kubectl's elastic tab stops.
#[derive(Default)]
pub(super) struct Page {
    lines: Vec<Vec<String>>,
    bytes: usize,
}

const GAP: usize = 2;

/// A wider cell does not widen its column: each of the other lines would be padded to it.
const CELL_CHARS_MAX: usize = 500;

/// A page ends here. Padding, indentation and repeated labels would make that of a large object many times as long as the object.
const LINES_MAX: usize = 50_000;
const BYTES_MAX: usize = 4 << 20;

impl Page {
    /// `Label:  value`, indented by `level`; further lines of the value follow below the first.
    pub(super) fn field(&mut self, level: usize, label: &str, value: impl AsRef<str>) {
        match value.as_ref() {
            "" => self.push(vec![indented(level, &format!("{label}:")), String::new()]),
            value => self.list(level, label, value.lines()),
        }
    }

    /// As [`Self::field`], omitted if the value is empty.
    pub(super) fn field_if(&mut self, level: usize, label: &str, value: impl AsRef<str>) {
        if !value.as_ref().is_empty() {
            self.field(level, label, value);
        }
    }

    /// A label with one value per line; `<none>` if there are none.
    pub(super) fn list<T: AsRef<str>>(
        &mut self,
        level: usize,
        label: &str,
        values: impl IntoIterator<Item = T>,
    ) {
        let mut label = indented(level, &format!("{label}:"));
        let mut empty = true;
        for value in values {
            if self.is_full() {
                break;
            }
            self.push(vec![std::mem::take(&mut label), value.as_ref().to_owned()]);
            empty = false;
        }
        if empty {
            self.push(vec![label, super::NONE.to_owned()]);
        }
    }

    /// `Label:`, followed by its content.
    pub(super) fn heading(&mut self, level: usize, label: &str) {
        self.text(level, &format!("{label}:"));
    }

    /// An unformatted line.
    pub(super) fn text(&mut self, level: usize, text: &str) {
        self.push(vec![indented(level, text)]);
    }

    /// A row of a table.
    pub(super) fn cells<T: Into<String>>(&mut self, level: usize, cells: impl IntoIterator<Item = T>) {
        let mut cells: Vec<String> = cells.into_iter().map(Into::into).collect();
        if let Some(first) = cells.first_mut() {
            *first = indented(level, first);
        }
        self.push(cells);
    }

    /// A table with its header underlined.
    pub(super) fn table(
        &mut self,
        level: usize,
        header: &[&str],
        rows: impl IntoIterator<Item = Vec<String>>,
    ) {
        self.cells(level, header.iter().copied());
        self.cells(level, header.iter().map(|title| "-".repeat(title.len())));
        for row in rows {
            self.cells(level, row);
        }
    }

    /// The whole text, each line terminated by a line feed.
    pub(super) fn finish(self) -> String {
        let widths = self.widths();
        let mut text = String::new();
        for (line, widths) in self.lines.iter().zip(&widths) {
            let start = text.len();
            for (cell, width) in line.iter().zip(widths) {
                text.push_str(cell);
                text.extend(std::iter::repeat_n(
                    ' ',
                    width.saturating_sub(cell.chars().count()),
                ));
            }
            text.truncate(start + text[start..].trim_end().len());
            text.push('\n');
        }
        if self.is_full() {
            text.push_str("… the rest is left out: `skep get -o json` prints the whole object\n");
        }
        text
    }

    /// True once further lines are left out.
    pub(super) fn is_full(&self) -> bool {
        self.lines.len() >= LINES_MAX || self.bytes >= BYTES_MAX
    }

    fn push(&mut self, line: Vec<String>) {
        if !self.is_full() {
            self.bytes += line.iter().map(String::len).sum::<usize>();
            self.lines.push(line);
        }
    }

    /// The width of every cell except the last one of a line.
    fn widths(&self) -> Vec<Vec<usize>> {
        let mut widths: Vec<Vec<usize>> = self.lines.iter().map(|line| vec![0; line.len()]).collect();
        let columns = self.lines.iter().map(Vec::len).max().unwrap_or(0);
        for column in 0..columns.saturating_sub(1) {
            let mut first = 0;
            while first < self.lines.len() {
                let run = self.lines[first..]
                    .iter()
                    .take_while(|line| line.len() > column + 1)
                    .count();
                let block = first..first + run;
                let widest = self.lines[block.clone()]
                    .iter()
                    .map(|line| line[column].chars().count())
                    .filter(|chars| *chars <= CELL_CHARS_MAX)
                    .max();
                for (line, cells) in widths[block.clone()].iter_mut().zip(&self.lines[block]) {
                    line[column] = widest.unwrap_or(0).max(cells[column].chars().count()) + GAP;
                }
                first += run + 1;
            }
        }
        widths
    }
}

fn indented(level: usize, text: &str) -> String {
    format!("{:width$}{text}", "", width = 2 * level)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_page_of_many_or_long_lines_ends_with_a_note() {
        for label in ["a".to_owned(), "a".repeat(8000)] {
            let mut page = Page::default();
            (0..2 * LINES_MAX).for_each(|_| page.heading(0, &label));
            let text = page.finish();
            assert!(text.lines().count() <= LINES_MAX + 1 && text.len() < BYTES_MAX + 10_000);
            assert!(text.ends_with("the whole object\n"));
        }
    }

    #[test]
    fn neighbouring_lines_line_up_and_others_do_not() {
        let mut page = Page::default();
        page.field(0, "Name", "web");
        page.list(0, "Labels", ["a=b", "c=d"]);
        page.field_if(0, "Left out", "");
        page.heading(0, "Conditions");
        page.table(
            1,
            &["Type", "Status"],
            [vec!["Available".to_owned(), "True".to_owned()]],
        );
        page.list(0, "Events", [""; 0]);
        expect![[r"
            Name:    web
            Labels:  a=b
                     c=d
            Conditions:
              Type       Status
              ----       ------
              Available  True
            Events:      <none>
        "]]
        .assert_eq(&page.finish());
    }
}
