//! The text of a statement together with its syntax tree.
//!
//! A statement may pass through several parts on its way to the database. They hand it on as an
//! `Sql`, so that it is parsed at most once.
//!
//! The crate root defines *part*, and the module `shape` explains a statement's shape.

use crate::shape::Shape;
use alloc::rc::Rc;
use alloc::string::String;
use core::cell::OnceCell;
use core::fmt;
use core::ops::Deref;
use shardlab_sql::Dialect;
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::{ParsedStatement, Statement};

/// One statement, as the parts see it.
///
/// A part should decide by the syntax tree where it can, because comments and quoting change the
/// text. The text is parsed when the first part asks, and all clones share the result.
#[derive(Clone, Debug)]
pub struct Sql {
    text: Rc<str>,
    parsed: Rc<OnceCell<Option<Parsed>>>,
}

#[derive(Debug)]
struct Parsed {
    statement: Statement,
    shape: Option<Shape>,
}

impl Sql {
    #[must_use]
    pub fn text(&self) -> Rc<str> {
        Rc::clone(&self.text)
    }

    /// `None` unless the text is exactly one valid statement. The gateway rejects any other.
    #[must_use]
    pub fn statement(&self) -> Option<&Statement> {
        self.parsed().map(|parsed| &parsed.statement)
    }

    /// The shape of a statement that writes `table`, or that reads it as its only source.
    #[must_use]
    pub fn shape_on(&self, table: &str) -> Option<&Shape> {
        self.parsed()?.shape.as_ref().filter(|shape| shape.table.text == table)
    }

    fn parsed(&self) -> Option<&Parsed> {
        let parse_text = || {
            let statements = parse(&self.text, Dialect::Postgres).ok()?;
            let [ParsedStatement { statement, .. }] = <[_; 1]>::try_from(statements).ok()?;
            Some(Parsed { shape: Shape::of_statement(&statement), statement })
        };
        self.parsed.get_or_init(parse_text).as_ref()
    }
}

impl From<Rc<str>> for Sql {
    fn from(text: Rc<str>) -> Self {
        Self { text, parsed: Rc::default() }
    }
}

impl From<&str> for Sql {
    fn from(text: &str) -> Self {
        Rc::<str>::from(text).into()
    }
}

impl From<String> for Sql {
    fn from(text: String) -> Self {
        Rc::<str>::from(text).into()
    }
}

impl Deref for Sql {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Sql {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
