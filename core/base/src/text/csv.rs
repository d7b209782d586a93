//! Streaming CSV readers with delimiter detection, and a row writer.

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use csv_core::{ReadFieldResult, Reader, ReaderBuilder};

const MARKS: [u8; 3] = [b',', b';', b'\t'];

/// Bytes that may precede a cell: the previous line ending and a byte order mark.
const BEFORE: &[u8] = b"\r\n\xef\xbb\xbf";

const ROOM: usize = 256;

#[derive(Clone, Debug)]
struct Cells {
    reader: Reader,
    text: Vec<u8>,
    /// Length of the current cell in `text`.
    length: usize,
    /// `None` until the cell's first byte is seen.
    quoted: Option<bool>,
    whole: bool,
}

impl Cells {
    /// Picks the most frequent delimiter in the first row of `first`.
    fn new(first: &[u8]) -> Self {
        let (mut counts, mut quoted) = ([0_u32; MARKS.len()], false);
        for byte in first {
            quoted ^= *byte == b'"';
            if *byte == b'\n' && !quoted {
                break;
            }
            if let Some(at) = MARKS.iter().position(|mark| mark == byte && !quoted) {
                counts[at] += 1;
            }
        }
        let most = (0..MARKS.len()).max_by_key(|at| counts[*at]).unwrap_or(0);
        let reader = ReaderBuilder::new().delimiter(MARKS[most]).build();
        Self { reader, text: vec![0; ROOM], length: 0, quoted: None, whole: false }
    }

    /// Reads a cell and returns whether it ends the row; `None` if the chunk is exhausted.
    fn next(&mut self, piece: &mut &[u8], is_last: bool) -> Option<bool> {
        if self.whole {
            (self.length, self.quoted, self.whole) = (0, None, false);
        }
        // `csv_core` treats empty input as end of file.
        while is_last || !piece.is_empty() {
            if self.quoted.is_none() {
                let first = piece.iter().find(|byte| !BEFORE.contains(byte));
                self.quoted = first.map(|byte| *byte == b'"');
            }
            let room = &mut self.text[self.length..];
            let (found, read, written) = self.reader.read_field(piece, room);
            *piece = &piece[read..];
            self.length += written;
            match found {
                ReadFieldResult::InputEmpty => {}
                ReadFieldResult::End => break,
                ReadFieldResult::OutputFull => self.text.resize(self.text.len() * 2, 0),
                ReadFieldResult::Field { record_end } => {
                    self.whole = true;
                    return Some(record_end);
                }
            }
        }
        None
    }

    /// The current cell, trimmed unless quoted.
    fn cell(&self) -> &[u8] {
        let text = &self.text[..self.length];
        if self.quoted == Some(true) { text } else { text.trim_ascii() }
    }

    fn first_row(mut self, mut first: &[u8]) -> Vec<Vec<u8>> {
        let mut row = Vec::new();
        while let Some(ends_row) = self.next(&mut first, true) {
            row.push(self.cell().to_vec());
            if ends_row {
                break;
            }
        }
        row
    }
}

#[derive(Clone, Debug)]
pub struct Rows {
    cells: Cells,
    row: Vec<Vec<u8>>,
    whole: bool,
}

impl Rows {
    /// `first` is a prefix of the input, used to detect the delimiter.
    #[must_use]
    pub fn new(first: &[u8]) -> Self {
        Self { cells: Cells::new(first), row: Vec::new(), whole: false }
    }

    /// The next row, or `None` if the chunk is exhausted. The last chunk may be empty.
    pub fn next(&mut self, piece: &mut &[u8], is_last: bool) -> Option<&[Vec<u8>]> {
        if self.whole {
            self.row.clear();
            self.whole = false;
        }
        while !self.whole {
            self.whole = self.cells.next(piece, is_last)?;
            self.row.push(self.cells.cell().to_vec());
        }
        Some(&self.row)
    }

