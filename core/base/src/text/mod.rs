//! Lexer, token reader and diagnostics for the scenario language. The runtime and the labs build
//! their grammars on `Reader`.

mod chapter;
pub mod csv;
pub mod direction;
pub mod quantity;
pub mod reader;
pub mod token;
pub mod word;

pub use chapter::{BookEntry, Chapter};
pub use quantity::{Quantity, Unit, quantity};
pub use reader::{Read, Reader, Refused, range};
pub use token::{Line, Token, TokenKind, lines, quoted, spelled};
pub use word::{Entry, nearest};

use alloc::string::String;

/// An error or warning with its source location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// One-based.
    pub line: u32,
    /// Byte offset.
    pub start: u32,
    /// Exclusive byte offset.
    pub end: u32,
    pub message: String,
    /// Replacement text for the range.
    pub suggestion: Option<String>,
    pub mild: bool,
}
