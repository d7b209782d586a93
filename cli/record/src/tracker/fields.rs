//! Reads the fields of a message's body.
//!
//! The server of `shardlab sql --listen` decodes messages with `pgwire`, which needs each message
//! whole. The tracker must also read the names at the start of a truncated message.

use shardlab_server::wire::binary_to_text;
use shardlab_sql::quote_literal;
use std::fmt::Write;

const BINARY_FORMAT: u16 = 1;

/// The parts of ErrorResponse that show how far the server got with a statement.
#[derive(Default)]
pub(super) struct ErrorFields<'m> {
    pub(super) sqlstate: &'m [u8],
    /// Whether the error points into the statement's text.
    pub(super) has_position: bool,
    /// Whether the error arose in something that the statement called, such as a function or a
    /// trigger. Those can raise any SQLSTATE.
    pub(super) has_context: bool,
}

/// The unread part of a body. Each method returns `None` if the body ends too early.
pub(super) struct Fields<'m>(pub(super) &'m [u8]);

impl<'m> Fields<'m> {
    pub(super) fn byte(&mut self) -> Option<u8> {
        self.array().map(u8::from_be_bytes)
    }

    /// Reads a string and its terminating NUL.
    pub(super) fn string(&mut self) -> Option<&'m [u8]> {
        let length = self.0.iter().position(|byte| *byte == 0)?;
        let string = self.0.split_off(..length);
        self.byte()?;
        string
    }

    /// Reads the parameter types of Parse or ParameterDescription.
    pub(super) fn type_oids(&mut self) -> Option<Vec<u32>> {
        (0..self.short()?).map(|_| self.array().map(u32::from_be_bytes)).collect()
    }

    /// Reads the formats and the values of Bind, and returns the values as SQL literals.
    pub(super) fn parameters(&mut self, type_oids: &[u32]) -> Option<Vec<String>> {
        let formats: Vec<u16> = (0..self.short()?).map(|_| self.short()).collect::<Option<_>>()?;
        let literals = (0..usize::from(self.short()?)).map(|position| {
            // A negative length marks NULL.
            let Ok(length) = usize::try_from(i32::from_be_bytes(self.array()?)) else {
                return Some("NULL".into());
            };
            let bytes = self.0.split_off(..length)?;
            // No format means text, and a single format applies to all values.
            Some(if formats.get(position).or(formats.first()) == Some(&BINARY_FORMAT) {
                quote_literal(&decode_binary(bytes, type_oids.get(position).copied()))
            } else {
                quote_literal(&String::from_utf8_lossy(bytes))
            })
        });
        literals.collect()
    }

    /// Reads ErrorResponse, each of whose fields is a string that starts with a letter.
    pub(super) fn error(&mut self) -> ErrorFields<'m> {
        let mut error = ErrorFields::default();
        while let Some(field) = self.string() {
            match field {
                [b'C', sqlstate @ ..] => error.sqlstate = sqlstate,
                [b'P', ..] => error.has_position = true,
                [b'W', ..] => error.has_context = true,
                _ => {}
            }
        }
        error
    }

    fn short(&mut self) -> Option<u16> {
        self.array().map(u16::from_be_bytes)
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }
}

/// A value of an unknown type is read as text if it looks like text, which is right for an enum.
/// Otherwise it is read as `bytea`, so that equal values at least remain equal.
fn decode_binary(bytes: &[u8], type_oid: Option<u32>) -> String {
    if let Some(text) = type_oid.and_then(|oid| binary_to_text(bytes, oid)) {
        return text;
    }
    match str::from_utf8(bytes) {
        Ok(text) if !text.contains(char::is_control) => text.into(),
        _ => bytes.iter().fold(String::from("\\x"), |mut hex, byte| {
            let _ = write!(hex, "{byte:02x}");
            hex
        }),
    }
}
