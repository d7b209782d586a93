//! A table as it is known so far: a dump adds to it in many places.

use super::kind::Held;
use super::lexer::Token;
use super::reader::Path;
use crate::shard::Product;
use alloc::string::String;
use alloc::vec::Vec;

/// A table as it is known so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Draft {
    pub(super) path: Path,
    /// Its name here: tables of two schemas may have the same.
    pub(super) name: String,
    pub(super) line: u32,
    pub(super) columns: Vec<Column>,
    pub(super) keys: Vec<Key>,
    /// CHECK, each with its line.
    pub(super) checks: Vec<(Vec<Token>, u32)>,
    pub(super) foreign: Vec<Foreign>,
    pub(super) indexes: Vec<Index>,
    pub(super) spread: Spread,
    /// The pieces into which it is cut.
    pub(super) pieces: Vec<Piece>,
    /// It is a piece of another table, so it is none itself.
    pub(super) is_piece: bool,
}

/// A column.
#[derive(Clone, Debug, Default)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) kind: Held,
    pub(super) required: bool,
    pub(super) default: Option<Vec<Token>>,
    /// It numbers rows.
    pub(super) counts: bool,
    pub(super) line: u32,
}

/// Columns that are unique together.
#[derive(Clone, Debug)]
pub(super) struct Key {
    pub(super) columns: Vec<String>,
    pub(super) primary: bool,
}

/// Columns that name rows of another table.
#[derive(Clone, Debug)]
pub(super) struct Foreign {
    pub(super) columns: Vec<String>,
    pub(super) table: Path,
    pub(super) targets: Vec<String>,
    /// ON DELETE and ON UPDATE, as they are written here.
    pub(super) rules: String,
    pub(super) line: u32,
}

/// An index.
#[derive(Clone, Debug)]
pub(super) struct Index {
    pub(super) name: String,
    pub(super) unique: bool,
    /// GLOBAL or GLOBAL ASYNC as it is written here, with a blank before it; empty for a local one.
    pub(super) scope: &'static str,
    /// Its INCLUDE.
    pub(super) included: Vec<String>,
    /// Its WHERE; empty if it has all rows.
    pub(super) filter: Vec<Token>,
    pub(super) columns: Vec<String>,
    pub(super) line: u32,
}

/// How rows are spread.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Spread {
    /// Nothing is said of it.
    #[default]
    Open,
    /// By the digest of a column.
    Hash(String),
    /// The same, as a product does it.
    Product(String, Product),
    /// By bounds; the pieces have them.
    Range(String),
    /// By lists; the pieces have them.
    List(String),
    /// Every shard has all rows.
    Reference,
    /// By SHARD BY: what stands behind these words.
    Ours(String),
}

/// A piece of a table.
#[derive(Clone, Debug)]
pub(super) enum Piece {
    /// From one value up to another; none means without a bound.
    Range(Option<Vec<Token>>, Option<Vec<Token>>),
    /// These values.
    List(Vec<Vec<Token>>),
    /// A part of the digests.
    Hash,
    /// What lies in no other piece.
    Rest,
}
