//! Tests of each history format, including malformed input.
//!
//! `Etcd` is Jepsen's text log. `KnossosCas` and `PorcupineKv` are EDN, and `Jepsen` and `Elle` are
//! JSON. Keys and values are interned in `history.symbols`. `ABSENT` is the value of a missing key,
//! and `Output::Mismatch` is a compare-and-set whose comparison failed.

use super::*;
use crate::{ABSENT, Budget, Input, LinearizabilityChecker, OPEN, Output, Verdict};
use alloc::format;
use alloc::rc::Rc;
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
    assert_eq!(Format::detect(LOG.as_bytes()), Ok(Format::KnossosCas));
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
        (Format::detect(edn.as_bytes()), Format::detect(json.as_bytes())),
        (Ok(Format::KnossosCas), Ok(Format::Jepsen))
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
    let reads_nil = text.replace(r#":value """#, ":value nil");
    let history = Format::PorcupineKv.read(reads_nil.as_bytes()).expect("EDN should parse");
    assert_eq!(history.operations[0].output, Output::Found(history.initial_value));
}

#[test]
fn elle_transaction_is_kept_as_text() {
    let text = r#"[{"index": 0, "process": 0, "type": "invoke", "value": [["append", 1, 1], ["r", 2, null]]},
{"index": 1, "process": 0, "type": "ok", "value": [["append", 1, 1], ["r", 2, []]]}]"#;
    let history = Format::Elle.read(text.as_bytes()).expect("JSON should parse");
    let Input::Transaction(input) = history.operations[0].input else { unreachable!() };
    assert_eq!(history.symbols.text(input), "[[append 1 1] [r 2 null]]");
    assert_eq!(Format::detect(text.as_bytes()), Ok(Format::Elle));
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
        ("\n\n", 2),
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

/// Reads a history in its detected format, and says whether it is linearizable.
fn is_linearizable(text: &str) -> Result<bool, HistoryParseError> {
    let format = Format::detect(text.as_bytes())?;
    let history = Rc::new(format.read(text.as_bytes())?);
    let checker = LinearizabilityChecker::new(history, format.model(), Budget::default());
    Ok(checker.expect("the detected model fits").decide() == Verdict::Linearizable)
}

/// Prints sequential operations in EDN. Each is a function, its invocation's value, and its
/// completion's type and value.
fn sequential_edn(operations: &[[&str; 4]]) -> String {
    let events = operations.iter().map(|[function, argument, kind, result]| {
        format!(
            "{{:process 0, :type :invoke, :f :{function}, :value {argument}}}\n\
             {{:process 0, :type :{kind}, :f :{function}, :value {result}}}\n"
        )
    });
    events.collect()
}

#[test]
fn a_read_must_return_the_value_that_was_written() {
    let values = ["1", "\"1\"", "1.0", ":a", "\"a\"", "true", "[1 2]", "[3 2]", "#{1}", "nil"];
    for written in values {
        for read in values {
            let text =
                sequential_edn(&[["write", written, "ok", written], ["read", "nil", "ok", read]]);
            assert_eq!(is_linearizable(&text), Ok(written == read), "{text}");
        }
    }
}

#[test]
fn keys_of_different_types_are_different_registers() {
    let write = ["write", "[1 7]", "ok", "[1 7]"];
    let text = sequential_edn(&[write, ["read", "[\"1\" nil]", "ok", "[\"1\" nil]"]]);
    assert_eq!(is_linearizable(&text), Ok(true));
    let text = sequential_edn(&[write, ["read", "[1 nil]", "ok", "[1 nil]"]]);
    assert_eq!(is_linearizable(&text), Ok(false));
}

#[test]
fn an_operation_without_a_key_is_refused_among_keyed_ones() {
    let (write, read) = (["write", "[1 7]", "ok", "[1 7]"], ["read", "[1 nil]", "ok", "[1 nil]"]);
    let with_delete = |key| sequential_edn(&[write, ["delete", key, "ok", key], read]);
    assert_eq!(is_linearizable(&with_delete("[1 nil]")), Ok(true));
    assert_eq!(is_linearizable(&with_delete("1")).map_err(|error| error.line), Err(3));
}

