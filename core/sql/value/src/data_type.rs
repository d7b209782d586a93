//! SQL data types, their names, and the rules by which the binder combines two of them.
//!
//! One enum serves both dialects, so a few variants belong to only one. The crate's documentation
//! defines *binder* and *affinity*.

use crate::Dialect;

/// Identifies an enum type in the catalog.
pub type EnumId = u32;

/// The type of a column or expression, including modifiers such as a maximum length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    /// SQLite's untyped column.
    Any,
    Boolean,
    SmallInt,
    /// Four bytes in PostgreSQL, and eight in SQLite.
    Integer,
    BigInt,
    /// An unsigned four-byte integer.
    Oid,
    /// Single precision, which PostgreSQL calls REAL.
    Float4,
    /// Double precision.
    Real,
    /// SQLite's NUMERIC affinity.
    Numeric,
    /// PostgreSQL's NUMERIC, with optional precision and scale.
    Decimal(Option<PrecisionAndScale>),
    Text,
    /// Text with an optional maximum length in characters.
    Varchar(Option<u32>),
    /// Blank-padded text. Trailing spaces are insignificant, so values are held without them, and
    /// the binder pads them where the padding is visible. Without a length, as where CHAR(3) meets
    /// CHAR(5) in a UNION, each value has to carry its own padding: see `Value::Padded`.
    Char(Option<u32>),
    /// An identifier: text that is truncated to 63 bytes.
    Name,
    /// A UUID, held as its canonical text, which sorts as its bytes do.
    Uuid,
    Bytes,
    Date,
    Timestamp,
    /// TIMESTAMPTZ: parsed with an offset, displayed in UTC.
    TimestampTz,
    Interval,
    Time,
    /// JSON, held as its original text.
    Json,
    Jsonb,
    Enum(EnumId),
    /// An anonymous row.
    Record,
    /// See [`Type::array_of`] and [`Type::element`].
    Array(ElementType),
}

/// The modifiers of `NUMERIC(precision, scale)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PrecisionAndScale {
    /// The maximum number of significant digits.
    pub precision: u16,
    /// The decimal places to which values are rounded. A scale of -2 rounds to hundreds.
    pub scale: i16,
}

/// Defines `ElementType`, which mirrors the other variants of `Type` so that `Type` can be `Copy`.
macro_rules! element_types {
    ($($variant:ident $(($field:ident: $field_type:ty))? => $name:literal,)*) => {
        /// Any type but an array.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum ElementType {
            $($variant $(($field_type))?,)*
        }

        impl Type {
            /// The type of arrays of `self`, or `None` if `self` is an array type.
            #[must_use]
            pub const fn array_of(self) -> Option<Self> {
                match self {
                    $(Self::$variant $(($field))? => {
                        Some(Self::Array(ElementType::$variant $(($field))?))
                    })*
                    Self::Array(_) => None,
                }
            }

            /// The element type, or `None` if `self` is not an array type.
            #[must_use]
            pub const fn element(self) -> Option<Self> {
                match self {
                    $(Self::Array(ElementType::$variant $(($field))?) => {
                        Some(Self::$variant $(($field))?)
                    })*
                    _ => None,
                }
            }

            /// PostgreSQL's name for the type, without modifiers. Only the catalog can name an
            /// enum.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant { .. } => $name,)*
                    $(Self::Array(ElementType::$variant { .. }) => concat!($name, "[]"),)*
                }
            }
        }
    };
}

element_types! {
    Any => "any",
    Boolean => "boolean",
    SmallInt => "smallint",
    Integer => "integer",
    BigInt => "bigint",
    Oid => "oid",
    Float4 => "real",
    Real => "double precision",
    Numeric => "numeric",
    Decimal(modifiers: Option<PrecisionAndScale>) => "numeric",
    Text => "text",
    Varchar(length: Option<u32>) => "character varying",
    Char(length: Option<u32>) => "character",
    Name => "name",
    Uuid => "uuid",
    Bytes => "bytea",
    Date => "date",
    Timestamp => "timestamp",
    TimestampTz => "timestamptz",
    Interval => "interval",
    Time => "time",
    Json => "json",
    Jsonb => "jsonb",
    Enum(id: EnumId) => "enum",
    Record => "record",
}

