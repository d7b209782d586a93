//! Runs programs on the browser's WebAssembly engine, and provides QuickJS to the other tests.

use js_sys::{JSON, Uint8Array};
use shardlab::labs::program;
use shardlab::scenario::required_labs;
use shardlab_web::console as api;
use wasm_bindgen_test::{console_log, wasm_bindgen_test};

/// Empty if QuickJS had not been built; see `build.rs`.
const QUICKJS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/quickjs.wasm"));

pub(crate) fn has_programs(scenario: &str) -> bool {
    required_labs(shardlab::LABS, scenario).contains(&&program::LAB)
}

/// Loads whatever the scenario needs. If that is not possible, reports a skip and returns false.
pub(crate) async fn can_run(scenario: &str) -> bool {
    shardlab_web::labs::load_labs().await.unwrap();
    if !has_programs(scenario) {
        return true;
    }
    if QUICKJS.is_empty() {
        console_log!("skipped: programs need QuickJS, so run `cargo xtask quickjs` first");
        return false;
    }
    api::load_quickjs(Uint8Array::from(QUICKJS).into()).await.expect("QuickJS should start");
    true
}

/// The traps and the growth of memory are the parts of a guest that differ between hosts.
#[wasm_bindgen_test]
async fn a_program_that_exceeds_a_limit_halts() {
    let cases = [
        ("while (true);", "endless loop"),
        ("const all = []; while (true) all.push(new ArrayBuffer(1e6));", "memory"),
        ("const recurse = () => recurse() + 1; recurse();", "stack"),
    ];
    for (source, expected) in cases {
        let scenario = format!("program 1 node \"\"\"\n{source}\n\"\"\"\nend 1s\n");
        if !can_run(&scenario).await {
            return;
        }
        let report = api::run(&scenario.into()).expect("`run` should succeed");
        let report = String::from(JSON::stringify(&report).expect("a report is plain data"));
        let reason = report.split_once("n1 halted: ").and_then(|(_, rest)| rest.split('"').next());
        assert!(reason.is_some_and(|reason| reason.contains(expected)), "{source}: {report}");
    }
}