#[test]
fn an_operation_without_a_key_field_is_refused_among_keyed_ones() {
    let text = r#"{:process 0, :type :invoke, :f :put, :key "a", :value 1}
{:process 1, :type :invoke, :f :get, :value nil}"#;
    let result = Format::Jepsen.read(text.as_bytes());
    assert_eq!(result.map(drop).map_err(|error| error.line), Err(2));
}

#[test]
fn a_lone_key_is_refused_among_keyed_writes() {
    for write in
        [["write", "[1 7]", "ok", "[1 7]"], ["batch", "[[:put 1 7]]", "ok", "[[:put 1 7]]"]]
    {
        let text = sequential_edn(&[write, ["read", "1", "ok", "nil"]]);
        assert_eq!(is_linearizable(&text).map_err(|error| error.line), Err(3), "{text}");
    }
}

#[test]
fn a_write_without_a_value_is_refused() {
    for text in [
        "{:process 0, :type :invoke, :f :write, :val 1}",
        "{:process 0, :type :invoke, :f :batch, :value [[:put :x]]}",
    ] {
        assert_eq!(is_linearizable(text).map_err(|error| error.line), Err(1), "{text}");
    }
}

#[test]
fn a_read_with_its_result_outside_value_is_refused() {
    let error_line = |function: &str, argument: &str, fields: &str| {
        let text = format!(
            "{{:process 0, :type :invoke, :f :{function}, :value {argument}}}\n\
             {{:process 0, :type :ok, :f :{function}, {fields}}}"
        );
        Format::Jepsen.read(text.as_bytes()).err().map(|error| error.line)
    };
    for fields in ["", ":val 1", ":result 1", ":value nil, :result 1", ":value 0, :output 1"] {
        assert_eq!(error_line("read", "nil", fields), Some(2), "{fields}");
    }
    for fields in [":value nil, :node 1", ":value 1, :result 1", ":value 1, :result nil"] {
        assert_eq!(error_line("read", "nil", fields), None, "{fields}");
    }
    assert_eq!(error_line("read", "[7 nil]", ":value [7 nil], :result 1"), Some(2));
    assert_eq!(error_line("read", "[7 nil]", ":value [7 1], :result 1"), None);
    assert_eq!(error_line("write", "1", ":result :done"), None);
}

#[test]
fn a_successful_cas_whose_result_may_mean_failure_is_refused() {
    let error_line = |kind: &str, fields: &str| {
        let text = format!(
            "{{:process 0, :type :invoke, :f :cas, :value [5 2]}}\n\
             {{:process 0, :type :{kind}, :f :cas, :value [5 2], {fields}}}"
        );
        Format::Jepsen.read(text.as_bytes()).err().map(|error| error.line)
    };
    for fields in [":result false", ":output :fail", ":return 0", ":result {:succeeded false}"] {
        assert_eq!(error_line("ok", fields), Some(2), "{fields}");
        assert_eq!(error_line("fail", fields), None, "{fields}");
    }
    for fields in ["", ":result nil", ":result true", ":output :ok", ":return [5 2]"] {
        assert_eq!(error_line("ok", fields), None, "{fields}");
    }
}

#[test]
fn times_that_contradict_the_order_of_the_events_are_refused() {
    // The file lists one operation entirely before the other.
    for (times, expected_line) in [
        (["100", "200", "300", "400"], None),
        (["100", "100", "100", "100"], None),
        (["300", "400", "nil", "nil"], None),
        // The second client was overtaken between reading the clock and appending its invocation.
        (["300", "400", "299", "500"], None),
        (["300", "400", "100", "200"], Some(4)),
        (["100", "900", "200", "300"], Some(4)),
        (["0.3", "0.4", "0.1", "0.2"], Some(4)),
    ] {
        let [first_call, first_return, second_call, second_return] = times;
        let batch = format!(
            "{{:process 0, :type :invoke, :f :batch, :value [[:r :x nil]], :time {first_call}}}\n\
             {{:process 0, :type :ok, :f :batch, :value [[:r :x nil]], :time {first_return}}}\n\
             {{:process 1, :type :invoke, :f :batch, :value [[:w :x 1]], :time {second_call}}}\n\
             {{:process 1, :type :ok, :f :batch, :value [[:w :x 1]], :time {second_return}}}"
        );
        let transactions = batch.replace(":batch", ":txn");
        for error in [
            Format::Jepsen.read(batch.as_bytes()).err(),
            parse_transactions(transactions.as_bytes(), /* is_list_append */ false).err(),
        ] {
            assert_eq!(error.map(|error| error.line), expected_line, "{times:?}");
        }
    }
}

