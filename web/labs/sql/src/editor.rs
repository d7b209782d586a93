//! The SQL editor. Running its text adds it to the scenario at the playback position.
//!
//! The text goes to every SQL cluster, so that their results can be compared. On the way it passes
//! three steps:
//!
//! 1. A schema dump from another database is translated into our dialect.
//! 2. The SQL is validated, and unless it was translated, the text at fault is selected.
//! 3. It is tried on a copy of the shards. The simulation shares the browser's main thread with the
//!    page, so SQL that outlasts `EXECUTION_BUDGET` goes to `dry_run`, which asks the user first.
//!
//! The type `Session` is a simulated run, and is unrelated to an SQL session.

use leptos::either::EitherOf3;
use leptos::html;
use leptos::prelude::*;
use shardlab_lab_sql::language::command;
use shardlab_lab_sql::language::command::ImportWarning;
use shardlab_lab_sql::view::inspect::SqlClusterView;
use shardlab_lab_sql::view::view_model;
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{EXECUTION_BUDGET, Player};
use shardlab_ui::widgets::editor::highlight::HighlightedText;
use web_sys::{HtmlTextAreaElement, KeyboardEvent, SubmitEvent};

use super::cluster::submit_sql;
use super::dry_run::{self, Decision, SqlSubmission};
use super::highlight;

/// The interactive clients, each with its own SQL session.
pub const CLIENTS: [&str; 3] = ["you", "second", "third"];
/// Playback pauses this long after a write. Secondary shards apply a commit after the client has
/// its reply, and their row counts would otherwise lag.
const SETTLE_MICROS: u64 = 20_000;

/// What a trial run says about the wall-clock time that some SQL needs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cost {
    Fast,
    /// The SQL would block the page.
    Slow,
    /// The dry run could not finish, for example because a shard is down.
    Unknown,
}

/// Dry-runs the SQL on a copy of the shards. An SQL error is returned only for a multi-statement
/// script that looks like a schema dump and stays within the budget, so that none of it runs. Other
/// SQL reports its error as its result when run.
fn measure_cost(player: Player, submission: &SqlSubmission) -> Result<Cost, String> {
    let SqlSubmission { client, text, statement_count } = submission;
    EXECUTION_BUDGET.begin();
    let result =
        player.read(|session| view_model::dry_run(session, client, text, &EXECUTION_BUDGET));
    let was_interrupted = EXECUTION_BUDGET.end();
    match result {
        _ if was_interrupted => Ok(Cost::Slow),
        Some(Err(error)) if *statement_count > 1 && command::may_be_schema_dump(text) => {
            Err(format!(
                "{error}\nNo statements were run. To start without tables, open the scenario “Your \
             own schema”."
            ))
        }
        Some(_) => Ok(Cost::Fast),
        None => Ok(Cost::Unknown),
    }
}

const EXAMPLE_SCHEMA: &str = "\
create table customers (id int primary key, name text, city text);
create table orders (id int primary key, customer int references customers, total numeric(8, 2))";

/// A sample query on the largest table.
fn example(cluster_view: &SqlClusterView) -> Option<String> {
    let tables = cluster_view.tables.iter().filter(|table| !table.columns.is_empty());
    let table = tables.max_by_key(|table| table.total_rows)?;
    Some(format!("select * from {} limit 5", command::quote_identifier(&table.name)))
}

fn utf16_len(text: &str) -> u32 {
    text.encode_utf16().count() as u32
}

/// The text of a text area, on either side of the caret.
struct TextAroundCaret {
    before: String,
    after: String,
}

fn split_at_caret(textarea: &HtmlTextAreaElement) -> TextAroundCaret {
    let mut text = textarea.value();
    // The browser counts UTF-16 code units, whereas a `String` is indexed by byte.
    let mut remaining_units = textarea.selection_start().ok().flatten().unwrap_or(0) as usize;
    let mut byte_offset = 0;
    for character in text.chars() {
        let Some(rest) = remaining_units.checked_sub(character.len_utf16()) else { break };
        remaining_units = rest;
        byte_offset += character.len_utf8();
    }
    let after = text.split_off(byte_offset);
    TextAroundCaret { before: text, after }
}

