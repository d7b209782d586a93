//! A field for a statement: who runs it adds a line to the text, at the present moment. All gateways are asked, so that their
//! answers can be compared. It takes the schema of another database, too, as its tools write it.

use shardlab_view::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{HtmlTextAreaElement, KeyboardEvent, SubmitEvent};

use super::rehearsal::{self, Long};
use crate::player::fact::{Edit, Session, Time};
use crate::player::{PATIENCE, Player};
use shardlab::labs::sql::Process;
use shardlab::labs::sql::fact::SqlFact;
use shardlab::labs::sql::order;
use shardlab::labs::sql::order::Left;
use shardlab::labs::sql::rehearse::rehearse;

/// Who asks from the page: each has a session.
pub const PEOPLE: [&str; 3] = ["you", "second", "third"];
/// A statement needs some time before the end of a run, in microseconds; a run that has less becomes longer.
const ROOM: u64 = 1_000_000;
const LONGER: u64 = 10_000_000;

/// Whether a statement would hold the page: it is begun on a copy of the shards to find that out. A schema is taken whole or not
/// at all, so what the copy refuses of one is an error.
fn is_long(player: Player, it: &Long) -> Result<bool, String> {
    PATIENCE.begin();
    let mut refused = None;
    player.read(|session| {
        for view in session.views::<Process>() {
            refused = rehearse(view, (&it.person, &it.text), &PATIENCE).and_then(Result::err);
        }
    });
    let is_long = PATIENCE.end();
    match refused.filter(|_| !is_long && it.statements > 1 && order::may_be_foreign(&it.text)) {
        Some(problem) => Err(format!(
            "{}\nNothing was run. The scenario “Your own schema” begins without tables.",
            problem.shown(&it.text)
        )),
        None => Ok(is_long),
    }
}

/// A statement for the first table that has rows; none while no table has any.
fn example(fact: &SqlFact) -> Option<String> {
    let table = fact.tables.iter().find(|table| table.rows.iter().any(|rows| *rows > 0))?;
    Some(format!("select * from {} limit 5", table.name))
}

/// Lets somebody run SQL at the present moment.
pub fn run(player: Player, person: &str, text: &str) {
    let (now, end) = player.read(|session| (session.goal().0, session.end().0));
    if now + ROOM > end {
        player.rewrite(&Edit::End(Time(now + LONGER)));
    }
    player.act_at(now + 1, &order::written(person, text));
}

/// How long a text is to a browser.
fn units(text: &str) -> u32 {
    text.encode_utf16().count() as u32
}

/// The text of a field before its caret, and behind it.
fn halves(area: &HtmlTextAreaElement) -> (String, String) {
    let (mut text, mut left) =
        (area.value(), area.selection_start().ok().flatten().unwrap_or(0) as usize);
    let mut at = 0;
    for letter in text.chars() {
        let Some(less) = left.checked_sub(letter.len_utf16()) else { break };
        (left, at) = (less, at + letter.len_utf8());
    }
    let behind = text.split_off(at);
    (text, behind)
}

/// Puts a text into the field.
pub fn write(area: NodeRef<HtmlTextAreaElement>, text: &str) {
    if let Some(area) = element(area) {
        area.set_value(text);
        let _ = area.focus();
    }
}

fn element(area: NodeRef<HtmlTextAreaElement>) -> Option<HtmlTextAreaElement> {
    area.get_untracked().map(JsCast::unchecked_into)
}

