//! Pseudonyms, and the passwords that even `--values` does not store.

use shardlab_record::{Call, Upstream, ValuePolicy};
use std::collections::BTreeSet;

fn apply(policy: &ValuePolicy, template: &str, arguments: &[&str]) -> Vec<String> {
    let arguments = arguments.iter().map(ToString::to_string).collect();
    let mut call = Call { transaction: 0, template: template.into(), arguments };
    policy.apply(&mut call);
    call.arguments
}

fn pseudonyms(arguments: &[&str]) -> Vec<String> {
    apply(&ValuePolicy::new(/* keeps_values */ false), "", arguments)
}

#[test]
fn equal_values_get_equal_pseudonyms_in_any_spelling() {
    let replaced =
        pseudonyms(&["123456789012", "'123456789012'", "'{123456789012}'", "-123456789012"]);
    let number = &replaced[0];
    assert_ne!(number, "123456789012");
    assert_eq!(
        replaced[1..],
        [format!("'{number}'"), format!("'{{\"{number}\"}}'"), format!("-{number}")]
    );
    assert_ne!(pseudonyms(&["123456789012"])[0], *number, "two recordings share a key");

    let uuids = pseudonyms(&[
        "'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'",
        "'A0EEBC999C0B4EF8BB6D6BB9BD380A11'",
    ]);
    assert_eq!(uuids[0], uuids[1]);
}

#[test]
fn integers_are_permuted_within_their_types() {
    for range in [0..1_000, 10_000..32_768] {
        let texts: Vec<String> = range.clone().map(|number| number.to_string()).collect();
        let replaced = pseudonyms(&texts.iter().map(String::as_str).collect::<Vec<_>>());
        let numbers: BTreeSet<i32> = replaced.iter().map(|text| text.parse().unwrap()).collect();
        assert!(numbers.into_iter().eq(range));
        assert!(texts.iter().zip(&replaced).filter(|(old, new)| old == new).count() < 50);
    }
    let extremes = pseudonyms(&["2147483647", "9223372036854775807", "18446744073709551614"]);
    assert!(extremes[0].parse::<i32>().is_ok() && extremes[1].parse::<i64>().is_ok());
}

#[test]
fn pseudonyms_fit_the_types_of_their_values() {
    use shardlab_sql::value::{Type, cast};
    use shardlab_sql::{Dialect, Value};
    for (value, data_type) in [
        ("2031-05-17", Type::Date),
        ("2031-05-17 10:11:12.131415+02", Type::TimestampTz),
        ("10:11:12", Type::Time),
        ("3141 days", Type::Interval),
        ("31415.92", Type::Decimal(None)),
        ("{\"card\": 4111}", Type::Jsonb),
        ("\\x6162636465", Type::Bytes),
        ("a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", Type::Uuid),
        ("ann@example.org", Type::Text),
    ] {
        let replaced = pseudonyms(&[&format!("'{value}'")]).remove(0);
        assert!(!replaced.contains(value));
        let text = Value::text(replaced.trim_matches('\''));
        assert!(cast(&text, data_type, Dialect::Postgres).is_ok(), "{value} became {replaced}");
    }
    assert_eq!(pseudonyms(&["NULL", "'t'", "''"]), ["NULL", "'t'", "''"]);
    assert_eq!(pseudonyms(&["'DE'"])[0].chars().count(), "'DE'".len());
}

#[test]
fn values_are_kept_on_request_unless_they_may_be_passwords() {
    let policy = ValuePolicy::new(/* keeps_values */ true);
    for (template, secret) in [
        ("update users set \"Password\" = $2 where id = $1", "'hunter2'"),
        ("update users set pw = md5($2) where tenant_id in ($1)", "123456789012"),
        ("insert into users (id, passwd) values ($1::int, $2)", "'hunter2'"),
        ("insert into passwords (\"userId\", value) values ($1, $2)", "'hunter2'"),
        ("select * from t, dblink($2) where id = any ($1)", "'hunter2'"),
        ("update t set a = $2 where id = $1", "'host=db password=hunter2'"),
        ("update t set a = $2 where id = $1", "'postgres://ann:hunter2@db/shop'"),
        ("update t set a = $2 where id = $1", "'ann:hunter2@tcp(db)/shop'"),
        ("update t set a = $2 where id = $1", "'Bearer hunter2'"),
        ("update t set a = $2 where id = $1", r"E'user=ann\npass=hunter2'"),
        ("update t set a = $2 where id = $1", r"E'\\x7077643d68756e74657232'"),
        ("update t set \"userPass\" = $2 where id = $1", "'hunter2'"),
        ("insert into users (email, password) values ($1, $2)", "'hunter2'"),
        ("update t set pin = $2 where id = $1", "123456789012"),
        ("select $2 = password from users where id = $1", "'hunter2'"),
        ("select a from users where password = $2 and id = $1", "'hunter2'"),
    ] {
        let stored = apply(&policy, template, &["4711", secret]);
        assert_eq!(stored[0], "4711", "{template}");
        assert!(stored[1] != secret && !stored[1].contains("hunter2"), "{template}");
    }
    let setting =
        apply(&policy, "insert into t values ($1, $2)", &["'smtp_password'", "'hunter2'"]);
    assert_ne!(setting[1], "'hunter2'");
    let ordinary = ["'Ann'", "'https://example.org/@ann'"];
    assert_eq!(apply(&policy, "update passengers set a = $1, b = $2", &ordinary), ordinary);
}

