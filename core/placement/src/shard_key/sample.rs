//! Reservoir sampling of a streamed CSV table, used to evaluate its columns as shard keys.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use shardlab_base::Rng;
use shardlab_base::text::csv::RowReader;

/// Reservoir size. A value's estimated share of the rows is accurate to about 0.3 percentage
/// points.
pub const MAX_SAMPLE_ROWS: usize = 100_000;

pub const MAX_COLUMNS: usize = 16;

/// A row's zero-based position in the file, and its concatenated cells.
#[derive(Clone, Debug, Default)]
struct Row {
    index: u64,
    text: Vec<u8>,
    /// End offset of each cell in `text`.
    ends: Vec<u32>,
}

impl Row {
    fn fill(&mut self, number: u64, cells: &[Vec<u8>]) {
        self.index = number;
        self.text.clear();
        self.ends.clear();
        for cell in cells.iter().take(MAX_COLUMNS) {
            self.text.extend_from_slice(cell);
            self.ends.push(self.text.len() as u32);
        }
    }

    fn cell(&self, column: usize) -> &[u8] {
        let end = |index: usize| self.ends.get(index).map_or(self.text.len(), |end| *end as usize);
        let start = column.checked_sub(1).map_or(0, end);
        self.text.get(start..end(column)).unwrap_or_default()
    }
}

#[derive(Clone, Debug)]
pub struct TableSample {
    reader: RowReader,
    pub column_names: Vec<String>,
    rows: Vec<Row>,
    pub total_rows: u64,
    rng: Rng,
}

impl TableSample {
    /// Creates an empty sample. `first_chunk` only serves to detect the CSV format and must still
    /// be passed to `read`, which takes the first row as a header unless a cell is empty or
    /// numeric.
    #[must_use]
    pub fn new(first_chunk: &[u8]) -> Self {
        let (reader, rng) =
            (RowReader::new(first_chunk), Rng::derive(/* seed */ 0, /* stream */ 0));
        Self { reader, column_names: Vec::new(), rows: Vec::new(), total_rows: 0, rng }
    }

    pub fn read(&mut self, mut chunk: &[u8], is_last: bool) {
        while let Some(cells) = self.reader.next(&mut chunk, is_last) {
            if self.column_names.is_empty() {
                let count = cells.len().min(MAX_COLUMNS);
                let is_column_name =
                    |cell: &Vec<u8>| !cell.is_empty() && parse_number(cell).is_none();
                if cells.iter().all(is_column_name) {
                    let name = |cell: &Vec<u8>| String::from_utf8_lossy(cell).into_owned();
                    self.column_names = cells.iter().take(count).map(name).collect();
                    continue;
                }
                self.column_names = (1..=count).map(|index| format!("column {index}")).collect();
            }
            // Algorithm R (Vitter, 1985): a slot beyond the reservoir discards the row.
            let slot = if self.rows.len() < MAX_SAMPLE_ROWS {
                self.rows.push(Row::default());
                self.rows.len() - 1
            } else {
                self.rng.below(self.total_rows + 1) as usize
            };
            if let Some(row) = self.rows.get_mut(slot) {
                row.fill(self.total_rows, cells);
            }
            self.total_rows += 1;
        }
    }

    /// Size of the unfinished row. Unbounded growth indicates an unbalanced quote.
    #[must_use]
    pub fn pending_bytes(&self) -> usize {
        self.reader.pending_bytes()
    }

    /// Whether the sample holds every row, so that statistics computed from it are exact.
    #[must_use]
    pub fn has_all_rows(&self) -> bool {
        self.total_rows == self.rows.len() as u64
    }

    #[must_use]
    pub fn sampled_rows(&self) -> usize {
        self.rows.len()
    }

    pub(super) fn row_bytes(&self, sample_index: u32) -> u64 {
        self.rows.get(sample_index as usize).map_or(0, |row| row.text.len() as u64)
    }

