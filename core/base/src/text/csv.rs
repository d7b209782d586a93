//! Streaming CSV readers with delimiter detection, and a row writer.
//!
//! Users supply CSV files of keys or query statistics that may be too large to hold in memory, so
//! the readers take their input in chunks, which may end anywhere. A caller passes one chunk to
//! `next` until that returns `None`, and then continues with the following chunk. The reader keeps
//! an unfinished cell in between.
//!
//! The `csv_core` crate does the parsing. [`RowReader`] yields whole rows, and [`ColumnReader`]
//! yields the cells of one column.

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use csv_core::{ReadFieldResult, Reader, ReaderBuilder};

const DELIMITERS: [u8; 3] = *b",;\t";

/// Bytes that may precede a cell: the previous line ending and a byte order mark.
const SKIPPED_PREFIX: &[u8] = b"\r\n\xef\xbb\xbf";

/// The initial size of the buffer for one cell, which doubles as needed.
const INITIAL_CAPACITY: usize = 256;

/// The most frequent delimiter outside quotes in the first row. A tie goes to the last of
/// `DELIMITERS`.
fn detect_delimiter(prefix: &[u8]) -> u8 {
    let mut counts = [0_u32; DELIMITERS.len()];
    let mut quoted = false;
    // A quote opens only at the start of a cell, or as the second half of an escaped quote.
    // Elsewhere, as in `5" disk`, it is an ordinary character.
    let mut may_open_quote = true;
    for byte in prefix.iter().skip_while(|byte| SKIPPED_PREFIX.contains(byte)) {
        quoted ^= may_open_quote && *byte == b'"';
        if quoted || matches!(byte, b'"' | b' ') {
            continue;
        }
        may_open_quote = DELIMITERS.contains(byte);
        if matches!(byte, b'\r' | b'\n') {
            break;
        }
        if let Some(index) = DELIMITERS.iter().position(|delimiter| delimiter == byte) {
            counts[index] += 1;
        }
    }
    let most_frequent = (0..DELIMITERS.len()).max_by_key(|index| counts[*index]).unwrap_or(0);
    DELIMITERS[most_frequent]
}

/// What follows a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CellEnd {
    Delimiter,
    EndOfRow,
}

/// Splits chunks of input into cells.
#[derive(Clone, Debug)]
struct CellReader {
    reader: Reader,
    /// The buffer into which `csv_core` writes the unescaped cell.
    text: Vec<u8>,
    /// Length of the current cell in `text`.
    length: usize,
    /// Whether the cell began with a quote; `None` until its first byte is seen.
    quoted: Option<bool>,
    /// Whether `next` has reported the cell, and so must start a new one.
    is_cell_complete: bool,
}

impl CellReader {
    /// `prefix` is the start of the input, used to detect the delimiter.
    fn new(prefix: &[u8]) -> Self {
        let reader = ReaderBuilder::new().delimiter(detect_delimiter(prefix)).build();
        Self {
            reader,
            text: vec![0; INITIAL_CAPACITY],
            length: 0,
            quoted: None,
            is_cell_complete: false,
        }
    }

