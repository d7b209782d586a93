//! Parses type names, with their modifiers and array bounds, as in `numeric(10, 2)[]`.
//!
//! Built-in types are resolved at once. Any other name is kept, because only the catalog knows the
//! enums and domains. The crate's documentation explains the parser's conventions.

use crate::Parser;
use crate::ast::{Expr, ExprKind, Ident};
use crate::datetime::INTERVAL_FIELDS;
use crate::lexer::TokenKind;
use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{PrecisionAndScale, SqlError, SqlResult, SqlState, Type, Value, limits};

/// PostgreSQL's limit on the `n` of VARCHAR(n) and CHAR(n).
const MAX_STRING_LENGTH: i64 = 10_485_760;

/// MySQL's limit on the `n` of INT(n).
const MAX_DISPLAY_WIDTH: i64 = 255;

/// A type as written. `Catalog::resolve_type` resolves it.
#[derive(Clone, Debug, PartialEq)]
pub enum TypeName {
    /// `precision` is the number of fractional digits of the seconds, as in `timestamp(3)`.
    Builtin { data_type: Type, precision: Option<u8> },
    /// An enum, a domain or an unknown type.
    Named { name: Box<Ident>, is_array: bool },
}

impl From<Type> for TypeName {
    fn from(data_type: Type) -> Self {
        Self::Builtin { data_type, precision: None }
    }
}

impl TypeName {
    #[must_use]
    pub fn builtin(&self) -> Option<Type> {
        if let Self::Builtin { data_type, .. } = self { Some(*data_type) } else { None }
    }

    /// The name of a result column that is a cast of an unnamed expression.
    pub fn column_name(&self) -> &str {
        match self {
            Self::Named { name, .. } => &name.text,
            Self::Builtin { data_type, .. } => {
                data_type.element().unwrap_or(*data_type).internal_name()
            }
        }
    }
}