    /// The cells of `columns` in each sampled row.
    pub fn cells<'s>(
        &'s self,
        columns: &'s [usize],
    ) -> impl Iterator<Item = impl Iterator<Item = &'s [u8]> + 's> + 's {
        self.rows.iter().map(|row| columns.iter().map(|column| row.cell(*column)))
    }

    /// Returns (rank, index in `rows`) pairs sorted by `column`. A rank is the number of rows with a
    /// smaller cell. Numbers sort before text.
    pub(super) fn ranks(&self, column: usize) -> Vec<(u64, u32)> {
        let value = |row: &'_ Row| parse_number(row.cell(column)).unwrap_or(f64::INFINITY);
        let mut rows: Vec<(f64, u32)> = self.rows.iter().map(value).zip(0..).collect();
        let cell = |(_, row_index): &(f64, u32)| self.rows[*row_index as usize].cell(column);
        let compare =
            |a: &(f64, u32), b: &(f64, u32)| a.0.total_cmp(&b.0).then_with(|| cell(a).cmp(cell(b)));
        rows.sort_by(compare);
        let mut ranks = Vec::new();
        for ties in rows.chunk_by(|a, next| compare(a, next).is_eq()) {
            let rank = ranks.len() as u64;
            ranks.extend(ties.iter().map(|(_, row_index)| (rank, *row_index)));
        }
        ranks
    }

    /// Whether the column mostly increases, like timestamps or sequences, which makes the last
    /// range a write hotspot.
    #[must_use]
    pub fn is_monotonic(&self, column: usize) -> bool {
        // Random data rarely sets a new maximum; slightly reordered timestamps mostly do.
        const MIN_NEW_MAXIMUM_SHARE: f64 = 0.5;
        let mut order: Vec<&Row> = self.rows.iter().collect();
        order.sort_by_key(|row| row.index);
        let (mut largest, mut new_maxima) = (None::<(Option<f64>, &[u8])>, 0);
        for row in &order {
            let cell = row.cell(column);
            let value = parse_number(cell);
            let is_new_maximum = largest.is_none_or(|(max, text)| match (max, value) {
                (Some(max), Some(value)) => value > max,
                _ => cell > text,
            });
            if is_new_maximum {
                largest = Some((value, cell));
                new_maxima += 1;
            }
        }
        order.len() > 1 && f64::from(new_maxima) >= MIN_NEW_MAXIMUM_SHARE * order.len() as f64
    }
}

fn parse_number(cell: &[u8]) -> Option<f64> {
    core::str::from_utf8(cell).ok()?.parse().ok().filter(|number: &f64| number.is_finite())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(text: &str) -> TableSample {
        let mut sample = TableSample::new(text.as_bytes());
        sample.read(text.as_bytes(), /* is_last */ true);
        sample
    }

    #[test]
    fn header_row_is_detected() {
        assert_eq!(sample("id,tenant\n1,a\n").column_names, ["id", "tenant"]);
        assert_eq!(sample("id,tenant\n1,a\n").total_rows, 1);
        assert_eq!(sample("7,a\n1,a\n").column_names, ["column 1", "column 2"]);
        assert_eq!(sample("7,a\n1,a\n").total_rows, 2);
        assert_eq!(sample("").column_names, [""; 0]);
    }

    #[test]
    fn rows_that_are_too_short_have_empty_cells() {
        let sample = sample("id,tenant\n1\n2,b,and more\n");
        let cells: Vec<Vec<u8>> =
            sample.cells(&[1]).map(|cells| cells.flatten().copied().collect()).collect();
        assert_eq!(cells, [b"".to_vec(), b"b".to_vec()]);
        assert_eq!(sample.cells(&[9]).flatten().flatten().count(), 0);
    }

    #[test]
    fn sample_draws_evenly_from_both_halves_of_the_table() {
        let mut text = String::from("row,half\n");
        for row in 0..300_000 {
            text.push_str(&format!("{row},{}\n", if row < 150_000 { "first" } else { "second" }));
        }
        let sample = sample(&text);
        assert_eq!(
            (sample.sampled_rows(), sample.total_rows, sample.has_all_rows()),
            (MAX_SAMPLE_ROWS, 300_000, false)
        );
        let first = sample.cells(&[1]).flatten().filter(|cell| *cell == b"first").count();
        assert!(
            first.abs_diff(MAX_SAMPLE_ROWS / 2) < MAX_SAMPLE_ROWS / 100,
            "{first} sampled rows are from the first half"
        );
        assert!(sample.is_monotonic(0) && !sample.is_monotonic(1));
    }
}
