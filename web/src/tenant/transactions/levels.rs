//! All levels of all products in one table: Hermitage's anomalies, or sessions that somebody pastes. Each cell is a run and a
//! link to it. One level is computed in each frame.

use shardlab::LABS;
use shardlab_view::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::HtmlTextAreaElement;

use super::{databases, orders, word};
use crate::player::fact::Session;
use crate::player::link_of;
use crate::views::chart::tables;
use shardlab::labs::transactions::columns;
use shardlab::labs::transactions::fact::DatabaseFact;
use shardlab::labs::transactions::hermitage::{self, ANOMALIES};
use shardlab::labs::transactions::level::LEVELS;
use shardlab::labs::transactions::outcome::Outcome;

/// What is played if nothing is pasted.
const EXAMPLE: &str = "x = 10\nalice        | bob\nread x       | read x\nwrite x = 11 | write x = 12\ncommit       | commit";

#[derive(Clone)]
struct Cell {
    class: &'static str,
    said: String,
    beside: String,
    href: String,
}

#[derive(Clone, Default)]
struct Table {
    /// The pasted sessions; nothing for Hermitage.
    pasted: Option<String>,
    /// The cells of the levels that are computed.
    rows: Vec<Vec<Cell>>,
    problem: String,
}

fn played(text: &str) -> Option<DatabaseFact> {
    let mut session = Session::open(LABS, text);
    while !session.compute(10_000) {}
    session.seek(session.end());
    databases(&session).pop()
}

impl Table {
    /// Computes the next level; nothing if there is none, or it does not run.
    fn advance(&mut self) -> Option<()> {
        let (_, level, _) = *LEVELS.get(self.rows.len())?;
        let href = |text: &str| format!("#{}", link_of(text));
        if let Some(pasted) = &self.pasted {
            let (rows, steps) = columns::read(pasted);
            let text = hermitage::scenario(level, rows, &steps);
            let wrong =
                Session::open(LABS, &text).diagnostics().first().map(|it| it.message.clone());
            if wrong.is_some() || steps.is_empty() {
                self.problem =
                    wrong.unwrap_or_else(|| "There is no step in it, such as: read x".to_owned());
                return None;
            }
            let fact = played(&text)?;
            let outcome = Outcome::of(&fact);
            self.rows.push(vec![Cell {
                class: orders::ink(&outcome),
                said: outcome.text(),
                beside: word::price(&fact),
                href: href(&text),
            }]);
            return Some(());
        }
        let cells = (0..ANOMALIES.len()).map(|column| {
            let cell = hermitage::cell(level, column, played)?;
            let class = match cell.mark {
                hermitage::Prevented::Always => "good",
                hermitage::Prevented::Sometimes => "waiting",
                hermitage::Prevented::Never => "fault",
            };
            let beside = cell.published.map(|mark| format!("({mark})")).unwrap_or_default();
            Some(Cell { class, said: cell.mark.sign().to_owned(), beside, href: href(&cell.text) })
        });
        self.rows.push(cells.collect::<Option<_>>()?);
        Some(())
    }
}

fn go_on(shown: RwSignal<Table>) {
    // Somebody may have left the page.
    let Some(mut table) = shown.try_get_untracked() else { return };
    if table.advance().is_some() {
        request_animation_frame(move || go_on(shown));
    }
    shown.set(table);
}

/// The field, the two buttons and the table.
#[must_use]
pub fn levels() -> View {
    let (shown, area) = (RwSignal::new(Table::default()), NodeRef::<HtmlTextAreaElement>::new());
    let start = move |pasted: Option<String>| {
        shown.set(Table { pasted, ..Table::default() });
        go_on(shown);
    };
    let own = move |_| {
        let text =
            area.get_untracked().map(|area| area.unchecked_into::<HtmlTextAreaElement>().value());
        start(text.filter(|text| !text.trim().is_empty()).or_else(|| Some(EXAMPLE.to_owned())));
    };
    view! {
        <section class="sheet interleaving" data-sheet="levels">
            <details>
                <summary>"Every level of every product"</summary>
                <textarea class="field pasted" rows="5" spellcheck="false" aria-label="Sessions as columns" data-role="levels-pasted"
                    placeholder=EXAMPLE node_ref=area></textarea>
                <div class="button-row">
                    <button type="button" class="button small" data-role="levels-start" on:click=own>"Run these sessions"</button>
                    <button type="button" class="button small" data-role="hermitage-start" on:click=move |_| start(None)>"Compute the Hermitage table"</button>
                </div>
                {move || shown.with(table)}
            </details>
        </section>
    }
}

fn table(table: &Table) -> View {
    if table.rows.is_empty() {
        return view! { <p class="state fault" role="status">{table.problem.clone()}</p> };
    }
    let heads: &[&str] = if table.pasted.is_some() { &["Outcome"] } else { &ANOMALIES };
    let rows = table.rows.iter().zip(LEVELS).map(|(cells, (book, _, (level, _)))| {
let cells = cells.iter().cloned().map(|Cell { class, said, beside, href }| {
view! { <td class=class><a class="link" href=href target="_blank">{said}</a>" "<small>{beside}</small></td> }
});
view! { <tr><th scope="row">{format!("{} {level}", book.word())}</th>{cells.collect_view()}</tr> }
});
    let key = table.pasted.is_none().then(|| {
let mut text = "✓ prevented, — not prevented. In brackets: what Martin Kleppmann's Hermitage has published (CC BY 4.0).".to_owned();
for (_, level, _) in LEVELS { for why in ANOMALIES.iter().filter_map(|anomaly| hermitage::reason(*level, anomaly)) { text.extend([" ", why, "."]); } }
view! { <p><small>{text}</small></p> }
});
    let heads = heads.iter().map(|head| view! { <th scope="col">{*head}</th> });
    view! {
        {key}
        {tables(Signal::from("Levels"), view! { <table class="metrics" data-role="levels">
            <thead><tr><th scope="col">"Level"</th>{heads.collect_view()}</tr></thead>
            <tbody>{rows.collect_view()}</tbody>
        </table> })}
    }
}
