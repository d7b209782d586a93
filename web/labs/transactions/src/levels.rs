//! A table that runs the same steps at every isolation level of every emulated database.
//!
//! The steps are either Hermitage, Martin Kleppmann's tests for isolation anomalies, with a column
//! for each anomaly, or sessions that the user has pasted. Each cell is simulated as a scenario of
//! its own, to which it links. One row is computed per animation frame.
//!
//! A pasted "session" is one client's sequence of transaction steps. The type `Session` is
//! unrelated: it is a simulation run.

use leptos::html;
use leptos::prelude::*;
use shardlab_lab_transactions::IsolationLevel;
use shardlab_lab_transactions::language::columns;
use shardlab_lab_transactions::system::level::LEVELS;
use shardlab_lab_transactions::view::hermitage::{self, ANOMALIES};
use shardlab_lab_transactions::view::inspect::DatabaseView;
use shardlab_lab_transactions::view::outcome::InterleavingOutcome;
use shardlab_lab_transactions::view::view_model;
use shardlab_runtime::lab::Registry;
use shardlab_ui::player::encode_link;
use shardlab_ui::player::session::Session;
use shardlab_ui::views::chart::Tables;

use super::interleavings::OutcomeKind;
use super::labels;

/// Used when nothing is pasted: the initial rows, then one column of steps per session.
const EXAMPLE: &str = "\
x = 10
alice        | bob
read x       | read x
write x = 11 | write x = 12
commit       | commit";

#[derive(Clone)]
struct Cell {
    /// The CSS class that colors the cell, such as `good`, `waiting` (a warning) or `fault`.
    class: &'static str,
    label: String,
    /// Small print: Hermitage's published result, or which pasted sessions blocked or failed.
    note: String,
    href: String,
}

#[derive(Default)]
struct Table {
    /// The pasted sessions; `None` for Hermitage.
    pasted_sessions: Option<String>,
    /// One row for each entry of `LEVELS` computed so far.
    rows: Vec<Vec<Cell>>,
    /// Why the next row could not be computed.
    error: Option<String>,
}

/// Simulates a scenario to its end, and returns the final state of its database.
fn run_scenario(labs: Registry, text: &str) -> Option<DatabaseView> {
    let mut session = Session::open(labs, text);
    while !session.compute(/* max_events */ 10_000) {}
    session.seek(session.end());
    view_model::databases(&session).pop()
}

fn link_to(scenario: &str) -> String {
    format!("#{}", encode_link(scenario))
}

/// The reason why a level's row could not be computed.
enum RowError {
    /// The pasted sessions are at fault, and this message says why.
    InvalidSessions(String),
    /// A run ended without a database to inspect.
    NoDatabase,
}

/// The single cell that shows the outcome of the pasted sessions at one level.
fn pasted_row(
    labs: Registry,
    level: IsolationLevel,
    pasted_sessions: &str,
) -> Result<Vec<Cell>, RowError> {
    let columns::Schedule { initial_rows, steps } = columns::parse(pasted_sessions);
    let text = hermitage::scenario(level, initial_rows, &steps);
    if let Some(diagnostic) = Session::open(labs, &text).diagnostics().first() {
        return Err(RowError::InvalidSessions(diagnostic.message.clone()));
    }
    if steps.is_empty() {
        let message = "expected at least one step, such as `read x`";
        return Err(RowError::InvalidSessions(message.to_owned()));
    }
    let db = run_scenario(labs, &text).ok_or(RowError::NoDatabase)?;
    let outcome = InterleavingOutcome::new(&db);
    Ok(vec![Cell {
        class: OutcomeKind::new(&outcome).css_class(),
        label: outcome.text(),
        note: labels::contention_summary(&db),
        href: link_to(&text),
    }])
}

/// A cell for each of Hermitage's anomalies, which says whether the level prevents it.
fn hermitage_row(labs: Registry, level: IsolationLevel) -> Result<Vec<Cell>, RowError> {
    let mut cells = Vec::new();
    for column in 0..ANOMALIES.len() {
        let result = hermitage::cell(level, column, |text| run_scenario(labs, text))
            .ok_or(RowError::NoDatabase)?;
        let class = match result.prevented {
            hermitage::Prevented::Always => "good",
            hermitage::Prevented::Sometimes => "waiting",
            hermitage::Prevented::Never => "fault",
        };
        cells.push(Cell {
            class,
            label: result.prevented.symbol().to_owned(),
            note: result.published.map_or_default(|mark| format!("({mark})")),
            href: link_to(&result.scenario_text),
        });
    }
    Ok(cells)
}

