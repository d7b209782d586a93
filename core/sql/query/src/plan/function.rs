//! The scalar, aggregate and window functions that a plan can call, and their names in SQL.
//!
//! The binder looks functions up here by name, and the executor implements them. Most scalar
//! functions of PostgreSQL have no variant of their own: they are typed overloads in the module
//! `functions`, which `Function::Builtin` refers to. The other variants are SQLite's dynamically
//! typed functions, and those that need special treatment, such as the lazy `coalesce`.

use super::CompositeOp;
use crate::functions::{Builtin, builtins};
use core::ops::RangeInclusive;
use shardlab_sql_syntax::SequenceFunction;
use shardlab_sql_value::{Dialect, Type};

/// The dialects that provide a function.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Dialects {
    All,
    Sqlite,
    Postgres,
}

impl Dialects {
    fn contains(self, dialect: Dialect) -> bool {
        match self {
            Self::All => true,
            Self::Sqlite => dialect.is_sqlite(),
            Self::Postgres => !dialect.is_sqlite(),
        }
    }
}

/// A function that was found by name, with the numbers of arguments that it accepts.
#[derive(Clone, Copy, Debug)]
pub struct Signature<F> {
    pub function: F,
    pub min_args: usize,
    pub max_args: usize,
}

/// A scalar function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Function {
    /// `nextval` and its relatives, which the gateway performs.
    Sequence(SequenceFunction),
    /// Whether a key belongs to a given partition of a table that is partitioned by hash.
    SatisfiesHashPartition,
    /// An overload from the module `functions`.
    Builtin(&'static Builtin),
    /// An operation on an array or a record.
    Composite(CompositeOp),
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
    /// A pseudo-random integer from an inclusive range, determined by a seed argument.
    Uniform,
    /// A pseudo-random rank from a Zipf distribution, determined by a seed argument.
    Zipf,
}

/// Each row holds a name, the function, the dialects that have that name, and the minimum and
/// maximum number of arguments. The first row of a function gives its name in EXPLAIN.
const FUNCTIONS: &[(&str, Function, Dialects, usize, usize)] = &[
    ("abs", Function::Abs, Dialects::All, 1, 1),
    ("@", Function::Abs, Dialects::Postgres, 1, 1),
    ("coalesce", Function::Coalesce, Dialects::All, 1, usize::MAX),
    ("ifnull", Function::Coalesce, Dialects::Sqlite, 2, 2),
    ("nullif", Function::NullIf, Dialects::All, 2, 2),
    ("length", Function::Length, Dialects::Sqlite, 1, 1),
    ("lower", Function::Lower, Dialects::Sqlite, 1, 1),
    ("upper", Function::Upper, Dialects::Sqlite, 1, 1),
    ("substr", Function::Substr, Dialects::Sqlite, 2, 3),
    ("substring", Function::Substr, Dialects::Sqlite, 2, 3),
    ("trim", Function::Trim, Dialects::Sqlite, 1, 2),
    ("ltrim", Function::TrimLeft, Dialects::Sqlite, 1, 2),
    ("rtrim", Function::TrimRight, Dialects::Sqlite, 1, 2),
    ("replace", Function::Replace, Dialects::Sqlite, 3, 3),
    ("round", Function::Round, Dialects::Sqlite, 1, 2),
    ("least", Function::Least, Dialects::Postgres, 1, usize::MAX),
    ("greatest", Function::Greatest, Dialects::Postgres, 1, usize::MAX),
    ("min", Function::Least, Dialects::Sqlite, 2, usize::MAX),
    ("max", Function::Greatest, Dialects::Sqlite, 2, usize::MAX),
    ("sign", Function::Sign, Dialects::Sqlite, 1, 1),
    ("mod", Function::Mod, Dialects::Sqlite, 2, 2),
    ("instr", Function::Position, Dialects::Sqlite, 2, 2),
    ("concat", Function::Concat, Dialects::All, 1, usize::MAX),
    ("typeof", Function::TypeOf, Dialects::Sqlite, 1, 1),
    ("floor", Function::Floor, Dialects::Sqlite, 1, 1),
    ("ceil", Function::Ceil, Dialects::Sqlite, 1, 1),
    ("ceiling", Function::Ceil, Dialects::Sqlite, 1, 1),
    ("trunc", Function::Trunc, Dialects::Sqlite, 1, 2),
    ("uniform", Function::Uniform, Dialects::All, 3, 3),
    ("zipf", Function::Zipf, Dialects::All, 3, 3),
];

impl Function {
    /// Finds the function called `name` in `dialect`. Does not search the `Builtin` overloads.
    #[must_use]
    pub fn from_name(name: &str, arg_count: usize, dialect: Dialect) -> Option<Signature<Self>> {
        let &(_, function, _, min_args, max_args) =
            FUNCTIONS.iter().find(|(candidate, _, dialects, ..)| {
                *candidate == name && dialects.contains(dialect)
            })?;
        // With a single argument, `min` and `max` are aggregates.
        let is_aggregate = matches!(name, "min" | "max") && arg_count < 2;
        (!is_aggregate).then_some(Signature { function, min_args, max_args })
    }

