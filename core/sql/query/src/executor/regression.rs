//! The aggregates for covariance, correlation and linear regression, such as `regr_slope(y, x)`.
//!
//! All of them follow from six numbers: the count, the sums of x and y, and the sums of the
//! products of their deviations from the means. For the points (1, 2), (2, 4) and (3, 6), the
//! deviations are -1, 0, 1 and -2, 0, 2. So `xx` is 2 and `xy` is 4, and the slope `xy / xx` is 2.
//!
//! Subtracting the means only at the end would cancel most digits of a double. Like PostgreSQL,
//! this module instead updates the sums of deviations with each pair (Youngs and Cramer, 1971).

use crate::plan::Statistic;
use shardlab_sql_value::{SqlResult, Value, check_float_overflow};

/// The count, the sums, and the sums of the products of deviations from the means.
#[derive(Default)]
struct Sums {
    count: f64,
    x: f64,
    y: f64,
    /// The sum of (x - mean of x)².
    xx: f64,
    /// The sum of (y - mean of y)².
    yy: f64,
    /// The sum of (x - mean of x)(y - mean of y).
    xy: f64,
}

impl Sums {
    fn add(&mut self, x: f64, y: f64) -> SqlResult<()> {
        let inputs = [x, y, self.x, self.y];
        self.count += 1.0;
        self.x += x;
        self.y += y;
        // These are the deviations from the new means, times the count. For the first pair, they
        // are zero, or NaN if the input is not finite.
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
        // If all x are equal, no line fits the points.
        _ if xx == 0.0 => return Ok(Value::Null),
        Statistic::Slope => xy / xx,
        Statistic::Intercept => (y - x * xy / xx) / count,
        Statistic::R2 if yy == 0.0 => 1.0,
        Statistic::R2 => xy * xy / (xx * yy),
        Statistic::Corr if yy != 0.0 => xy / libm::sqrt(xx * yy),
        Statistic::Corr | Statistic::CovarSamp => return Ok(Value::Null),
    }))
}