    /// Length of the incomplete cell; grows without bound after an unclosed quote.
    #[must_use]
    pub fn underway(&self) -> usize {
        if self.cells.whole { 0 } else { self.cells.length }
    }
}

#[derive(Clone, Debug)]
pub struct Column {
    cells: Cells,
    /// Zero-based column index.
    wanted: usize,
    /// Header to look for; cleared after the first row.
    name: Option<String>,
    /// The number of the next cell in its row.
    at: usize,
    /// How many rows have ended.
    rows: usize,
    tall: Option<usize>,
}

impl Column {
    /// Selects a column by one-based number or by name; the latter skips the header row. `first` is
    /// a prefix of the input.
    #[must_use]
    pub fn new(first: &[u8], column: &str) -> Self {
        let number = column.parse::<usize>().ok();
        let wanted = number.map_or(usize::MAX, |number| number.saturating_sub(1));
        let name = number.is_none().then(|| String::from(column));
        Self { cells: Cells::new(first), wanted, name, at: 0, rows: 0, tall: None }
    }

    /// The next non-empty cell, or `None` if the chunk is exhausted. The last chunk may be empty.
    pub fn next(&mut self, piece: &mut &[u8], is_last: bool) -> Option<&[u8]> {
        loop {
            let ends_row = self.cells.next(piece, is_last)?;
            let at = self.at;
            if self.tall.is_none() && self.cells.cell().contains(&b'\n') {
                self.tall = Some(self.rows + 1);
            }
            self.rows += usize::from(ends_row);
            self.at = if ends_row { 0 } else { at + 1 };
            if let Some(name) = &self.name {
                if self.wanted == usize::MAX && self.cells.cell() == name.as_bytes() {
                    self.wanted = at;
                }
                if ends_row {
                    self.name = None;
                }
            } else if at == self.wanted && !self.cells.cell().is_empty() {
                break;
            }
        }
        Some(self.cells.cell())
    }

    /// Resets the column position after the caller skipped the rest of a row.
    pub fn begin_row(&mut self) {
        self.at = 0;
    }

    /// One-based number of the first row with a multi-line cell, which suggests a stray quote.
    #[must_use]
    pub fn tall(&self) -> Option<usize> {
        self.tall
    }

    /// Length of the incomplete cell; grows without bound after an unclosed quote.
    #[must_use]
    pub fn underway(&self) -> usize {
        if self.cells.whole { 0 } else { self.cells.length }
    }
}

/// The cells of one column of a whole table that are not empty.
pub fn column_of<'b>(table: &'b [u8], column: &str) -> impl Iterator<Item = Vec<u8>> + use<'b> {
    let (mut column, mut rest) = (Column::new(table, column), table);
    core::iter::from_fn(move || column.next(&mut rest, true).map(<[u8]>::to_vec))
}

/// The first row, given a prefix of the input.
#[must_use]
pub fn headings(first: &[u8]) -> Vec<String> {
    let row = Cells::new(first).first_row(first);
    row.iter().map(|cell| String::from_utf8_lossy(cell).into_owned()).collect()
}

