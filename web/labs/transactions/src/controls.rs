//! Buttons with which the user plays the sessions by hand: begin, read, write, commit and abort.
//!
//! Each button adds a step, such as `t1: read x`, to the scenario. Every database of the scenario
//! runs that step, so their reactions can be compared. The crate root defines the terms.

use leptos::prelude::*;
use shardlab_lab_transactions::inspect::DatabaseView;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{PlannedStatement, Session};

use super::chart::hue;
use super::round::is_in_transaction;

/// Playback advances this far after a statement, so that its result is visible and the run has
/// been sampled for the challenges.
const SETTLE_MICROS: u64 = 300_000;
const DEFAULT_VALUE_TO_WRITE: i64 = 42;

/// The kind of step that a button adds.
#[derive(Clone, Copy)]
enum StepKind {
    Begin,
    ReadAll,
    Read,
    Write,
    Commit,
    Abort,
}

impl StepKind {
    const ALL: [Self; 6] =
        [Self::Begin, Self::ReadAll, Self::Read, Self::Write, Self::Commit, Self::Abort];

    fn label(self) -> &'static str {
        match self {
            Self::Begin => "Begin",
            Self::ReadAll => "Read all",
            Self::Read => "Read",
            Self::Write => "Write",
            Self::Commit => "Commit",
            Self::Abort => "Abort",
        }
    }

    /// The word with which the step starts in a scenario.
    fn keyword(self) -> String {
        self.label().to_lowercase()
    }
}

/// A card of buttons for each session.
#[component]
pub(crate) fn SessionControls(
    player: Player,
    database: Memo<Option<DatabaseView>>,
    /// The isolation level of new transactions, if the user can choose one.
    #[prop(optional)]
    level: Option<RwSignal<&'static str>>,
) -> impl IntoView {
    let sessions = Memo::new(move |_| session_names(database.read().as_ref()));
    let rows = Memo::new(move |_| {
        let database = database.read();
        database.iter().flat_map(|db| &db.rows).map(|row| row.name.to_string()).collect::<Vec<_>>()
    });
    let default_value = Memo::new(move |_| default_value(database.read().as_ref()));
    let card = move |(position, name): (usize, String)| {
        let form = SessionForm {
            player,
            database,
            level,
            rows,
            default_value,
            position,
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

/// Rows that all start at 1 are flags, which a write clears.
fn default_value(db: Option<&DatabaseView>) -> i64 {
    let rows = db.into_iter().flat_map(|db| &db.rows);
    let mut initial = rows.filter_map(|row| row.versions.first());
    if initial.all(|version| version.value == Some(1)) { 0 } else { DEFAULT_VALUE_TO_WRITE }
}

/// The state of one session's card.
#[derive(Clone, Copy)]
struct SessionForm {
    player: Player,
    database: Memo<Option<DatabaseView>>,
    level: Option<RwSignal<&'static str>>,
    rows: Memo<Vec<String>>,
    default_value: Memo<i64>,
    /// The card's place among the others. Each card starts with a different row.
    position: usize,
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
            rows.get(self.position).or(rows.first()).cloned()
        }
    }

    fn value(self) -> Option<i64> {
        match self.typed_value.get() {
            Some(text) => text.parse::<i32>().ok().map(i64::from),
            None => Some(self.default_value.get()),
        }
    }

    /// The step that a button stands for; `None` disables the button.
    fn command(self, kind: StepKind) -> Option<String> {
        Some(match (kind, self.level) {
            (StepKind::Read, _) => format!("read {}", self.row()?),
            (StepKind::Write, _) => format!("write {} = {}", self.row()?, self.value()?),
            (StepKind::Begin, Some(level)) => format!("begin {}", level.get()),
            _ => kind.keyword(),
        })
    }

    /// Adds a step at the playback position, and moves just past it.
    fn run(self, kind: StepKind) {
        let (player, name) = (self.player, self.name.get_value());
        // A transaction that began implicitly would have the declared level, not the chosen one.
        let needs_begin = matches!(kind, StepKind::ReadAll | StepKind::Read | StepKind::Write)
            && self.database.read().as_ref().zip(self.level).is_some_and(|(db, level)| {
                level.get() != db.isolation.level && !is_in_transaction(db, &name)
            });
        let kinds = needs_begin.then_some(StepKind::Begin).into_iter().chain([kind]);
        let commands = kinds.filter_map(|kind| self.command(kind));
        let steps: Vec<_> =
            commands.map(|command| PlannedStatement::now(format!("{name}: {command}"))).collect();
        player.reserve_time(SETTLE_MICROS);
        player.inject_statements(&steps);
        player.pause();
        player.seek(player.read(Session::seek_target).0 + SETTLE_MICROS);
    }

    /// The history colors the sessions in the order of their first steps.
    fn hue(self) -> String {
        let (database, name) = (self.database.read(), self.name.get_value());
        hue(sessions_by_first_step(database.as_ref())
            .iter()
            .position(|other| *other == name)
            .unwrap_or(0))
    }

    fn button(self, kind: StepKind) -> impl IntoView {
        view! {
            <button type="button" class="button small"
                data-role=format!("txn-{}", kind.keyword().replace(' ', "-"))
                disabled=move || self.command(kind).is_none() on:click=move |_| self.run(kind)
            >
                {kind.label()}
            </button>
        }
    }

    fn card(self) -> impl IntoView {
        let option = move |name: String| {
            let is_selected = self.row().as_ref() == Some(&name);
            view! { <option prop:selected=is_selected>{name}</option> }
        };
        view! {
            <div class="session-card" role="group" style=("--hue", move || self.hue())
                aria-label=format!("Session {}", self.name.get_value())
                data-session=self.name.get_value()
            >
                <b>{self.name.get_value()}</b>
                <label>
                    "Row"
                    <select class="field" data-role="txn-row"
                        on:change=move |event| self.chosen_row.set(event_target_value(&event))
                    >
                        {move || self.rows.get().into_iter().map(option).collect_view()}
                    </select>
                </label>
                <label>
                    "New value"
                    <input class="field" type="number" data-role="txn-value"
                        value=move || self.default_value.get()
                        on:input=move |event| self.typed_value.set(Some(event_target_value(&event))) />
                </label>
                <div class="button-row">{StepKind::ALL.map(|kind| self.button(kind))}</div>
            </div>
        }
    }
}

/// The sessions so far, padded to the two that a conflict needs.
fn sessions_by_first_step(db: Option<&DatabaseView>) -> Vec<String> {
    let mut names: Vec<_> =
        db.iter().flat_map(|db| &db.sessions).map(ToString::to_string).collect();
    for spare in ["t1", "t2"].map(String::from) {
        if names.len() < 2 && !names.contains(&spare) {
            names.push(spare);
        }
    }
    names
}

/// The sessions in the order of their cards, which does not depend on who acts first.
pub(crate) fn session_names(db: Option<&DatabaseView>) -> Vec<String> {
    let mut names = sessions_by_first_step(db);
    names.sort();
    names
}
