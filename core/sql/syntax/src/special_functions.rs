//! Functions that the parser has to recognize, because their results depend on more than their
//! arguments: those that read the clock, and those that use a sequence.

use shardlab_sql_value::Type;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockFunction {
    pub name: &'static str,
    pub result: Type,
    /// Written without parentheses, or with a precision in them.
    pub is_keyword: bool,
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
        let &(name, result) = FUNCTIONS.iter().find(|it| it.0 == name)?;
        let is_keyword = name.starts_with("current") || name.starts_with("local");
        let is_per_statement = matches!(name, "statement_timestamp" | "clock_timestamp");
        Some(Self { name, result, is_keyword, is_per_statement })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SequenceFunction {
    Next,

    Current,
    Last,
    Set,
}

impl SequenceFunction {
    pub fn from_name(name: &str) -> Option<Self> {
        [Self::Next, Self::Current, Self::Last, Self::Set].into_iter().find(|it| it.name() == name)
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
