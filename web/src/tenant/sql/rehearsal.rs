//! A statement that would hold the page is tried in a worker first, with progress and cancel. Only who wants it then has it in
//! the run, where nothing interrupts it. Where it stands in the text already, the run waits before it, and the worker runs that text.

use shardlab_view::prelude::*;
use wasm_bindgen::prelude::Closure;
use wasm_bindgen::{JsCast, JsValue};
use web_sys::MessageEvent;

use crate::layout::unit;
use crate::player::Player;
use crate::player::fact::Session;
use crate::worker::{field, hire, object};
use shardlab::labs::sql::rehearse::WORK;

/// A statement that takes long.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Long {
    /// Whose it is.
    pub person: String,
    /// Its text.
    pub text: String,
    /// How many statements that has.
    pub statements: usize,
}

/// How far it is.
#[derive(Clone, Debug, PartialEq)]
enum State {
    /// The worker makes the run up to now.
    Begins,
    /// So many rows were gone through, in so many microseconds.
    Goes(f64, f64),
    /// What came of it.
    Ended(String),
    /// Nobody waits for it any more.
    Cancelled,
}

const UNTRIED: &str = "This statement takes long, and it could not be tried in a worker.";
const STANDS: &str = "In the run on this page, it holds the page";

/// What a worker says, as a state.
fn state(said: &JsValue) -> Option<State> {
    if field(said, "error").is_truthy() {
        return Some(State::Ended(format!("{UNTRIED} {STANDS}.")));
    }
    let (rows, took) = (field(said, "rows").as_f64()?, field(said, "took").as_f64()? * 1000.0);
    if !field(said, "end").is_truthy() {
        return Some(State::Goes(rows, took));
    }
    let spent = format!("{} and {} rows", unit::time(took), unit::count(rows));
    let words = field(said, "said").as_string().map(|it| unit::cut(it, 200.0));
    if let [Some(held), Some(all)] = ["held", "all"].map(|name| field(said, name).as_f64()) {
        let first = words.map(|words| format!("{words}. ")).unwrap_or_default();
        let held = if all > 0.0 {
            format!(", and {held} of {all} expectations hold")
        } else {
            String::new()
        };
        return Some(State::Ended(format!(
            "{first}In a worker the whole text took {spent}{held}. {STANDS} about as long."
        )));
    }
    Some(State::Ended(match words {
        None => format!("{UNTRIED} {STANDS}."),
        Some(words) if field(said, "answered").is_truthy() => format!(
            "A copy of the shards answers: {words}. That took {spent}. {STANDS} several times as long."
        ),
        Some(words) => format!("On a copy of the shards it fails after {spent}: {words}."),
    }))
}

/// Lets a worker try it for as long as the view is there.
fn begin(player: Player, long: Option<&Long>, now: RwSignal<State>) -> Option<()> {
    let (worker, load) = hire()?;
    let moment = |it: &Session| it.halted().filter(|_| long.is_none()).unwrap_or(it.goal()).0;
    let (text, at) = player.read(|session| (JsValue::from_str(session.text()), moment(session)));
    let task = object(&[
        ("text", text),
        ("at", (at as f64).into()),
        ("person", long.map(|it| &*it.person).into()),
        ("sql", long.map(|it| &*it.text).into()),
    ]);
    let asked = worker.clone();
    let heard = Closure::<dyn FnMut(MessageEvent)>::new(move |event: MessageEvent| {
        // A worker that cannot be started gives an event without data.
        let said = event.data();
        if field(&said, "ready").is_truthy() {
            let _ = asked.post_message(&object(&[("rehearse", task.clone())]));
        } else if let Some(state) = state(&said) {
            if matches!(state, State::Ended(_)) {
                asked.terminate();
            }
            now.set(state);
        } else {
            now.set(State::Ended(format!("{UNTRIED} {STANDS}.")));
        }
    });
    worker.set_onmessage(Some(heard.as_ref().unchecked_ref()));
    worker.set_onerror(Some(heard.as_ref().unchecked_ref()));
    let _ = worker.post_message(&load);
    let kept = StoredValue::new_local((worker, heard));
    let dismiss = move || {
        kept.try_with_value(|(worker, _)| {
            worker.set_onmessage(None);
            worker.set_onerror(None);
            worker.terminate();
        });
    };
    on_cleanup(dismiss);
    effect(move || {
        if now.get() == State::Cancelled {
            dismiss();
        }
    });
    Some(())
}

/// How far it is, and what can be done; `decide` is told whether it is to be in the run. Without a statement, it is about the one
/// before which the run waits.
pub fn panel(player: Player, long: Option<&Long>, decide: Callback<bool>) -> View {
    let now = RwSignal::new(State::Begins);
    if begin(player, long, now).is_none() {
        now.set(State::Ended(format!("{UNTRIED} {STANDS}.")));
    }
    let ended = Signal::memo(move || match now.get() {
        State::Ended(words) => Some(words),
        State::Cancelled => Some(format!("Cancelled. {STANDS} for as long as it takes.")),
        _ => None,
    });
    let gone = move || match now.get() {
        State::Goes(rows, took) => {
            let [done, most] = [rows, WORK as f64].map(unit::count);
            let words =
                format!("{done} rows in {}. A node is stopped at {most}.", unit::time(took));
            // Nobody knows how many there will be: the bar fills up to the limit, and anew for the next node.
            view! {
                <progress aria-label="Rows of the limit" max=WORK.to_string() value=(rows as u64 % WORK).to_string()></progress>
                <p class="quiet" data-role="sql-gone">{words}</p>
            }
        }
        State::Begins => view! { <progress aria-label="A worker begins"></progress> },
        State::Ended(_) | State::Cancelled => ().into_view(),
    };
    let halt = player.halted.get_untracked().filter(|_| long.is_none());
    let (meanwhile, anyway) = match halt {
        Some(_) => (
            "A worker runs the text meanwhile. Run here, it holds the page until it is done.",
            "Run it here",
        ),
        None => (
            "This statement takes long. It is tried on a copy of the shards first.",
            "Add it to the run",
        ),
    };
    let cancel = move |_| match halt {
        Some(_) if ended.with_untracked(Option::is_none) => now.set(State::Cancelled),
        Some(_) => {}
        None => decide.run(false),
    };
    let can_undo = halt.is_some() && player.read(Session::can_undo);
    view! {
        <div class="sql-long" data-role="sql-long">
            <p role="status">{move || ended.get().unwrap_or_else(|| meanwhile.to_owned())}</p>
            {gone}
            <div class="button-row">
                <button type="button" class="button small" title=halt.is_none().then_some("Cancel (Escape)") data-role="sql-cancel"
                    aria-disabled=move || (halt.is_some() && ended.with(Option::is_some)).then_some("true") on:click=cancel>"Cancel"</button>
                {can_undo.then(|| view! { <button type="button" class="button small" data-role="sql-undo" on:click=move |_| decide.run(false)>"Undo the last edit"</button> })}
                <button type="button" class="button small" data-role="sql-anyway" on:click=move |_| decide.run(true)>{anyway}</button>
            </div>
        </div>
    }
}
