use super::*;
use alloc::{format, vec};
use shardlab_base::Rng;

/// The numbers on both sides of each power of two, at which the length of an encoding may change.
fn boundary_numbers() -> impl Iterator<Item = i64> {
    let powers = (0..i64::BITS).map(|exponent| 1_i64 << exponent);
    powers.flat_map(|power| [power, power.wrapping_sub(1), power.wrapping_neg(), !power])
}

/// Values of every type that a tuple can hold.
fn encodable_values() -> Vec<Value> {
    let mut values = vec![Value::Null, Value::Boolean(false), Value::Boolean(true)];
    for number in boundary_numbers() {
        let (high, low) = ((number >> 32) as i32, number as i32);
        values.extend([
            Value::Integer(number),
            Value::Float4(f32::from_bits(low.cast_unsigned())),
            Value::Real(f64::from_bits(number.cast_unsigned())),
            Value::Date(low),
            Value::Time(number),
            Value::Timestamp(number),
            Value::TimestampTz(number),
            Value::Numeric(Decimal::Short { mantissa: number, scale: number as u16 }),
            Value::Interval(Interval { months: high, days: low, micros: number }),
        ]);
    }
    for length in [0, 1, 63, 64, 127, 128, 200] {
        let texts = ["x".repeat(length), "é".repeat(length / 2)].map(Rc::<str>::from);
        for text in texts {
            values.extend([Value::Text, Value::Padded, Value::Json].map(|wrap| wrap(text.clone())));
        }
        values.push(Value::Bytes((0..length).map(|position| !(position as u8)).collect()));
    }
    values
}

/// Debug output shows the type and the representation, which `==` ignores.
#[track_caller]
fn assert_identical(actual: &[Value], expected: &[Value]) {
    assert_eq!(format!("{actual:?}"), format!("{expected:?}"));
}

#[test]
fn every_value_can_be_decoded_and_skipped() {
    for value in encodable_values() {
        let row = [value, Value::Integer(1_000)];
        let tuple = Tuple::encode(&row).unwrap();
        assert_identical(&Vec::from_iter(tuple.values()), &row);
        assert_identical(&[tuple.value(1), tuple.value(2)], &[Value::Integer(1_000), Value::Null]);
    }
}

#[test]
fn random_columns_of_random_rows_are_decoded() {
    let (values, mut rng) = (encodable_values(), Rng::derive(1, 1));
    let mut decoded = Vec::new();
    for _ in 0..500 {
        // Some rows are wider than a mask has bits.
        let width = rng.below(80) as usize;
        let random_value = |_| values[rng.below(values.len() as u64) as usize].clone();
        let row: Vec<Value> = (0..width).map(random_value).collect();
        let needed: ColumnMask = (0..width).filter(|_| rng.below(4) == 0).collect();
        let expected = row.iter().enumerate().map(|(position, value)| {
            if needed.contains(position) { value.clone() } else { Value::Null }
        });
        let tuple = Tuple::encode(&row).unwrap();
        tuple.decode_into(needed, &mut decoded);
        assert_identical(&decoded, &Vec::from_iter(expected));
        assert_eq!(tuple.width(), width);
    }
}

#[test]
fn example_has_the_documented_bytes() {
    let row = [Value::Integer(7), Value::text("Ann"), Value::Null, Value::Integer(300)];
    let tuple = Tuple::encode(&row).unwrap();
    assert_eq!(tuple.0.slice, [0x08, 0x87, 0x03, 0x41, 0x6e, 0x6e, 0xc0, 0xc3, 0xd8, 0x04]);
}

#[test]
fn long_rows_are_not_encoded() {
    assert!(Tuple::encode(&[Value::text(&"x".repeat(MAX_TUPLE_BYTES))]).is_none());
    assert!(Tuple::encode(&vec![Value::text("x"); MAX_TUPLE_BYTES / 2]).is_none());
}
