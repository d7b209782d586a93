//! Lexer, token reader and diagnostics for the scenario language. The runtime and the labs build
//! their grammars on [`Reader`]. See the [crate's terms](crate#terms) for *scenario* and *lab*.
//!
//! A scenario has one *statement* per line, such as `at 2s crash n3`. An `expect` statement either
//! compares a *metric*, which is a quantity measured during the run, or asserts an *invariant*. Its
//! result is a *verdict*. The *reference* is the generated list of all keywords.

pub mod bidi;
pub mod csv;
pub mod keyword;
pub mod metric;
pub mod quantity;
pub mod reader;
mod reference;
mod spelling;
pub mod token;

pub use keyword::{
    CommandDoc, InvariantDoc, KeywordDoc, KeywordEntry, KeywordExample, contains_keyword,
};
pub use metric::{ChartUnit, Listing, MetricDoc, OutcomeRole, Precondition, StallEffect};
pub use quantity::{Quantity, QuantityRange, Unit, parse_quantity};
pub use reader::{ErrorReported, ParseResult, Reader, parse_range};
pub use reference::{ReferenceEntry, ReferenceSection};
pub use spelling::nearest;
pub use token::{Line, Span, Token, TokenKind, quote_if_needed, quoted, tokenize};

use alloc::string::String;

/// An error or warning with its source location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// The one-based number of the line on which the statement begins.
    pub line: u32,
    /// Byte offset from the start of the scenario text.
    pub start: u32,
    /// Exclusive byte offset.
    pub end: u32,
    pub message: String,
    /// Replacement text for the range.
    pub suggestion: Option<String>,
    /// A warning does not prevent the scenario from running.
    pub is_warning: bool,
}
