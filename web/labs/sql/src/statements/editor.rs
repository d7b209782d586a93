//! The text of the selected statement, and the editor that takes its place.
//!
//! The editor's text can become one of three things:
//!
//! - *Run* adds it to the scenario at the playback position, for every SQL cluster. It is first tried on
//!   a copy of the shards, which finds mistakes such as an unknown column. The simulation shares the
//!   browser's main thread with the page, so SQL that outlasts `EXECUTION_BUDGET` goes to `dry_run`,
//!   which asks the user first.
//! - *Add to workload* makes it a template that runs from the start.
//! - *Use these tables* replaces the scenario by one that creates and fills them.
//!
//! The type `Session` is a simulated run, and is unrelated to an SQL session.

use leptos::prelude::*;
use shardlab_lab_sql::language::command::scanner::{has_phrase, starts_with_keyword};
use shardlab_lab_sql::language::command::{self, InvalidSql};
use shardlab_lab_sql::language::design::{NEW_PARAMETER_RANGE, add_to_workload};
use shardlab_lab_sql::language::own_tables::OwnTables;
use shardlab_lab_sql::view::statement_view::FORCED_PLAN_CLIENT;
use shardlab_lab_sql::view::view_model;
use shardlab_layout::unit;
use shardlab_ui::lab::OffersWhatIf;
use shardlab_ui::player::session::{Edit, Session, Time, WhatIf};
use shardlab_ui::player::{EXECUTION_BUDGET, Player};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::code_editor::{CodeEditor, CodeError, CodeErrors, Language, Position};
use shardlab_ui::widgets::focus::focus;
use shardlab_worker::Worker;

use super::trials::OwnTablesJob;
use super::{SUBJECT_ID, Statements};
use crate::cluster::{Cluster, STATEMENT_MICROS, submit_sql};
use crate::dry_run::{self, Decision, SqlSubmission};
use crate::highlight;

/// The interactive clients, each with its own SQL session.
const CLIENTS: [&str; 3] = ["you", "second", "third"];
/// Playback pauses this long after a write. Secondary shards apply a commit after the client has
/// its reply, and their row counts would otherwise lag.
const SETTLE_MICROS: u64 = 20_000;
const MAX_SHOWN_CHARS: f64 = 600.0;
const EXAMPLE_TABLES: &str = "\
create table customers (id int primary key, name text);
create table orders (id int primary key, customer int references customers, total int);";

thread_local! {
    /// One draft for each `Subject`. They outlive the view, so a look at the cluster loses none.
    static DRAFTS: [ArcRwSignal<String>; 3] = Default::default();
}

pub(super) fn is_users_client(name: &str) -> bool {
    CLIENTS.contains(&name) || name == FORCED_PLAN_CLIENT
}

pub(super) fn controls_transaction(sql: &str) -> bool {
    starts_with_keyword(sql, &["begin", "start", "commit", "rollback"])
}

/// The kind of text that the user is writing. Its value is a position in `DRAFTS`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Subject {
    Statement,
    /// A variation of the selected statement.
    Variation,
    Tables,
}

/// What a trial run says about the wall-clock time that some SQL needs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cost {
    Fast,
    /// The SQL would block the page.
    Slow,
    /// The dry run could not finish, for example because a shard is down.
    Unknown,
}

/// Dry-runs the SQL on a copy of the shards.
fn measure_cost(
    player: Player,
    SqlSubmission { client, text, .. }: &SqlSubmission,
) -> Result<Cost, InvalidSql> {
    EXECUTION_BUDGET.begin();
    let result =
        player.read(|session| view_model::dry_run(session, client, text, &EXECUTION_BUDGET));
    let was_interrupted = EXECUTION_BUDGET.end();
    match result {
        _ if was_interrupted => Ok(Cost::Slow),
        Some(result) => result.map(|()| Cost::Fast),
        None => Ok(Cost::Unknown),
    }
}