    /// Reads a cell, which `cell` then returns; `None` if the chunk is exhausted.
    fn next(&mut self, chunk: &mut &[u8], is_last_chunk: bool) -> Option<CellEnd> {
        if self.is_cell_complete {
            self.length = 0;
            self.quoted = None;
            self.is_cell_complete = false;
        }
        // `csv_core` treats empty input as end of file, so pass it only for the last chunk.
        while is_last_chunk || !chunk.is_empty() {
            // `csv_core` strips quotes without reporting them, so look ahead for one.
            if self.quoted.is_none() {
                let first = chunk.iter().find(|byte| !SKIPPED_PREFIX.contains(byte));
                self.quoted = first.map(|byte| *byte == b'"');
            }
            let buffer = &mut self.text[self.length..];
            let (result, read, written) = self.reader.read_field(chunk, buffer);
            *chunk = &chunk[read..];
            self.length += written;
            match result {
                ReadFieldResult::InputEmpty => {}
                ReadFieldResult::End => break,
                ReadFieldResult::OutputFull => self.text.resize(self.text.len() * 2, 0),
                ReadFieldResult::Field { record_end } => {
                    self.is_cell_complete = true;
                    return Some(if record_end { CellEnd::EndOfRow } else { CellEnd::Delimiter });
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

    fn first_row(mut self, mut prefix: &[u8]) -> Vec<Vec<u8>> {
        let mut row = Vec::new();
        let is_last_chunk = true;
        while let Some(end) = self.next(&mut prefix, is_last_chunk) {
            row.push(self.cell().to_vec());
            if end == CellEnd::EndOfRow {
                break;
            }
        }
        row
    }
}

/// Reads a CSV file row by row.
#[derive(Clone, Debug)]
pub struct RowReader {
    cells: CellReader,
    row: Vec<Vec<u8>>,
    is_row_complete: bool,
}

impl RowReader {
    /// `prefix` is the start of the input, used to detect the delimiter.
    #[must_use]
    pub fn new(prefix: &[u8]) -> Self {
        Self { cells: CellReader::new(prefix), row: Vec::new(), is_row_complete: false }
    }

    /// The next row, or `None` if the chunk is exhausted. The last chunk may be empty.
    pub fn next(&mut self, chunk: &mut &[u8], is_last_chunk: bool) -> Option<&[Vec<u8>]> {
        if self.is_row_complete {
            self.row.clear();
            self.is_row_complete = false;
        }
        while !self.is_row_complete {
            self.is_row_complete = self.cells.next(chunk, is_last_chunk)? == CellEnd::EndOfRow;
            self.row.push(self.cells.cell().to_vec());
        }
        Some(&self.row)
    }

    /// Length of the incomplete cell; grows without bound after an unclosed quote.
    #[must_use]
    pub fn pending_bytes(&self) -> usize {
        if self.cells.is_cell_complete { 0 } else { self.cells.length }
    }
}

/// Reads the non-empty cells of one column of a CSV file.
#[derive(Clone, Debug)]
pub struct ColumnReader {
    cells: CellReader,
    /// Zero-based index of the selected column; `None` until `header_to_find` is found.
    selected_column: Option<usize>,
    /// Header to look for; cleared after the first row.
    header_to_find: Option<String>,
    /// Zero-based column index of the next cell.
    current_column: usize,
    completed_rows: usize,
    first_multiline_row: Option<usize>,
}

impl ColumnReader {
    /// Selects a column by number or by name. `prefix` is the start of the input, used to detect
    /// the delimiter.
    ///
    /// Numbers count from 1, and 0 is taken as 1. With a number, the first row is ordinary data.
    /// With a name, the first row holds the headers, and the reader yields nothing if none matches.
    #[must_use]
    pub fn new(prefix: &[u8], column: &str) -> Self {
        let number = column.parse::<usize>().ok();
        let selected_column = number.map(|number| number.saturating_sub(1));
        let header_to_find = number.is_none().then(|| String::from(column));
        Self {
            cells: CellReader::new(prefix),
            selected_column,
            header_to_find,
            current_column: 0,
            completed_rows: 0,
            first_multiline_row: None,
        }
    }

    /// The next non-empty cell, or `None` if the chunk is exhausted. The last chunk may be empty.
    pub fn next(&mut self, chunk: &mut &[u8], is_last_chunk: bool) -> Option<&[u8]> {
        loop {
            let ends_row = self.cells.next(chunk, is_last_chunk)? == CellEnd::EndOfRow;
            let current_column = self.current_column;
            if self.first_multiline_row.is_none() && self.cells.cell().contains(&b'\n') {
                self.first_multiline_row = Some(self.completed_rows + 1);
            }
            self.completed_rows += usize::from(ends_row);
            self.current_column = if ends_row { 0 } else { current_column + 1 };
            if self.header_to_find.is_some() {
                self.match_header(current_column, ends_row);
                continue;
            }
            let is_selected = self.selected_column == Some(current_column);
            if is_selected && !self.cells.cell().is_empty() {
                break;
            }
        }
        Some(self.cells.cell())
    }

    /// Selects `column` if the current cell is the first header that has the wanted name.
    fn match_header(&mut self, column: usize, ends_row: bool) {
        let wanted = self.header_to_find.as_deref().map(str::as_bytes);
        if self.selected_column.is_none() && wanted == Some(self.cells.cell()) {
            self.selected_column = Some(column);
        }
        if ends_row {
            self.header_to_find = None;
        }
    }

    /// Resets the column position after the caller skipped the rest of a row.
    pub fn begin_row(&mut self) {
        self.current_column = 0;
    }

    /// One-based number of the first row with a multi-line cell, which suggests a stray quote.
    #[must_use]
    pub fn first_multiline_row(&self) -> Option<usize> {
        self.first_multiline_row
    }

    /// Length of the incomplete cell; grows without bound after an unclosed quote.
    #[must_use]
    pub fn pending_bytes(&self) -> usize {
        if self.cells.is_cell_complete { 0 } else { self.cells.length }
    }
}

/// The non-empty cells of one column of a complete CSV file.
pub fn column_of<'b>(table: &'b [u8], column: &str) -> impl Iterator<Item = Vec<u8>> + use<'b> {
    let (mut column, mut rest) = (ColumnReader::new(table, column), table);
    core::iter::from_fn(move || {
        column.next(&mut rest, /* is_last_chunk */ true).map(<[u8]>::to_vec)
    })
}

/// The first row, given a prefix of the input.
#[must_use]
pub fn headers(prefix: &[u8]) -> Vec<String> {
    let row = CellReader::new(prefix).first_row(prefix);
    row.iter().map(|cell| String::from_utf8_lossy(cell).into_owned()).collect()
}

/// Appends a row, quoting every non-empty cell.
pub fn push_row<C: AsRef<[u8]>>(table: &mut Vec<u8>, row: impl IntoIterator<Item = C>) {
    for (index, cell) in row.into_iter().enumerate() {
        if index > 0 {
            table.push(b',');
        }
        let cell = cell.as_ref();
        if cell.is_empty() {
            continue;
        }
        table.push(b'"');
        let start = table.len();
        // In the worst case every byte is a quote, which is doubled.
        table.resize(start + cell.len() * 2, 0);
        let (quote, escape, double_quotes) = (b'"', b'"', true);
        let (.., written) =
            csv_core::quote(cell, &mut table[start..], quote, escape, double_quotes);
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
    fn detects_unclosed_quote_in_any_column() {
        for (table, first_multiline_row) in
            [("a,b\nc,d\n", None), ("a,b\n\"c,d\ne,f\n", Some(2)), ("a,\"b\nc,d\n", Some(1))]
        {
            let (mut column, mut rest) =
                (ColumnReader::new(table.as_bytes(), "1"), table.as_bytes());
            while column.next(&mut rest, /* is_last_chunk */ true).is_some() {}
            assert_eq!(column.first_multiline_row(), first_multiline_row, "{table}");
        }
    }

    /// Covers a byte order mark, semicolon delimiters, CRLF, escaped quotes and a multi-line cell.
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
    fn column_ignores_chunk_boundaries() {
        // Start at 3: the byte order mark must not be split across chunks.
        for boundary in 3..=TABLE.len() {
            let (first, second) = TABLE.as_bytes().split_at(boundary);
            let (mut column, mut found) =
                (ColumnReader::new(TABLE.as_bytes(), "user id"), Vec::new());
            for (mut chunk, is_last_chunk) in [(first, false), (second, true)] {
                while let Some(cell) = column.next(&mut chunk, is_last_chunk) {
                    found.push(cell.to_vec());
                }
            }
            assert_eq!(found, [&b"ann"[..], b"bob; \"the\r\n2nd\" "], "{boundary}");
        }
    }

    #[test]
    fn rows_ignore_chunk_boundaries() {
        for boundary in 3..=TABLE.len() {
            let (first, second) = TABLE.as_bytes().split_at(boundary);
            let (mut rows, mut found) = (RowReader::new(TABLE.as_bytes()), Vec::new());
            for (mut chunk, is_last_chunk) in [(first, false), (second, true)] {
                while let Some(row) = rows.next(&mut chunk, is_last_chunk) {
                    found.push((row.len(), row.last().cloned().unwrap_or_default()));
                }
            }
            let cities = [&b"city"[..], b"Oslo", b"Rome", b"Bonn"];
            assert_eq!(found, cities.map(|city| (3, city.to_vec())), "{boundary}");
        }
    }

    #[test]
    fn headers_are_the_first_row() {
        assert_eq!(headers(TABLE.as_bytes()), ["id", "user id", "city"]);
        assert_eq!(headers(b"\"user, id\",city\n"), ["user, id", "city"]);
        assert_eq!(headers(b"ann\nbob"), ["ann"]);
    }

    #[test]
    fn round_trips() {
        let row = ["a;b;c;d;e;f\t", "say \"a\"", "", "two\r\nlines", " c"];
        let mut table = Vec::new();
        push_row(&mut table, row);
        assert!(table.starts_with(b"\"a;b;c;d;e;f\t\",\"say \"\"a\"\"\",,"));
        for (index, cell) in row.iter().enumerate().filter(|(_, cell)| !cell.is_empty()) {
            let found: Vec<_> = column_of(&table, &alloc::format!("{}", index + 1)).collect();
            assert_eq!(found, [cell.as_bytes()]);
        }
    }

    #[test]
    fn delimiter_comes_from_the_first_row_that_the_parser_reads() {
        for table in ["\n1,a\n2,b", "5\" disk,a\n2,b", "1,a\r;;;,b", "\"\"\";;\",a\n2,b"] {
            assert_eq!(column(table, "2"), ["a", "b"], "{table}");
        }
    }
}
