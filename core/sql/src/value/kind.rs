//! The types that a column can have, and the words for them.

use crate::dialect::Dialect;

/// What a column holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    /// Whatever is put into it: SQLite's column without a type.
    Any,
    /// True or false.
    Boolean,
    /// Two bytes.
    SmallInt,
    /// Four bytes; in SQLite eight.
    Integer,
    /// Eight bytes.
    BigInt,
    /// A number with a fraction, of eight bytes.
    Real,
    /// SQLite's NUMERIC: whole where it can be.
    Numeric,
    /// An exact number; with how many digits, and how many of them behind the point, if that was said.
    Decimal(Option<(u16, i16)>),
    /// A text.
    Text,
    /// A UUID, held as its canonical text, which sorts as its bytes do.
    Uuid,
    /// Bytes that are no text.
    Bytes,
    /// A day.
    Date,
    /// A day and a time of it, without a zone.
    Timestamp,
    /// TIMESTAMPTZ: a moment that is read with an offset and shown in UTC.
    Zoned,
    /// A span of time.
    Interval,
}

impl Type {
    /// The type that a word means, in lower case; none if it is not known.
    #[must_use]
    pub fn named(word: &str, dialect: Dialect) -> Option<Self> {
        Some(match word {
            "bool" | "boolean" => {
                if dialect.is_sqlite() {
                    Self::Numeric
                } else {
                    Self::Boolean
                }
            }
            "smallint" | "int2" | "tinyint" => Self::SmallInt,
            "int" | "integer" | "int4" | "mediumint" | "serial" | "signed" | "unsigned" => {
                Self::Integer
            }
            "bigint" | "int8" | "bigserial" => Self::BigInt,
            "real" | "float" | "float4" | "float8" | "double" => Self::Real,
            "text" | "varchar" | "char" | "character" | "bpchar" | "clob" | "nvarchar"
            | "string" => Self::Text,
            "json" | "jsonb" => Self::Text,
            "uuid" if !dialect.is_sqlite() => Self::Uuid,
            "blob" => Self::Any,
            "bytea" => Self::Bytes,
            "numeric" | "decimal" | "dec" if dialect.is_sqlite() => Self::Numeric,
            "numeric" | "decimal" | "dec" => Self::Decimal(None),
            "date" if !dialect.is_sqlite() => Self::Date,
            "timestamp" if !dialect.is_sqlite() => Self::Timestamp,
            "timestamptz" if !dialect.is_sqlite() => Self::Zoned,
            "interval" if !dialect.is_sqlite() => Self::Interval,
            _ => return None,
        })
    }

    /// What a whole number is that was written out: it fits into four bytes, or it is a BIGINT.
    #[must_use]
    pub fn of_whole(number: i64) -> Self {
        let is_short = i32::try_from(number).is_ok();
        if is_short { Self::Integer } else { Self::BigInt }
    }

    /// Whether its values are numbers.
    #[must_use]
    pub fn is_number(self) -> bool {
        self.is_whole() || self.is_exact() || matches!(self, Self::Real | Self::Numeric)
    }

    /// Whether its values are exact numbers with a scale.
    #[must_use]
    pub fn is_exact(self) -> bool {
        matches!(self, Self::Decimal(_))
    }

    /// The type without a bound on its digits: what comes of a column when something is done with it.
    #[must_use]
    pub fn unbound(self) -> Self {
        if self.is_exact() { Self::Decimal(None) } else { self }
    }

    /// The type that holds what either of two does.
    #[must_use]
    pub fn wider(self, other: Self) -> Self {
        let width = |it| match it {
            Self::SmallInt => 1,
            Self::Integer => 2,
            Self::BigInt => 3,
            Self::Numeric | Self::Decimal(_) => 4,
            Self::Real => 5,
            _ => 0,
        };
        match (self, other) {
            _ if self == other => self,
            (Self::Date | Self::Timestamp, Self::Timestamp | Self::Zoned) => other,
            _ if !self.is_number() || !other.is_number() => self,
            _ => (if width(self) < width(other) { other } else { self }).unbound(),
        }
    }

    /// Whether values of both are held alike: for numbers, whole, exact and others are not.
    #[must_use]
    pub fn is_held_like(self, other: Self) -> bool {
        self == other || self.is_whole() && other.is_whole() || self.is_exact() && other.is_exact()
    }

    /// Whether its values are whole numbers.
    #[must_use]
    pub fn is_whole(self) -> bool {
        matches!(self, Self::SmallInt | Self::Integer | Self::BigInt)
    }

    /// Whether its values are times.
    #[must_use]
    pub fn is_time(self) -> bool {
        matches!(self, Self::Date | Self::Timestamp | Self::Zoned | Self::Interval)
    }

    /// Whether values of both are compared as they are.
    #[must_use]
    pub fn is_like(self, other: Self) -> bool {
        let is_moment = |it| matches!(it, Self::Date | Self::Timestamp | Self::Zoned);
        self == other
            || self.is_number() && other.is_number()
            || is_moment(self) && is_moment(other)
    }

    /// As PostgreSQL calls it.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Any => "any",
            Self::Boolean => "boolean",
            Self::SmallInt => "smallint",
            Self::Integer => "integer",
            Self::BigInt => "bigint",
            Self::Real => "double precision",
            Self::Numeric | Self::Decimal(_) => "numeric",
            Self::Text => "text",
            Self::Uuid => "uuid",
            Self::Bytes => "bytea",
            Self::Date => "date",
            Self::Timestamp => "timestamp",
            Self::Zoned => "timestamptz",
            Self::Interval => "interval",
        }
    }
}
