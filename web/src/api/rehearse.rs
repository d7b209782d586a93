//! Long statements of SQL, for a worker: one is tried on a copy of the shards, or a whole text is run. Both tell how far they
//! have come.

use js_sys::{Array, Function};
use shardlab::LABS;
use shardlab::labs::sql::Process;
use shardlab::labs::sql::rehearse;
use shardlab::session::{Patience, Session, Time};
use std::cell::RefCell;
use wasm_bindgen::prelude::*;

thread_local! {
    /// Who is told.
    static TELL: RefCell<Option<Function>> = const { RefCell::new(None) };
}

/// Its clock stands still: the page stops a statement by ending its worker.
static ENDLESS: Patience = Patience::new(tell_rows);

fn tell_rows(rows: u32) -> u32 {
    TELL.with_borrow(|tell| tell.as_ref().map(|it| it.call1(&JsValue::NULL, &rows.into())));
    0
}

/// Lets somebody try SQL at a moment of a text, at each of its gateways. `tell` is called when that begins, and with the rows
/// that were gone through since. Gives whether the last gateway that could try it has answered, and what it said.
#[wasm_bindgen(skip_typescript)]
#[must_use]
pub fn rehearse(text: &str, at: f64, person: &str, sql: &str, tell: Function) -> Option<Array> {
    let mut session = Session::open(LABS, text);
    session.seek(Time(at as u64));
    TELL.set(Some(tell));
    tell_rows(0);
    let mut last = None;
    for view in session.views::<Process>() {
        last = rehearse::rehearse(view, (person, sql), &ENDLESS).or(last);
    }
    last.map(|came| Array::of2(&came.is_ok().into(), &rehearse::said(&came).into()))
}

/// Runs a text to its end, and tells likewise. Gives what the first statement came to that ends at a moment or later, how many
/// expectations hold, and how many there are.
#[wasm_bindgen(skip_typescript)]
#[must_use]
pub fn run_through(text: &str, at: f64, tell: Function) -> Array {
    TELL.set(Some(tell));
    tell_rows(0);
    let (mut session, mut first) = (Session::open_for(LABS, text, &ENDLESS), None);
    let mut is_over = false;
    while !is_over {
        is_over = session.compute(50);
        let mut views = session.final_views::<Process>();
        first = first.or_else(|| views.find_map(|view| rehearse::first(view, Time(at as u64))));
    }
    let verdicts = session.verdicts();
    let held = verdicts.iter().filter(|it| it.holds == Some(true)).count();
    Array::of3(&first.into(), &held.into(), &verdicts.len().into())
}
