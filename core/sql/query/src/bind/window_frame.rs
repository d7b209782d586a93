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
        let mut offset_type = Some(Type::BigInt);
        if frame.unit == FrameUnit::Range && (has_offset(&frame.start) || has_offset(&frame.end)) {
            let [OrderKey { expr: sort_expr, .. }] = order else {
                return error(
                    "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column",
                );
            };
            offset_type = self.infer_type(sort_expr);
            if offset_type
                .is_none_or(|key_type| !key_type.is_number() && !takes_interval_offset(key_type))
                && !self.dialect.is_sqlite()
            {
                let message = "RANGE with an offset is only supported for numbers and times";
                return Err(SqlError::at(SqlState::FeatureNotSupported, frame.span, message));
            }
        }
        Ok(WindowFrame {
            unit: frame.unit,
            start: self.bind_frame_bound(&frame.start, frame.unit, offset_type)?,
            end: self.bind_frame_bound(&frame.end, frame.unit, offset_type)?,
            exclusion: frame.exclusion,
        })
    }

    /// Evaluates the `n` of `n PRECEDING` or `n FOLLOWING`, which may not be negative. `key_type`
    /// is that of the ORDER BY key in a RANGE frame, and otherwise BIGINT.
    fn eval_frame_offset(
        &mut self,
        offset: &AstExpr,
        unit: FrameUnit,
        key_type: Option<Type>,
    ) -> SqlResult<Value> {
        let (is_sqlite, key_type) = (self.dialect.is_sqlite(), key_type.unwrap_or(Type::Real));
        let (expected, zero) = match key_type {
            _ if takes_interval_offset(key_type) => {
                (Type::Interval, Value::Interval(Interval::default()))
            }
            Type::Float4 => (Type::Real, Value::Integer(0)),
            _ => (key_type.without_precision(), Value::Integer(0)),
        };
        let value = self.eval_constant(offset)?;
        // The statement is only being described, so any valid offset will do.
        if value.is_null() && self.has_placeholders() {
            offset.infer_parameter(expected);
            return Ok(zero);
        }
        // A count may be any number, which is rounded, but a distance must suit the key.
        let has_valid_type = match value {
            Value::Null | Value::Text(_) => !is_sqlite,
            Value::Interval(_) => expected == Type::Interval,
            Value::Integer(_) => expected != Type::Interval,
            Value::Real(_) if is_sqlite => !expected.is_integer(),
            Value::Numeric(_) => {
                !expected.is_integer() && expected.is_number() || unit != FrameUnit::Range
            }
            Value::Real(_) | Value::Float4(_) => expected == Type::Real || unit != FrameUnit::Range,
            _ => false,
        };
        let needs_cast = has_valid_type && !is_sqlite && !matches!(value, Value::Integer(_));
        let value = if needs_cast { self.cast_value(&value, expected)? } else { value };
        let state = match value {
            _ if !has_valid_type && !is_sqlite => SqlState::FeatureNotSupported,
            Value::Null if !is_sqlite => SqlState::NullValueNotAllowed,
            Value::Real(number) if number.is_nan() => SqlState::InvalidPrecedingOrFollowingSize,
            _ if !has_valid_type || value < zero => SqlState::InvalidPrecedingOrFollowingSize,
            _ => return Ok(value),
        };
        let message = format!("frame offset must be a non-negative {}", expected.name());
        Err(SqlError::at(state, offset.span, message))
    }

    fn bind_frame_bound(
        &mut self,
        frame_bound: &FrameBound<AstExpr>,
        unit: FrameUnit,
        offset_type: Option<Type>,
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

fn takes_interval_offset(key_type: Type) -> bool {
    key_type.is_temporal() || key_type == Type::Time
}