#[test]
fn a_query_that_only_returns_a_password_keeps_its_keys() {
    let policy = ValuePolicy::new(/* keeps_values */ true);
    let template = "select u.id, u.\"password\" as p from users u where company = $1";
    assert_eq!(apply(&policy, template, &["'acme'"]), ["'acme'"]);
}

#[test]
fn the_largest_integer_is_replaced() {
    assert_ne!(pseudonyms(&[&u64::MAX.to_string()])[0], u64::MAX.to_string());
}

#[test]
fn arrays_and_objects_keep_their_shape() {
    let array = format!("'{{{}NULL}}'", "7,".repeat(40));
    let replaced = pseudonyms(&["7", &array, "'{\"card\": 4111}'"]);
    let element = format!("\"{}\",", replaced[0]);
    assert_eq!(replaced[1], format!("'{{{}NULL}}'", element.repeat(40)));
    assert!(replaced[2].starts_with("'{\"k\": "), "{}", replaced[2]);
}

#[test]
fn nested_arrays_keep_their_dimensions() {
    let replaced = pseudonyms(&["7", "'{{7,7,7},{7,NULL,7}}'", "'[0:1]={7,7}'"]);
    let expected = ["'{{#,#,#},{#,NULL,#}}'", "'{#,#}'"];
    let element = format!("\"{}\"", replaced[0]);
    assert_eq!(replaced[1..], expected.map(|array| array.replace('#', &element)));
}

#[test]
fn leading_zeros_keep_strings_distinct_and_numbers_equal() {
    let replaced = pseudonyms(&["4711", "'004711'", "'+4711'", "'000'"]);
    let number = &replaced[0];
    assert_eq!(replaced[1..], [format!("'00{number}'"), format!("'+{number}'"), "'000'".into()]);
}

#[test]
fn time_zones_and_single_row_limits_stay_valid() {
    let template = "select timezone($1, timestamp with time zone $2) at time zone $3, \
        (select a from t limit $4) from t limit $5";
    let arguments = ["'Asia/Tokyo'", "'1931-05-17'", "'Europe/Berlin'", "1", "123456789012"];
    // A digit is its own pseudonym under one key in nine.
    for _ in 0..20 {
        let stored = apply(&ValuePolicy::new(/* keeps_values */ false), template, &arguments);
        assert_eq!([&stored[0], &stored[2], &stored[3]], ["'UTC'", "'UTC'", "1"]);
        assert!(stored[1].starts_with("'20") && stored[4] != arguments[4], "{stored:?}");
    }
}

#[test]
fn a_single_row_limit_stays_in_every_spelling() {
    for limit in [
        "fetch first $1 row only",
        "offset 0 rows FETCH NEXT $1 ROWS ONLY",
        "fetch first ($1::integer) rows only",
        "limit ($1)",
        "limit cast($1 as bigint)",
    ] {
        let template = format!("select (select a from t {limit})");
        let stored =
            |value| apply(&ValuePolicy::new(/* keeps_values */ false), &template, &[value]);
        // A digit is its own pseudonym under one key in nine.
        assert!((0..20).all(|_| stored("1") == ["1"]), "{limit}");
        assert_ne!(stored("123456789012"), ["123456789012"], "{limit}");
    }
}

#[test]
fn no_part_of_an_unescaped_password_is_taken_for_the_host() {
    for password in ["a@b?c", "a@b/c", "a@b#c", "1/c", "1?c"] {
        let url = format!("postgresql://ann:{password}@localhost/shop");
        let error = Upstream::from_url(&url).err().expect(password).to_string();
        assert!(error.contains("percent-encode"), "{error}");
    }
}