/// The field with its button.
pub fn field(
    player: Player,
    fact: Signal<Option<SqlFact>>,
    area: NodeRef<HtmlTextAreaElement>,
) -> View {
    let wrong = RwSignal::new(None::<String>);
    let left = RwSignal::new(Vec::<String>::new());
    let offers = RwSignal::new(Vec::<String>::new());
    let person = RwSignal::new(PEOPLE[0].to_owned());
    let long = RwSignal::new(None::<Long>);
    let add = move |Long { person, text, statements }: Long| {
        // This one has been tried, and where all else has run, nothing is left to ask about.
        let is_known = player.read(Session::is_complete);
        run(player, &person, &text);
        if is_known {
            player.insist();
        }
        if statements == 1 {
            player.run_until(&format!("{person}, after"), &[]);
        } else {
            player.play();
        }
    };
    let decide = move |is_wanted: bool| {
        let it = long.get_untracked();
        long.set(None);
        let _ = element(area).map(|area| area.focus());
        it.filter(|_| is_wanted).map(add);
    };
    let send = move |area: HtmlTextAreaElement| {
        let (mut text, person) = (area.value(), person.get_untracked());
        long.set(None);
        left.set(Vec::new());
        offers.set(Vec::new());
        // The schema of another database becomes one of ours.
        if order::is_foreign(&text) {
            let adopted = order::adopt(&text);
            left.set(adopted.left.iter().map(Left::shown).collect());
            text = adopted.text;
        }
        match order::checked(&text) {
            Ok(statements) => {
                wrong.set(None);
                // The answer comes below the field.
                area.scroll_into_view();
                let it = Long { person, text, statements };
                match is_long(player, &it) {
                    Ok(false) => add(it),
                    Ok(true) => long.set(Some(it)),
                    Err(message) => {
                        left.set(Vec::new());
                        wrong.set(Some(message));
                    }
                }
            }
            Err((message, place)) => {
                wrong.set(Some(message));
                let [from, to] = place.map(|at| units(text.get(..at).unwrap_or(&text)));
                let _ = (area.focus(), area.set_selection_range(from, to));
            }
        }
    };
    let run = move || {
        if let Some(area) = element(area) {
            send(area);
        }
    };
    let offer = move |_| {
        let Some(area) = element(area) else { return };
        let before = halves(&area).0;
        fact.with(|fact| {
            offers.set(order::completions(&before, fact.as_ref().map_or(&[], |it| &it.tables)).1);
        });
    };
    let complete = move |word: &str| {
        let Some(field) = element(area) else { return };
        let (mut text, behind) = halves(&field);
        text.truncate(text.len() - order::completions(&text, &[]).0.len());
        text += word;
        write(area, &format!("{text}{behind}"));
        let _ = field.set_selection_range(units(&text), units(&text));
        offers.set(Vec::new());
    };
    let example = Signal::memo(move || fact.with(|fact| fact.as_ref().and_then(example)));
    let submit = move |event: SubmitEvent| {
        event.prevent_default();
        run();
    };
    let key = move |event: KeyboardEvent| {
        if event.key() == "Enter" && (event.ctrl_key() || event.meta_key()) {
            event.prevent_default();
            run();
        } else if event.key() == "Escape" && long.get_untracked().is_some() {
            decide(false);
        } else if let Some(first) = offers.get_untracked().first() {
            match &*event.key() {
                "Tab" if !event.shift_key() => {
                    event.prevent_default();
                    complete(first);
                }
                _ => offers.set(Vec::new()),
            }
        }
    };
    view! {
        <form class="sql-ask" on:submit=submit>
            <label>
                <span class="hidden-words">"SQL"</span>
                <textarea class="field" rows="2" spellcheck="false" autocapitalize="off" data-role="sql-text" node_ref=area
                    placeholder="select count(*) from orders" on:keydown=key on:input=offer></textarea>
            </label>
            <select class="field" aria-label="Session" data-role="sql-session" on:change=move |event| person.set(event_target_value(&event))>
                {PEOPLE.iter().map(|it| view! { <option value=*it>{format!("Session: {it}")}</option> }).collect_view()}
            </select>
            <button type="submit" class="button small main" title="Run (Ctrl+Enter)" data-role="sql-run">"Run"</button>
            <p class="quiet" data-role="sql-example" aria-live="polite">{move || match example.get() {
                _ if !offers.with(Vec::is_empty) => {
                    let one = |word: &String| {
                        let whole = word.clone();
                        view! { " " <button type="button" class="link" on:click=move |_| complete(&whole)><code>{word.clone()}</code></button> }
                    };
                    view! { <kbd>"Tab"</kbd>{offers.get().iter().map(one).collect_view()} }
                }
                Some(words) => {
                    let said = words.clone();
                    view! { "Such as " <button type="button" class="link" on:click=move |_| write(area, &words)><code>{said}</code></button> }
                }
                None => view! {
                    "No table has rows yet. Paste a schema, or make rows: "
                    <code>"create table t as select i, zipf(i, 100, 1.1) k from generate_series(1, 1000) i"</code>
                },
            }}</p>
            {move || long.get().map(|it| rehearsal::panel(player, Some(&it), decide.into()))}
            <div role="alert">{move || wrong.get().map(|wrong| view! { <pre class="sql-wrong">{wrong}</pre> })}</div>
            <div role="status">{move || {
                let left = left.get();
                (!left.is_empty()).then(|| view! {
                    <details open=true data-role="sql-left">
                        <summary>"Taken over, but for this:"</summary>
                        <ul>{left.iter().map(|it| view! { <li>{it.clone()}</li> }).collect_view()}</ul>
                    </details>
                })
            }}</div>
        </form>
    }
}