impl Parser<'_> {
    pub(crate) fn parse_data_type(&mut self) -> SqlResult<TypeName> {
        let mut type_name = self.parse_element_type()?;
        if !self.dialect.is_sqlite() && self.parse_array_bounds()? {
            match &mut type_name {
                TypeName::Builtin { data_type, .. } => {
                    *data_type = data_type.array_of().unwrap_or(*data_type);
                }
                TypeName::Named { is_array, .. } => *is_array = true,
            }
        }
        Ok(type_name)
    }

    /// Parses the name of a type without its schema, which must be `public` or `pg_catalog`.
    pub(crate) fn parse_type_ident(&mut self) -> SqlResult<Ident> {
        let first = self.eat_ident().ok_or_else(|| self.unexpected("a type"))?;
        if !self.eat_symbol(".") {
            return Ok(first);
        }
        if !matches!(first.text.as_str(), "public" | "pg_catalog") {
            return Err(unsupported("a type outside the schema public").with_span(first.span));
        }
        self.parse_ident("a type")
    }

    /// Parses a type without its array bounds.
    fn parse_element_type(&mut self) -> SqlResult<TypeName> {
        let name = self.parse_type_ident()?;
        let is_quoted = self.source_text(name.span).starts_with('"');
        // Quoted, `char` is a one-byte internal type.
        let is_internal_char = is_quoted && name.text == "char";
        let builtin =
            if is_internal_char { None } else { Type::from_name(&name.text, self.dialect) };
        // Some names have a second word: DOUBLE PRECISION, CHARACTER VARYING and BIT VARYING.
        // SQLite allows such a word after any name.
        let is_sqlite = self.dialect.is_sqlite();
        if is_sqlite || name.text == "double" {
            self.eat_keyword("precision");
        }
        let may_vary = matches!(name.text.as_str(), "char" | "character" | "nchar" | "bit");
        let is_varying = (is_sqlite || may_vary) && self.eat_keyword("varying");
        let modifiers = self.parse_type_modifiers()?;
        let Some(mut data_type) = builtin else {
            // `_int4` is the catalog's name for `int4[]`.
            let element = name
                .text
                .strip_prefix('_')
                .and_then(|element| Type::from_name(element, self.dialect));
            if let Some(array) = element.and_then(Type::array_of)
                && modifiers.is_empty()
            {
                return Ok(array.into());
            }
            // Enums and domains have no modifiers, so any that were given are ignored.
            return Ok(TypeName::Named { name: name.into(), is_array: false });
        };
        // MySQL's UNSIGNED is accepted, but does not change the range.
        self.eat_keyword("unsigned");
        if is_sqlite {
            return Ok(data_type.into());
        }
        if is_varying && data_type.is_string() {
            data_type = Type::Varchar(None);
        }
        self.parse_temporal_suffix(data_type)
            .and_then(|data_type| apply_modifiers(data_type, &modifiers))
            .map_err(|error| error.with_span(name.span.through(self.prev_span())))
    }

    /// Parses an optional WITH TIME ZONE or WITHOUT TIME ZONE, and returns the resulting type.
    fn parse_temporal_suffix(&mut self, data_type: Type) -> SqlResult<Type> {
        if matches!(data_type, Type::Timestamp | Type::Time)
            && self.eat_keywords(&["without", "time", "zone"])
        {
            return Ok(data_type);
        }
        let has_zone = self.eat_keywords(&["with", "time", "zone"]);
        match data_type {
            Type::Timestamp if has_zone => Ok(Type::TimestampTz),
            _ if has_zone => {
                Err(unsupported(format_args!("type {} with time zone", data_type.name())))
            }
            Type::Interval if self.at_any_keyword(&INTERVAL_FIELDS) => {
                Err(unsupported("an interval type with a field restriction"))
            }
            _ => Ok(data_type),
        }
    }

    /// Parses an optional list such as `(10, 2)`. A modifier that is not an integer is `None`.
    /// That is no syntax error, because an extension's type may take words: `geometry(point)`.
    pub(crate) fn parse_type_modifiers(&mut self) -> SqlResult<Vec<Option<i64>>> {
        if !self.eat_symbol("(") {
            return Ok(Vec::new());
        }
        let modifiers = self.parse_comma_separated(|parser| {
            let sign = if parser.eat_symbol("-") { -1 } else { 1 };
            if !matches!(parser.peek().kind, TokenKind::Number | TokenKind::Word) {
                return Err(parser.unexpected("a type modifier"));
            }
            parser.pos += 1;
            let magnitude = parser.source_text(parser.prev_span()).parse::<i64>();
            Ok(magnitude.ok().map(|magnitude| sign * magnitude))
        })?;
        self.expect_symbol(")")?;
        Ok(modifiers)
    }

    /// Returns whether the type is an array. As in PostgreSQL, declared bounds have no effect.
    fn parse_array_bounds(&mut self) -> SqlResult<bool> {
        let mut is_array = self.eat_keyword("array");
        while self.eat_symbol("[") {
            if self.peek().kind == TokenKind::Number {
                self.pos += 1;
            }
            self.expect_symbol("]")?;
            is_array = true;
        }
        Ok(is_array)
    }

    /// Whether `type 'literal'` follows. A type can have many tokens, so this parses one on trial
    /// and then steps back.
    pub(crate) fn at_typed_literal(&mut self) -> bool {
        let at_string = |parser: &Self, offset| {
            matches!(parser.peek_nth(offset).kind, TokenKind::StringLiteral(_))
        };
        let is_builtin =
            Type::from_name(&self.peek_word().to_ascii_lowercase(), self.dialect).is_some();
        // A type that is not built in counts only if it is one word, so most words need no trial.
        let is_candidate = is_builtin || at_string(self, 1);
        if self.dialect.is_sqlite() || !is_candidate {
            return false;
        }
        let start = self.pos;
        // A type with a bad modifier still counts, so that the real parse reports that error.
        let is_type = match self.parse_element_type() {
            Ok(_) => true,
            Err(error) => error.state != SqlState::SyntaxError,
        };
        let is_literal = is_type && at_string(self, 0);
        self.pos = start;
        is_literal
    }

    pub(crate) fn parse_typed_literal(&mut self) -> SqlResult<Expr> {
        let start = self.peek().span;
        // The lexer has split the prefix off `b'…'`, `x'…'` and `n'…'`.
        if self.at_keyword("b") || self.at_keyword("x") {
            return Err(unsupported("type bit").with_span(start));
        }
        let mut type_name = if self.eat_keyword("n") {
            Type::Char(None).into()
        } else {
            self.parse_element_type()?
        };
        let has_length = self.source_text(self.prev_span()) == ")";
        let text = self.parse_string_constant()?;
        // Here, CHAR without a length is as long as the literal.
        if matches!(type_name.builtin(), Some(Type::Char(_))) && !has_length {
            type_name = Type::Char(Some(text.chars().count() as u32)).into();
        }
        let literal = self.make_leaf(ExprKind::Literal(Value::text(&text)), start)?;
        let height = literal.height;
        self.make_expr(ExprKind::Cast(literal.into(), type_name), start, height)
    }
}

