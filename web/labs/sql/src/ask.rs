//! The SQL editor. Running a statement adds it to the scenario at the current time and sends it to
//! every gateway, so that results can be compared. Schema dumps from other databases are imported.

use leptos::either::EitherOf3;
use leptos::html;
use leptos::prelude::*;
use shardlab_lab_sql::fact::SqlFact;
use shardlab_lab_sql::order;
use shardlab_lab_sql::order::Left;
use shardlab_lab_sql::view_model;
use shardlab_ui::player::fact::{Edit, Session, Time};
use shardlab_ui::player::{PATIENCE, Player};
use web_sys::{HtmlTextAreaElement, KeyboardEvent, SubmitEvent};

use super::rehearsal::{self, Long};

/// The interactive clients, each with its own SQL session.
pub const PEOPLE: [&str; 3] = ["you", "second", "third"];
/// A run with less time left is extended so that the statement can finish.
const ROOM: u64 = 1_000_000;
const LONGER: u64 = 10_000_000;

/// Dry-runs the SQL on a copy of the shards to see whether it would block the page. Schema imports
/// are all-or-nothing, so a failure in one is returned as an error.
fn is_long(player: Player, it: &Long) -> Result<bool, String> {
    PATIENCE.begin();
    let refused =
        player.read(|session| view_model::dry_run(session, &it.person, &it.text, &PATIENCE));
    let is_long = PATIENCE.end();
    match refused.filter(|_| !is_long && it.statements > 1 && order::may_be_foreign(&it.text)) {
        Some(error) => Err(format!(
            "{error}\nNothing was run. The scenario “Your own schema” begins without tables."
        )),
        None => Ok(is_long),
    }
}

/// A sample query on the first non-empty table.
fn example(fact: &SqlFact) -> Option<String> {
    let table = fact.tables.iter().find(|table| table.rows.iter().any(|rows| *rows > 0))?;
    Some(format!("select * from {} limit 5", table.name))
}

/// Runs SQL as `client` at the current time.
pub fn run(player: Player, person: &str, text: &str) {
    let (now, end) = player.read(|session| (session.goal().0, session.end().0));
    if now + ROOM > end {
        player.rewrite(&Edit::End(Time(now + LONGER)));
    }
    player.act_at(now + 1, &order::written(person, text));
}

fn units(text: &str) -> u32 {
    text.encode_utf16().count() as u32
}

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

pub fn write(area: NodeRef<html::Textarea>, text: &str) {
    if let Some(area) = area.get_untracked() {
        area.set_value(text);
        let _ = area.focus();
    }
}

#[component]
pub(crate) fn QueryForm(
    player: Player,
    fact: Memo<Option<SqlFact>>,
    area: NodeRef<html::Textarea>,
) -> impl IntoView {
    let wrong = RwSignal::new(None::<String>);
    let left = RwSignal::new(Vec::<String>::new());
    let offers = RwSignal::new(Vec::<String>::new());
    let person = RwSignal::new(PEOPLE[0].to_owned());
    let long = RwSignal::new(None::<Long>);
    let add = move |Long { person, text, statements }: Long| {
        // This statement was dry-run, so if the rest of the run is complete, no confirmation is
        // needed.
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
        let _ = area.get_untracked().map(|area| area.focus());
        it.filter(|_| is_wanted).map(add);
    };
    let send = move |area: HtmlTextAreaElement| {
        let (mut text, person) = (area.value(), person.get_untracked());
        long.set(None);
        left.set(Vec::new());
        offers.set(Vec::new());
        // Translate a foreign schema to our dialect.
        if order::is_foreign(&text) {
            let adopted = order::adopt(&text);
            left.set(adopted.left.iter().map(Left::shown).collect());
            text = adopted.text;
        }
        match order::checked(&text) {
            Ok(statements) => {
                wrong.set(None);
                // The result appears below the editor.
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
        if let Some(area) = area.get_untracked() {
            send(area);
        }
    };
    let offer = move |_| {
        let Some(area) = area.get_untracked() else { return };
        let before = halves(&area).0;
        fact.with(|fact| {
            offers.set(order::completions(&before, fact.as_ref().map_or(&[], |it| &it.tables)).1);
        });
    };
    let complete = move |word: &str| {
        let Some(field) = area.get_untracked() else { return };
        let (mut text, behind) = halves(&field);
        text.truncate(text.len() - order::completions(&text, &[]).0.len());
        text += word;
        write(area, &format!("{text}{behind}"));
        let _ = field.set_selection_range(units(&text), units(&text));
        offers.set(Vec::new());
    };
    let example = Memo::new(move |_| fact.with(|fact| fact.as_ref().and_then(example)));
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
    let completion = move |word: String| {
        let label = word.clone();
        view! { " " <button type="button" class="link" on:click=move |_| complete(&word)><code>{label}</code></button> }
    };
    let hint = move || match example.get() {
        _ if !offers.read().is_empty() => EitherOf3::A(view! {
            <kbd>"Tab"</kbd>{offers.get().into_iter().map(completion).collect_view()}
        }),
        Some(query) => {
            let label = query.clone();
            EitherOf3::B(view! {
                "Such as " <button type="button" class="link" on:click=move |_| write(area, &query)><code>{label}</code></button>
            })
        }
        None => EitherOf3::C(view! {
            "No table has rows yet. Paste a schema, or make rows: "
            <code>"create table t as select i, zipf(i, 100, 1.1) k from generate_series(1, 1000) i"</code>
        }),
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
            <p class="quiet" data-role="sql-example" aria-live="polite">{hint}</p>
            {move || long.get().map(|it| untrack(|| rehearsal::panel(player, Some(&it), Callback::new(decide))))}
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
