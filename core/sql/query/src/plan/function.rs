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

impl<F> Signature<F> {
    const fn new(function: F, arg_counts: &RangeInclusive<usize>) -> Self {
        Self { function, min_args: *arg_counts.start(), max_args: *arg_counts.end() }
    }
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

/// One name of a scalar function.
struct ScalarEntry {
    name: &'static str,
    dialects: Dialects,
    signature: Signature<Function>,
}

const fn scalar(
    name: &'static str,
    function: Function,
    dialects: Dialects,
    arg_counts: RangeInclusive<usize>,
) -> ScalarEntry {
    ScalarEntry { name, dialects, signature: Signature::new(function, &arg_counts) }
}

/// The first entry of a function gives its name in EXPLAIN.
const FUNCTIONS: &[ScalarEntry] = &[
    scalar("abs", Function::Abs, Dialects::All, 1..=1),
    scalar("@", Function::Abs, Dialects::Postgres, 1..=1),
    scalar("coalesce", Function::Coalesce, Dialects::All, 1..=usize::MAX),
    scalar("ifnull", Function::Coalesce, Dialects::Sqlite, 2..=2),
    scalar("nullif", Function::NullIf, Dialects::All, 2..=2),
    scalar("length", Function::Length, Dialects::Sqlite, 1..=1),
    scalar("lower", Function::Lower, Dialects::Sqlite, 1..=1),
    scalar("upper", Function::Upper, Dialects::Sqlite, 1..=1),
    scalar("substr", Function::Substr, Dialects::Sqlite, 2..=3),
    scalar("substring", Function::Substr, Dialects::Sqlite, 2..=3),
    scalar("trim", Function::Trim, Dialects::Sqlite, 1..=2),
    scalar("ltrim", Function::TrimLeft, Dialects::Sqlite, 1..=2),
    scalar("rtrim", Function::TrimRight, Dialects::Sqlite, 1..=2),
    scalar("replace", Function::Replace, Dialects::Sqlite, 3..=3),
    scalar("round", Function::Round, Dialects::Sqlite, 1..=2),
    scalar("least", Function::Least, Dialects::Postgres, 1..=usize::MAX),
    scalar("greatest", Function::Greatest, Dialects::Postgres, 1..=usize::MAX),
    scalar("min", Function::Least, Dialects::Sqlite, 2..=usize::MAX),
    scalar("max", Function::Greatest, Dialects::Sqlite, 2..=usize::MAX),
    scalar("sign", Function::Sign, Dialects::Sqlite, 1..=1),
    scalar("mod", Function::Mod, Dialects::Sqlite, 2..=2),
    scalar("instr", Function::Position, Dialects::Sqlite, 2..=2),
    scalar("concat", Function::Concat, Dialects::All, 1..=usize::MAX),
    scalar("typeof", Function::TypeOf, Dialects::Sqlite, 1..=1),
    scalar("floor", Function::Floor, Dialects::Sqlite, 1..=1),
    scalar("ceil", Function::Ceil, Dialects::Sqlite, 1..=1),
    scalar("ceiling", Function::Ceil, Dialects::Sqlite, 1..=1),
    scalar("trunc", Function::Trunc, Dialects::Sqlite, 1..=2),
    scalar("uniform", Function::Uniform, Dialects::All, 3..=3),
    scalar("zipf", Function::Zipf, Dialects::All, 3..=3),
];

impl Function {
    /// Finds the function called `name` in `dialect`. Does not search the `Builtin` overloads.
    #[must_use]
    pub fn from_name(name: &str, arg_count: usize, dialect: Dialect) -> Option<Signature<Self>> {
        let entry = FUNCTIONS
            .iter()
            .find(|entry| entry.name == name && entry.dialects.contains(dialect))?;
        // With a single argument, `min` and `max` are aggregates.
        let is_aggregate = matches!(name, "min" | "max") && arg_count < 2;
        (!is_aggregate).then_some(entry.signature)
    }

