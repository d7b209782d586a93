//! Covariance, correlation and linear regression (Youngs and Cramer, 1971).

use crate::plan::Statistic;
use shardlab_sql_value::{SqlResult, Value, check_float_overflow};

/// The count, the sums, and the sums of the products of deviations from the means.
#[derive(Default)]
struct Sums {
    count: f64,
    x: f64,
    y: f64,
    xx: f64,
    yy: f64,
    xy: f64,
}

impl Sums {
    fn add(&mut self, x: f64, y: f64) -> SqlResult<()> {
        let inputs = [x, y, self.x, self.y];
        self.count += 1.0;
        self.x += x;
        self.y += y;
        // For the first pair, a deviation is zero, or NaN if the input is not finite.
        let (dx, dy) = (x * self.count - self.x, y * self.count - self.y);
        let scale = 1.0 / (self.count * (self.count - 1.0)).max(1.0);
        self.xx += dx * dx * scale;
        self.yy += dy * dy * scale;
        self.xy += dx * dy * scale;
        [self.xx, self.yy, self.xy]
            .into_iter()
            .try_for_each(|sum| check_float_overflow(sum, &inputs).map(drop))
    }
}

/// Each pair is (y, x). Pairs with a NULL are ignored.
pub(super) fn compute(statistic: Statistic, pairs: &[&[Value; 2]]) -> SqlResult<Value> {
    let mut sums = Sums::default();
    for pair in pairs {
        if let [Value::Real(y), Value::Real(x)] = pair {
            sums.add(*x, *y)?;
        }
    }
    let Sums { count, x, y, xx, yy, xy } = sums;
    Ok(Value::Real(match statistic {
        Statistic::Count => return Ok(Value::Integer(count as i64)),
        _ if count == 0.0 => return Ok(Value::Null),
        Statistic::AvgX => x / count,
        Statistic::AvgY => y / count,
        Statistic::Sxx => xx,
        Statistic::Syy => yy,
        Statistic::Sxy => xy,
        Statistic::CovarPop => xy / count,
        Statistic::CovarSamp if count > 1.0 => xy / (count - 1.0),
        _ if xx == 0.0 => return Ok(Value::Null),
        Statistic::Slope => xy / xx,
        Statistic::Intercept => (y - x * xy / xx) / count,
        Statistic::R2 if yy == 0.0 => 1.0,
        Statistic::R2 => xy * xy / (xx * yy),
        Statistic::Corr if yy != 0.0 => xy / libm::sqrt(xx * yy),
        Statistic::Corr | Statistic::CovarSamp => return Ok(Value::Null),
    }))
}