/// The state of the editor, through which other parts of the view can open it.
#[derive(Clone, Copy)]
pub(super) struct Editor {
    cluster: Cluster,
    /// `None` while the editor is closed.
    subject: RwSignal<Option<Subject>>,
    drafts: [RwSignal<String>; 3],
    errors: RwSignal<CodeErrors>,
    cursor: RwSignal<Option<Position>>,
    /// An error that has no place in the text.
    failure: RwSignal<Option<String>>,
    warnings: RwSignal<Vec<String>>,
    /// One of `CLIENTS`.
    client: RwSignal<String>,
    /// Slow SQL about which the user has yet to decide.
    awaiting_confirmation: RwSignal<Option<SqlSubmission>>,
    /// Setting this advances playback by `SETTLE_MICROS`.
    write_completed_at: RwSignal<Option<u64>>,
    /// Generates the rows of pasted tables.
    worker: Worker,
}

impl Editor {
    pub(super) fn new(cluster: Cluster) -> Self {
        let write_completed_at = RwSignal::new(None::<u64>);
        Effect::new(move || {
            if let Some(micros) = write_completed_at.get() {
                untrack(|| cluster.player.seek(micros + SETTLE_MICROS));
            }
        });
        Self {
            cluster,
            subject: RwSignal::default(),
            drafts: DRAFTS.with(|drafts| drafts.clone().map(RwSignal::from)),
            errors: RwSignal::default(),
            cursor: RwSignal::default(),
            failure: RwSignal::default(),
            warnings: RwSignal::default(),
            client: RwSignal::new(CLIENTS[0].to_owned()),
            awaiting_confirmation: RwSignal::default(),
            write_completed_at,
            worker: Worker::default(),
        }
    }

    fn draft(self) -> RwSignal<String> {
        self.drafts[self.subject.get_untracked().unwrap_or(Subject::Statement) as usize]
    }

    fn open(self, subject: Subject) {
        self.clear_messages();
        self.subject.set(Some(subject));
        self.cursor.set(Some(Position::after(&self.draft().read_untracked())));
    }

    pub(super) fn write_statement(self) {
        self.open(Subject::Statement);
    }

    pub(super) fn paste_tables(self) {
        self.open(Subject::Tables);
    }

    pub(super) fn close(self) {
        self.clear_messages();
        self.subject.set(None);
    }

    fn clear_messages(self) {
        self.worker.reset();
        self.awaiting_confirmation.set(None);
        self.errors.set(CodeErrors::default());
        self.failure.set(None);
        self.warnings.set(Vec::new());
    }

    fn show_error(self, InvalidSql { message, offset }: InvalidSql) {
        let program = self.draft().get_untracked();
        let position @ Position { line, column } =
            Position::after(program.get(..offset).unwrap_or(&program));
        self.errors.set(CodeErrors { program, errors: vec![CodeError { line, column, message }] });
        self.cursor.set(Some(position));
    }

    fn run(self) {
        self.clear_messages();
        let text = command::with_first_values(&self.draft().read_untracked());
        let checked = command::validate(&text).and_then(|statement_count| {
            let submission =
                SqlSubmission { client: self.client.get_untracked(), text, statement_count };
            Ok((measure_cost(self.cluster.player, &submission)?, submission))
        });
        match checked {
            Ok((Cost::Slow, submission)) => self.awaiting_confirmation.set(Some(submission)),
            Ok((cost, submission)) => self.execute(submission, cost),
            Err(error) => self.show_error(error),
        }
    }

    /// Adds the SQL to the scenario and plays. A single statement pauses playback on completion,
    /// unless playback is following the live edge.
    fn execute(self, submission: SqlSubmission, cost: Cost) {
        let SqlSubmission { client, text, statement_count } = submission;
        let (player, write_completed_at) = (self.cluster.player, self.write_completed_at);
        // The player normally halts and asks for confirmation before an event that would block the
        // page; `continue_past_halt` disables that. This is safe if the whole run had already been
        // simulated: only the new SQL can then be slow, and it was either fast in its dry run or
        // confirmed by the user.
        let was_fully_simulated = player.read(Session::is_complete);
        // An endless run is never fully simulated, so there it takes the user's confirmation.
        let is_confirmed = cost == Cost::Slow && player.read(Session::is_endless);
        let was_live = player.is_live();
        // Every cure repeats the whole run, so a query extends a finite one only as far as it needs.
        let needed = player.read(Session::seek_target).0 + STATEMENT_MICROS;
        if starts_with_keyword(&text, &["select"])
            && player.read(|session| !session.is_endless() && session.end().0 < needed)
        {
            player.apply_edit(&Edit::End(Time((needed + 1).next_multiple_of(STATEMENT_MICROS))));
        }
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
        let submission = self.awaiting_confirmation.write().take();
        // The dry run's panel, which may have the focus, is about to be removed.
        self.cursor.set(Some(Position::after(&self.draft().read_untracked())));
        if let (Some(submission), Decision::Run) = (submission, decision) {
            self.execute(submission, Cost::Slow);
        }
    }