    /// Names of all scalar, aggregate and window functions.
    pub fn names() -> impl Iterator<Item = &'static str> {
        let scalars = FUNCTIONS.iter().map(|entry| entry.name);
        let aggregates = AGGREGATES.iter().map(|entry| entry.name);
        let windows = WINDOW_FUNCTIONS.iter().map(|entry| entry.name);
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
        FUNCTIONS
            .iter()
            .find(|entry| entry.signature.function == self)
            .map_or("", |entry| entry.name)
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

/// The name of a window function.
struct WindowEntry {
    name: &'static str,
    signature: Signature<WindowFunction>,
}

const fn window(
    name: &'static str,
    function: WindowFunction,
    arg_counts: RangeInclusive<usize>,
) -> WindowEntry {
    WindowEntry { name, signature: Signature::new(function, &arg_counts) }
}

const WINDOW_FUNCTIONS: [WindowEntry; 11] = [
    window("row_number", WindowFunction::RowNumber, 0..=0),
    window("rank", WindowFunction::Rank, 0..=0),
    window("dense_rank", WindowFunction::DenseRank, 0..=0),
    window("ntile", WindowFunction::Ntile, 1..=1),
    window("lag", WindowFunction::Lag, 1..=3),
    window("lead", WindowFunction::Lead, 1..=3),
    window("first_value", WindowFunction::FirstValue, 1..=1),
    window("last_value", WindowFunction::LastValue, 1..=1),
    window("nth_value", WindowFunction::NthValue, 2..=2),
    window("percent_rank", WindowFunction::PercentRank, 0..=0),
    window("cume_dist", WindowFunction::CumeDist, 0..=0),
];

impl WindowFunction {
    /// Finds a function that exists only as a window function, and so no aggregate.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Signature<Self>> {
        WINDOW_FUNCTIONS.iter().find(|entry| entry.name == name).map(|entry| entry.signature)
    }
}

/// One name of an aggregate function.
struct AggregateEntry {
    name: &'static str,
    function: Aggregate,
    dialects: Dialects,
}

const fn aggregate(name: &'static str, function: Aggregate, dialects: Dialects) -> AggregateEntry {
    AggregateEntry { name, function, dialects }
}

/// The binder fills in the details that depend on the input type.
const AGGREGATES: &[AggregateEntry] = &[
    aggregate("count", Aggregate::Count, Dialects::All),
    aggregate("sum", Aggregate::Sum, Dialects::All),
    aggregate("total", Aggregate::Total, Dialects::Sqlite),
    aggregate("avg", Aggregate::Avg, Dialects::All),
    aggregate("min", Aggregate::Min, Dialects::All),
    aggregate("max", Aggregate::Max, Dialects::All),
    aggregate("group_concat", Aggregate::StringAgg, Dialects::Sqlite),
    aggregate("string_agg", Aggregate::StringAgg, Dialects::All),
    aggregate("bool_and", Aggregate::BoolAnd, Dialects::Postgres),
    aggregate("every", Aggregate::BoolAnd, Dialects::Postgres),
    aggregate("bool_or", Aggregate::BoolOr, Dialects::Postgres),
    aggregate("approx_count_distinct", Aggregate::ApproxDistinct, Dialects::All),
    aggregate("stddev", Aggregate::Variance { sample: true, stddev: true }, Dialects::Postgres),
    aggregate(
        "stddev_samp",
        Aggregate::Variance { sample: true, stddev: true },
        Dialects::Postgres,
    ),
    aggregate(
        "stddev_pop",
        Aggregate::Variance { sample: false, stddev: true },
        Dialects::Postgres,
    ),
    aggregate("variance", Aggregate::Variance { sample: true, stddev: false }, Dialects::Postgres),
    aggregate("var_samp", Aggregate::Variance { sample: true, stddev: false }, Dialects::Postgres),
    aggregate("var_pop", Aggregate::Variance { sample: false, stddev: false }, Dialects::Postgres),
    aggregate("bit_and", Aggregate::BitAnd, Dialects::Postgres),
    aggregate("bit_or", Aggregate::BitOr, Dialects::Postgres),
    aggregate("array_agg", Aggregate::ArrayAgg(Type::Any), Dialects::Postgres),
    aggregate("mode", Aggregate::Mode, Dialects::Postgres),
    aggregate(
        "percentile_cont",
        Aggregate::Percentile { continuous: true, input: Type::Any },
        Dialects::Postgres,
    ),
    aggregate(
        "percentile_disc",
        Aggregate::Percentile { continuous: false, input: Type::Any },
        Dialects::Postgres,
    ),
    aggregate(
        "json_agg",
        Aggregate::JsonAgg { result: Type::Json, is_multiline: false },
        Dialects::Postgres,
    ),
    aggregate("json_object_agg", Aggregate::JsonObjectAgg(Type::Json), Dialects::Postgres),
    aggregate(
        "jsonb_agg",
        Aggregate::JsonAgg { result: Type::Jsonb, is_multiline: false },
        Dialects::Postgres,
    ),
    aggregate("jsonb_object_agg", Aggregate::JsonObjectAgg(Type::Jsonb), Dialects::Postgres),
    aggregate("regr_count", Aggregate::Regression(Statistic::Count), Dialects::Postgres),
    aggregate("regr_avgx", Aggregate::Regression(Statistic::AvgX), Dialects::Postgres),
    aggregate("regr_avgy", Aggregate::Regression(Statistic::AvgY), Dialects::Postgres),
    aggregate("regr_sxx", Aggregate::Regression(Statistic::Sxx), Dialects::Postgres),
    aggregate("regr_syy", Aggregate::Regression(Statistic::Syy), Dialects::Postgres),
    aggregate("regr_sxy", Aggregate::Regression(Statistic::Sxy), Dialects::Postgres),
    aggregate("regr_slope", Aggregate::Regression(Statistic::Slope), Dialects::Postgres),
    aggregate("regr_intercept", Aggregate::Regression(Statistic::Intercept), Dialects::Postgres),
    aggregate("regr_r2", Aggregate::Regression(Statistic::R2), Dialects::Postgres),
    aggregate("covar_pop", Aggregate::Regression(Statistic::CovarPop), Dialects::Postgres),
    aggregate("covar_samp", Aggregate::Regression(Statistic::CovarSamp), Dialects::Postgres),
    aggregate("corr", Aggregate::Regression(Statistic::Corr), Dialects::Postgres),
    aggregate("bit_xor", Aggregate::BitXor, Dialects::Postgres),
];

impl Aggregate {
    #[must_use]
    pub fn from_name(name: &str, dialect: Dialect) -> Option<Self> {
        AGGREGATES
            .iter()
            .find(|entry| entry.name == name && entry.dialects.contains(dialect))
            .map(|entry| entry.function)
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        // Undo the details that the binder has filled in.
        let listed = match self {
            Self::BigIntSum => Self::Sum,
            Self::ArrayAgg(_) => Self::ArrayAgg(Type::Any),
            Self::JsonAgg { result, .. } => Self::JsonAgg { result, is_multiline: false },
            Self::Percentile { continuous, .. } => {
                Self::Percentile { continuous, input: Type::Any }
            }
            other => other,
        };
        // `First` is missing from the table, because SQL cannot call it by name.
        AGGREGATES.iter().find(|entry| entry.function == listed).map_or("first", |entry| entry.name)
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
