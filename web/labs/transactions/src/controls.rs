//! Buttons with which the user plays the sessions by hand: begin, read, write, commit and abort.
//!
//! Each button adds a step, such as `t1: read x`, to the scenario. Every database of the scenario
//! runs that step, so their reactions can be compared. The crate root defines the terms.

use leptos::prelude::*;
use shardlab_lab_transactions::inspect::DatabaseView;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

use super::chart::hue;

/// Playback advances this far after a statement, so that its result is visible.
const SETTLE_MICROS: u64 = 100_000;
const DEFAULT_VALUE_TO_WRITE: i32 = 42;

/// The kind of step that a button adds.
#[derive(Clone, Copy)]
enum StepKind {
    Begin,
    Read,
    Write,
    Commit,
    Abort,
}

impl StepKind {
    const ALL: [Self; 5] = [Self::Begin, Self::Read, Self::Write, Self::Commit, Self::Abort];

    fn label(self) -> &'static str {
        match self {
            Self::Begin => "Begin",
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

/// A row of buttons for each session, and the fields that choose the row and the value to write.
#[component]
pub(crate) fn SessionControls(
    player: Player,
    database: Memo<Option<DatabaseView>>,
) -> impl IntoView {
    let sessions = Memo::new(move |_| session_names(database.read().as_ref()));
    let rows = Memo::new(move |_| {
        database
            .read()
            .iter()
            .flat_map(|db| &db.rows)
            .map(|row| row.name.to_string())
            .collect::<Vec<_>>()
    });
    let chosen_row = RwSignal::new(String::new());
    // `None` while the field does not hold an integer.
    let value = RwSignal::new(Some(DEFAULT_VALUE_TO_WRITE));
    let row = move || {
        let (rows, chosen) = (rows.get(), chosen_row.get());
        if rows.contains(&chosen) { Some(chosen) } else { rows.into_iter().next() }
    };
    // The step that a button stands for; `None` disables the button.
    let command = move |kind: StepKind| match kind {
        StepKind::Read => Some(format!("read {}", row()?)),
        StepKind::Write => Some(format!("write {} = {}", row()?, value.get()?)),
        StepKind::Begin | StepKind::Commit | StepKind::Abort => Some(kind.keyword()),
    };
    let session_buttons = move |(index, name): (usize, String)| {
        let buttons = StepKind::ALL.map(|kind| {
            let name = name.clone();
            let on_click = move |_| {
                if let Some(command) = command(kind) {
                    run(player, &format!("{name}: {command}"));
                }
            };
            view! {
                <button type="button" class="button small"
                    data-role=format!("txn-{}", kind.keyword())
                    disabled=move || command(kind).is_none() on:click=on_click
                >
                    {kind.label()}
                </button>
            }
        });
        let (label, title) = (format!("Session {name}"), name.clone());
        view! {
            <div role="group" aria-label=label data-session=name>
                <b class="snapshot-tag" style=("--hue", hue(index))>{title}</b>
                {buttons}
            </div>
        }
    };
    let option = move |name: String| {
        let is_selected = row().as_ref() == Some(&name);
        view! { <option prop:selected=is_selected>{name}</option> }
    };
    view! {
        <div class="session-controls">
            <For
                each={move || sessions.get().into_iter().enumerate()}
                key=Clone::clone children=session_buttons />
            <div>
                <label>
                    "Row"
                    <select class="field" data-role="txn-row"
                        on:change=move |event| chosen_row.set(event_target_value(&event))
                    >
                        {move || rows.get().into_iter().map(option).collect_view()}
                    </select>
                </label>
                <label>
                    "Value to write"
                    <input class="field" type="number" value=value.get_untracked()
                        data-role="txn-value"
                        on:input=move |event| value.set(event_target_value(&event).parse().ok()) />
                </label>
            </div>
        </div>
    }
}

/// The sessions so far, padded to the two that a conflict needs.
fn session_names(db: Option<&DatabaseView>) -> Vec<String> {
    let mut names: Vec<_> =
        db.iter().flat_map(|db| &db.sessions).map(ToString::to_string).collect();
    for spare in ["t1", "t2"].map(String::from) {
        if names.len() < 2 && !names.contains(&spare) {
            names.push(spare);
        }
    }
    names
}

/// Adds a statement at the playback position, and moves just past it.
fn run(player: Player, statement: &str) {
    player.pause();
    player.reserve_time(SETTLE_MICROS);
    player.inject_statement(statement);
    player.seek(player.read(Session::seek_target).0 + SETTLE_MICROS);
}
