//! The SQL editor. Running a statement adds it to the scenario at the current time and sends it to
//! every SQL cluster, so that results can be compared. Schema dumps from other databases are
//! imported.
//!
//! `Player` controls playback of the simulated run, a `Session` (unrelated to an SQL session).
//! `EXECUTION_BUDGET` limits the wall-clock time for which a computation may block the page.

use leptos::either::EitherOf3;
use leptos::html;
use leptos::prelude::*;
use shardlab_lab_sql::command;
use shardlab_lab_sql::command::ImportWarning;
use shardlab_lab_sql::inspect::SqlClusterView;
use shardlab_lab_sql::view_model;
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{EXECUTION_BUDGET, Player};
use shardlab_ui::widgets::editor::highlight::HighlightedText;
use web_sys::{HtmlTextAreaElement, KeyboardEvent, SubmitEvent};

use super::cluster::submit_sql;
use super::dry_run::{self, SqlSubmission};
use super::highlight;

/// The interactive clients, each with its own SQL session.
pub const CLIENTS: [&str; 3] = ["you", "second", "third"];
/// Playback pauses this long after a write. Secondary shards apply a commit after the client has
/// its reply, and their row counts would otherwise lag.
const SETTLE_MICROS: u64 = 20_000;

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
    Some(format!("select * from {} limit 5", table.name))
}

fn utf16_len(text: &str) -> u32 {
    text.encode_utf16().count() as u32
}

fn split_at_caret(textarea: &HtmlTextAreaElement) -> (String, String) {
    let (mut text, mut remaining) =
        (textarea.value(), textarea.selection_start().ok().flatten().unwrap_or(0) as usize);
    let mut byte_offset = 0;
    for ch in text.chars() {
        let Some(next_remaining) = remaining.checked_sub(ch.len_utf16()) else { break };
        (remaining, byte_offset) = (next_remaining, byte_offset + ch.len_utf8());
    }
    let after = text.split_off(byte_offset);
    (text, after)
}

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
        if let Some(at) = completed_at.get() {
            untrack(|| player.seek(at + SETTLE_MICROS));
        }
    });
    completed_at
}

