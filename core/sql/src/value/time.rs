//! Date, timestamp and interval arithmetic.

use super::calendar::{DAY, EPOCH, SECOND, add_months, civil, date_of, day_of, is_known};
use super::{Decimal, Interval, Type, Value};
use crate::operator::Infix;
use crate::problem::{Outcome, Problem};
use alloc::format;

fn beyond() -> Problem {
    Problem::new("this time is out of range").hint("years go from 1 to 9999")
}

#[must_use]
pub fn time_kind(infix: Infix, one: Type, other: Type) -> Option<Type> {
    use Type::{Date, Interval, Timestamp, Zoned};
    Some(match (infix, one, other) {
        (Infix::Add | Infix::Subtract, Date, other) if other.is_whole() => Date,
        (Infix::Add, one, Date) if one.is_whole() => Date,
        (Infix::Subtract, Date, Date) => Type::Integer,
        (Infix::Subtract, Date | Timestamp | Zoned, Date | Timestamp | Zoned) => Interval,
        (Infix::Add | Infix::Subtract, Zoned, Interval) | (Infix::Add, Interval, Zoned) => Zoned,
        (Infix::Add | Infix::Subtract, Date | Timestamp, Interval)
        | (Infix::Add, Interval, Date | Timestamp) => Timestamp,
        (Infix::Add | Infix::Subtract, Interval, Interval) => Interval,
        (Infix::Multiply | Infix::Divide, Interval, other) if other.is_number() => Interval,
        (Infix::Multiply, one, Interval) if one.is_number() => Interval,
        _ => return None,
    })
}

pub(super) fn operate(infix: Infix, one: &Value, other: &Value) -> Outcome<Value> {
    let moment = |value: &Value| match value {
        Value::Date(day) => Some(i64::from(*day) * DAY),
        Value::Timestamp(moment) => Some(*moment),
        _ => None,
    };
    let real = |value: &Value| match value {
        Value::Integer(number) => *number as f64,
        Value::Real(number) => *number,
        Value::Numeric(number) => number.real(),
        _ => f64::NAN,
    };
    let is_added = infix == Infix::Add;
    Ok(match (infix, one, other) {
        (_, Value::Zoned(at), _) => zoned(operate(infix, &Value::Timestamp(*at), other)?),
        (_, _, Value::Zoned(at)) => zoned(operate(infix, one, &Value::Timestamp(*at))?),
        (Infix::Add | Infix::Subtract, Value::Date(day), Value::Integer(by)) => {
            let by = if is_added { Some(*by) } else { by.checked_neg() };
            moved(*day, by.ok_or_else(beyond)?)?
        }
        (Infix::Add, Value::Integer(by), Value::Date(day)) => moved(*day, *by)?,
        (Infix::Subtract, Value::Date(one), Value::Date(other)) => {
            Value::Integer(i64::from(*one) - i64::from(*other))
        }
        (Infix::Add | Infix::Subtract, Value::Interval(one), Value::Interval(other)) => {
            let other = if is_added { Some(*other) } else { other.turned() };
            Value::Interval(other.and_then(|it| one.plus(it)).ok_or_else(beyond)?)
        }
        (Infix::Add | Infix::Subtract, at, Value::Interval(by)) if moment(at).is_some() => {
            let by = if is_added { Some(*by) } else { by.turned() };
            after(moment(at).unwrap_or(0), by.ok_or_else(beyond)?)?
        }
        (Infix::Add, Value::Interval(by), at) if moment(at).is_some() => {
            after(moment(at).unwrap_or(0), *by)?
        }
        (Infix::Subtract, one, other) if moment(one).is_some() && moment(other).is_some() => {
            let (one, other) = (moment(one).unwrap_or(0), moment(other).unwrap_or(0));
            Value::Interval(Interval::between(one - other))
        }
        (Infix::Divide, Value::Interval(_), by) if real(by) == 0.0 => {
            return Err(Problem::new("division by zero"));
        }
        (Infix::Divide, Value::Interval(span), by) if !real(by).is_nan() => {
            Value::Interval(span.scaled(&|it| it / real(by)).ok_or_else(beyond)?)
        }
        (Infix::Multiply, Value::Interval(span), by)
        | (Infix::Multiply, by, Value::Interval(span))
            if !real(by).is_nan() =>
        {
            Value::Interval(span.scaled(&|it| it * real(by)).ok_or_else(beyond)?)
        }
        _ => return Err(Problem::new(format!("{} does not take these times", infix.sign()))),
    })
}

/// Restores the TIMESTAMPTZ type of a result.
fn zoned(value: Value) -> Value {
    if let Value::Timestamp(moment) = value { Value::Zoned(moment) } else { value }
}

fn moved(day: i32, by: i64) -> Outcome<Value> {
    let day = i64::from(day).checked_add(by).and_then(|it| i32::try_from(it).ok());
    day.filter(|it| is_known(i64::from(*it).saturating_mul(DAY)))
        .map(Value::Date)
        .ok_or_else(beyond)
}