impl Table {
    /// Appends the next level's row. Returns false if the table is complete or the row failed.
    fn add_next_row(&mut self, labs: Registry) -> bool {
        let Some(&(_product, level, _keyword_doc)) = LEVELS.get(self.rows.len()) else {
            return false;
        };
        let row = match &self.pasted_sessions {
            Some(pasted_sessions) => pasted_row(labs, level, pasted_sessions),
            None => hermitage_row(labs, level),
        };
        match row {
            Ok(cells) => {
                self.rows.push(cells);
                true
            }
            Err(RowError::InvalidSessions(message)) => {
                self.error = Some(message);
                false
            }
            Err(RowError::NoDatabase) => {
                self.error = Some("the run ended without a database".to_owned());
                false
            }
        }
    }
}

/// Computes one row per frame until the table is complete or unmounted.
fn compute_rows(labs: Registry, table: RwSignal<Table>) {
    // `try_update` returns `None` once the table is unmounted.
    let has_grown = table.try_update(|table| table.add_next_row(labs)).unwrap_or(false);
    if has_grown {
        request_animation_frame(move || compute_rows(labs, table));
    }
}

/// A text area for pasted sessions, a button for them and one for Hermitage, and the table.
#[component]
pub(crate) fn IsolationMatrix(labs: Registry) -> impl IntoView {
    let results = RwSignal::new(Table::default());
    let textarea = NodeRef::<html::Textarea>::new();
    let start = move |pasted_sessions: Option<String>| {
        results.set(Table { pasted_sessions, ..Table::default() });
        compute_rows(labs, results);
    };
    let run_pasted = move |_| {
        let text = textarea.get_untracked().map(|textarea| textarea.value());
        let text = text.filter(|text| !text.trim().is_empty());
        start(Some(text.unwrap_or_else(|| EXAMPLE.to_owned())));
    };
    let error = move || {
        let message = results.read().error.clone()?;
        Some(view! { <p class="state fault" role="alert">{message}</p> })
    };
    view! {
        <section class="sheet interleaving" data-sheet="levels">
            <details>
                <summary>"Compare all databases and isolation levels"</summary>
                <textarea class="field pasted" rows="5" spellcheck="false"
                    aria-label="Sessions as columns" data-role="levels-pasted"
                    placeholder=EXAMPLE node_ref=textarea
                ></textarea>
                <div class="button-row">
                    <button type="button" class="button small" data-role="levels-start"
                        on:click=run_pasted
                    >
                        "Run these sessions"
                    </button>
                    <button type="button" class="button small" data-role="hermitage-start"
                        on:click=move |_| start(None)
                    >
                        "Compute the Hermitage table"
                    </button>
                </div>
                {error}
                <Show when=move || !results.read().rows.is_empty()>
                    {move || results.read().pasted_sessions.is_none().then(legend)}
                    <Tables title="Levels">
                        <table class="metrics" data-role="levels">
                            {move || results.with(table)}
                        </table>
                    </Tables>
                </Show>
            </details>
        </section>
    }
}

fn legend() -> impl IntoView {
    let mut text = "✓ prevented, — not prevented. In parentheses: the result published in \
                    Martin Kleppmann's Hermitage (CC BY 4.0)."
        .to_owned();
    for (_, level, _) in LEVELS {
        // Explain each cell in which the emulation differs from the published result.
        for reason in
            ANOMALIES.iter().filter_map(|anomaly| hermitage::known_difference(*level, anomaly))
        {
            text.extend([" ", reason, "."]);
        }
    }
    view! { <p><small>{text}</small></p> }
}

fn table(table: &Table) -> impl IntoView + use<> {
    let columns: &[&str] = if table.pasted_sessions.is_some() { &["Outcome"] } else { &ANOMALIES };
    let columns = columns.iter().map(|name| view! { <th scope="col">{*name}</th> });
    let rows = table.rows.iter().zip(LEVELS).map(|(cells, (product, _, level))| {
        let cells = cells.iter().cloned().map(|Cell { class, label, note, href }| {
            view! {
                <td class=class>
                    <a class="link" href=href target="_blank">{label}</a>" "<small>{note}</small>
                </td>
            }
        });
        view! {
            <tr>
                <th scope="row">{format!("{} {}", product.keyword(), level.keyword)}</th>
                {cells.collect_view()}
            </tr>
        }
    });
    view! {
        <thead><tr><th scope="col">"Level"</th>{columns.collect_view()}</tr></thead>
        <tbody>{rows.collect_view()}</tbody>
    }
}
