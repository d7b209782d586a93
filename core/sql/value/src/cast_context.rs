//! The pairs of types between which PostgreSQL has a cast, as in `pg_cast`.

use crate::Type;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CastContext {
    /// Storing a value in a column.
    Assignment,
    Explicit,
}

impl Type {
    #[must_use]
    pub fn can_cast_to(self, target: Self, context: CastContext) -> bool {
        if let (Some(source), Some(target)) = (self.element(), target.element()) {
            return source.can_cast_to(target, context);
        }
        let is_explicit = context == CastContext::Explicit;
        match (self, target) {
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
            _ => is_explicit && self.is_string(),
        }
    }
}
