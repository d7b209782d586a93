//! The pairs of types between which PostgreSQL has a cast, as in `pg_cast`.

use crate::Type;

/// The situation in which a cast is needed. Some casts are allowed only on explicit request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CastContext {
    /// Storing a value in a column.
    Assignment,
    /// `CAST(x AS type)` or `x::type`.
    Explicit,
}

impl Type {
    /// Whether PostgreSQL has a cast for this context. The cast may still fail for some values.
    #[must_use]
    pub fn can_cast_to(self, target: Self, context: CastContext) -> bool {
        if let (Some(source), Some(target)) = (self.element(), target.element()) {
            return source.can_cast_to(target, context);
        }
        let is_explicit = context == CastContext::Explicit;
        match (self, target) {
            // Every value can be printed, and so converts to a string.
            _ if target.is_string() || self.is_comparable_with(target) => true,
            (Self::Any, _)
            | (_, Self::Any)
            | (Self::Json | Self::Jsonb, Self::Json | Self::Jsonb)
            | (Self::Timestamp | Self::TimestampTz | Self::Interval, Self::Time)
            | (Self::Time, Self::Interval) => true,
            (Self::Integer | Self::Jsonb, Self::Boolean) | (Self::Boolean, Self::Integer) => {
                is_explicit
            }
            (Self::Jsonb, _) => is_explicit && target.is_number(),
            // A string can be parsed as any type, but only on request.
            _ => is_explicit && self.is_string(),
        }
    }
}
