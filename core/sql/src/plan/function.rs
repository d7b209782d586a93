//! Functions by their names.

use crate::dialect::Dialect;

/// A function of values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Function {
    /// Without its sign.
    Abs,
    /// The first that is not NULL.
    Coalesce,
    /// NULL if both are equal, else the first.
    NullIf,
    /// How many letters.
    Length,
    /// In small letters.
    Lower,
    /// In capitals.
    Upper,
    /// A part of a text: from where, how many letters.
    Substr,
    /// Without blanks, or other letters, on both sides.
    Trim,
    /// The same on the left.
    TrimLeft,
    /// The same on the right.
    TrimRight,
    /// With one text in place of another.
    Replace,
    /// To so many digits.
    Round,
    /// The least of all.
    Least,
    /// The greatest of all.
    Greatest,
    /// -1, 0 or 1.
    Sign,
    /// The rest of a division.
    Mod,
    /// Where a text stands in another, from 1; 0 if it does not.
    Position,
    /// All as one text; NULL is empty.
    Concat,
    /// The name of the value's type, in SQLite.
    TypeOf,
    /// The next whole number that is not greater.
    Floor,
    /// The next whole number that is not less.
    Ceil,
    /// With so many digits; the others are left out.
    Trunc,
    /// One part of a time, as a number with a fraction.
    DatePart,
    /// The same, as an exact number.
    Extract,
    /// A time without its smaller parts.
    DateTrunc,
    /// The date of a year, a month and a day.
    MakeDate,
    /// A seeded draw from a range.
    Uniform,
    /// A seeded draw of a rank, the first ones most often.
    Zipf,
}

/// Names, whether SQLite and PostgreSQL have them, and how many values they take.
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
    /// The function of a name, with how many values it takes at least and at most.
    #[must_use]
    pub fn named(name: &str, given: usize, dialect: Dialect) -> Option<(Self, usize, usize)> {
        let known = FUNCTIONS.iter().filter(|it| it.0 == name);
        let mut known = known.filter(|it| if dialect.is_sqlite() { it.2 } else { it.3 });
        let first = known.next()?;
        // min and max with one value are aggregates.
        let is_aggregate = matches!(name, "min" | "max") && given < 2;
        (!is_aggregate).then_some((first.1, first.4, first.5))
    }

    /// All names.
    pub fn names() -> impl Iterator<Item = &'static str> {
        let windows = WINDOWS.iter().map(|it| it.0);
        FUNCTIONS.iter().map(|it| it.0).chain(AGGREGATES.iter().map(|it| it.0)).chain(windows)
    }

    /// Its name.
    #[must_use]
    pub fn word(self) -> &'static str {
        FUNCTIONS.iter().find(|it| it.1 == self).map_or("", |it| it.0)
    }
}

/// A function of many rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aggregate {
    /// How many.
    Count,
    /// All together.
    Sum,
    /// All together, as an exact number: of whole numbers that fill eight bytes.
    LongSum,
    /// All together, 0 if there are none: SQLite's.
    Total,
    /// The mean.
    Avg,
    /// The least.
    Min,
    /// The greatest.
    Max,
    /// Texts one after the other.
    Join,
    /// Whether all are true.
    Every,
    /// Whether any is true.
    Some,
    /// The value of one row of the group: for a column that is no key.
    First,
    /// About how many different values, by HyperLogLog.
    ApproxDistinct,
    /// The variance.
    Variance {
        /// Of a sample, not of the population.
        sample: bool,
        /// Its root: the standard deviation.
        root: bool,
    },
}

/// A function that looks at the rows round a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WindowFunction {
    /// An aggregate over the rows of the frame.
    Aggregate,
    /// Which row it is, from 1.
    RowNumber,
    /// How many come before it and its peers, and one.
    Rank,
    /// How many different ones come before it, and one.
    DenseRank,
    /// In which of so many parts it lies.
    Ntile,
    /// A value of an earlier row.
    Lag,
    /// A value of a later row.
    Lead,
    /// A value of the first row.
    FirstValue,
    /// A value of the last row.
    LastValue,
    /// A value of the row of some number.
    NthValue,
    /// How much of the others comes before it and its peers.
    PercentRank,
    /// How much of all comes before it or with it.
    CumeDist,
}

/// Names of window functions, and how many values they take at least and at most.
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
    /// The function of a name, with how many values it takes at least and at most.
    #[must_use]
    pub fn named(name: &str) -> Option<(Self, usize, usize)> {
        WINDOWS.iter().find(|it| it.0 == name).map(|it| (it.1, it.2, it.3))
    }
}

/// Names of aggregates, and whether SQLite and PostgreSQL have them.
const AGGREGATES: [(&str, Aggregate, bool, bool); 18] = [
    ("count", Aggregate::Count, true, true),
    ("sum", Aggregate::Sum, true, true),
    ("total", Aggregate::Total, true, false),
    ("avg", Aggregate::Avg, true, true),
    ("min", Aggregate::Min, true, true),
    ("max", Aggregate::Max, true, true),
    ("group_concat", Aggregate::Join, true, false),
    ("string_agg", Aggregate::Join, true, true),
    ("bool_and", Aggregate::Every, false, true),
    ("every", Aggregate::Every, false, true),
    ("bool_or", Aggregate::Some, false, true),
    ("approx_count_distinct", Aggregate::ApproxDistinct, true, true),
    ("stddev", Aggregate::Variance { sample: true, root: true }, false, true),
    ("stddev_samp", Aggregate::Variance { sample: true, root: true }, false, true),
    ("stddev_pop", Aggregate::Variance { sample: false, root: true }, false, true),
    ("variance", Aggregate::Variance { sample: true, root: false }, false, true),
    ("var_samp", Aggregate::Variance { sample: true, root: false }, false, true),
    ("var_pop", Aggregate::Variance { sample: false, root: false }, false, true),
];

impl Aggregate {
    /// The aggregate of a name.
    #[must_use]
    pub fn named(name: &str, dialect: Dialect) -> Option<Self> {
        let has = |it: &&(&str, Self, bool, bool)| if dialect.is_sqlite() { it.2 } else { it.3 };
        AGGREGATES.iter().filter(|it| it.0 == name).find(has).map(|it| it.1)
    }

    /// Its name.
    #[must_use]
    pub fn word(self) -> &'static str {
        let known = if self == Self::LongSum { Self::Sum } else { self };
        AGGREGATES.iter().find(|it| it.1 == known).map_or("first", |it| it.0)
    }

    /// Whether shards can do a part, and the gateway the rest.
    #[must_use]
    pub fn is_split(self) -> bool {
        self != Self::Join
    }

    /// How many values carry what a shard has done.
    #[must_use]
    pub fn width(self) -> usize {
        match self {
            Self::Variance { .. } => 3,
            Self::Avg | Self::First | Self::Total => 2,
            _ => 1,
        }
    }
}
