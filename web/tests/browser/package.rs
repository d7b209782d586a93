//! The exports of the JavaScript package.

use js_sys::{Array, Reflect};
use shardlab_web::console as api;
use shardlab_web::labs::load_labs;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_test::wasm_bindgen_test;

const SCENARIO: &str = "\
title    A small ring
seed     7
end      2s
ring     3 nodes, 16 vnodes, 2 replicas
load     100 keys \"user:{n}\"
at 1s    crash n2
expect   lost = 0
";

fn field(value: &JsValue, name: &str) -> JsValue {
    Reflect::get(value, &JsValue::from_str(name)).expect("the value should be an object")
}

fn string_field(value: &JsValue, name: &str) -> String {
    field(value, name).as_string().unwrap_or_default()
}

/// Runs a scenario to its end and returns the trace hash.
pub(crate) fn trace_hash(scenario: &str) -> String {
    string_field(&api::run(&scenario.into()).expect("`run` should succeed"), "hash")
}

#[wasm_bindgen_test]
async fn run_returns_a_report() {
    load_labs().await.unwrap();
    let report = api::run(&SCENARIO.into()).expect("`run` should succeed");
    assert_eq!(string_field(&report, "title"), "A small ring");
    assert_eq!(field(&report, "ok").as_bool(), Some(true));
    assert!(field(&report, "events").as_f64().is_some_and(|count| count > 10.0));
    let verdicts = Array::from(&field(&report, "verdicts"));
    assert_eq!(verdicts.length(), 1);
    assert!(string_field(&verdicts.get(0), "text").contains("lost = 0"));
    assert!(Array::from(&field(&report, "metrics")).length() > 0);
}

#[wasm_bindgen_test]
async fn trace_hash_depends_on_the_seed() {
    load_labs().await.unwrap();
    assert_eq!(trace_hash(SCENARIO), trace_hash(SCENARIO));
    assert_eq!(trace_hash(SCENARIO).len(), 16);
    assert_ne!(trace_hash(SCENARIO), trace_hash(&SCENARIO.replace("seed     7", "seed     8")));
}

#[wasm_bindgen_test]
async fn parse_reports_the_line_and_a_suggestion() {
    load_labs().await.unwrap();
    let parsed = api::parse(&"title x\nring 3 nodes\nat 1s crush n1\n".into())
        .expect("`parse` should succeed");
    let diagnostics = Array::from(&field(&parsed, "diagnostics"));
    assert_eq!(diagnostics.length(), 1);
    let diagnostic = diagnostics.get(0);
    assert_eq!(field(&diagnostic, "line").as_f64(), Some(3.0));
    assert_eq!(string_field(&diagnostic, "suggestion"), "crash");
}

#[wasm_bindgen_test]
async fn sweep_reports_every_seed() {
    load_labs().await.unwrap();
    let seeds =
        Array::from(&api::sweep(&SCENARIO.into(), 1.0, 6.0).expect("`sweep` should succeed"));
    assert_eq!(seeds.length(), 5);
    let numbers: Vec<f64> = seeds.iter().filter_map(|seed| field(&seed, "seed").as_f64()).collect();
    assert_eq!(numbers, [1.0, 2.0, 3.0, 4.0, 5.0]);
}

#[wasm_bindgen_test]
async fn invalid_arguments_throw() {
    load_labs().await.unwrap();
    for non_string in [JsValue::UNDEFINED, JsValue::from_f64(5.0), JsValue::from(Array::new())] {
        for result in
            [api::run(&non_string), api::parse(&non_string), api::sweep(&non_string, 0.0, 1.0)]
        {
            assert!(result.is_err_and(|error| error.is_instance_of::<js_sys::TypeError>()));
        }
    }
    for (from, to) in [(5.0, 1.0), (-1.0, 2.0), (0.0, f64::NAN), (0.5, 2.0), (0.0, 1e9)] {
        let result = api::sweep(&SCENARIO.into(), from, to);
        assert!(
            result.is_err_and(|error| error.is_instance_of::<js_sys::RangeError>()),
            "{from}..{to}"
        );
    }
    // A syntax error in the scenario is reported, not thrown.
    let report = api::run(&"rng 3 nodes".into()).expect("`run` should succeed");
    assert_eq!(field(&report, "ok").as_bool(), Some(false));
}

/// SQL's `substr` without a length defaults to a count too large for wasm's 32-bit `usize`. That
/// count must still mean "the rest of the string".
#[wasm_bindgen_test]
async fn substr_without_length_returns_the_suffix() {
    load_labs().await.unwrap();
    let scenario = "sql 2 shards
at 1s ann: run \"select length(substr('abcde', 3))\"
end 2s
expect result(ann) = 3";
    let report = api::run(&scenario.into()).expect("`run` should succeed");
    assert_eq!(field(&report, "ok").as_bool(), Some(true));
}
