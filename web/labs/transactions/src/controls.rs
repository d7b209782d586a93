//! Buttons with which the user plays the sessions by hand.
//!
//! Each button adds a step, such as `t1: read all`, to the scenario. Every database of the scenario
//! runs that step, so their reactions can be compared. Read, Write and Commit suffice for most
//! anomalies, so the other statements and the choice of row and value open on demand.
//!
//! One button is emphasized: the next step of the session that is furthest behind. Following it
//! interleaves the transactions, which is what a newcomer would not think of doing.

use leptos::prelude::*;
use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::system::message::StepResult;
use shardlab_lab_transactions::system::step::SessionStep;
use shardlab_lab_transactions::view::inspect::DatabaseView;
use shardlab_layout::palette::hue_color;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Duration, PlannedStatement, Session};

use super::{columns, round, story};

/// Playback advances this far after a step, which keeps the marks on the timeline apart.
pub(crate) const STEP_GAP: Duration = Duration::seconds(1);
/// A script runs a step of its own every second, which a button should not skip.
const SCRIPTED_STEP_GAP: Duration = Duration::millis(300);
const DEFAULT_VALUE_TO_WRITE: i64 = 42;

/// Adds statements at the playback position, and pauses just past the last one.
pub(crate) fn run_steps(player: Player, statements: &[PlannedStatement]) {
    let gap = if player.read(Session::is_endless) { STEP_GAP } else { SCRIPTED_STEP_GAP };
    let micros = statements.last().map_or(0, |last| last.delay.0) + gap.0;
    player.reserve_time(micros);
    player.inject_statements(statements);
    player.pause();
    player.seek(player.read(Session::seek_target).0 + micros);
}

/// The kind of step that a button adds, in the usual order of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum StepKind {
    Begin,
    ReadAll,
    Read,
    Write,
    Commit,
    Abort,
}

impl StepKind {
    const MAIN: [Self; 3] = [Self::ReadAll, Self::Write, Self::Commit];
    const ON_DEMAND: [Self; 3] = [Self::Begin, Self::Read, Self::Abort];

    fn label(self) -> &'static str {
        match self {
            Self::Begin => "Begin",
            Self::ReadAll => "Read",
            Self::Read => "Read row",
            Self::Write => "Write",
            Self::Commit => "Commit",
            Self::Abort => "Abort",
        }
    }

    /// The words with which the step starts in a scenario.
    fn keyword(self) -> &'static str {
        match self {
            Self::Begin => "begin",
            Self::ReadAll => "read all",
            Self::Read => "read",
            Self::Write => "write",
            Self::Commit => "commit",
            Self::Abort => "abort",
        }
    }
}

/// The state of a session, which decides the statements that it can run.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Activity {
    Idle,
    InTransaction,
    Blocked,
    /// An error or a crash has ended the transaction, and the session has yet to roll back.
    Failed,
}

fn activity(db: &DatabaseView, session: usize) -> Activity {
    let last_step = db.steps.iter().rfind(|step| step.session == session);
    let last_txn = db.transactions.iter().rfind(|txn| txn.session == session);
    let Some((step, txn)) = last_step.zip(last_txn) else { return Activity::Idle };
    match txn.status {
        TransactionStatus::Open if matches!(step.result, StepResult::Blocked(_)) => {
            Activity::Blocked
        }
        TransactionStatus::Open => Activity::InTransaction,
        _ if matches!(step.step, SessionStep::Commit | SessionStep::Abort) => Activity::Idle,
        _ => Activity::Failed,
    }
}

/// The step that continues a session's transaction in this round; `None` if it waits or is over.
fn next_step(db: &DatabaseView, session: usize) -> Option<StepKind> {
    let Some(last) = round::steps(db).iter().rfind(|step| step.session == session) else {
        return Some(StepKind::ReadAll);
    };
    (activity(db, session) == Activity::InTransaction).then_some(match last.result {
        StepResult::Begun => StepKind::ReadAll,
        StepResult::Rows(_) => StepKind::Write,
        _ => StepKind::Commit,
    })
}

/// A card of buttons for each session.
#[component]
pub(crate) fn SessionControls(
    player: Player,
    database: Memo<Option<DatabaseView>>,
    /// The isolation level of new transactions. Only a playground has one, and only there do the
    /// buttons follow the session's state, which may differ between the databases of an example.
    #[prop(optional)]
    level: Option<RwSignal<&'static str>>,
) -> impl IntoView {
    let sessions = Memo::new(move |_| database.read().as_ref().map_or_default(columns::names));
    let rows = Memo::new(move |_| {
        let database = database.read();
        database.iter().flat_map(|db| &db.rows).map(|row| row.name.to_string()).collect::<Vec<_>>()
    });
    let is_expanded = RwSignal::new(false);
    let card = move |(column, name): (usize, String)| {
        let form = SessionForm {
            player,
            database,
            level,
            rows,
            is_expanded,
            column,
            name: StoredValue::new(name),
            chosen_row: RwSignal::new(String::new()),
            typed_value: RwSignal::new(None),
        };
        form.card()
    };
    view! {
        <div class="session-controls">
            <For each={move || sessions.get().into_iter().enumerate()} key=Clone::clone
                children=card />
        </div>
    }
}

/// The state of one session's card.
#[derive(Clone, Copy)]
struct SessionForm {
    player: Player,
    database: Memo<Option<DatabaseView>>,
    level: Option<RwSignal<&'static str>>,
    rows: Memo<Vec<String>>,
    /// Shared by all cards, so that they stay equally high.
    is_expanded: RwSignal<bool>,
    /// The index of the session. Each card starts with a different row.
    column: usize,
    name: StoredValue<String>,
    chosen_row: RwSignal<String>,
    typed_value: RwSignal<Option<String>>,
}

