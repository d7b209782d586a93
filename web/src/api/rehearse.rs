//! A long statement of SQL, for a worker: it is tried on a copy of the shards, and tells how far it has come.

use js_sys::{Array, Function};
use shardlab::session::tenant::sql::Process;
use shardlab::session::tenant::sql::rehearse::{self, Go};
use shardlab::session::{Session, Time};
use std::cell::RefCell;
use wasm_bindgen::prelude::*;

thread_local! {
    /// Who is told.
    static TELL: RefCell<Option<Function>> = const { RefCell::new(None) };
}

/// The page stops a statement by ending its worker.
fn watch(rows: u64) -> Go {
    TELL.with_borrow(|tell| {
        tell.as_ref().map(|it| it.call1(&JsValue::NULL, &(rows as f64).into()))
    });
    Go::On
}

/// Lets somebody try SQL at a moment of a text, at each of its gateways. `tell` is called when that begins, and with the rows
/// that were gone through since. Gives whether the last gateway that could try it has answered, and what it said.
#[wasm_bindgen(skip_typescript)]
#[must_use]
pub fn rehearse(text: &str, at: f64, person: &str, sql: &str, tell: Function) -> Option<Array> {
    let mut session = Session::open(text);
    session.seek(Time(at as u64));
    TELL.set(Some(tell));
    watch(0);
    let mut last = None;
    for view in session.views::<Process>() {
        last = rehearse::rehearse(view, (person, sql), watch).or(last);
    }
    last.map(|came| Array::of2(&came.is_ok().into(), &rehearse::said(&came).into()))
}