/// A handle to the editor's text area, through which other views can put a statement into it.
#[derive(Clone, Copy, Default)]
pub struct SqlEditor {
    textarea: NodeRef<html::Textarea>,
    /// Mirrors the text area, for highlighting.
    draft: RwSignal<String>,
}

impl SqlEditor {
    pub(crate) fn set_text(self, text: &str) {
        if let Some(textarea) = self.textarea.get_untracked() {
            textarea.set_value(text);
            self.draft.set(textarea.value());
            let _ = textarea.focus();
        }
    }
}

/// Setting the signal to the completion time of a write advances playback by `SETTLE_MICROS`.
pub(crate) fn settle_after_write(player: Player) -> RwSignal<Option<u64>> {
    let completed_at = RwSignal::new(None::<u64>);
    Effect::new(move || {
        if let Some(micros) = completed_at.get() {
            untrack(|| player.seek(micros + SETTLE_MICROS));
        }
    });
    completed_at
}

/// The reactive state of the query form.
#[derive(Clone, Copy)]
struct FormState {
    player: Player,
    editor: SqlEditor,
    error: RwSignal<Option<String>>,
    /// The warnings from importing a schema dump.
    warnings: RwSignal<Vec<String>>,
    /// The words offered for the partial word before the caret.
    completions: RwSignal<Vec<String>>,
    /// One of `CLIENTS`.
    client: RwSignal<String>,
    /// Slow SQL about which the user has yet to decide.
    awaiting_confirmation: RwSignal<Option<SqlSubmission>>,
    write_completed_at: RwSignal<Option<u64>>,
}

impl FormState {
    fn new(player: Player, editor: SqlEditor) -> Self {
        Self {
            player,
            editor,
            error: RwSignal::new(None),
            warnings: RwSignal::new(Vec::new()),
            completions: RwSignal::new(Vec::new()),
            client: RwSignal::new(CLIENTS[0].to_owned()),
            awaiting_confirmation: RwSignal::new(None),
            write_completed_at: settle_after_write(player),
        }
    }

    /// Takes the editor's text through the three steps of the module's header.
    fn run(self) {
        let Some(textarea) = self.editor.textarea.get_untracked() else { return };
        self.awaiting_confirmation.set(None);
        self.warnings.set(Vec::new());
        self.completions.set(Vec::new());

        let mut text = textarea.value();
        let is_translated = command::needs_import(&text);
        if is_translated {
            let imported = command::import_schema(&text);
            self.warnings.set(imported.warnings.iter().map(ImportWarning::render).collect());
            text = imported.sql;
        }

        let statement_count = match command::validate(&text) {
            Ok(statement_count) => statement_count,
            Err(command::InvalidSql { message, range }) => {
                self.error.set(Some(message));
                let _ = textarea.focus();
                // A range in translated SQL says nothing about the dump that the editor shows.
                if !is_translated {
                    let [from, to] = range
                        .map(|byte_offset| utf16_len(text.get(..byte_offset).unwrap_or(&text)));
                    let _ = textarea.set_selection_range(from, to);
                }
                return;
            }
        };
        self.error.set(None);

        let submission =
            SqlSubmission { client: self.client.get_untracked(), text, statement_count };
        match measure_cost(self.player, &submission) {
            Ok(cost @ (Cost::Fast | Cost::Unknown)) => self.execute(submission, cost),
            Ok(Cost::Slow) => self.awaiting_confirmation.set(Some(submission)),
            Err(message) => {
                self.warnings.set(Vec::new());
                self.error.set(Some(message));
            }
        }
    }