/// Combines a type with the numbers in parentheses after its name.
pub(crate) fn apply_modifiers(data_type: Type, modifiers: &[Option<i64>]) -> SqlResult<TypeName> {
    let invalid_modifier = || {
        let message = format!("invalid type modifier for type {}", data_type.name());
        SqlError::new(SqlState::InvalidParameterValue, message)
    };
    let integers: Option<Vec<i64>> = modifiers.iter().copied().collect();
    let integers = integers.ok_or_else(invalid_modifier)?;
    let has_seconds =
        matches!(data_type, Type::Timestamp | Type::TimestampTz | Type::Time | Type::Interval);
    Ok(TypeName::from(match (data_type, integers.as_slice()) {
        // The modifier of FLOAT counts bits, of which single precision has 24 and double 53.
        // `Type::Real` is double precision; SQL's REAL is `Type::Float4`.
        (_, []) | (Type::Real, [25..=53]) => data_type,
        (Type::Real, [1..=24]) => Type::Float4,
        // MySQL's display width, as in `int(11)`.
        (_, [0..=MAX_DISPLAY_WIDTH]) if data_type.is_integer() => data_type,
        (Type::Varchar(_), &[length @ 1..=MAX_STRING_LENGTH]) => Type::Varchar(Some(length as u32)),
        (Type::Char(_), &[length @ 1..=MAX_STRING_LENGTH]) => Type::Char(Some(length as u32)),
        (Type::Decimal(_), &[precision]) => decimal_type(precision, 0)?,
        (Type::Decimal(_), &[precision, scale]) => decimal_type(precision, scale)?,
        (_, &[digits @ 0..=i64::MAX]) if has_seconds => {
            return Ok(TypeName::Builtin {
                data_type,
                // Six digits are all that a value has, so they need no rounding.
                precision: (digits < 6).then_some(digits as u8),
            });
        }
        _ => return Err(invalid_modifier()),
    }))
}

fn decimal_type(precision: i64, scale: i64) -> SqlResult<Type> {
    let max_digits = limits::MAX_NUMERIC_DIGITS as i64;
    if (1..=max_digits).contains(&precision) && (-max_digits..=max_digits).contains(&scale) {
        let modifiers = PrecisionAndScale { precision: precision as u16, scale: scale as i16 };
        return Ok(Type::Decimal(Some(modifiers)));
    }
    let message = format!(
        "NUMERIC precision must be between 1 and {max_digits}, and scale between -{max_digits} \
         and {max_digits}"
    );
    Err(SqlError::new(SqlState::InvalidParameterValue, message)
        .hint("NUMERIC(10, 2) has 10 digits, 2 of them after the decimal point"))
}
