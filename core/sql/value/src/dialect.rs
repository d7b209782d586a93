//! The two dialects of the engine. PostgreSQL's is the one that users see. SQLite's lets the engine
//! run test suites that were written for SQLite.

/// Selects the semantics where PostgreSQL and SQLite differ.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Dialect {
    /// Static typing; NULLs sort last; division by zero is an error.
    #[default]
    Postgres,
    /// Dynamic typing; NULLs sort first; division by zero yields NULL.
    Sqlite,
}

impl Dialect {
    #[must_use]
    pub fn is_sqlite(self) -> bool {
        self == Self::Sqlite
    }
}