#[component]
pub(crate) fn QueryForm(
    player: Player,
    cluster_view: Memo<SqlClusterView>,
    editor: SqlEditor,
) -> impl IntoView {
    let SqlEditor { textarea, draft } = editor;
    let error = RwSignal::new(None::<String>);
    let warnings = RwSignal::new(Vec::<String>::new());
    let completions = RwSignal::new(Vec::<String>::new());
    let client = RwSignal::new(CLIENTS[0].to_owned());
    let awaiting_confirmation = RwSignal::new(None::<SqlSubmission>);
    let write_completed_at = settle_after_write(player);
    let execute = move |SqlSubmission { client, text, statement_count }: SqlSubmission,
                        cost: Cost| {
        // The player normally halts and asks for confirmation before an event that would block the
        // page; `continue_past_halt` disables that. This is safe if the whole run had already been
        // simulated: only the new SQL can then be slow, and it was either fast in its dry run or
        // confirmed by the user.
        let was_fully_simulated = player.read(Session::is_complete);
        submit_sql(player, &client, &text);
        if was_fully_simulated && cost != Cost::Unknown {
            player.continue_past_halt();
        }
        if statement_count == 1 {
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
    };
    let on_slow_sql_decision = move |confirmed: bool| {
        let submission = awaiting_confirmation.get_untracked();
        awaiting_confirmation.set(None);
        let _ = textarea.get_untracked().map(|textarea| textarea.focus());
        if let Some(submission) = submission.filter(|_| confirmed) {
            execute(submission, Cost::Slow);
        }
    };
    let validate_and_run = move |textarea: HtmlTextAreaElement| {
        let (mut text, client) = (textarea.value(), client.get_untracked());
        awaiting_confirmation.set(None);
        warnings.set(Vec::new());
        completions.set(Vec::new());
        // Translate a foreign schema to our dialect.
        if command::needs_import(&text) {
            let imported = command::import_schema(&text);
            warnings.set(imported.warnings.iter().map(ImportWarning::render).collect());
            text = imported.sql;
        }
        match command::validate(&text) {
            Ok(statement_count) => {
                error.set(None);
                let submission = SqlSubmission { client, text, statement_count };
                match measure_cost(player, &submission) {
                    Ok(cost @ (Cost::Fast | Cost::Unknown)) => execute(submission, cost),
                    Ok(Cost::Slow) => awaiting_confirmation.set(Some(submission)),
                    Err(message) => {
                        warnings.set(Vec::new());
                        error.set(Some(message));
                    }
                }
            }
            Err(command::InvalidSql { message, range }) => {
                error.set(Some(message));
                let [from, to] =
                    range.map(|byte_offset| utf16_len(text.get(..byte_offset).unwrap_or(&text)));
                let _ = (textarea.focus(), textarea.set_selection_range(from, to));
            }
        }
    };
    let run = move || {
        if let Some(textarea) = textarea.get_untracked() {
            validate_and_run(textarea);
        }
    };
    let suggest = move |_| {
        let Some(textarea) = textarea.get_untracked() else { return };
        draft.set(textarea.value());
        let (before, _) = split_at_caret(&textarea);
        cluster_view.with(|cluster_view| {
            let candidates = command::completions(&before, &cluster_view.tables).candidates;
            completions.set(candidates);
        });
    };
    let insert_completion = move |word: &str| {
        let Some(field) = textarea.get_untracked() else { return };
        let (mut text, after) = split_at_caret(&field);
        let partial_word = command::completions(&text, /* tables */ &[]).prefix;
        let word_start = text.len() - partial_word.len();
        text.truncate(word_start);
        text += word;
        editor.set_text(&format!("{text}{after}"));
        let _ = field.set_selection_range(utf16_len(&text), utf16_len(&text));
        completions.set(Vec::new());
    };
    let example = Memo::new(move |_| cluster_view.with(example));
    let submit = move |event: SubmitEvent| {
        event.prevent_default();
        run();
    };
    let on_keydown = move |event: KeyboardEvent| {
        if event.key() == "Enter" && (event.ctrl_key() || event.meta_key()) {
            event.prevent_default();
            run();
        } else if event.key() == "Escape" && awaiting_confirmation.get_untracked().is_some() {
            on_slow_sql_decision(/* confirmed */ false);
        } else if let Some(first) = completions.get_untracked().first() {
            match &*event.key() {
                "Tab" if !event.shift_key() => {
                    event.prevent_default();
                    insert_completion(first);
                }
                _ => completions.set(Vec::new()),
            }
        }
    };
    let completion_button = move |word: String| {
        let label = word.clone();
        view! { " " <button type="button" class="link" on:click=move |_| insert_completion(&word)><code>{label}</code></button> }
    };
    let hint = move || match example.get() {
        _ if !completions.read().is_empty() => EitherOf3::A(view! {
            <kbd>"Tab"</kbd>{completions.get().into_iter().map(completion_button).collect_view()}
        }),
        Some(query) => {
            let label = query.clone();
            EitherOf3::B(view! {
                "Example: " <button type="button" class="link" on:click=move |_| editor.set_text(&query)><code>{label}</code></button>
            })
        }
        None => EitherOf3::C(view! {
            <button type="button" class="link" data-role="sql-example-schema" on:click=move |_| editor.set_text(EXAMPLE_SCHEMA)>"Use an example schema"</button>
        }),
    };
    view! {
        <form class="sql-editor" on:submit=submit>
            <div class="sql-input">
                <HighlightedText draft compute_highlights=Callback::new(|text: String| highlight::spans(&text))
                    diagnostics=Signal::stored(Vec::new()) current_line=Signal::stored(None) />
                <textarea aria-label="SQL" spellcheck="false" autocapitalize="off" autocomplete="off" data-role="sql-text" node_ref=textarea
                    placeholder="Enter SQL, or paste a schema" on:keydown=on_keydown on:input=suggest></textarea>
            </div>
            <button type="submit" class="button small main" title="Run (Ctrl+Enter)" data-role="sql-run">"Run"</button>
            <select class="field" aria-label="Session" data-role="sql-session" on:change=move |event| client.set(event_target_value(&event))>
                {CLIENTS.iter().map(|it| view! { <option value=*it>{format!("Session: {it}")}</option> }).collect_view()}
            </select>
            <p class="muted" data-role="sql-example" aria-live="polite">{hint}</p>
            {move || awaiting_confirmation.get().map(|submission| untrack(|| dry_run::panel(player, Some(&submission), Callback::new(on_slow_sql_decision))))}
            <div role="alert">{move || error.get().map(|error| view! { <pre class="sql-error">{error}</pre> })}</div>
            <div role="status">{move || {
                let warnings = warnings.get();
                (!warnings.is_empty()).then(|| view! {
                    <details open=true data-role="sql-import-warnings">
                        <summary>"Imported with warnings:"</summary>
                        <ul>{warnings.iter().map(|it| view! { <li>{it.clone()}</li> }).collect_view()}</ul>
                    </details>
                })
            }}</div>
        </form>
    }
}
