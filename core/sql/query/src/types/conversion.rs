//! Converts values to declared types, in a cast or when a value is stored in a column.
//!
//! The function `cast` of the value crate knows only the plain `Type`. This module adds what a
//! [`Refinement`] demands: it looks up enum labels, checks the constraints of domains and rounds
//! fractional seconds. An array is converted element by element.

use super::{DeclaredType, Domain, DomainCheck, Refinement, UserType, UserTypeKind};
use crate::executor::{Executor, ResourceMeter};
use alloc::format;
use shardlab_sql_value::datetime::calendar::MICROS_PER_SECOND;
use shardlab_sql_value::{
    CastContext, Dialect, ElementType, SqlError, SqlResult, SqlState, Type, Value, cast,
    check_length,
};

impl DeclaredType {
    /// Converts `value` as `CAST(value AS type)` does. `meter` pays for the constraints of a domain.
    pub fn cast(&self, value: &Value, dialect: Dialect, meter: &ResourceMeter) -> SqlResult<Value> {
        match &self.refinement {
            Refinement::None => cast(value, self.data_type, dialect),
            refinement => refinement.convert(value, self.data_type, CastContext::Explicit, meter),
        }
    }
}

impl Refinement {
    /// Converts `value` to `target`, the type that `self` refines.
    pub fn convert(
        &self,
        value: &Value,
        target: Type,
        context: CastContext,
        meter: &ResourceMeter,
    ) -> SqlResult<Value> {
        match (self, target.element()) {
            // A user type converts the whole value, even if it is a domain over an array. An array
            // of a user type first takes the next arm, which calls this function for each element
            // with the element type as `target`. Those calls then end here.
            (Self::User(user_type), _) | (Self::UserArray(user_type), None) => {
                user_type.convert(value, context, meter)
            }
            (_, Some(element)) => {
                map_elements(value, element, |item| self.convert(item, element, context, meter))
            }
            (Self::Precision(digits), None) => {
                Ok(round_seconds(cast(value, target, Dialect::Postgres)?, *digits))
            }
            (Self::None, None) => {
                // A cast truncates a string that is too long, but an assignment rejects it.
                if context == CastContext::Assignment {
                    check_length(value, target)?;
                }
                cast(value, target, Dialect::Postgres)
            }
        }
    }
}

impl UserType {
    fn convert(
        &self,
        value: &Value,
        context: CastContext,
        meter: &ResourceMeter,
    ) -> SqlResult<Value> {
        match (&self.kind, value) {
            (UserTypeKind::Enum(labels), Value::Text(label) | Value::Padded(label)) => {
                labels.find(label).cloned().map(Value::Enum).ok_or_else(|| {
                    let message =
                        format!("invalid input value for enum {}: \"{label}\"", self.name);
                    SqlError::new(SqlState::InvalidTextRepresentation, message)
                })
            }
            (UserTypeKind::Enum(_), _) => cast(value, self.data_type(), Dialect::Postgres),
            (UserTypeKind::Domain(domain), _) => {
                let value =
                    domain.base.refinement.convert(value, domain.base.data_type, context, meter)?;
                check_constraints(domain, &self.name, &value, meter)?;
                Ok(value)
            }
        }
    }
}

fn check_constraints(
    domain: &Domain,
    name: &str,
    value: &Value,
    meter: &ResourceMeter,
) -> SqlResult<()> {
    if domain.not_null && value.is_null() {
        return Err(SqlError::new(
            SqlState::NotNullViolation,
            format!("domain {name} does not allow null values"),
        ));
    }
    let executor = Executor::scalar(Dialect::Postgres, meter);
    for DomainCheck { name: constraint, condition } in &domain.checks {
        if executor.evaluate_predicate(condition, core::slice::from_ref(value))? == Some(false) {
            let message =
                format!("value for domain {name} violates check constraint \"{constraint}\"");
            return Err(SqlError::new(SqlState::CheckViolation, message));
        }
    }
    Ok(())
}

/// Converts the elements of an array or of an array literal.
fn map_elements(
    value: &Value,
    element: Type,
    convert: impl FnMut(&Value) -> SqlResult<Value>,
) -> SqlResult<Value> {
    let array = match value {
        Value::Array(_) => value.clone(),
        _ => cast(value, Type::Array(ElementType::Text), Dialect::Postgres)?,
    };
    array
        .as_array()
        .map_or(Ok(Value::Null), |array| array.try_map(element, convert).map(Value::from))
}

/// Rounds the seconds of a time, timestamp or interval to `digits` places, half away from zero.
fn round_seconds(mut value: Value, digits: u8) -> Value {
    let micros = match &mut value {
        Value::Timestamp(micros) | Value::TimestampTz(micros) | Value::Time(micros) => micros,
        Value::Interval(interval) => &mut interval.micros,
        _ => return value,
    };
    let unit = MICROS_PER_SECOND / 10_i64.pow(digits.into());
    // The infinite timestamps overflow here, and so stay as they are.
    if let Some(shifted) = micros.checked_add(micros.signum() * (unit / 2)) {
        *micros = shifted / unit * unit;
    }
    value
}
