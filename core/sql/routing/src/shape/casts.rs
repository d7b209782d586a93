//! Decides whether a column can still select a shard after a cast.
//!
//! A shard is found by hashing a value of the key's own type. If a condition compares the key as
//! another type, the planner cannot hash the other side, and asks every shard. The cast may be
//! written, as in `id::text = $1`. It may also be implicit: in `id = $1::numeric`, PostgreSQL
//! converts an integer `id` to `numeric`, and not the other way round.
//!
//! The rules below were checked against PostgreSQL's partition pruning.

use shardlab_sql_syntax::ast::{Expr, ExprKind};
use shardlab_sql_value::Type;

/// The effect of a cast on a column.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CastEffect {
    /// The values keep their representation, so planners ignore the cast.
    Relabels,
    /// Each value has its own counterpart in the new type, but only some planners make use of that.
    Widens,
    /// Several values may become one, as in `created_at::date`, or no planner reverses the cast.
    Converts,
}

/// The type to which an expression casts its operand; `None` if it is no cast to a built-in type.
pub(super) fn cast_type(expr: &Expr) -> Option<Type> {
    if let ExprKind::Cast(_, type_name) = &expr.kind { type_name.builtin() } else { None }
}

pub(super) fn cast_effect(from: Type, to: Type) -> CastEffect {
    let drops_length = matches!(from, Type::Text | Type::Varchar(_))
        && matches!(to, Type::Text | Type::Varchar(None));
    let widens = matches!(
        (from, to),
        (Type::SmallInt, Type::Integer)
            | (Type::SmallInt | Type::Integer, Type::BigInt)
            | (Type::Uuid, Type::Text)
    );
    if to == from || to == from.without_precision() || drops_length {
        CastEffect::Relabels
    } else if widens {
        CastEffect::Widens
    } else {
        CastEffect::Converts
    }
}

/// Whether `=` compares a column with a value of the type `other` without converting the column.
pub(super) fn compares_unconverted(column: Type, other: Type) -> bool {
    match column {
        _ if column.is_integer() => !other.is_number() || other.is_integer(),
        _ if column.is_decimal() => !other.is_float(),
        // TEXT is the preferred string type, and CHAR wins only over VARCHAR.
        Type::Char(_) => other != Type::Text,
        Type::Varchar(_) => !matches!(other, Type::Char(_)),
        Type::Date | Type::Timestamp | Type::TimestampTz => !other.is_temporal() || other == column,
        _ => true,
    }
}
