//! Table definitions accumulated while reading a dump.

use super::kind::Held;
use super::lexer::Token;
use super::reader::Path;
use crate::shard::Product;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, Default)]
pub(super) struct Draft {
    pub(super) path: Path,
    /// The imported name, disambiguated across schemas.
    pub(super) name: String,
    pub(super) line: u32,
    pub(super) columns: Vec<Column>,
    pub(super) keys: Vec<Key>,
    /// CHECK expressions with their line numbers.
    pub(super) checks: Vec<(Vec<Token>, u32)>,
    pub(super) foreign: Vec<Foreign>,
    pub(super) indexes: Vec<Index>,
    pub(super) spread: Spread,
    pub(super) pieces: Vec<Piece>,
    /// Partitions are not emitted as tables.
    pub(super) is_piece: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) kind: Held,
    pub(super) required: bool,
    pub(super) default: Option<Vec<Token>>,
    pub(super) counts: bool,
    pub(super) line: u32,
}

#[derive(Clone, Debug)]
pub(super) struct Key {
    pub(super) columns: Vec<String>,
    pub(super) primary: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Foreign {
    pub(super) columns: Vec<String>,
    pub(super) table: Path,
    pub(super) targets: Vec<String>,
    /// SQL for ON DELETE and ON UPDATE.
    pub(super) rules: String,
    pub(super) line: u32,
}

#[derive(Clone, Debug)]
pub(super) struct Index {
    pub(super) name: String,
    pub(super) unique: bool,
    /// SQL for GLOBAL or GLOBAL ASYNC, with a leading space; empty for a local index.
    pub(super) scope: &'static str,
    /// INCLUDE columns.
    pub(super) included: Vec<String>,
    /// The partial index predicate; empty for a full index.
    pub(super) filter: Vec<Token>,
    pub(super) columns: Vec<String>,
    pub(super) line: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Spread {
    #[default]
    Open,
    Hash(String),
    /// Uses the hash function of another database.
    Product(String, Product),
    /// The bounds are in `TableDraft::partitions`.
    Range(String),
    /// The lists are in `TableDraft::partitions`.
    List(String),
    /// Replicated to every shard.
    Reference,
    /// The text after SHARD BY.
    Ours(String),
}

#[derive(Clone, Debug)]
pub(super) enum Piece {
    /// Lower and upper bound; `None` is unbounded.
    Range(Option<Vec<Token>>, Option<Vec<Token>>),
    List(Vec<Vec<Token>>),
    Hash,
    Rest,
}
