//! Built-in scalar, aggregate and window functions.

use crate::dialect::Dialect;

/// A scalar function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Function {
    Abs,
    Coalesce,
    NullIf,
    Length,
    Lower,
    Upper,
    Substr,
    Trim,
    TrimLeft,
    TrimRight,
    Replace,
    Round,
    Least,
    Greatest,
    Sign,
    Mod,
    /// One-based position of a substring; 0 if absent.
    Position,
    Concat,
    TypeOf,
    Floor,
    Ceil,
    Trunc,
    /// A date or time field as a double.
    DatePart,
    /// A date or time field as NUMERIC.
    Extract,
    DateTrunc,
    MakeDate,
    /// Seeded uniform sample.
    Uniform,
    /// Seeded Zipf sample.
    Zipf,
}

/// Name, function, in SQLite, in PostgreSQL, minimum and maximum arity.
const FUNCTIONS: [(&str, Function, bool, bool, usize, usize); 36] = [
    ("abs", Function::Abs, true, true, 1, 1),
    ("coalesce", Function::Coalesce, true, true, 1, usize::MAX),
    ("ifnull", Function::Coalesce, true, false, 2, 2),
    ("nullif", Function::NullIf, true, true, 2, 2),
    ("length", Function::Length, true, true, 1, 1),
    ("char_length", Function::Length, false, true, 1, 1),
    ("lower", Function::Lower, true, true, 1, 1),
    ("upper", Function::Upper, true, true, 1, 1),
    ("substr", Function::Substr, true, true, 2, 3),
    ("substring", Function::Substr, true, true, 2, 3),
    ("trim", Function::Trim, true, true, 1, 2),
    ("btrim", Function::Trim, false, true, 1, 2),
    ("ltrim", Function::TrimLeft, true, true, 1, 2),
    ("rtrim", Function::TrimRight, true, true, 1, 2),
    ("replace", Function::Replace, true, true, 3, 3),
    ("round", Function::Round, true, true, 1, 2),
    ("least", Function::Least, false, true, 1, usize::MAX),
    ("greatest", Function::Greatest, false, true, 1, usize::MAX),
    ("min", Function::Least, true, false, 2, usize::MAX),
    ("max", Function::Greatest, true, false, 2, usize::MAX),
    ("sign", Function::Sign, true, true, 1, 1),
    ("mod", Function::Mod, true, true, 2, 2),
    ("strpos", Function::Position, false, true, 2, 2),
    ("instr", Function::Position, true, false, 2, 2),
    ("concat", Function::Concat, true, true, 1, usize::MAX),
    ("typeof", Function::TypeOf, true, false, 1, 1),
    ("floor", Function::Floor, true, true, 1, 1),
    ("ceil", Function::Ceil, true, true, 1, 1),
    ("ceiling", Function::Ceil, true, true, 1, 1),
    ("trunc", Function::Trunc, true, true, 1, 2),
    ("extract", Function::Extract, false, true, 2, 2),
    ("date_part", Function::DatePart, false, true, 2, 2),
    ("date_trunc", Function::DateTrunc, false, true, 2, 2),
    ("uniform", Function::Uniform, true, true, 3, 3),
    ("zipf", Function::Zipf, true, true, 3, 3),
    ("make_date", Function::MakeDate, false, true, 3, 3),
];

impl Function {
    /// Returns the function with its minimum and maximum arity.
    #[must_use]
    pub fn from_name(
        name: &str,
        arg_count: usize,
        dialect: Dialect,
    ) -> Option<(Self, usize, usize)> {
        let candidates = FUNCTIONS.iter().filter(|it| it.0 == name);
        let mut candidates = candidates.filter(|it| if dialect.is_sqlite() { it.2 } else { it.3 });
        let first = candidates.next()?;
        // min and max with one value are aggregates.
        let is_aggregate = matches!(name, "min" | "max") && arg_count < 2;
        (!is_aggregate).then_some((first.1, first.4, first.5))
    }

