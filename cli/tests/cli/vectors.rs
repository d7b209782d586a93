//! `shardlab conformance vectors` with valid, mismatching and malformed files.
//!
//! A vector file lists known inputs and outputs of hashes, placement strategies and ID formats.

use std::path::Path;

use shardlab_cli::fs;
use shardlab_conformance::vectors::{VectorError, VectorFile, VectorReport};

fn golden() -> String {
    fs::read(&crate::root().join("tests/golden/vectors/own.json")).expect("the golden file exists")
}

fn check(content: &str) -> Result<VectorReport, VectorError> {
    VectorFile::parse(Path::new("some.json"), content)?.check()
}

#[test]
fn golden_vectors_pass() {
    let VectorReport { vector_count, failures, .. } =
        check(&golden()).expect("a valid vector file");
    assert!(failures.is_empty(), "{failures:#?}");
    assert!(vector_count >= 25, "{vector_count}");
}

#[test]
fn maglev_vector_may_have_a_single_backend() {
    let content = r#"{"vectors": [{"M": 3, "offset_skip": [[1, 2]], "table_all": [0, 0, 0]}]}"#;
    let report = check(content).expect("a valid vector file");
    assert!(report.failures.is_empty(), "{report:?}");
}

#[test]
fn detects_wrong_values() {
    let golden = golden();
    // Each pair corrupts one value in the golden file, which must fail exactly one vector.
    for (original, replacement) in [
        ("629942693e10f867", "629942693e10f868"),
        ("\"-6017608668500074083\", \"raw", "\"-6017608668500074082\", \"raw"),
        ("58332598431525814501020785164969033090", "58332598431525814501020785164969033091"),
        ("85944171f73967e8", "85944171f73967e9"),
        ("685866866", "685866867"),
        ("2d06800538d394c2", "2d06800538d394c3"),
        ("0d6c8009d9a94f5a", "0d6c8009d9a94f5b"),
        ("8363", "4015"),
        ("\"expect\": 55", "\"expect\": 56"),
        ("1321988195", "1321988196"),
        ("977315119, 977315119]", "977315119, 977315120]"),
        ("17, 17]", "17, 18]"),
        ("[0, 0, 0, 0, 2, 2, 2]", "[0, 0, 0, 0, 2, 2, 1]"),
        ("1264", "1280"),
        ("fac54203", "fac54204"),
        ("\"cc3\"", "\"cc4\""),
        ("4320-9bac", "4320-9bad"),
        ("1469922850259", "1469922850258"),
        ("VS0", "VS1"),
        ("\"next\": null", "\"next\": \"01BX5ZZKBM0000000000000000\""),
        ("\"8ZZ", "\"7ZZ"),
        ("\"dc_or_worker5\": 11", "\"dc_or_worker5\": 12"),
        ("1462015105796", "1462015105797"),
        ("\"seq_mod_1024\": 905", "\"seq_mod_1024\": 906"),
        ("6384BA69", "6384BA70"),
        ("0x31C3", "0x31C4"),
    ] {
        let VectorReport { failures, .. } =
            check(&golden.replacen(original, replacement, 1)).expect("a valid vector file");
        assert_eq!(failures.len(), 1, "{replacement}: {failures:#?}");
    }
}

#[test]
fn rejects_malformed_files() {
    // Each file lacks vectors, or has one of an unknown kind or with a missing or invalid field.
    for content in [
        "",
        "[]",
        "{}",
        r#"{"vectors": 3}"#,
        r#"{"vectors": []}"#,
        r#"{"vectors": [3]}"#,
        r#"{"vectors": [{"kind": "guid"}]}"#,
        r#"{"vectors": [{"apples": 3}]}"#,
        r#"{"vectors": [{"key": "a"}]}"#,
        r#"{"vectors": [{"root": 3, "leaves_hex": ["0"]}]}"#,
        // Maglev: the table size `M`, and the offset and skip of each node's permutation.
        r#"{"vectors": [{"M": 7, "offset_skip": [[0, 0]], "table_all": []}]}"#,
        r#"{"vectors": [{"M": 4294967311, "offset_skip": [[0, 1]], "table_all": []}]}"#,
        // Jump hash: bucket counts that are out of range.
        r#"{"vectors": [{"key": "1", "buckets": "1..99999999999", "expect": []}]}"#,
        r#"{"vectors": [{"key": "1", "buckets": 0, "expect": 0}]}"#,
        r#"{"vectors": [{"key": "1", "buckets": 2147483648, "expect": 0}]}"#,
        r#"{"vectors": [{"key": "1", "buckets": "2147483647..=2147483648", "expect": [0, 0]}]}"#,
        // Ketama, SipHash and ID formats.
        r#"{"vectors": [{"servers": {"a": "much"}, "points": 0}]}"#,
        r#"{"vectors": [{"key_hex": "00", "input_hex": "", "sip24": ""}]}"#,
        r#"{"vectors": [{"kind": "snowflake", "id": "-1"}]}"#,
        r#"{"vectors": [{"kind": "snowflake", "id": 4194304, "epoch_ms": 18446744073709551615}]}"#,
        r#"{"vectors": [{"kind": "ulid_monotonic", "prev": "ü", "next": null}]}"#,
    ] {
        assert!(check(content).is_err(), "{content}");
    }
    assert!(VectorFile::read(Path::new("/there/is/no/such.json")).is_err());
}

#[test]
fn extreme_ketama_weights_do_not_panic() {
    // `points` is the expected number of ring points. It is wrong on purpose, so a check that
    // survives the weights reports exactly one failure.
    let failure_count = |weight: &str| {
        let text = format!(
            r#"{{"vectors": [{{"servers": {{"a": {weight}, "b": {weight}}}, "points": 1}}]}}"#
        );
        check(&text).map(|report| report.failures.len())
    };
    for weight in ["0", "1", "9223372036854775807", "18446744073709551615"] {
        assert_eq!(
            failure_count(weight).unwrap(),
            1,
            "weight {weight}: only the point count should mismatch"
        );
    }
}

#[test]
fn a_missing_ulid_overflow_is_a_failure() {
    let text = r#"{"vectors": [{"kind": "ulid", "prev": "01ARZ3NDEKTSV4RRFFQ69G5FAV"}]}"#;
    assert_eq!(check(text).unwrap().failures.len(), 1);
}

#[test]
fn signed_hex_and_descending_ranges_are_rejected() {
    for vector in [r#"{"key_hex":"+0","slot":0}"#, r#"{"key":1,"buckets":"5..1","expect":[]}"#] {
        assert!(check(&format!(r#"{{"vectors":[{vector}]}}"#)).is_err(), "{vector}");
    }
}