/// Adds months (clamping the day), then days, then microseconds.
fn after(moment: i64, by: Interval) -> Outcome<Value> {
    let (mut day, clock) = (moment.div_euclid(DAY), moment.rem_euclid(DAY));
    if by.months != 0 {
        let start = i32::try_from(day).map_err(|_| beyond())?;
        day = add_months(start, by.months).ok_or_else(beyond)?.into();
    }
    let moment = (day + i64::from(by.days)).checked_mul(DAY);
    let moment = moment.and_then(|it| it.checked_add(clock)?.checked_add(by.micros));
    moment.filter(|it| is_known(*it)).map(Value::Timestamp).ok_or_else(beyond)
}

/// EXTRACT. Seconds include their fraction.
pub fn part_of(field: &str, value: &Value) -> Outcome<Decimal> {
    let unknown = || Problem::new(format!("such a time has no {field}"));
    let (day, clock, months) = match value {
        Value::Date(day) => (*day, None, None),
        Value::Timestamp(moment) | Value::Zoned(moment) => {
            let day = i32::try_from(moment.div_euclid(DAY)).map_err(|_| beyond())?;
            (day, Some(moment.rem_euclid(DAY)), None)
        }
        Value::Interval(span) => (span.days, Some(span.micros), Some(i64::from(span.months))),
        _ => return Err(Problem::new("parts are taken of dates, timestamps and intervals")),
    };
    if let Some(micros) = clock {
        let of_minute = micros % (60 * SECOND);
        match field {
            "hour" => return Ok(Decimal::from(micros / (3_600 * SECOND))),
            "minute" => return Ok(Decimal::from(micros / (60 * SECOND) % 60)),
            "second" => return Ok(Decimal::Short(of_minute, 6)),
            "milliseconds" => return Ok(Decimal::Short(of_minute, 3)),
            "microseconds" => return Ok(Decimal::from(of_minute)),
            _ => {}
        }
    }
    let epoch = |seconds: i64| match clock {
        Some(micros) => {
            Decimal::new(i128::from(seconds) * i128::from(SECOND) + i128::from(micros), 6)
        }
        None => Ok(Decimal::from(seconds)),
    };
    if let Some(months) = months {
        return Ok(Decimal::from(match field {
            "year" => months / 12,
            "month" => months % 12,
            "quarter" => months % 12 / 3 + 1,
            "day" => i64::from(day),
            "epoch" => {
                // A year counts as 365.25 days.
                let (years, months) = (months / 12, months % 12);
                let seconds = years * 31_557_600 + months * 30 * 86_400 + i64::from(day) * 86_400;
                return epoch(seconds);
            }
            _ => return Err(unknown()),
        }));
    }
    let (year, month, date) = date_of(day);
    Ok(Decimal::from(match field {
        "year" => year,
        "month" => month,
        "day" => date,
        "quarter" => (month - 1) / 3 + 1,
        "decade" => year / 10,
        "century" => (year + 99) / 100,
        "dow" => civil(day).weekday().to_sunday_zero_offset().into(),
        "isodow" => civil(day).weekday().to_monday_one_offset().into(),
        "doy" => civil(day).day_of_year().into(),
        "week" => civil(day).iso_week_date().week().into(),
        "isoyear" => civil(day).iso_week_date().year().into(),
        "epoch" => return epoch((i64::from(day) + EPOCH) * 86_400),
        _ => return Err(unknown()),
    }))
}

pub fn cut(field: &str, value: &Value) -> Outcome<Value> {
    let moment = match value {
        Value::Timestamp(moment) => *moment,
        // PostgreSQL promotes a date to TIMESTAMPTZ.
        Value::Date(day) => return cut(field, &Value::Zoned(i64::from(*day) * DAY)),
        Value::Zoned(moment) => return cut(field, &Value::Timestamp(*moment)).map(zoned),
        _ => return Err(Problem::new("date_trunc takes a timestamp")),
    };
    let day = i32::try_from(moment.div_euclid(DAY)).map_err(|_| beyond())?;
    let (year, month, _) = date_of(day);
    let unit = match field {
        "microseconds" => 1,
        "milliseconds" => 1_000,
        "second" => SECOND,
        "minute" => 60 * SECOND,
        "hour" => 3_600 * SECOND,
        "day" => DAY,
        _ => 0,
    };
    if unit > 0 {
        return Ok(Value::Timestamp(moment - moment.rem_euclid(unit)));
    }
    let day = match field {
        "week" => Some(day - i32::from(civil(day).weekday().to_monday_zero_offset())),
        "month" => day_of(year, month, 1),
        "quarter" => day_of(year, (month - 1) / 3 * 3 + 1, 1),
        "year" => day_of(year, 1, 1),
        "decade" => day_of((year / 10 * 10).max(1), 1, 1),
        "century" => day_of((year - 1) / 100 * 100 + 1, 1, 1),
        _ => return Err(Problem::new(format!("date_trunc cuts at no {field}"))),
    };
    let moment = i64::from(day.ok_or_else(beyond)?) * DAY;
    Some(moment).filter(|it| is_known(*it)).map(Value::Timestamp).ok_or_else(beyond)
}