    /// An open what-if gets the statement in both of its runs.
    fn add_to_workload(self) {
        self.clear_messages();
        let (player, sql) = (self.cluster.player, self.draft().get_untracked());
        let text = command::with_first_values(&sql);
        let checked = command::validate(&text).and_then(|statement_count| {
            measure_cost(player, &SqlSubmission { client: String::new(), text, statement_count })
        });
        let add = |scenario: &str| add_to_workload(scenario, &sql);
        let scenario = player.text.get_untracked();
        let edited = match (checked, WhatIf::read(player.labs.simulation_registry, &scenario)) {
            (Err(error), _) => return self.show_error(error),
            (Ok(Cost::Slow), _) => Err("This statement is too slow to be repeated.".to_owned()),
            (Ok(_), None) => add(&scenario),
            (Ok(_), Some(open)) => add(&open.before).and_then(|before| {
                Ok(WhatIf { before, changed: add(&open.changed)?, ..open }.to_text())
            }),
        };
        match edited.and_then(|text| {
            shardlab_builder::validate(player.labs.simulation_registry, &scenario, text)
        }) {
            Ok(edited) => self.finish_with(&edited.text),
            Err(reason) => self.failure.set(Some(reason)),
        }
    }

    fn use_tables(self) {
        self.clear_messages();
        let draft = self.draft().get_untracked();
        let schema = if draft.trim().is_empty() { EXAMPLE_TABLES.to_owned() } else { draft };
        self.worker.start(OwnTablesJob(schema), move |response| {
            self.worker.stop();
            match response {
                Ok(OwnTables { scenario, warnings }) => {
                    self.finish_with(&scenario);
                    self.warnings.set(warnings);
                }
                Err(reason) => self.failure.set(Some(reason)),
            }
        });
    }

    /// Closes the editor and switches to `scenario`. A finite run is shown at its end, where all its
    /// requests count.
    fn finish_with(self, scenario: &str) {
        let player = self.cluster.player;
        focus(SUBJECT_ID);
        self.subject.set(None);
        player.replace_scenario(scenario);
        if player.read(Session::is_endless) {
            player.play();
        } else {
            player.pause();
            player.seek(player.read(Session::end).0);
        }
    }
}

/// The selected statement's SQL, or else the open editor.
pub(super) fn source(state: Statements) -> AnyView {
    let Statements { editor, selected, selection, .. } = state;
    let sql = Memo::new(move |_| {
        let scripted = selection.statement.read().as_ref().map(|statement| statement.text.clone());
        scripted.or_else(|| {
            let mut statements = selected.read().as_ref()?.execution.statements.clone();
            statements.retain(|sql| !controls_transaction(sql));
            Some(statements.join(";\n"))
        })
    });
    let edit = move |()| {
        if let Some(sql) = sql.get_untracked() {
            editor.drafts[Subject::Variation as usize].set(sql);
        }
        editor.open(Subject::Variation);
    };
    let code = move || match sql.get() {
        Some(sql) => highlight::code(&unit::truncate(sql, MAX_SHOWN_CHARS)).into_any(),
        None => "No statement has completed yet.".into_any(),
    };
    let form_or_code = move || {
        match editor.subject.get() {
        Some(subject) => untrack(|| form(state, subject)),
        None => view! {
            <div class="statements-source" data-evidence=move || selection.is_highlighted()>
                <code tabindex="0" role="group" aria-label="SQL" data-role="sql-source">{code}</code>
                <Button label="Edit" class="small" data_role="sql-edit" on_press=edit />
            </div>
        }
        .into_any(),
    }
    };
    let warnings = move || {
        let warnings = editor.warnings.get();
        let summary =
            format!("Imported with {}", unit::quantity(warnings.len() as u64, "warnings"));
        let items =
            warnings.iter().map(|warning| view! { <li>{warning.clone()}</li> }).collect_view();
        (!warnings.is_empty())
            .then(|| view! { <details data-role="sql-import-warnings"><summary>{summary}</summary><ul>{items}</ul></details> })
    };
    view! { <div id=SUBJECT_ID tabindex="-1">{form_or_code}</div><div role="status" class="statements-live">{warnings}</div> }.into_any()
}

