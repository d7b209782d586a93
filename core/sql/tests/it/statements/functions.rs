//! The refusals and limits of built-in functions. Their results are in `postgres_fixtures`.

use super::cluster;
use shardlab_sql_value::{Dialect, SqlError, SqlState};

fn error_of(expr: &str) -> SqlError {
    cluster(2, Dialect::Postgres).run(&format!("select {expr}")).unwrap_err()
}

#[test]
fn missing_features_are_refused_by_name() {
    for (expr, name) in [
        ("to_tsvector('a')", "to_tsvector"),
        ("'a' @@ 'b'", "@@"),
        (r"'aa' ~ '(a)\1'", "back reference"),
        ("'ab' ~ 'a(?=b)'", "lookahead"),
        ("'aa' ~ '(?x)a{1, 2}'", "white space"),
        (r"'é' ~ '\w'", "non-ASCII"),
        ("'a' ~ repeat('(', 5000)", "size"),
        ("'a' ~ '((a{255}){255}){255}'", "size"),
        ("to_char(4, 'RN')", "RN"),
        ("'NaN'::numeric", "NaN"),
        ("concat(variadic array[1])", "VARIADIC"),
        ("'a' collate \"de_DE\"", "de_DE"),
    ] {
        let error = error_of(expr);
        assert!(
            error.state == SqlState::FeatureNotSupported && error.message.contains(name),
            "{expr}: {error}"
        );
    }
}

#[test]
fn a_misspelt_function_gets_a_hint() {
    assert_eq!(
        error_of("split_prt('a', ',', 1)").hint.as_deref(),
        Some("did you mean \"split_part\"?")
    );
}

#[test]
fn huge_strings_are_rejected() {
    for expr in ["repeat('ab', 2000000000)", "lpad('', 2000000000)", "format('%2000000000s', 1)"] {
        assert_eq!(error_of(expr).state, SqlState::ProgramLimitExceeded, "{expr}");
    }
}
