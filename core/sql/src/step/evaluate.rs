//! Row-at-a-time expression evaluation.

use super::{Code, Go, Inner, Meter, Outer, Run, Slot};
use crate::dialect::Dialect;
use crate::operator::{Comparison, Infix};
use crate::plan::{Expr, Function};
use crate::problem::{Outcome, Problem};
use crate::value::{Type, Value, cast, fitted, like, negate, number_of, operate, prefer_number};
use alloc::format;

pub fn constant(code: &Code, dialect: Dialect) -> Outcome<Value> {
    let meter = Meter::new(crate::limit::WORK);
    let run = Run { dialect, store: None, given: &[], outer: None, meter: &meter };
    run.evaluate(code, &[])
}

fn compare(how: Comparison, one: &Value, other: &Value) -> Option<bool> {
    (!one.is_null() && !other.is_null()).then(|| how.holds(one.cmp(other)))
}

fn turned(truth: Option<bool>, negated: bool) -> Option<bool> {
    truth.map(|it| it != negated)
}

impl Run<'_> {
    /// Borrows columns and literals; evaluates anything else into `scratch`.
    fn look<'v>(
        &self,
        code: &'v Code,
        row: &'v [Value],
        spare: &'v mut Value,
    ) -> Outcome<&'v Value> {
        match code {
            Expr::Column(Slot::Here(at)) if *at < row.len() => return Ok(&row[*at]),
            Expr::Literal(value) => return Ok(value),
            _ => {}
        }
        *spare = self.evaluate(code, row)?;
        Ok(spare)
    }

    fn is_true(&self, value: &Value) -> Outcome<Option<bool>> {
        match value {
            Value::Null => Ok(None),
            Value::Boolean(truth) => Ok(Some(*truth)),
            value if self.dialect.is_sqlite() => {
                Ok(Some(number_of(value).cmp(&Value::Integer(0)).is_ne()))
            }
            value => {
                let message =
                    format!("a condition is true or false, not {}", value.shown(self.dialect));
                Err(Problem::new(message))
            }
        }
    }

    /// Three-valued logic: `None` is UNKNOWN.
    pub fn truth(&self, code: &Code, row: &[Value]) -> Outcome<Option<bool>> {
        let (mut a, mut b, mut c) = (Value::Null, Value::Null, Value::Null);
        Ok(match code {
            Expr::Compare(how, both) => {
                let one = self.look(&both.0, row, &mut a)?;
                compare(*how, one, self.look(&both.1, row, &mut b)?)
            }
            Expr::All(parts) => return self.until(parts, row, false),
            Expr::Any(parts) => return self.until(parts, row, true),
            Expr::Not(it) => self.truth(it, row)?.map(|truth| !truth),
            Expr::IsNull(it, negated) => Some(self.look(it, row, &mut a)?.is_null() != *negated),
            Expr::IsTruth(it, truth, negated) => {
                Some((self.truth(it, row)? == Some(*truth)) != *negated)
            }
            Expr::Distinct(both, negated) => {
                let one = self.look(&both.0, row, &mut a)?;
                Some((one != self.look(&both.1, row, &mut b)?) != *negated)
            }
            Expr::Between(all, negated) => {
                let value = self.look(&all.0, row, &mut a)?;
                let low = compare(Comparison::GreaterEqual, value, self.look(&all.1, row, &mut b)?);
                let high = compare(Comparison::LessEqual, value, self.look(&all.2, row, &mut c)?);
                let within = match (low, high) {
                    (Some(false), _) | (_, Some(false)) => Some(false),
                    (Some(true), Some(true)) => Some(true),
                    _ => None,
                };
                turned(within, *negated)
            }
            Expr::In(it, list, negated) => {
                if list.is_empty() {
                    return Ok(Some(*negated));
                }
                let value = self.look(it, row, &mut a)?;
                if value.is_null() {
                    return Ok(None);
                }
                let mut found = Some(false);
                for one in list {
                    let one = self.look(one, row, &mut b)?;
                    if one.is_null() {
                        found = None;
                    } else if one == value {
                        found = Some(true);
                        break;
                    }
                }
                turned(found, *negated)
            }
            Expr::InQuery(it, query, negated) => {
                let value = self.look(it, row, &mut a)?;
                turned(self.is_in(value, query, row)?, *negated)
            }
            Expr::Like(all, how) => {
                let text = self.look(&all.0, row, &mut a)?;
                let pattern = self.look(&all.1, row, &mut b)?;
                let escape = match &all.2 {
                    Some(escape) => match self.look(escape, row, &mut c)? {
                        Value::Null => return Ok(None),
                        escape => escape.shown(self.dialect).chars().next(),
                    },
                    None if self.dialect.is_sqlite() => None,
                    None => Some('\\'),
                };
                let fits = match (text, pattern) {
                    (Value::Null, _) | (_, Value::Null) => None,
                    (Value::Text(text), Value::Text(pattern)) => {
                        // Long strings count toward cancellation checks.
                        if text.len() >= 1 << 10 {
                            super::tell(self.meter.watch, text.len() as u64 / 16)?;
                        }
                        Some(like(text, pattern, escape, how.any_case))
                    }
                    (text, pattern) => {
                        let (text, pattern) =
                            (text.shown(self.dialect), pattern.shown(self.dialect));
                        Some(like(&text, &pattern, escape, how.any_case))
                    }
                };
                turned(fits, how.negated)
            }
            Expr::Exists(query) => Some(match query {
                Inner::Done(stage) => !self.given(*stage)?.rows().is_empty(),
                Inner::Run(step, _) => {
                    let mut found = false;
                    let outer = Outer { row, up: self.outer };
                    Run { outer: Some(&outer), ..*self }.each(step, &mut |_| {
                        found = true;
                        Ok(Go::Stop)
                    })?;
                    found
                }
            }),
            _ => {
                let value = self.look(code, row, &mut a)?;
                return self.is_true(value);
            }
        })
    }

    /// AND if `decisive` is false, OR if it is true.
    fn until(&self, parts: &[Code], row: &[Value], end: bool) -> Outcome<Option<bool>> {
        let mut result = Some(!end);
        for part in parts {
            match self.truth(part, row)? {
                Some(truth) if truth == end => return Ok(Some(end)),
                Some(_) => {}
                None => result = None,
            }
        }
        Ok(result)
    }

    fn is_in(&self, value: &Value, query: &Inner, row: &[Value]) -> Outcome<Option<bool>> {
        let step = match query {
            Inner::Done(stage) => return Ok(self.given(*stage)?.has(value)),
            Inner::Run(step, _) => step,
        };
        let mut found = Some(false);
        let outer = Outer { row, up: self.outer };
        Run { outer: Some(&outer), ..*self }.each(step, &mut |row| {
            let one = row.values.first().unwrap_or(&Value::Null);
            if one.is_null() || value.is_null() {
                found = None;
            } else if one == value {
                found = Some(true);
                return Ok(Go::Stop);
            }
            Ok(Go::On)
        })?;
        Ok(found)
    }

    pub fn evaluate(&self, code: &Code, row: &[Value]) -> Outcome<Value> {
        match code {
            Expr::Literal(value) => Ok(value.clone()),
            Expr::Column(Slot::Here(at)) => Ok(row.get(*at).cloned().unwrap_or(Value::Null)),
            Expr::Column(Slot::Up(up, at)) => {
                let mut outer = self.outer;
                for _ in 0..*up {
                    outer = outer.and_then(|it| it.up);
                }
                outer
                    .and_then(|it| it.row.get(*at))
                    .cloned()
                    .ok_or_else(|| Problem::new("a query within a row was run without that row"))
            }
            Expr::Chain(first, rest) => {
                let mut spare = Value::Null;
                let mut value = self.evaluate(first, row)?;
                for (infix, next) in rest {
                    let next = self.look(next, row, &mut spare)?;
                    value = self.made(operate(*infix, &value, next, self.dialect)?)?;
                }
                Ok(value)
            }
            Expr::Negate(it) => negate(&self.evaluate(it, row)?, self.dialect),
            Expr::Invert(it) => match self.evaluate(it, row)? {
                Value::Null => Ok(Value::Null),
                value => match cast(&value, Type::BigInt, self.dialect)? {
                    Value::Integer(number) => Ok(Value::Integer(!number)),
                    other => Ok(other),
                },
            },
            Expr::Case(operand, arms, otherwise) => {
                let operand = operand.as_ref().map(|it| self.evaluate(it, row)).transpose()?;
                for (when, then) in arms {
                    let fits = match &operand {
                        Some(operand) => {
                            compare(Comparison::Equal, operand, &self.evaluate(when, row)?)
                        }
                        None => self.truth(when, row)?,
                    };
                    if fits == Some(true) {
                        return self.evaluate(then, row);
                    }
                }
                otherwise.as_ref().map_or(Ok(Value::Null), |it| self.evaluate(it, row))
            }
            Expr::Cast(it, kind) => cast(&self.evaluate(it, row)?, *kind, self.dialect),
            Expr::Prefer(it, kind) if !self.dialect.is_sqlite() => self.fitting(it, *kind, row),
            Expr::Prefer(it, kind) => {
                let value = self.evaluate(it, row)?;
                Ok(match (&value, *kind) {
                    (Value::Integer(_) | Value::Real(_), Type::Text) => {
                        Value::Text(value.shown(self.dialect).into())
                    }
                    (_, Type::Text) => value,
                    _ => prefer_number(&value),
                })
            }
            // COALESCE evaluates lazily.
            Expr::Call(Function::Coalesce, given) => {
                for it in given {
                    let value = self.evaluate(it, row)?;
                    if !value.is_null() {
                        return Ok(value);
                    }
                }
                Ok(Value::Null)
            }
            Expr::Call(function, given) => {
                let mut values = smallvec::SmallVec::<[Value; 4]>::new();
                for it in given {
                    values.push(self.evaluate(it, row)?);
                }
                self.made(super::function::call(*function, &values, self.dialect)?)
            }
            Expr::Query(query) => self.one_value(query, row),
            _ => Ok(match self.truth(code, row)? {
                None => Value::Null,
                Some(truth) if self.dialect.is_sqlite() => Value::Integer(truth.into()),
                Some(truth) => Value::Boolean(truth),
            }),
        }
    }

    /// Charges long strings against the memory limit.
    fn made(&self, value: Value) -> Outcome<Value> {
        match &value {
            Value::Text(text) if text.len() > 1024 => self.holds(text.len() / 8)?,
            Value::Bytes(bytes) if bytes.len() > 1024 => self.holds(bytes.len() / 8)?,
            _ => {}
        }
        Ok(value)
    }

    /// Checks each intermediate integer against the range of `kind`.
    fn fitting(&self, code: &Code, kind: Type, row: &[Value]) -> Outcome<Value> {
        let Expr::Chain(first, rest) = code else {
            return fitted(self.evaluate(code, row)?, kind);
        };
        let mut spare = Value::Null;
        let mut value = self.evaluate(first, row)?;
        for (infix, next) in rest {
            let next = self.look(next, row, &mut spare)?;
            value = operate(*infix, &value, next, self.dialect)?;
            // A left shift truncates instead of overflowing.
            value = match value {
                Value::Integer(bits) if *infix == Infix::ShiftLeft => {
                    let is_small = kind == Type::SmallInt;
                    Value::Integer(if is_small {
                        (bits as i16).into()
                    } else {
                        (bits as i32).into()
                    })
                }
                value => fitted(value, kind)?,
            };
        }
        Ok(value)
    }

    /// The only value of a query; NULL if it has no row.
    fn one_value(&self, query: &Inner, row: &[Value]) -> Outcome<Value> {
        let mut value = None;
        let is_sqlite = self.dialect.is_sqlite();
        let mut take = |row: &[Value]| {
            if value.is_some() {
                let message = "a query in an expression gives more than one row";
                return Err(Problem::new(message).hint("LIMIT 1, or an aggregate, makes it one"));
            }
            value = Some(row.first().cloned().unwrap_or(Value::Null));
            Ok(if is_sqlite { Go::Stop } else { Go::On })
        };
        match query {
            Inner::Done(stage) => {
                for row in self.given(*stage)?.rows() {
                    if take(row)? == Go::Stop {
                        break;
                    }
                }
            }
            Inner::Run(step, _) => {
                let outer = Outer { row, up: self.outer };
                let inner = Run { outer: Some(&outer), ..*self };
                inner.each(step, &mut |row| take(row.values))?;
            }
        }
        Ok(value.unwrap_or(Value::Null))
    }
}