    /// Adds the SQL to the scenario and plays. A single statement pauses playback on completion,
    /// unless playback is following the live edge.
    fn execute(self, submission: SqlSubmission, cost: Cost) {
        let SqlSubmission { client, text, statement_count } = submission;
        let Self { player, write_completed_at, .. } = self;
        // The player normally halts and asks for confirmation before an event that would block the
        // page; `continue_past_halt` disables that. This is safe if the whole run had already been
        // simulated: only the new SQL can then be slow, and it was either fast in its dry run or
        // confirmed by the user.
        let was_fully_simulated = player.read(Session::is_complete);
        // An endless run is never fully simulated, so there it takes the user's confirmation.
        let is_confirmed = cost == Cost::Slow && player.read(Session::is_endless);
        let was_live = player.is_live();
        submit_sql(player, &client, &text);
        if is_confirmed || (was_fully_simulated && cost != Cost::Unknown) {
            player.continue_past_halt();
        }
        if statement_count == 1 && !was_live {
            player.run_until_event("statement completed", move |session, event| {
                let is_done = view_model::completes_statement(session, event.seq, &client);
                if is_done && !view_model::completes_query(session, event.seq, &client) {
                    write_completed_at.try_set(Some(event.at.0));
                }
                is_done
            });
        } else {
            player.play();
        }
    }

    fn decide_on_slow_sql(self, decision: Decision) {
        let submission = self.awaiting_confirmation.get_untracked();
        self.awaiting_confirmation.set(None);
        // The dry run's panel, which may have the focus, is about to be removed.
        if let Some(textarea) = self.editor.textarea.get_untracked() {
            let _ = textarea.focus();
        }
        if let (Some(submission), Decision::Run) = (submission, decision) {
            self.execute(submission, Cost::Slow);
        }
    }

    /// Updates the highlighting and the completions after the text has changed.
    fn on_input(self, cluster_view: Memo<SqlClusterView>) {
        let Some(textarea) = self.editor.textarea.get_untracked() else { return };
        self.editor.draft.set(textarea.value());
        let before = split_at_caret(&textarea).before;
        cluster_view.with(|cluster_view| {
            let candidates = command::completions(&before, &cluster_view.tables).candidates;
            self.completions.set(candidates);
        });
    }

    /// Replaces the partial word before the caret with `word`.
    fn insert_completion(self, word: &str) {
        let Some(textarea) = self.editor.textarea.get_untracked() else { return };
        let TextAroundCaret { mut before, after } = split_at_caret(&textarea);
        let partial_word = command::completions(&before, /* tables */ &[]).prefix;
        let word_start = before.len() - partial_word.len();
        before.truncate(word_start);
        before += word;
        self.editor.set_text(&format!("{before}{after}"));
        let caret = utf16_len(&before);
        let _ = textarea.set_selection_range(caret, caret);
        self.completions.set(Vec::new());
    }

    /// Ctrl+Enter runs, Escape cancels a dry run, and Tab accepts the first completion.
    fn on_keydown(self, event: &KeyboardEvent) {
        if event.key() == "Enter" && (event.ctrl_key() || event.meta_key()) {
            event.prevent_default();
            self.run();
        } else if event.key() == "Escape" && self.awaiting_confirmation.get_untracked().is_some() {
            self.decide_on_slow_sql(Decision::Withdraw);
        } else if let Some(first) = self.completions.get_untracked().first() {
            if event.key() == "Tab" && !event.shift_key() {
                event.prevent_default();
                self.insert_completion(first);
            } else {
                self.completions.set(Vec::new());
            }
        }
    }
}

