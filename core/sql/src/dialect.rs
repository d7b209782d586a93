//! Whose rules hold where databases differ.

/// Whose rules hold where databases differ.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Dialect {
    /// PostgreSQL: types are strict, NULLs come last, a division by zero is an error.
    #[default]
    Postgres,
    /// SQLite: values have types, NULLs come first, a division by zero is NULL.
    Sqlite,
}

impl Dialect {
    /// Whether it is SQLite.
    #[must_use]
    pub fn is_sqlite(self) -> bool {
        self == Self::Sqlite
    }
}