    /// Names of all scalar, aggregate and window functions.
    pub fn names() -> impl Iterator<Item = &'static str> {
        let windows = WINDOWS.iter().map(|it| it.0);
        FUNCTIONS.iter().map(|it| it.0).chain(AGGREGATES.iter().map(|it| it.0)).chain(windows)
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        FUNCTIONS.iter().find(|it| it.1 == self).map_or("", |it| it.0)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aggregate {
    Count,
    Sum,
    /// Sum of BIGINT values, returned as NUMERIC.
    BigIntSum,
    /// SQLite's `total`: 0 for empty input.
    Total,
    Avg,
    Min,
    Max,
    StringAgg,
    BoolAnd,
    BoolOr,
    /// The first value seen; used for ungrouped columns.
    First,
    /// HyperLogLog estimate.
    ApproxDistinct,
    Variance {
        /// Sample rather than population variance.
        sample: bool,
        stddev: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WindowFunction {
    /// An aggregate over the rows of the frame.
    Aggregate,
    RowNumber,
    Rank,
    DenseRank,
    Ntile,
    Lag,
    Lead,
    FirstValue,
    LastValue,
    NthValue,
    PercentRank,
    CumeDist,
}

/// Name, function, minimum and maximum arity.
const WINDOWS: [(&str, WindowFunction, usize, usize); 11] = [
    ("row_number", WindowFunction::RowNumber, 0, 0),
    ("rank", WindowFunction::Rank, 0, 0),
    ("dense_rank", WindowFunction::DenseRank, 0, 0),
    ("ntile", WindowFunction::Ntile, 1, 1),
    ("lag", WindowFunction::Lag, 1, 3),
    ("lead", WindowFunction::Lead, 1, 3),
    ("first_value", WindowFunction::FirstValue, 1, 1),
    ("last_value", WindowFunction::LastValue, 1, 1),
    ("nth_value", WindowFunction::NthValue, 2, 2),
    ("percent_rank", WindowFunction::PercentRank, 0, 0),
    ("cume_dist", WindowFunction::CumeDist, 0, 0),
];

impl WindowFunction {
    /// Returns the function with its minimum and maximum arity.
    #[must_use]
    pub fn from_name(name: &str) -> Option<(Self, usize, usize)> {
        WINDOWS.iter().find(|it| it.0 == name).map(|it| (it.1, it.2, it.3))
    }
}

/// Name, aggregate, in SQLite, in PostgreSQL.
const AGGREGATES: [(&str, Aggregate, bool, bool); 18] = [
    ("count", Aggregate::Count, true, true),
    ("sum", Aggregate::Sum, true, true),
    ("total", Aggregate::Total, true, false),
    ("avg", Aggregate::Avg, true, true),
    ("min", Aggregate::Min, true, true),
    ("max", Aggregate::Max, true, true),
    ("group_concat", Aggregate::StringAgg, true, false),
    ("string_agg", Aggregate::StringAgg, true, true),
    ("bool_and", Aggregate::BoolAnd, false, true),
    ("every", Aggregate::BoolAnd, false, true),
    ("bool_or", Aggregate::BoolOr, false, true),
    ("approx_count_distinct", Aggregate::ApproxDistinct, true, true),
    ("stddev", Aggregate::Variance { sample: true, stddev: true }, false, true),
    ("stddev_samp", Aggregate::Variance { sample: true, stddev: true }, false, true),
    ("stddev_pop", Aggregate::Variance { sample: false, stddev: true }, false, true),
    ("variance", Aggregate::Variance { sample: true, stddev: false }, false, true),
    ("var_samp", Aggregate::Variance { sample: true, stddev: false }, false, true),
    ("var_pop", Aggregate::Variance { sample: false, stddev: false }, false, true),
];

impl Aggregate {
    #[must_use]
    pub fn from_name(name: &str, dialect: Dialect) -> Option<Self> {
        let in_dialect =
            |it: &&(&str, Self, bool, bool)| if dialect.is_sqlite() { it.2 } else { it.3 };
        AGGREGATES.iter().filter(|it| it.0 == name).find(in_dialect).map(|it| it.1)
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        let canonical = if self == Self::BigIntSum { Self::Sum } else { self };
        AGGREGATES.iter().find(|it| it.1 == canonical).map_or("first", |it| it.0)
    }

    /// Whether partial states computed on shards can be merged.
    #[must_use]
    pub fn is_decomposable(self) -> bool {
        self != Self::StringAgg
    }

    /// Number of columns in the partial state.
    #[must_use]
    pub fn state_width(self) -> usize {
        match self {
            Self::Variance { .. } => 3,
            Self::Avg | Self::First | Self::Total => 2,
            _ => 1,
        }
    }
}
