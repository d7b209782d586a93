//! Binds the frame of a window, which selects the rows around the current one that a window
//! function sees.
//!
//! The offsets of a frame, as in `2 PRECEDING`, are evaluated here. Under ROWS and GROUPS they are
//! counts. Under RANGE they are distances between values of the sort key, so their type depends on
//! that key's. For example, `ORDER BY day RANGE '7 days' PRECEDING` needs an interval.

use super::Binder;
use crate::plan::{OrderKey, PlanExpr, WindowFrame};
use alloc::format;
use shardlab_sql_syntax::ast::{self, Expr as AstExpr, FrameBound, FrameUnit};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{Interval, SqlError, SqlResult, SqlState, Type, Value};

impl Binder<'_> {
    /// Checks `frame` and evaluates its offsets. `order` is the window's ORDER BY.
    pub(super) fn bind_frame(
        &mut self,
        frame: &ast::Frame,
        order: &[OrderKey<PlanExpr>],
    ) -> SqlResult<WindowFrame> {
        let error =
            |message: &str| Err(SqlError::at(SqlState::WindowingError, frame.span, message));
        match (&frame.start, &frame.end) {
            (FrameBound::UnboundedFollowing, _) => {
                return error("frame start cannot be UNBOUNDED FOLLOWING");
            }
            (_, FrameBound::UnboundedPreceding) => {
                return error("frame end cannot be UNBOUNDED PRECEDING");
            }
            (FrameBound::CurrentRow | FrameBound::Following(_), FrameBound::Preceding(_))
            | (FrameBound::Following(_), FrameBound::CurrentRow) => {
                return error("frame end cannot precede frame start");
            }
            _ => {}
        }
        let has_offset = |frame_bound: &FrameBound<AstExpr>| {
            matches!(frame_bound, FrameBound::Preceding(_) | FrameBound::Following(_))
        };
        if frame.unit == FrameUnit::Groups && order.is_empty() {
            return error("GROUPS mode requires an ORDER BY clause");
        }
        let measures_distance =
            frame.unit == FrameUnit::Range && (has_offset(&frame.start) || has_offset(&frame.end));
        let offset_type = if measures_distance {
            let [OrderKey { expr: sort_expr, .. }] = order else {
                return error(
                    "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column",
                );
            };
            self.distance_type(sort_expr, frame.span)?
        } else {
            Type::BigInt
        };
        Ok(WindowFrame {
            unit: frame.unit,
            start: self.bind_frame_bound(&frame.start, frame.unit, offset_type)?,
            end: self.bind_frame_bound(&frame.end, frame.unit, offset_type)?,
            exclusion: frame.exclusion,
        })
    }

    /// The type of the distance between two values of the sort key `key`.
    fn distance_type(&self, key: &PlanExpr, span: Span) -> SqlResult<Type> {
        match self.infer_type(key) {
            Some(time) if time.is_temporal() => Ok(Type::Interval),
            Some(Type::Float4) => Ok(Type::Real),
            Some(number) if number.is_number() => Ok(number.without_precision()),
            // SQLite has no static types, and accepts any key.
            other if self.dialect.is_sqlite() => {
                Ok(other.map_or(Type::Real, Type::without_precision))
            }
            _ => {
                let message = "RANGE with an offset is only supported for numbers and times";
                Err(SqlError::at(SqlState::FeatureNotSupported, span, message))
            }
        }
    }

    /// Evaluates the `n` of `n PRECEDING` or `n FOLLOWING`, which must suit the type `expected` and
    /// may not be negative.
    fn eval_frame_offset(
        &mut self,
        offset: &AstExpr,
        unit: FrameUnit,
        expected: Type,
    ) -> SqlResult<Value> {
        let error = |state: SqlState| {
            let message = format!("frame offset must be a non-negative {}", expected.name());
            SqlError::at(state, offset.span, message)
        };
        let zero = match expected {
            Type::Interval => Value::Interval(Interval::default()),
            _ => Value::Integer(0),
        };
        let mut value = self.eval_constant(offset)?;
        // The statement is only being described, so any valid offset will do.
        if value.is_null() && self.has_placeholders() {
            offset.infer_parameter(expected);
            return Ok(zero);
        }
        if self.dialect.is_sqlite() {
            if !is_sqlite_offset(&value, expected, unit) {
                return Err(error(SqlState::InvalidPrecedingOrFollowingSize));
            }
        } else {
            if !is_postgres_offset(&value, expected, unit) {
                return Err(error(SqlState::FeatureNotSupported));
            }
            // An integer is used as it is, so it may exceed the range of a narrow key.
            if !matches!(value, Value::Integer(_)) {
                value = self.cast_value(&value, expected)?;
            }
            if value.is_null() {
                return Err(error(SqlState::NullValueNotAllowed));
            }
        }
        let is_nan = matches!(value, Value::Real(number) if number.is_nan());
        if is_nan || value < zero {
            return Err(error(SqlState::InvalidPrecedingOrFollowingSize));
        }
        Ok(value)
    }

    fn bind_frame_bound(
        &mut self,
        frame_bound: &FrameBound<AstExpr>,
        unit: FrameUnit,
        offset_type: Type,
    ) -> SqlResult<FrameBound<Value>> {
        let mut eval_offset = |offset| self.eval_frame_offset(offset, unit, offset_type);
        Ok(match frame_bound {
            FrameBound::UnboundedPreceding => FrameBound::UnboundedPreceding,
            FrameBound::Preceding(offset) => FrameBound::Preceding(eval_offset(offset)?),
            FrameBound::CurrentRow => FrameBound::CurrentRow,
            FrameBound::Following(offset) => FrameBound::Following(eval_offset(offset)?),
            FrameBound::UnboundedFollowing => FrameBound::UnboundedFollowing,
        })
    }
}

/// Whether PostgreSQL converts `value` to an offset of type `expected`.
fn is_postgres_offset(value: &Value, expected: Type, unit: FrameUnit) -> bool {
    // A count may be any number, which is rounded. A distance may only be widened.
    let is_count = unit != FrameUnit::Range;
    match value {
        // These are untyped, so the cast decides.
        Value::Null | Value::Text(_) => true,
        Value::Interval(_) => expected == Type::Interval,
        Value::Integer(_) => expected != Type::Interval,
        Value::Numeric(_) => is_count || (expected.is_number() && !expected.is_integer()),
        Value::Real(_) | Value::Float4(_) => is_count || expected == Type::Real,
        _ => false,
    }
}

/// In the SQLite dialect an offset is not cast, so strings are not parsed and reals not rounded.
fn is_sqlite_offset(value: &Value, expected: Type, unit: FrameUnit) -> bool {
    match value {
        Value::Null | Value::Text(_) => false,
        Value::Real(_) => !expected.is_integer(),
        _ => is_postgres_offset(value, expected, unit),
    }
}