fn form(Statements { editor, selection, cluster, .. }: Statements, subject: Subject) -> AnyView {
    let draft = editor.drafts[subject as usize];
    let is_for_tables = subject == Subject::Tables;
    let may_replace_scenario = use_context::<OffersWhatIf>().is_some();
    let defines_tables = Memo::new(move |_| {
        may_replace_scenario && (is_for_tables || has_phrase(&draft.read(), &["create", "table"]))
    });
    let run = move |()| {
        selection.clear();
        editor.run();
    };
    let use_tables = move |()| {
        selection.clear();
        editor.use_tables();
    };
    let complete = Callback::new(move |before: String| {
        command::completions(&before, &cluster.view.read_untracked().tables).candidates
    });
    let hint = move || match (editor.worker.is_running(), defines_tables.get()) {
        (true, _) => "Generating rows …".to_owned(),
        (false, true) => {
            "The tables get generated rows and a small workload. A dump works too.".to_owned()
        }
        (false, false) => format!(
            "In a workload, :n draws a number from 1 to {}.",
            unit::with_commas(NEW_PARAMETER_RANGE)
        ),
    };
    let failure = move || editor.failure.get().or_else(|| Some(editor.worker.error()?.to_string()));
    let confirmation = move || {
        let on_decision = Callback::new(move |decision| editor.decide_on_slow_sql(decision));
        let submission = editor.awaiting_confirmation.get()?;
        Some(untrack(|| dry_run::panel(cluster.player, Some(&submission), on_decision)))
    };
    let session_option = move |name: &'static str| {
        view! { <option value=name prop:selected=*editor.client.read_untracked() == name>{format!("Session: {name}")}</option> }
    };
    let close = move |()| {
        focus(SUBJECT_ID);
        editor.close();
    };
    view! {
        <div class="sql-editor" class:for-tables=is_for_tables data-role="sql-editor">
            <div class="sql-input">
                <CodeEditor text=draft label=if is_for_tables { "Your tables" } else { "SQL" }
                    language=Language::Sql { highlight: highlight::spans, complete }
                    example=if is_for_tables { EXAMPLE_TABLES } else { "select …" }
                    errors=editor.errors go_to=editor.cursor on_change=move |text| draft.set(text)
                    on_run=move |()| if is_for_tables { use_tables(()) } else { run(()) } />
            </div>
            <Show when=move || defines_tables.get()>
                <Button label="Use these tables" class="small main" data_role="sql-use-tables" on_press=use_tables />
            </Show>
            <Show when=move || !is_for_tables>
                <Button label="Run" class="small main" shortcut="Control+Enter" data_role="sql-run" on_press=run />
                <Show when=move || may_replace_scenario && !defines_tables.get()>
                    <Button label="Add to workload" class="small" data_role="sql-add"
                        on_press=move |()| editor.add_to_workload() />
                </Show>
                <select class="field" aria-label="Session" data-role="sql-session"
                    on:change=move |event| editor.client.set(event_target_value(&event))>
                    {CLIENTS.map(session_option)}
                </select>
            </Show>
            <Button label="Close" class="small plain" data_role="sql-close" on_press=close />
            <p class="muted" role="status">{hint}</p>
            {confirmation}
            <div role="alert">{move || failure().map(|text| view! { <p class="sql-error">{text}</p> })}</div>
        </div>
    }
    .into_any()
}