    /// Names of all scalar, aggregate and window functions.
    pub fn names() -> impl Iterator<Item = &'static str> {
        let scalars = FUNCTIONS.iter().map(|(name, ..)| *name);
        let aggregates = AGGREGATES.iter().map(|(name, ..)| *name);
        let windows = WINDOW_FUNCTIONS.iter().map(|(name, ..)| *name);
        scalars.chain(aggregates).chain(windows).chain(builtins().map(|builtin| builtin.name))
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Composite(op) => return op.name(),
            Self::Builtin(builtin) => return builtin.name,
            Self::Sequence(function) => return function.name(),
            Self::SatisfiesHashPartition => return "satisfies_hash_partition",
            _ => {}
        }
        FUNCTIONS.iter().find(|(_, function, ..)| *function == self).map_or("", |(name, ..)| name)
    }
}

/// An aggregate function, which reduces the rows of a group to one value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aggregate {
    Count,
    Sum,
    /// Sum of BIGINT values, returned as NUMERIC.
    BigIntSum,
    /// SQLite's `total`: a floating-point sum that is 0.0 rather than NULL for empty input.
    Total,
    Avg,
    Min,
    Max,
    StringAgg,
    BoolAnd,
    BoolOr,
    /// The first value seen; used for selected columns that are neither grouped nor aggregated.
    First,
    /// The number of distinct values, estimated with a HyperLogLog sketch.
    ApproxDistinct,
    Variance {
        /// Sample rather than population variance.
        sample: bool,
        /// Return the standard deviation, the square root of the variance.
        stddev: bool,
    },
    BitAnd,
    BitOr,
    BitXor,
    /// Collects items of this type.
    ArrayAgg(Type),
    JsonAgg {
        /// `json` or `jsonb`.
        result: Type,
        /// PostgreSQL starts a new line for each array or record.
        is_multiline: bool,
    },
    /// Builds an object of this type, which is `json` or `jsonb`.
    JsonObjectAgg(Type),
    Percentile {
        /// Whether to interpolate between neighboring inputs, as `percentile_cont` does.
        continuous: bool,
        input: Type,
    },
    Mode,
    Regression(Statistic),
}

/// A statistic of pairs `(y, x)`, named after PostgreSQL's `regr_*`, `covar_*` and `corr`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Statistic {
    Count,
    AvgX,
    AvgY,
    Sxx,
    Syy,
    Sxy,
    Slope,
    Intercept,
    R2,
    CovarPop,
    CovarSamp,
    Corr,
}

impl Statistic {
    pub(crate) fn result_type(self) -> Type {
        if self == Self::Count { Type::BigInt } else { Type::Real }
    }
}

/// A function that is called with an OVER clause and computes one value for each row.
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

/// Each row holds a name, the function, and the minimum and maximum number of arguments.
const WINDOW_FUNCTIONS: [(&str, WindowFunction, usize, usize); 11] = [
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
    /// Finds a function that exists only as a window function, and so no aggregate.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Signature<Self>> {
        let &(_, function, min_args, max_args) =
            WINDOW_FUNCTIONS.iter().find(|(candidate, ..)| *candidate == name)?;
        Some(Signature { function, min_args, max_args })
    }
}

