//! Mergeable variance and standard deviation.
//!
//! Decimals track the sum and sum of squares. That would cancel catastrophically for doubles, which
//! track the mean and squared deviations instead (Chan, Golub and LeVeque, 1979).

use crate::operator::Infix;
use crate::problem::{Outcome, Problem};
use crate::value::{Decimal, Toward, Value};

#[derive(Clone, Debug)]
pub(super) struct Moments {
    count: i64,
    /// The sum, and the sum of squares.
    exact: (Decimal, Decimal),
    /// The mean, and the sum of squared distances from it.
    real: Option<(f64, f64)>,
}

fn times(one: &Decimal, other: &Decimal) -> Outcome<Decimal> {
    Decimal::operate(Infix::Multiply, one, other)
}

impl Moments {
    pub(super) fn new() -> Self {
        Self { count: 0, exact: (Decimal::from(0), Decimal::from(0)), real: None }
    }

    pub(super) fn add(&mut self, value: Value) -> Outcome<()> {
        let square = match &value {
            Value::Integer(number) => return self.add(Value::Numeric(Decimal::from(*number))),
            Value::Numeric(number) => Value::Numeric(times(number, number)?),
            _ => Value::Real(0.0),
        };
        self.merge(&[Value::Integer(1), value, square])
    }

    pub(super) fn part(&self) -> [Value; 3] {
        let (count, (sum, squares)) = (Value::Integer(self.count), self.exact.clone());
        match self.real {
            Some((mean, squares)) => [count, Value::Real(mean), Value::Real(squares)],
            None => [count, Value::Numeric(sum), Value::Numeric(squares)],
        }
    }

    pub(super) fn merge(&mut self, part: &[Value]) -> Outcome<()> {
        match part {
            [Value::Integer(count), Value::Numeric(sum), Value::Numeric(squares)] => {
                self.exact = (self.exact.0.plus(sum)?, self.exact.1.plus(squares)?);
                self.count += count;
            }
            [Value::Integer(count), Value::Real(mean), Value::Real(squares)] => {
                let own = self.real.get_or_insert((*mean, 0.0));
                let (apart, share) = (mean - own.0, *count as f64 / (self.count + count) as f64);
                own.0 += apart * share;
                own.1 += squares + apart * apart * share * self.count as f64;
                self.count += count;
            }
            _ => return Err(Problem::new("only numbers have a variance")),
        }
        Ok(())
    }

    pub(super) fn result(&self, sample: bool, root: bool) -> Outcome<Value> {
        let free = self.count - i64::from(sample);
        if free <= 0 {
            return Ok(Value::Null);
        }
        if let Some((_, squares)) = self.real {
            let variance = squares / free as f64;
            return Ok(Value::Real(if root { real_root(variance) } else { variance }));
        }
        let (count, (sum, squares)) = (Decimal::from(self.count), &self.exact);
        let above = times(&count, squares)?.plus(&times(sum, sum)?.negated())?;
        if above.is_zero() {
            return Ok(Value::Numeric(Decimal::from(0)));
        }
        let variance = Decimal::operate(Infix::Divide, &above, &times(&count, &free.into())?)?;
        Ok(Value::Numeric(if root { exact_root(&variance)? } else { variance }))
    }
}

/// Newton's method, converging from above.
fn real_root(square: f64) -> f64 {
    if square == 0.0 || !square.is_finite() {
        return square;
    }
    let mut root = square.max(1.0);
    loop {
        let next = f64::midpoint(root, square / root);
        if next >= root {
            return root;
        }
        root = next;
    }
}

/// Newton's method, rounded to the scale of the input.
fn exact_root(square: &Decimal) -> Outcome<Decimal> {
    let (scale, half) = (square.scale() as i64, Decimal::new(5, 1)?);
    let mut root = square.plus(&Decimal::from(1))?.rounded(scale + 12, Toward::Nearest)?;
    loop {
        let sum = Decimal::operate(Infix::Divide, square, &root)?.plus(&root)?;
        let next = times(&sum, &half)?.rounded(scale + 12, Toward::Nearest)?;
        if next >= root {
            return root.rounded(scale, Toward::Nearest);
        }
        root = next;
    }
}