#[test]
fn completions_may_be_listed_out_of_time_order() {
    let text = "{:process 0, :type :invoke, :f :write, :value 1, :time 10}
{:process 1, :type :invoke, :f :read, :value nil, :time 30}
{:process 1, :type :ok, :f :read, :value 1, :time 40}
{:process 0, :type :ok, :f :write, :value 1, :time 20}";
    assert_eq!(is_linearizable(text), Ok(true));
}

#[test]
fn no_part_of_a_transaction_or_batch_is_ignored() {
    for (completion, expected_line) in [
        (":value [[:r :x 1]]", None),
        (":value [[:r :x nil]], :key nil", None),
        (":value [[:r :x 1]], :key 7", Some(2)),
        (":value [[:r :x]]", Some(2)),
        (":value [[:r :x nil 1]]", Some(2)),
        (":value [[:r :x nil]], :result [1]", Some(2)),
    ] {
        let batch = format!(
            "{{:process 0, :type :invoke, :f :batch, :value [[:r :x]]}}\n\
             {{:process 0, :type :ok, :f :batch, {completion}}}"
        );
        let transaction = batch.replace(":batch", ":txn");
        for error in [
            Format::Jepsen.read(batch.as_bytes()).err(),
            parse_transactions(transaction.as_bytes(), /* is_list_append */ false).err(),
        ] {
            assert_eq!(error.map(|error| error.line), expected_line, "{completion}");
        }
    }
}

#[test]
fn a_failed_write_has_no_effect_whatever_its_value() {
    for value in ["1", "true", ":a"] {
        let text = sequential_edn(&[["write", value, "fail", value], ["read", "nil", "ok", value]]);
        assert_eq!(is_linearizable(&text), Ok(false), "{text}");
    }
    let text = sequential_edn(&[["write", "1", "fail", ":timed-out"], ["read", "nil", "ok", "1"]]);
    assert_eq!(is_linearizable(&text), Ok(true));
}

#[test]
fn a_failed_cas_shows_a_mismatch_only_in_the_etcd_format() {
    let edn = sequential_edn(&[["write", "1", "ok", "1"], ["cas", "[1 2]", "fail", "[1 2]"]]);
    let log = "0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :cas [1 2]\n0 :fail :cas [1 2]";
    for text in [edn.as_str(), log] {
        assert_eq!(is_linearizable(text), Ok(true), "{text}");
        let history = Format::Etcd.read(text.as_bytes()).expect("history should parse");
        assert_eq!(history.operations[1].output, Output::Mismatch, "{text}");
    }
}

#[test]
fn appends_concatenate_strings_and_refuse_other_values() {
    let appends = [["append", "\"1\"", "ok", "\"1\""], ["append", "\"2\"", "ok", "\"2\""]];
    let with_read = |read| sequential_edn(&[appends[0], appends[1], ["read", "nil", "ok", read]]);
    assert_eq!(is_linearizable(&with_read("\"12\"")), Ok(true));
    assert_eq!(is_linearizable(&with_read("\"21\"")), Ok(false));
    for read in ["12", "[1 2]"] {
        assert_eq!(is_linearizable(&with_read(read)).map_err(|error| error.line), Err(6));
    }
}

#[test]
fn a_completion_must_agree_with_its_invocation() {
    for operation in [
        ["write", "1", "ok", "2"],
        ["cas", "[1 2]", "ok", "[1 3]"],
        ["read", "[1 nil]", "ok", "[2 nil]"],
    ] {
        let text = sequential_edn(&[operation]);
        assert_eq!(is_linearizable(&text).map_err(|error| error.line), Err(2), "{text}");
    }
}