/// Appends a row, quoting every non-empty cell.
pub fn push_row<C: AsRef<[u8]>>(table: &mut Vec<u8>, row: impl IntoIterator<Item = C>) {
    for (number, cell) in row.into_iter().enumerate() {
        if number > 0 {
            table.push(b',');
        }
        let cell = cell.as_ref();
        if cell.is_empty() {
            continue;
        }
        table.push(b'"');
        let start = table.len();
        table.resize(start + cell.len() * 2, 0);
        let (.., written) = csv_core::quote(cell, &mut table[start..], b'"', b'"', true);
        table.truncate(start + written);
        table.push(b'"');
    }
    table.push(b'\n');
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(text: &str, column: &str) -> Vec<String> {
        let cells = column_of(text.as_bytes(), column);
        cells.map(|cell| String::from_utf8_lossy(&cell).into_owned()).collect()
    }

    #[test]
    fn rows_that_a_quotation_mark_swallows_are_noticed_in_any_column() {
        for (table, tall) in
            [("a,b\nc,d\n", None), ("a,b\n\"c,d\ne,f\n", Some(2)), ("a,\"b\nc,d\n", Some(1))]
        {
            let (mut column, mut rest) = (Column::new(table.as_bytes(), "1"), table.as_bytes());
            while column.next(&mut rest, true).is_some() {}
            assert_eq!(column.tall(), tall, "{table}");
        }
    }

    /// A byte order mark, semicolons, lines that end in two bytes, quotation marks, and cells of two lines.
    const TABLE: &str = "\u{feff}\"id\";user id;city\r\n1; ann ;Oslo\r\n\
                         2;\"bob; \"\"the\r\n2nd\"\" \";Rome\r\n\r\n3;;\"Bonn\"";

    #[test]
    fn a_column_is_read_by_number_or_by_name() {
        assert_eq!(column(TABLE, "user id"), ["ann", "bob; \"the\r\n2nd\" "]);
        assert_eq!(column(TABLE, "1"), ["id", "1", "2", "3"]);
        assert_eq!(column(TABLE, "city"), ["Oslo", "Rome", "Bonn"]);
        assert_eq!(column(TABLE, "9"), [""; 0]);
        assert_eq!(column(TABLE, "nothing"), [""; 0]);
        assert_eq!(column("a\nb\n", "1"), ["a", "b"]);
        assert_eq!(column("", "1"), [""; 0]);
        assert_eq!(column_of(b"\xff\xfe,\x00\n\xff", "1").count(), 2);
    }

    #[test]
    fn a_table_may_be_cut_anywhere_into_pieces() {
        // The byte order mark comes whole.
        for at in 3..=TABLE.len() {
            let (first, second) = TABLE.as_bytes().split_at(at);
            let (mut column, mut found) = (Column::new(TABLE.as_bytes(), "user id"), Vec::new());
            for (mut piece, is_last) in [(first, false), (second, true)] {
                while let Some(cell) = column.next(&mut piece, is_last) {
                    found.push(cell.to_vec());
                }
            }
            assert_eq!(found, [&b"ann"[..], b"bob; \"the\r\n2nd\" "], "{at}");
        }
    }

    #[test]
    fn rows_come_whole_however_the_table_is_cut() {
        for at in 3..=TABLE.len() {
            let (first, second) = TABLE.as_bytes().split_at(at);
            let (mut rows, mut found) = (Rows::new(TABLE.as_bytes()), Vec::new());
            for (mut piece, is_last) in [(first, false), (second, true)] {
                while let Some(row) = rows.next(&mut piece, is_last) {
                    found.push((row.len(), row.last().cloned().unwrap_or_default()));
                }
            }
            let cities = [&b"city"[..], b"Oslo", b"Rome", b"Bonn"];
            assert_eq!(found, cities.map(|city| (3, city.to_vec())), "{at}");
        }
    }

    #[test]
    fn headings_are_the_first_row() {
        assert_eq!(headings(TABLE.as_bytes()), ["id", "user id", "city"]);
        assert_eq!(headings(b"\"user, id\",city\n"), ["user, id", "city"]);
        assert_eq!(headings(b"ann\nbob"), ["ann"]);
    }

    #[test]
    fn what_is_written_is_read_again() {
        let row = ["a;b;c;d;e;f\t", "say \"a\"", "", "two\r\nlines", " c"];
        let mut table = Vec::new();
        push_row(&mut table, row);
        assert!(table.starts_with(b"\"a;b;c;d;e;f\t\",\"say \"\"a\"\"\",,"));
        for (number, cell) in row.iter().enumerate().filter(|(_, cell)| !cell.is_empty()) {
            let found: Vec<_> = column_of(&table, &alloc::format!("{}", number + 1)).collect();
            assert_eq!(found, [cell.as_bytes()]);
        }
    }
}
