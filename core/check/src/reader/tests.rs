//! Tests of each history format, including malformed input.
//!
//! `Etcd` is Jepsen's text log. `KnossosCas` and `PorcupineKv` are EDN, and `Jepsen` and `Elle` are
//! JSON. Keys and values are interned in `history.symbols`. `ABSENT` is the value of a missing key,
//! and `Output::Mismatch` is a compare-and-set whose comparison failed.

use super::*;
use crate::{ABSENT, Input, OPEN, Output};
use alloc::vec::Vec;

const LOG: &str = "INFO  jepsen.util - 0\t:invoke\t:read\tnil
INFO  jepsen.util - 1\t:invoke\t:cas\t[2 4]
INFO  jepsen.core - Everything is fine
INFO  jepsen.util - 0\t:ok\t:read\t2

INFO  jepsen.util - 1\t:fail\t:cas\t[2 4]
INFO  jepsen.util - 0\t:invoke\t:write\t3
INFO  jepsen.util - 0\t:info\t:write\t:timed-out
INFO  jepsen.util - :nemesis\t:info\t:start\tnil
INFO  jepsen.util - 2\t:invoke\t:read\tnil
INFO  jepsen.util - 2\t:fail\t:read\t:timed-out
";

#[test]
fn parses_jepsen_log() {
    let history = Format::Etcd.read(LOG.as_bytes()).expect("log should parse");
    // `return_time` is the zero-based position among all calls and returns. An operation with an
    // unknown outcome (`:info`) never returns, and has `OPEN` instead. `call_ref` and `return_ref`
    // are one-based line numbers in `LOG`, blank lines included.
    let outputs: Vec<(Output, u32, u32, u32)> = history
        .operations
        .iter()
        .map(|op| (op.output, op.return_time, op.call_ref, op.return_ref))
        .collect();
    let two = history.symbols.clone().intern("2");
    assert_eq!(
        outputs,
        [
            (Output::Found(two), 2, 1, 4),
            (Output::Mismatch, 3, 2, 6),
            (Output::Unknown, OPEN, 7, 8),
            (Output::Failed, 6, 10, 11),
        ]
    );
    assert_eq!(Format::detect(LOG), Some(Format::Etcd));
}

#[test]
fn edn_and_json_are_equivalent() {
    let edn = "[{:process 7, :type :invoke, :f :cas, :value [nil 1]}
 {:process 7, :type :ok, :f :cas, :value [nil 1]}]";
    let json = r#"{"process": 7, "type": "invoke", "f": "cas", "value": [null, 1]}
{"process": 7, "type": "ok", "f": "cas", "value": [null, 1], "index": 3}"#;
    let from_edn = Format::KnossosCas.read(edn.as_bytes()).expect("EDN should parse");
    let from_json = Format::Jepsen.read(json.as_bytes()).expect("JSON should parse");
    assert_eq!(from_edn.operations, from_json.operations);
    assert!(matches!(from_edn.operations[0].input, Input::Cas { expected: ABSENT, .. }));
    assert_eq!(
        (Format::detect(edn), Format::detect(json)),
        (Some(Format::KnossosCas), Some(Format::Jepsen))
    );
}

#[test]
fn key_comes_from_field_or_pair() {
    let key_field = r#"{"process": 7, "type": "invoke", "f": "put", "key": "k", "value": 1}"#;
    let pair = r#"{"process": 7, "type": "invoke", "f": "put", "value": ["k", 1]}"#;
    let cas = r#"{"process": 7, "type": "invoke", "f": "cas", "value": ["k", [1, 2]]}"#;
    for text in [key_field, pair, cas] {
        let history = Format::Jepsen.read(text.as_bytes()).expect("JSON should parse");
        assert_eq!(history.symbols.text(history.operations[0].key), "k", "{text}");
    }
}

#[test]
fn porcupine_initial_value_is_the_empty_string() {
    let text = r#"{:process 0, :type :invoke, :f :get, :key "0", :value nil}
{:process 0, :type :ok, :f :get, :key "0", :value ""}"#;
    let history = Format::PorcupineKv.read(text.as_bytes()).expect("EDN should parse");
    assert_eq!(history.operations[0].output, Output::Found(history.initial_value));
    assert_ne!(history.initial_value, ABSENT);
}

