//! `COPY FROM STDIN`, with which a client streams rows into a table.
//!
//! The server answers the statement with CopyInResponse, and the client sends CopyData messages
//! followed by CopyDone. A message may end in the middle of a row. The server collects all of the
//! data, converts it to CSV and inserts it with a single statement.
//!
//! By default, COPY's text format separates fields with tabs and writes NULL as `\N`. For example,
//! `1`, a tab and `\N` make a row whose first column is 1 and whose second is NULL.

use crate::connection::Connection;
use crate::response::protocol_error;
use crate::types::{Format, utf8};
use pgwire::messages::PgWireFrontendMessage as Request;
use pgwire::messages::copy::CopyInResponse;
use shardlab_sql::parse::statement::{CopyData, CopyIn, CopyOptions, Insert, Statement};
use shardlab_sql::{Dialect, Reply, SqlError, SqlResult, SqlState, Value, csv};

/// Bounds the memory that one COPY can take, since its data is held in full.
const MAX_COPY_BYTES: usize = 256 << 20;
/// An optional line that marks the end of the data. Anything after it is ignored.
const END_MARKER: &str = "\\.";

/// Builds the INSERT that loads the CSV in `text` into the table of the COPY.
pub(crate) fn insert(copy: &CopyIn, text: String) -> Statement {
    let data = CopyData { text, has_header: copy.options.has_header };
    Statement::Insert(Insert::from_copy(copy.table.clone(), copy.columns.clone(), data))
}

impl Connection<'_> {
    /// Asks the client for the data, waits for all of it, and inserts it.
    pub(crate) async fn copy_in(&mut self, copy: &CopyIn) -> SqlResult<Reply> {
        // Copying nothing validates the statement before the client sends its data.
        self.run_on_cluster(&insert(copy, String::new())).await?;
        let width = self.copy_width(copy);
        let column_formats = vec![Format::Text as i16; width];
        self.send(&CopyInResponse::new(Format::Text as i8, width as i16, column_formats));
        self.flush().await;
        let text = to_csv(utf8(&self.receive_copy_data().await?)?, &copy.options)?;
        let reply = self.run_on_cluster(&insert(copy, text)).await?;
        Ok(Reply { command_tag: reply.command_tag.replace("INSERT", "COPY"), ..reply })
    }

    /// The number of columns in each row: those that the statement lists, or else all of the
    /// table's that are not generated.
    fn copy_width(&self, copy: &CopyIn) -> usize {
        let cluster = self.cluster();
        let table = cluster.gateway().catalog().tables.get(&copy.table.text);
        match table {
            Some(table) if copy.columns.is_empty() => {
                table.columns.iter().filter(|column| column.generated.is_none()).count()
            }
            _ => copy.columns.len(),
        }
    }

    async fn receive_copy_data(&mut self) -> SqlResult<Vec<u8>> {
        let mut data = Vec::new();
        while data.len() <= MAX_COPY_BYTES {
            match self.receive().await? {
                Request::CopyData(chunk) => data.extend_from_slice(&chunk.data),
                Request::CopyDone(_) => return Ok(data),
                Request::CopyFail(failure) => {
                    let message = format!("COPY from stdin failed: {}", failure.message);
                    return Err(SqlError::new(SqlState::QueryCanceled, message));
                }
                Request::Flush(_) | Request::Sync(_) => {}
                _ => return Err(protocol_error("unexpected message type during COPY")),
            }
        }
        let message = format!("COPY data is longer than {MAX_COPY_BYTES} bytes");
        Err(SqlError::new(SqlState::ProgramLimitExceeded, message))
    }
}

/// The data up to the end marker, if there is one. Fails on a marker within a line of the text
/// format and on a carriage return without a line feed, since neither is meant as data.
fn before_end_marker<'t>(text: &'t str, options: &CopyOptions) -> SqlResult<&'t str> {
    let malformed = |message: &str| SqlError::new(SqlState::BadCopyFileFormat, message.to_owned());
    let (mut in_quotes, mut line_start) = (false, 0);
    let mut characters = text.char_indices();
    while let Some((offset, character)) = characters.next() {
        let rest = &text[offset..];
        match character {
            '"' if options.is_csv => in_quotes = !in_quotes,
            _ if in_quotes => {}
            '\n' => line_start = offset + 1,
            '\r' if !rest.starts_with("\r\n") => {
                return Err(malformed("literal carriage return found in data"));
            }
            '\\' if offset == line_start && rest.lines().next() == Some(END_MARKER) => {
                return Ok(&text[..offset]);
            }
            '\\' if !options.is_csv => {
                if rest.starts_with(END_MARKER) {
                    return Err(malformed("end-of-copy marker is not alone on its line"));
                }
                characters.next();
            }
            _ => {}
        }
    }
    Ok(text)
}

/// Removes the end marker, and converts data in COPY's text format to CSV.
fn to_csv(text: &str, options: &CopyOptions) -> SqlResult<String> {
    let text = before_end_marker(text, options)?;
    if options.is_csv || text.is_empty() {
        return Ok(text.into());
    }
    let null = options.null.as_deref().unwrap_or("\\N").as_bytes();
    let lines = split_unescaped(text.trim_suffix('\n').as_bytes(), b'\n');
    let records = lines.map(|line| {
        let line = split_unescaped(line, b'\r').next().unwrap_or(line);
        let values = split_unescaped(line, options.delimiter.unwrap_or(b'\t')).map(|field| {
            if field == null { Ok(Value::Null) } else { utf8(&unescape(field)).map(Value::text) }
        });
        Ok(csv::format_record(&values.collect::<SqlResult<Vec<_>>>()?, Dialect::Postgres))
    });
    records.collect()
}

/// Splits at each `separator` that is not escaped by a backslash. The parts keep their escapes.
fn split_unescaped(bytes: &[u8], separator: u8) -> impl Iterator<Item = &[u8]> {
    let mut escapes_next = false;
    bytes.split(move |byte| {
        let is_escaped = escapes_next;
        escapes_next = !is_escaped && *byte == b'\\';
        !is_escaped && *byte == separator
    })
}

/// Decodes the backslash escapes of the text format: octal (`\101`), hexadecimal (`\x41`) and
/// control characters (`\n`). Any other escaped character stands for itself.
fn unescape(mut field: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(field.len());
    while let Some(&first) = field.split_off_first() {
        if first != b'\\' {
            bytes.push(first);
            continue;
        }
        let byte = match field {
            [] => first,
            [b'0'..=b'7', ..] => {
                take_digits(&mut field, /* radix */ 8, /* max_digits */ 3)
            }
            [b'x', digit, ..] if digit.is_ascii_hexdigit() => {
                field = &field[1..];
                take_digits(&mut field, /* radix */ 16, /* max_digits */ 2)
            }
            [letter, rest @ ..] => {
                field = rest;
                control_character(*letter)
            }
        };
        bytes.push(byte);
    }
    bytes
}

/// The byte that a backslash followed by `letter` stands for.
fn control_character(letter: u8) -> u8 {
    match letter {
        b'b' => 0x08,
        b'f' => 0x0c,
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'v' => 0x0b,
        other => other,
    }
}

/// Removes up to `max_digits` leading digits from `input`, and returns the byte that they encode.
fn take_digits(input: &mut &[u8], radix: u32, max_digits: usize) -> u8 {
    let bytes = *input;
    let digits = bytes.iter().take(max_digits).map_while(|byte| char::from(*byte).to_digit(radix));
    *input = &bytes[digits.clone().count()..];
    digits.fold(0, |code, digit| code * radix + digit) as u8
}