impl Type {
    /// The built-in type that the lower-case `name` denotes, if there is one.
    #[must_use]
    pub fn from_name(name: &str, dialect: Dialect) -> Option<Self> {
        if !dialect.is_sqlite()
            && let Some(data_type) = Self::from_postgres_name(name)
        {
            return Some(data_type);
        }
        Some(match name {
            "bool" | "boolean" => {
                if dialect.is_sqlite() {
                    Self::Numeric
                } else {
                    Self::Boolean
                }
            }
            "smallint" | "int2" => Self::SmallInt,
            "tinyint" if dialect.is_sqlite() => Self::SmallInt,
            "mediumint" if dialect.is_sqlite() => Self::Integer,
            "int" | "integer" | "int4" | "serial" | "signed" | "unsigned" => Self::Integer,
            "bigint" | "int8" | "bigserial" => Self::BigInt,
            "real" | "float" | "float4" | "float8" | "double" => Self::Real,
            "text" | "varchar" | "char" | "character" | "bpchar" | "clob" | "nvarchar"
            | "string" => Self::Text,
            "json" | "jsonb" if dialect.is_sqlite() => Self::Text,
            "json" => Self::Json,
            "jsonb" => Self::Jsonb,
            "time" if !dialect.is_sqlite() => Self::Time,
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

    /// The types that SQLite lacks or does not tell apart.
    fn from_postgres_name(name: &str) -> Option<Self> {
        Some(match name {
            "smallserial" | "serial2" => Self::SmallInt,
            "serial4" => Self::Integer,
            "serial8" => Self::BigInt,
            "oid" => Self::Oid,
            "real" | "float4" => Self::Float4,
            "varchar" | "nvarchar" => Self::Varchar(None),
            "char" | "character" | "nchar" => Self::Char(Some(1)),
            "bpchar" => Self::Char(None),
            "name" => Self::Name,
            "blob" => Self::Bytes,
            _ => return None,
        })
    }

    /// The name in `pg_type`.
    #[must_use]
    pub fn internal_name(self) -> &'static str {
        match self {
            Self::Boolean => "bool",
            Self::SmallInt => "int2",
            Self::Integer => "int4",
            Self::BigInt => "int8",
            Self::Float4 => "float4",
            Self::Real => "float8",
            Self::Varchar(_) => "varchar",
            Self::Char(_) => "bpchar",
            _ => self.name(),
        }
    }

    #[must_use]
    pub fn of_integer_literal(number: i64) -> Self {
        let fits_i32 = i32::try_from(number).is_ok();
        if fits_i32 { Self::Integer } else { Self::BigInt }
    }

    #[must_use]
    pub fn is_number(self) -> bool {
        self.is_integer() || self.is_decimal() || self.is_float() || self == Self::Numeric
    }

    #[must_use]
    pub fn is_float(self) -> bool {
        matches!(self, Self::Float4 | Self::Real)
    }

    /// Whether the type converts to TEXT implicitly.
    #[must_use]
    pub fn is_string(self) -> bool {
        matches!(self, Self::Text | Self::Varchar(_) | Self::Char(_) | Self::Name)
    }

    #[must_use]
    pub fn is_array(self) -> bool {
        matches!(self, Self::Array(_))
    }

    #[must_use]
    pub fn is_decimal(self) -> bool {
        matches!(self, Self::Decimal(_))
    }

    /// The type without its modifiers, such as VARCHAR for VARCHAR(10).
    #[must_use]
    pub fn without_precision(self) -> Self {
        match self {
            Self::Decimal(_) => Self::Decimal(None),
            Self::Varchar(_) => Self::Varchar(None),
            Self::Char(_) => Self::Char(None),
            _ => {
                let array =
                    self.element().and_then(|element| element.without_precision().array_of());
                array.unwrap_or(self)
            }
        }
    }

    /// The type that holds the values of both, as for the branches of CASE or UNION. That is the
    /// wider of two numeric or date/time types, and for arrays it applies to their elements. Of two
    /// string types, `self` wins without its length. Unrelated types also give `self`.
    #[must_use]
    pub fn common_type(self, other: Self) -> Self {
        if let (Some(left), Some(right)) = (self.element(), other.element()) {
            return left.common_type(right).array_of().unwrap_or(self);
        }
        let promotion_rank = |data_type| match data_type {
            Self::SmallInt => 1,
            Self::Integer => 2,
            Self::BigInt | Self::Oid => 3,
            Self::Numeric | Self::Decimal(_) => 4,
            Self::Float4 => 5,
            Self::Real => 6,
            _ => 0,
        };
        match (self, other) {
            _ if self == other => self,
            (Self::Date | Self::Timestamp, Self::Timestamp | Self::TimestampTz) => other,
            _ if self.is_string() && other.is_string() => self.without_precision(),
            _ if !self.is_number() || !other.is_number() => self,
            _ if promotion_rank(self) < promotion_rank(other) => other.without_precision(),
            _ => self.without_precision(),
        }
    }

    /// Whether both types hold their values in the same form, so that one can stand in for the
    /// other without a conversion. CHAR without a length differs from other strings by its padding.
    #[must_use]
    pub fn has_same_representation(self, other: Self) -> bool {
        let is_unpadded_string =
            |data_type: Self| data_type.is_string() && data_type != Self::Char(None);
        self == other
            || (self.is_integer() && other.is_integer())
            || (self.is_decimal() && other.is_decimal())
            || (is_unpadded_string(self) && is_unpadded_string(other))
    }

    #[must_use]
    pub fn is_integer(self) -> bool {
        matches!(self, Self::SmallInt | Self::Integer | Self::BigInt | Self::Oid)
    }

    #[must_use]
    pub fn is_temporal(self) -> bool {
        matches!(
            self,
            Self::Date | Self::Timestamp | Self::TimestampTz | Self::Interval | Self::Time
        )
    }

    /// Whether `=` and `<` apply to the two types without an explicit cast.
    #[must_use]
    pub fn is_comparable_with(self, other: Self) -> bool {
        let is_datetime =
            |data_type| matches!(data_type, Self::Date | Self::Timestamp | Self::TimestampTz);
        if let (Some(left), Some(right)) = (self.element(), other.element()) {
            return left.is_comparable_with(right);
        }
        self == other
            || self.is_number() && other.is_number()
            || is_datetime(self) && is_datetime(other)
            || self.is_string() && other.is_string()
    }
}