/// Each row holds a name, the aggregate, and the dialects that have that name. The binder fills in
/// the details that depend on the input type.
const AGGREGATES: &[(&str, Aggregate, Dialects)] = &[
    ("count", Aggregate::Count, Dialects::All),
    ("sum", Aggregate::Sum, Dialects::All),
    ("total", Aggregate::Total, Dialects::Sqlite),
    ("avg", Aggregate::Avg, Dialects::All),
    ("min", Aggregate::Min, Dialects::All),
    ("max", Aggregate::Max, Dialects::All),
    ("group_concat", Aggregate::StringAgg, Dialects::Sqlite),
    ("string_agg", Aggregate::StringAgg, Dialects::All),
    ("bool_and", Aggregate::BoolAnd, Dialects::Postgres),
    ("every", Aggregate::BoolAnd, Dialects::Postgres),
    ("bool_or", Aggregate::BoolOr, Dialects::Postgres),
    ("approx_count_distinct", Aggregate::ApproxDistinct, Dialects::All),
    ("stddev", Aggregate::Variance { sample: true, stddev: true }, Dialects::Postgres),
    ("stddev_samp", Aggregate::Variance { sample: true, stddev: true }, Dialects::Postgres),
    ("stddev_pop", Aggregate::Variance { sample: false, stddev: true }, Dialects::Postgres),
    ("variance", Aggregate::Variance { sample: true, stddev: false }, Dialects::Postgres),
    ("var_samp", Aggregate::Variance { sample: true, stddev: false }, Dialects::Postgres),
    ("var_pop", Aggregate::Variance { sample: false, stddev: false }, Dialects::Postgres),
    ("bit_and", Aggregate::BitAnd, Dialects::Postgres),
    ("bit_or", Aggregate::BitOr, Dialects::Postgres),
    ("array_agg", Aggregate::ArrayAgg(Type::Any), Dialects::Postgres),
    ("mode", Aggregate::Mode, Dialects::Postgres),
    (
        "percentile_cont",
        Aggregate::Percentile { continuous: true, input: Type::Any },
        Dialects::Postgres,
    ),
    (
        "percentile_disc",
        Aggregate::Percentile { continuous: false, input: Type::Any },
        Dialects::Postgres,
    ),
    (
        "json_agg",
        Aggregate::JsonAgg { result: Type::Json, is_multiline: false },
        Dialects::Postgres,
    ),
    ("json_object_agg", Aggregate::JsonObjectAgg(Type::Json), Dialects::Postgres),
    (
        "jsonb_agg",
        Aggregate::JsonAgg { result: Type::Jsonb, is_multiline: false },
        Dialects::Postgres,
    ),
    ("jsonb_object_agg", Aggregate::JsonObjectAgg(Type::Jsonb), Dialects::Postgres),
    ("regr_count", Aggregate::Regression(Statistic::Count), Dialects::Postgres),
    ("regr_avgx", Aggregate::Regression(Statistic::AvgX), Dialects::Postgres),
    ("regr_avgy", Aggregate::Regression(Statistic::AvgY), Dialects::Postgres),
    ("regr_sxx", Aggregate::Regression(Statistic::Sxx), Dialects::Postgres),
    ("regr_syy", Aggregate::Regression(Statistic::Syy), Dialects::Postgres),
    ("regr_sxy", Aggregate::Regression(Statistic::Sxy), Dialects::Postgres),
    ("regr_slope", Aggregate::Regression(Statistic::Slope), Dialects::Postgres),
    ("regr_intercept", Aggregate::Regression(Statistic::Intercept), Dialects::Postgres),
    ("regr_r2", Aggregate::Regression(Statistic::R2), Dialects::Postgres),
    ("covar_pop", Aggregate::Regression(Statistic::CovarPop), Dialects::Postgres),
    ("covar_samp", Aggregate::Regression(Statistic::CovarSamp), Dialects::Postgres),
    ("corr", Aggregate::Regression(Statistic::Corr), Dialects::Postgres),
    ("bit_xor", Aggregate::BitXor, Dialects::Postgres),
];

impl Aggregate {
    #[must_use]
    pub fn from_name(name: &str, dialect: Dialect) -> Option<Self> {
        AGGREGATES
            .iter()
            .find(|(candidate, _, dialects)| *candidate == name && dialects.contains(dialect))
            .map(|(_, function, _)| *function)
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        let canonical = if self == Self::BigIntSum { Self::Sum } else { self };
        // `First` is missing from the table, because SQL cannot call it by name. The fallback also
        // catches a variant whose details the binder has changed, such as `ArrayAgg` of a type.
        AGGREGATES
            .iter()
            .find(|(_, function, _)| *function == canonical)
            .map_or("first", |(name, ..)| name)
    }

    /// Whether partial states computed on shards can be merged.
    #[must_use]
    pub fn is_decomposable(self) -> bool {
        !self.is_buffered()
    }

    /// Whether the result is computed from all of a group's input, in order, so that the executor
    /// must buffer that input.
    #[must_use]
    pub fn is_buffered(self) -> bool {
        self.is_ordered_set()
            || matches!(
                self,
                Self::StringAgg
                    | Self::ArrayAgg(_)
                    | Self::JsonAgg { .. }
                    | Self::JsonObjectAgg(_)
                    | Self::Regression(_)
            )
    }

    pub(crate) fn is_bitwise(self) -> bool {
        matches!(self, Self::BitAnd | Self::BitOr | Self::BitXor)
    }

    /// Whether the aggregate is called with WITHIN GROUP.
    pub(crate) fn is_ordered_set(self) -> bool {
        matches!(self, Self::Percentile { .. } | Self::Mode)
    }

    /// The accepted numbers of arguments, including that of WITHIN GROUP.
    pub(crate) fn arity(self, dialect: Dialect) -> RangeInclusive<usize> {
        match self {
            Self::Count => 0..=1,
            Self::StringAgg if dialect.is_sqlite() => 1..=2,
            Self::StringAgg
            | Self::JsonObjectAgg(_)
            | Self::Percentile { .. }
            | Self::Regression(_) => 2..=2,
            _ => 1..=1,
        }
    }

    /// Number of columns in which a shard sends its partial state, such as sum and count for `avg`.
    #[must_use]
    pub fn state_width(self) -> usize {
        match self {
            // The count and two moments.
            Self::Variance { .. } => 3,
            // A count and a value.
            Self::Avg | Self::First | Self::Total => 2,
            _ => 1,
        }
    }
}
