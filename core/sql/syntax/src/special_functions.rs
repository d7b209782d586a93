//! Functions that the parser has to recognize, because their results depend on more than their
//! arguments: those that read the clock, and those that use a sequence.

use shardlab_sql_value::Type;

/// A function that returns the current date or time, such as `now()`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockFunction {
    pub name: &'static str,
    pub result: Type,
    /// Whether the function is written without parentheses, or with a precision in them.
    pub is_keyword: bool,
    /// Whether the function returns the start of the statement instead of that of the transaction.
    pub is_per_statement: bool,
}

impl ClockFunction {
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        const FUNCTIONS: [(&str, Type); 8] = [
            ("now", Type::TimestampTz),
            ("transaction_timestamp", Type::TimestampTz),
            ("statement_timestamp", Type::TimestampTz),
            ("clock_timestamp", Type::TimestampTz),
            ("current_timestamp", Type::TimestampTz),
            ("current_date", Type::Date),
            ("localtimestamp", Type::Timestamp),
            ("localtime", Type::Time),
        ];
        let &(name, result) = FUNCTIONS.iter().find(|(known, _)| *known == name)?;
        let is_keyword = name.starts_with("current") || name.starts_with("local");
        let is_per_statement = matches!(name, "statement_timestamp" | "clock_timestamp");
        Some(Self { name, result, is_keyword, is_per_statement })
    }
}

/// A function that reads or advances a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SequenceFunction {
    /// `nextval` advances the sequence.
    Next,
    /// `currval` returns what `nextval` last gave this session for the sequence.
    Current,
    /// `lastval` does the same for the sequence that the session used last.
    Last,
    /// `setval` moves the sequence to a given value.
    Set,
}

impl SequenceFunction {
    pub fn from_name(name: &str) -> Option<Self> {
        [Self::Next, Self::Current, Self::Last, Self::Set]
            .into_iter()
            .find(|function| function.name() == name)
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Next => "nextval",
            Self::Current => "currval",
            Self::Last => "lastval",
            Self::Set => "setval",
        }
    }
}