#[test]
fn reads_the_edn_that_jepsen_writes() {
    let text = r##"#jepsen.history.Op{:index 0, :time 1, :type :invoke, :process 0, :f :write, :value [0 1]}
{:type :info, :f :start, :value [:isolated {"n1" #{"n2" "n3" "n4"}}], :process :nemesis, :key 1}
{:type :info, :f :bump, :process :nemesis, :clock-offsets {"n1" -1.5E-4, "n2" ##NaN}, :ratio 3/2}
{:type :info, :f :kill, :process :nemesis, :value #object[java.lang.Object 0x1f "a"], :re #"\d+"}
{:type :ok, :process 0, :f :write, :value [0 1], :at #inst "2026-01-01T00:00:00Z"}
{:type :invoke, :process 1, :f :cas, :value [0 [1 2]]}
{:type :fail, :process 1, :f :cas, :value [0 [1 2]],
 :exception {:via [{:type java.net.ConnectException, :at [sun.nio.ch.Net connect0 "Net.java" -2]}]}}
{:type :invoke, :process 2, :f :read, :value [0 nil]}
{:type :ok, :process 2, :f :read, :value [0 1]}"##;
    assert_eq!(is_linearizable(text), Ok(true));
    assert_eq!(
        is_linearizable(&text.replace(":read, :value [0 1]", ":read, :value [0 2]")),
        Ok(false)
    );
    assert!(Format::Jepsen.read(text.as_bytes()).is_ok());
}

#[test]
fn reads_every_layout_of_the_log() {
    let events = [
        "0\t:invoke\t:write\t[0 1]",
        ":nemesis\t:info\t:start\t\"Cut off {:n1 #{:n2}\"",
        "0\t:ok\t:write\t[0 1]",
        "1\t:invoke\t:cas\t[0 [1 2]]",
        // The error shows that the comparison never ran, so the key may well hold 1.
        "1\t:fail\t:cas\t[0 [1 2]]\tConnection refused (port 2379",
        "2\t:invoke\t:read\t[1 nil]",
        "2\t:ok\t:read\t[1 nil]",
        "3\t:invoke\t:read\t[0 nil]",
        "3\t:ok\t:read\t[0 1]",
    ];
    let noise = "WARN jepsen.core - Process 3 crashed\n\tat jepsen.util$timeout.invoke(util.clj:1)\n\
                 INFO jepsen.util - Still waiting\n{:valid? true, :op {\n :type :ok}}\n";
    for prefix in [
        "INFO  jepsen.util - ",
        "INFO [2024-07-06 13:24:45,115] jepsen worker 3 - jepsen.util ",
        "2024-07-06 13:24:45,115{GMT}\tINFO\t[jepsen worker 3] jepsen.print: ",
        "",
    ] {
        let noise = if prefix.is_empty() { "" } else { noise };
        let text: String = events.iter().map(|event| format!("{prefix}{event}\n{noise}")).collect();
        assert_eq!(is_linearizable(&text), Ok(true), "{text}");
        let stale = text.replace(":read\t[0 1]", ":read\t[0 nil]");
        assert_eq!(is_linearizable(&stale), Ok(false), "{stale}");
    }
}

#[test]
fn transactions_are_recognized_in_every_syntax() {
    let edn = "{:process :nemesis, :type :info, :f :append, :value \"type\"}
{:process 0, :type :invoke, :f :txn, :value [[:w :x 1] [:w \"x\" 1] [:w :x \"1\"]]}";
    let log = "INFO jepsen.util - 0 :invoke :txn [[:append 1 1] [:r 1 nil]]";
    let json = r#"[ { "process": 0, "type": "invoke", "value": [ [ "append", 1, 1 ] ] } ]"#;
    for (text, has_lists) in [(edn, false), (log, true), (json, true)] {
        assert_eq!(Format::detect(text.as_bytes()), Ok(Format::Elle), "{text}");
        assert_eq!(is_list_append(text.as_bytes()), Ok(has_lists), "{text}");
        assert!(parse_transactions(text.as_bytes(), has_lists).is_ok(), "{text}");
    }
}

#[test]
fn no_part_of_a_logged_event_is_ignored() {
    for (log, expected_line) in [
        ("0 :invoke :write x 1\n0 :ok :write x 1", Some(1)),
        ("0 :invoke :read nil\n0 :ok :read hello world", Some(2)),
        ("0 :invoke :read :x\n0 :ok :read :x [1 2]", Some(2)),
        ("0 :invoke :write 1\n0 :ok :write 1 :slow", None),
        ("0 :invoke :write 1\n0 :info :write 1 connection reset", None),
    ] {
        let error = Format::Jepsen.read(log.as_bytes()).err();
        assert_eq!(error.map(|error| error.line), expected_line, "{log}");
    }
    let without_colons = "0 :invoke :write 1\n0 :ok :write 1\n1 invoke read nil\n1 ok read 2";
    assert_eq!(is_linearizable(without_colons), Ok(false));
}

#[test]
fn a_failed_write_has_no_effect_unless_it_timed_out() {
    for (error, is_allowed) in [(":not-leader", false), (":timeout", true)] {
        let text = sequential_edn(&[
            ["write", "1", "ok", "1"],
            ["write", "2", "fail", error],
            ["read", "nil", "ok", "2"],
        ]);
        assert_eq!(is_linearizable(&text), Ok(is_allowed), "{error}");
    }
}

#[test]
fn an_append_must_complete_with_the_text_of_its_invocation() {
    let text = sequential_edn(&[["append", "\"y\"", "ok", "\"z\""]]);
    assert_eq!(Format::Jepsen.read(text.as_bytes()).err().map(|error| error.line), Some(2));
}

#[test]
fn no_part_of_an_access_is_ignored() {
    let batch = "{:process 0 :type :invoke :f :batch :value [[:cas :x [1 2]]]}
                 {:process 0 :type :ok :f :batch :value [[:cas :x [1 2] false]]}";
    assert_eq!(Format::Jepsen.read(batch.as_bytes()).err().map(|error| error.line), Some(2));
    let txn = "{:process 0 :type :invoke :f :txn :value [[:append :x 1 2]]}";
    let error = parse_transactions(txn.as_bytes(), /* is_list_append */ true).err();
    assert_eq!(error.map(|error| error.line), Some(1));
}

#[test]
fn an_event_field_must_not_be_repeated() {
    let text = "{:process 0 :type :invoke :f :read :value nil}
                {:process 0 :type :ok :f :read :value nil :value 2}";
    assert_eq!(Format::Jepsen.read(text.as_bytes()).err().map(|error| error.line), Some(2));
}

/// Comparing each field with all earlier ones would take minutes here.
#[test]
fn a_repeated_field_is_found_among_very_many() {
    let fields = Vec::from_iter((0..200_000).map(|number| format!(":x{number} 0"))).join(" ");
    let text = format!(r#"{{:process 0 :type :invoke :f :read {fields} "x99999" 1}}"#);
    let error = Format::Jepsen.read(text.as_bytes()).expect_err("the field should be refused");
    assert_eq!(error.message, "the event field `x99999` is given twice");
}

#[test]
fn a_field_given_as_both_keyword_and_string_is_refused() {
    let text = r#"{:process 0, :type :invoke, :f :read, :value nil}
{:process 0, :type :ok, :f :read, :value 1, "value" 2}"#;
    let error = Format::Jepsen.read(text.as_bytes()).expect_err("the field should be refused");
    assert_eq!(error.line, 2);
    assert_eq!(error.message, "the event field `value` is given twice");
}

#[test]
fn a_nil_key_field_does_not_merge_independent_keys() {
    let text =
        sequential_edn(&[["write", "[1 5]", "ok", "[1 5]"], ["read", "[2 nil]", "ok", "[2 nil]"]]);
    assert_eq!(is_linearizable(&text.replace(":value", ":key nil, :value")), Ok(true));
}