#[test]
fn elle_transaction_is_kept_as_text() {
    let text = r#"[{"index": 0, "process": 0, "type": "invoke", "value": [["append", 1, 1], ["r", 2, null]]},
{"index": 1, "process": 0, "type": "ok", "value": [["append", 1, 1], ["r", 2, []]]}]"#;
    let history = Format::Elle.read(text.as_bytes()).expect("JSON should parse");
    let Input::Transaction(input) = history.operations[0].input else { unreachable!() };
    assert_eq!(history.symbols.text(input), "[[append 1 1] [r 2 null]]");
    assert_eq!(Format::detect(text), Some(Format::Elle));
}

#[test]
fn a_batch_is_one_operation_of_several_accesses() {
    let text = r#"{"process": 0, "type": "invoke", "f": "batch", "value": [["put", "x", 1], ["cas", "y", [2, 3]], ["get", "x", null]]}
{"process": 0, "type": "ok", "f": "batch", "value": [["put", "x", 1], ["cas", "y", [2, 3]], ["get", "x", 1]]}
{"process": 0, "type": "invoke", "f": "batch", "value": [["delete", "x"]]}
{"process": 0, "type": "fail", "f": "batch", "value": null}"#;
    let history = Format::Jepsen.read(text.as_bytes()).expect("JSON should parse");
    assert_eq!(history.operations.len(), 2);
    assert_eq!(history.format_operation(0), "put x 1 and cas y 2 to 3 and get x = 1");
    // One result per access: the put, the compare-and-set and the get.
    assert_eq!(history.format_return(0), "done and done and found 1");
    assert_eq!(history.format_operation(1), "delete x failed");
    let (call, rest) = text.split_once('\n').expect("input should have several lines");
    let mismatched_return = rest.replacen("\"y\"", "\"z\"", 1);
    // Malformed batches, each with the line of its error.
    for (text, line) in [
        ([call, "\n", &mismatched_return].concat(), 2),
        ([call, "\n", &mismatched_return.replacen("[\"get\", \"x\", 1]", "", 1)].concat(), 2),
        (call.replacen("put", "batch", 1), 1),
        (call.replacen("[\"put\", \"x\", 1]", "[\"put\"]", 1), 1),
        (String::from(r#"{"process": 0, "type": "invoke", "f": "batch", "value": []}"#), 1),
    ] {
        let error = Format::Jepsen.read(text.as_bytes()).map_err(|error| error.line);
        assert_eq!(error.map(|_| ()), Err(line), "{text}");
    }
}

#[test]
fn malformed_history_reports_line() {
    let call = "{:process 0, :type :invoke, :f :read, :value nil}\n";
    let response = "{:process 0, :type :ok, :f :read, :value 1}\n";
    let duplicate_return = [call, response, response].concat();
    let overlapping_calls = [call, call].concat();
    let truncated = [call, "{:process 0, :type :ok, :f :re"].concat();
    let mismatched_return = [call, "{:process 0, :type :ok, :f :write, :value 1}"].concat();
    for (text, line) in [
        ("", 1),
        ("\n\n", 3),
        (response, 1),
        (&duplicate_return, 3),
        (&overlapping_calls, 2),
        (&truncated, 2),
        (&mismatched_return, 2),
        ("{:process 0, :type :maybe, :f :read}", 1),
        ("{:process 0, :type :invoke, :f :increment}", 1),
        ("{:type :invoke, :f :read}", 1),
        ("{:process 0, :type :invoke, :f :cas, :value 3}", 1),
        ("17", 1),
    ] {
        let error = Format::KnossosCas.read(text.as_bytes()).map_err(|error| error.line);
        assert_eq!(error.map(|_| ()), Err(line), "{text}");
    }
    for (text, line) in [
        ("INFO  jepsen.util - 3\t:invoke\t:read\tnil\nINFO  jepsen.util - 3\t:o", 2),
        ("INFO  jepsen.util - 3\t:invoke\t:read", 1),
        ("INFO  jepsen.util - x\t:invoke\t:read\tnil", 1),
        ("INFO  jepsen.util - 3\t:invoke\t:cas\t[1 ", 1),
        ("Something else", 1),
    ] {
        let error = Format::Etcd.read(text.as_bytes()).map_err(|error| error.line);
        assert_eq!(error.map(|_| ()), Err(line), "{text}");
    }
    let error = Format::Etcd.read(b"\n\xff\xfe").map_err(|error| error.line);
    assert_eq!(error.map(|_| ()), Err(2));
}
