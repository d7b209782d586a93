//! SQL data types.

use crate::dialect::Dialect;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    /// SQLite's untyped column.
    Any,
    Boolean,
    SmallInt,
    /// Four bytes; in SQLite eight.
    Integer,
    BigInt,
    /// Double precision.
    Real,
    /// SQLite's NUMERIC affinity.
    Numeric,
    /// PostgreSQL's NUMERIC, with optional precision and scale.
    Decimal(Option<(u16, i16)>),
    Text,
    /// A UUID, held as its canonical text, which sorts as its bytes do.
    Uuid,
    Bytes,
    Date,
    Timestamp,
    /// TIMESTAMPTZ: parsed with an offset, displayed in UTC.
    TimestampTz,
    Interval,
}

impl Type {
    /// `name` must be lower case.
    #[must_use]
    pub fn from_name(name: &str, dialect: Dialect) -> Option<Self> {
        Some(match name {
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
            "timestamptz" if !dialect.is_sqlite() => Self::TimestampTz,
            "interval" if !dialect.is_sqlite() => Self::Interval,
            _ => return None,
        })
    }

    #[must_use]
    pub fn of_integer_literal(number: i64) -> Self {
        let fits_i32 = i32::try_from(number).is_ok();
        if fits_i32 { Self::Integer } else { Self::BigInt }
    }

    #[must_use]
    pub fn is_number(self) -> bool {
        self.is_integer() || self.is_decimal() || matches!(self, Self::Real | Self::Numeric)
    }

    #[must_use]
    pub fn is_decimal(self) -> bool {
        matches!(self, Self::Decimal(_))
    }

    #[must_use]
    pub fn without_precision(self) -> Self {
        if self.is_decimal() { Self::Decimal(None) } else { self }
    }

    /// The wider of two numeric or two date/time types; otherwise `self`.
    #[must_use]
    pub fn common_type(self, other: Self) -> Self {
        let promotion_rank = |it| match it {
            Self::SmallInt => 1,
            Self::Integer => 2,
            Self::BigInt => 3,
            Self::Numeric | Self::Decimal(_) => 4,
            Self::Real => 5,
            _ => 0,
        };
        match (self, other) {
            _ if self == other => self,
            (Self::Date | Self::Timestamp, Self::Timestamp | Self::TimestampTz) => other,
            _ if !self.is_number() || !other.is_number() => self,
            _ => (if promotion_rank(self) < promotion_rank(other) { other } else { self })
                .without_precision(),
        }
    }

    #[must_use]
    pub fn has_same_representation(self, other: Self) -> bool {
        self == other
            || self.is_integer() && other.is_integer()
            || self.is_decimal() && other.is_decimal()
    }

    #[must_use]
    pub fn is_integer(self) -> bool {
        matches!(self, Self::SmallInt | Self::Integer | Self::BigInt)
    }

    #[must_use]
    pub fn is_temporal(self) -> bool {
        matches!(self, Self::Date | Self::Timestamp | Self::TimestampTz | Self::Interval)
    }

    #[must_use]
    pub fn is_comparable_with(self, other: Self) -> bool {
        let is_datetime = |it| matches!(it, Self::Date | Self::Timestamp | Self::TimestampTz);
        self == other
            || self.is_number() && other.is_number()
            || is_datetime(self) && is_datetime(other)
    }

    /// The PostgreSQL type name.
    #[must_use]
    pub fn name(self) -> &'static str {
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
            Self::TimestampTz => "timestamptz",
            Self::Interval => "interval",
        }
    }
}
