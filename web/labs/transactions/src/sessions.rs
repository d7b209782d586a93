//! The stage on which the user plays the sessions of one database by hand.
//!
//! A banner states the task and later the outcome of the latest round, which `round` defines. Below
//! it, each session's buttons head its column of the `schedule`, beside the database and its rows.
//! Choosing another isolation level repeats the round at that level, so that the level is the only
//! difference between the two outcomes.

use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_builder::action_sentence::{Voice, reports};
use shardlab_builder::challenges::RESET_SESSION;
use shardlab_lab_transactions::system::level::LEVELS;
use shardlab_lab_transactions::view::inspect::DatabaseView;
use shardlab_layout::picture::model::{Note, Tone};
use shardlab_layout::wording::capitalize;
use shardlab_ui::picture::{NodeCard, watch_nodes};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

use super::controls::{STEP_GAP, SessionControls, run_steps};
use super::{chains, narration, replica_list, round, schedule, story};

const MAX_SHOWN_VERSIONS: usize = 2;
const SERIALIZABLE: &str = "serializable";

/// The state that the parts of the stage share.
#[derive(Clone, Copy)]
struct Stage {
    player: Player,
    database: Memo<Option<DatabaseView>>,
    /// The keywords of the isolation levels that the database offers.
    levels: Memo<Vec<&'static str>>,
    /// The isolation level of new transactions.
    level: RwSignal<&'static str>,
}

#[component]
pub(crate) fn Sessions(player: Player, database: Memo<Option<DatabaseView>>) -> impl IntoView {
    // The switch follows the latest transaction, which may come from a demonstration or a link.
    let level_in_use = Memo::new(move |_| database.read().as_ref().map_or("", latest_level));
    let level = RwSignal::new(level_in_use.get_untracked());
    Effect::new(move |_| level.set(level_in_use.get()));
    let levels = Memo::new(move |_| {
        let product = database.read().as_ref().map_or("", |db| db.isolation.product);
        let offered = LEVELS.iter().filter(|(owner, ..)| owner.keyword() == product);
        offered.map(|(_, _, doc)| doc.keyword).collect::<Vec<_>>()
    });
    let stage = Stage { player, database, levels, level };
    let steps = move |db: &DatabaseView| {
        schedule::schedule(db, &player.read(|run| action_numbers(run, db)))
    };
    let rows = move |db: &DatabaseView| chains::chains(player, db, MAX_SHOWN_VERSIONS);
    view! {
        <section class="sheet sessions" data-sheet="database">
            {stage.banner()}
            <div class="session-columns">
                <SessionControls player database level />
                {move || database.read().as_ref().map(steps)}
            </div>
            <div class="session-data">
                {stage.level_switch()}
                {stage.machines()}
                {move || database.read().as_ref().map(rows)}
                {move || database.read().as_ref().and_then(rule)}
            </div>
        </section>
    }
}

fn latest_level(db: &DatabaseView) -> &'static str {
    let latest =
        db.transactions.iter().rposition(|txn| &*db.sessions[txn.session] != RESET_SESSION);
    latest.map_or(db.isolation.level, |txn| round::level_of(db, txn))
}

/// The doctors' rule, checked against the committed rows.
fn rule(db: &DatabaseView) -> Option<AnyView> {
    let count = story::on_call(db, db.steps.len())?.len();
    let class = if count == 0 { "session-rule fault" } else { "session-rule" };
    let text = format!("On call: {count}, required: 1");
    Some(view! { <div class=class>{text}</div> }.into_any())
}

/// The number under which the timeline and "What happened" list each step, by step index.
fn action_numbers(run: &Session, db: &DatabaseView) -> BTreeMap<usize, u32> {
    let (actions, reports) = (run.actions(), reports(run, Voice::User));
    let numbered = actions.iter().filter_map(|action| {
        let report = reports.iter().rfind(|report| report.at == action.at)?;
        Some((narration::step_of(db, action)?, report.number))
    });
    numbered.collect()
}

impl Stage {
    /// The database, if its latest round has any steps.
    fn played(self) -> Option<DatabaseView> {
        self.database.get().filter(|db| !round::steps(db).is_empty())
    }

    fn choose_level(self, keyword: &'static str) {
        if self.level.get() == keyword {
            return;
        }
        self.level.set(keyword);
        if let Some(db) = self.played() {
            run_steps(self.player, &round::repeat(&db, keyword, STEP_GAP));
        }
    }

    /// The outcome, with the buttons that start another round.
    fn banner(self) -> AnyView {
        let outcome =
            Memo::new(move |_| self.database.read().as_ref().map_or_default(round::outcome));
        let offers_cure = move || {
            outcome.read().class == "fault"
                && self.level.get() != SERIALIZABLE
                && self.levels.read().contains(&SERIALIZABLE)
        };
        let start_over = move |_| {
            if let Some(db) = self.played() {
                run_steps(self.player, &round::reset(&db));
            }
        };
        let reset_button = NodeRef::<leptos::html::Button>::new();
        let cure = move |_| {
            self.choose_level(SERIALIZABLE);
            // The pressed button disappears, and must not take the keyboard focus with it.
            if let Some(button) = reset_button.get() {
                let _ = button.focus();
            }
        };
        view! {
            <div class=move || format!("round-outcome {}", outcome.read().class)>
                <p role="status" data-role="round-outcome">
                    <b>{move || outcome.get().headline}</b>" "
                    <span>{move || outcome.get().reason}</span>
                </p>
                <button type="button" class="button main" data-role="txn-repeat"
                    hidden=move || !offers_cure() on:click=cure
                >
                    "Repeat at Serializable"
                </button>
                <button type="button" class="button" data-role="txn-reset" node_ref=reset_button
                    aria-disabled=move || self.played().is_none().to_string() on:click=start_over
                >
                    "Start over"
                </button>
            </div>
        }
        .into_any()
    }

    /// The card of the only machine, or else the list of replicas.
    fn machines(self) -> AnyView {
        let Self { player, database, .. } = self;
        let nodes = watch_nodes(player, /* cluster */ 0);
        let only_node = Memo::new(move |_| match &nodes.read()[..] {
            [only] => Some(only.name.clone()),
            _ => None,
        });
        let caption = Signal::derive(|| Note::new(Tone::Neutral, "the database".to_owned()));
        let replicas = move |db: &DatabaseView| {
            (!db.replicas.is_empty()).then(|| replica_list(player, &db.replicas))
        };
        view! {
            {move || only_node.get().map(|name| view! { <NodeCard player nodes name caption /> })}
            {move || database.read().as_ref().and_then(replicas)}
        }
        .into_any()
    }

    fn level_switch(self) -> AnyView {
        let button = move |keyword: &'static str| {
            view! {
                <button type="button" data-level=keyword title="Repeats the steps at this level"
                    aria-pressed=move || (self.level.get() == keyword).to_string()
                    on:click=move |_| self.choose_level(keyword)
                >
                    {capitalize(&keyword.replace('-', " "))}
                </button>
            }
        };
        view! {
            <div class="level-choice" role="group" aria-label="Isolation level">
                <b aria-hidden="true">"Isolation level"</b>
                <For each=move || self.levels.get() key=|keyword| *keyword children=button />
            </div>
        }
        .into_any()
    }
}