/// The text area with its Run button, the choice of session, a hint and any errors or warnings.
#[component]
pub(crate) fn QueryForm(
    player: Player,
    cluster_view: Memo<SqlClusterView>,
    editor: SqlEditor,
) -> impl IntoView {
    let SqlEditor { textarea, draft } = editor;
    let state = FormState::new(player, editor);
    let FormState { error, warnings, client, awaiting_confirmation, .. } = state;
    let hint = hint(state, Memo::new(move |_| cluster_view.with(example)));
    let submit = move |event: SubmitEvent| {
        event.prevent_default();
        state.run();
    };
    let on_keydown = move |event: KeyboardEvent| state.on_keydown(&event);
    let on_input = move |_| state.on_input(cluster_view);
    let on_decision = move |decision: Decision| state.decide_on_slow_sql(decision);
    let session_option = |name: &'static str| {
        view! { <option value=name>{format!("Session: {name}")}</option> }
    };
    view! {
        <form class="sql-editor" on:submit=submit>
            <div class="sql-input">
                <HighlightedText draft
                    compute_highlights=Callback::new(|text: String| highlight::spans(&text))
                    diagnostics=Signal::stored(Vec::new()) current_line=Signal::stored(None) />
                <textarea aria-label="SQL" spellcheck="false" autocapitalize="off"
                    autocomplete="off" data-role="sql-text" node_ref=textarea
                    placeholder="Enter SQL, or paste a schema" on:keydown=on_keydown
                    on:input=on_input
                ></textarea>
            </div>
            <button type="submit" class="button small main" title="Run (Ctrl+Enter)"
                data-role="sql-run"
            >
                "Run"
            </button>
            <select class="field" aria-label="Session" data-role="sql-session"
                on:change=move |event| client.set(event_target_value(&event))
            >
                {CLIENTS.map(session_option).collect_view()}
            </select>
            <p class="muted" data-role="sql-example" aria-live="polite">{hint}</p>
            {move || {
                awaiting_confirmation.get().map(|submission| {
                    untrack(|| {
                        dry_run::panel(player, Some(&submission), Callback::new(on_decision))
                    })
                })
            }}
            <div role="alert">
                {move || error.get().map(|error| view! { <pre class="sql-error">{error}</pre> })}
            </div>
            <div role="status">{move || import_warnings(warnings.get())}</div>
        </form>
    }
}

/// The line below the text area, which offers completions, or else an example to start from.
fn hint(state: FormState, example: Memo<Option<String>>) -> impl IntoView {
    let FormState { editor, completions, .. } = state;
    let completion_button = move |word: String| {
        let label = word.clone();
        view! {
            " "
            <button type="button" class="link" on:click=move |_| state.insert_completion(&word)>
                <code>{label}</code>
            </button>
        }
    };
    move || match example.get() {
        _ if !completions.read().is_empty() => EitherOf3::A(view! {
            <kbd>"Tab"</kbd>{completions.get().into_iter().map(completion_button).collect_view()}
        }),
        Some(query) => {
            let label = query.clone();
            EitherOf3::B(view! {
                "Example: "
                <button type="button" class="link" on:click=move |_| editor.set_text(&query)>
                    <code>{label}</code>
                </button>
            })
        }
        None => EitherOf3::C(view! {
            <button type="button" class="link" data-role="sql-example-schema"
                on:click=move |_| editor.set_text(EXAMPLE_SCHEMA)
            >
                "Use an example schema"
            </button>
        }),
    }
}

/// `None` if there are no warnings.
fn import_warnings(warnings: Vec<String>) -> Option<impl IntoView> {
    let item = |warning: String| view! { <li>{warning}</li> };
    (!warnings.is_empty()).then(|| {
        view! {
            <details open=true data-role="sql-import-warnings">
                <summary>"Imported with warnings:"</summary>
                <ul>{warnings.into_iter().map(item).collect_view()}</ul>
            </details>
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_lab_sql::view::inspect::{ColumnView, TableView};
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn example_quotes_a_table_named_like_a_keyword() {
        let columns = vec![ColumnView {
            name: "id".to_owned(),
            data_type: "integer",
            is_shard_key: true,
            constraints: Vec::new(),
        }];
        let tables = vec![TableView { name: "order".to_owned(), columns, ..TableView::default() }];
        let query = example(&SqlClusterView { tables, ..SqlClusterView::default() });
        assert_eq!(query.as_deref(), Some("select * from \"order\" limit 5"));
    }
}