impl SessionForm {
    fn row(self) -> Option<String> {
        let (rows, chosen) = (self.rows.get(), self.chosen_row.get());
        if rows.contains(&chosen) {
            Some(chosen)
        } else {
            rows.get(self.column).or(rows.first()).cloned()
        }
    }

    fn default_value(self) -> i64 {
        let is_story = self.database.read().as_ref().is_some_and(story::is_about_doctors);
        if is_story { story::OFF_CALL } else { DEFAULT_VALUE_TO_WRITE }
    }

    fn value(self) -> Option<i64> {
        match self.typed_value.get() {
            Some(text) => text.parse::<i32>().ok().map(i64::from),
            None => Some(self.default_value()),
        }
    }

    /// `None` outside a playground.
    fn activity(self) -> Option<Activity> {
        self.level.and(self.database.read().as_ref().map(|db| activity(db, self.column)))
    }

    /// The step that a button stands for; `None` disables the button.
    fn command(self, kind: StepKind) -> Option<String> {
        match (kind, self.activity()) {
            (_, Some(Activity::Blocked))
            | (StepKind::Begin, Some(Activity::InTransaction))
            | (StepKind::Commit | StepKind::Abort, Some(Activity::Idle)) => None,
            (StepKind::Read, _) => Some(format!("read {}", self.row()?)),
            (StepKind::Write, _) => Some(format!("write {} = {}", self.row()?, self.value()?)),
            (StepKind::Begin, Some(_)) => Some(format!("begin {}", self.level?.get())),
            _ => Some(kind.keyword().to_owned()),
        }
    }

    fn run(self, kind: StepKind) {
        let Some(command) = self.command(kind) else { return };
        // A transaction that began implicitly would have the declared level, not the chosen one.
        let preparation: &[StepKind] = match (kind, self.activity()) {
            (StepKind::Commit | StepKind::Abort, _) | (StepKind::Begin, Some(Activity::Idle)) => {
                &[]
            }
            (StepKind::Begin, Some(Activity::Failed)) => &[StepKind::Abort],
            (_, Some(Activity::Failed)) => &[StepKind::Abort, StepKind::Begin],
            (_, Some(Activity::Idle)) => &[StepKind::Begin],
            _ => &[],
        };
        let commands = preparation.iter().filter_map(|kind| self.command(*kind)).chain([command]);
        let name = self.name.get_value();
        let steps = commands.map(|command| PlannedStatement::now(format!("{name}: {command}")));
        run_steps(self.player, &steps.collect::<Vec<_>>());
    }

    fn is_suggested(self, kind: StepKind) -> bool {
        let database = self.database.read();
        let Some(db) = self.level.and(database.as_ref()) else { return false };
        let sessions = 0..columns::names(db).len();
        let earliest =
            sessions.filter_map(|session| Some((next_step(db, session)?, session))).min();
        earliest == Some((kind, self.column))
    }

    /// The doctor on whose behalf the session acts.
    fn owner(self) -> Option<String> {
        let database = self.database.read();
        let db = database.as_ref().filter(|db| story::is_about_doctors(db))?;
        Some(story::row_name(db, &db.rows.get(self.column)?.name))
    }

    /// A `disabled` button would lose the keyboard focus after Commit.
    fn button(self, kind: StepKind) -> impl IntoView {
        view! {
            <button type="button" class="button" class:main=move || self.is_suggested(kind)
                data-role=format!("txn-{}", kind.keyword().replace(' ', "-"))
                title=move || self.command(kind) on:click=move |_| self.run(kind)
                aria-disabled=move || self.command(kind).is_none().to_string()
            >
                {kind.label()}
            </button>
        }
    }

    fn card(self) -> AnyView {
        view! {
            <div class="session-card" role="group" style=("--hue", hue_color(self.column))
                aria-label=format!("Session {}", self.name.get_value())
                data-session=self.name.get_value()
            >
                <b>{self.name.get_value()}</b>
                <span>{move || self.owner()}</span>
                <button type="button" class="session-more" data-role="txn-more"
                    aria-expanded=move || self.is_expanded.get().to_string()
                    on:click=move |_| self.is_expanded.set(!self.is_expanded.get())
                >
                    "Options"
                </button>
                <div class="button-row">{StepKind::MAIN.map(|kind| self.button(kind))}</div>
                {self.further_controls()}
            </div>
        }
        .into_any()
    }

    fn further_controls(self) -> AnyView {
        let option = move |name: String| {
            let is_selected = self.row().as_ref() == Some(&name);
            view! { <option prop:selected=is_selected>{name}</option> }
        };
        view! {
            <div class="button-row" hidden=move || !self.is_expanded.get()>
                {StepKind::ON_DEMAND.map(|kind| self.button(kind))}
            </div>
            <div class="button-row" hidden=move || !self.is_expanded.get()>
                <label>
                    "Row"
                    <select class="field" data-role="txn-row"
                        on:change=move |event| self.chosen_row.set(event_target_value(&event))
                    >
                        {move || self.rows.get().into_iter().map(option).collect_view()}
                    </select>
                </label>
                <label>
                    "Value"
                    <input class="field" type="number" data-role="txn-value"
                        value=move || self.default_value()
                        on:input=move |event| self.typed_value.set(Some(event_target_value(&event))) />
                </label>
            </div>
        }
        .into_any()
    }
}
