//! The close-up of a database: the sessions' statements beside the rows that they read and write.
//!
//! A sentence below both names the anomaly, abort or wait that the history has reached. Generated
//! clients have no statements to show, so a workload is drawn as its clients and attempts instead.

mod arrows;
mod cycle;
mod frames;
mod precedence;
mod read_marks;
mod rows;
mod statements;
mod sums;
mod verdict;
mod waits;
mod workload;

use shardlab_layout::palette::hue_color;
use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_lab_transactions::view::contention::ContentionView;
use shardlab_lab_transactions::view::inspect::{DatabaseView, IsolationView};
use shardlab_lab_transactions::view::view_model;
use shardlab_layout::wording::capitalize;
use shardlab_ui::closeup::marks::{highlights_part, machine_buttons};
use shardlab_ui::closeup::publish_name_colors;
use shardlab_ui::closeup::{CloseupOptions, is_hidden};
use shardlab_ui::picture::watch_nodes;
use shardlab_ui::player::Player;

use crate::{columns, story};

pub(crate) fn closeup(player: Player, cluster: usize) -> AnyView {
    let database = player.watch(move |session| {
        let mut db = columns::arrange_at_least(session, view_model::database(session, cluster)?, 1);
        // Frames tell a session's transactions apart, so their names need no numbers.
        for txn in &mut db.transactions {
            txn.name = capitalize(&db.sessions[txn.session]);
        }
        Some(db)
    });
    publish_name_colors(move || database.read().as_ref().map_or_default(name_colors));
    let scripted_steps = player.watch_text(|session| {
        let statements = session.scenario().statements.iter();
        statements.filter_map(|statement| columns::session_of(&statement.command)).count()
    });
    let contention = player.watch(move |session| view_model::contention(session, cluster));
    // The bars take their scale from the whole run, so that they grow during playback.
    let full_scale = player.watch_whole_run(view_model::max_attempt_count);
    let activity = move |db: &DatabaseView| match (db.client_and_commit_counts, contention.get()) {
        (Some(counts), Some(contention)) if db.steps.is_empty() => {
            workload::activity(player, counts, &contention, full_scale.get())
        }
        _ => statements::sessions(player, db, scripted_steps.get()),
    };
    let outcome =
        Memo::new(move |_| database.read().as_ref().and_then(verdict::verdict).unwrap_or_default());
    let sums = move || {
        let is_kept = shows(player, "versions") && !is_hidden(&player.text.read(), "sums");
        let is_shown = is_kept || highlights_part(player, "sum");
        database.read().as_ref().filter(|_| is_shown).and_then(|db| sums::sums(player, db))
    };
    let graph = move || {
        database
            .read()
            .as_ref()
            .filter(|_| shows(player, "graph"))
            .and_then(|db| precedence::graph(player, db))
    };
    view! {
        <div class="txn-closeup" data-role="database-closeup">
            {move || database.read().as_ref().map(activity)}
            {graph}
            {database_card(player, cluster, database, contention)}
            {sums}
            <p class=move || format!("txn-verdict {}", outcome.read().class)
                data-evidence=move || highlights_part(player, "verdict")
            >
                <b>{move || outcome.get().headline}</b>" "{move || outcome.get().reason}
            </p>
        </div>
    }
    .into_any()
}

/// Whether the scenario asks for an optional part, as in `# closeup: show versions`.
fn shows(player: Player, part: &str) -> bool {
    CloseupOptions::parse(&player.text.read()).shows(part)
}

/// Whether to draw `part` of the bookkeeping of serializable snapshot isolation. The parts accompany
/// the precedence graph, but only at the level that keeps them, and a lesson may hide each.
fn shows_ssi_part(player: Player, db: &DatabaseView, part: &str) -> bool {
    uses_ssi(db) && shows(player, "graph") && !is_hidden(&player.text.read(), part)
}

fn uses_ssi(db: &DatabaseView) -> bool {
    db.isolation == IsolationView { product: "postgres", level: "serializable" }
}

fn name_colors(db: &DatabaseView) -> BTreeMap<String, String> {
    let sessions = columns::names(db).into_iter().enumerate();
    let colors = sessions.flat_map(|(session, name)| {
        [(name, hue_color(session)), (story::actor(db, session), hue_color(session))]
    });
    colors.collect()
}

/// Names the mechanism where a product's own name for its level would mislead.
fn isolation_label(db: &DatabaseView) -> String {
    let IsolationView { product, level } = db.isolation;
    let level = level.replace('-', " ");
    match (product, level.as_str()) {
        ("foundationdb", _) => "optimistic".to_owned(),
        ("postgres", "repeatable read") => "snapshot isolation".to_owned(),
        ("postgres", _) | ("locking", "read uncommitted") => level.clone(),
        ("locking", _) => format!("{level}, using locks"),
        _ => format!("{level}, like {product}"),
    }
}

/// The database with its rows: versions and locks for scripted sessions, or demand for a workload.
fn database_card(
    player: Player,
    cluster: usize,
    database: Memo<Option<DatabaseView>>,
    contention: Memo<Option<ContentionView>>,
) -> AnyView {
    let hides = move |part: &str| is_hidden(&player.text.read(), part);
    let contents = move || match contention.get() {
        Some(contention) => Some(workload::rows(player, &contention.rows)),
        None => database.read().as_ref().map(|db| rows::rows(player, db)),
    };
    let total = move || {
        let is_shown = !hides("total") && contention.read().is_none();
        let total = database.read().as_ref().filter(|_| is_shown).and_then(rows::total)?;
        Some(view! { <b data-evidence=highlights_part(player, "total")>{total}</b> })
    };
    let counter = move || {
        let latest = rows::commit_number(
            database.read().as_ref().filter(|_| shows(player, "versions"))?,
            |_| true,
        );
        Some(view! {
            <span class="txn-counter" data-evidence=highlights_part(player, "counter")>
                "Latest commit "<b>{format!("#{latest}")}</b>
            </span>
        })
    };
    let nodes = watch_nodes(player, cluster);
    let machines = move || Vec::from_iter(nodes.get().into_iter().filter(|node| !node.is_client));
    let is_down = move || machines().iter().all(|node| node.is_down);
    // The disk matters only to durability. Its room is reserved, so that the rows hold still.
    let disk = move || {
        let is_small = database.read().as_ref()?.rows.len() <= rows::MAX_ROWS;
        if !is_small || hides("machines") || contention.read().is_some() {
            return None;
        }
        let stored = player.read(|session| view_model::rows_on_disk(session, cluster))?;
        let is_highlighted = highlights_part(player, "disk");
        let is_revealed = is_highlighted || is_down();
        Some(view! {
            <p class="txn-disk" class:revealed=is_revealed data-evidence=is_highlighted>
                <span data-pictogram="disk">"On disk"</span>" "<b>{stored}</b>
            </p>
        })
    };
    view! {
        <div class="closeup-card txn-database" class:down=is_down class:without-locks=move || hides("locks")
            class:without-history=move || hides("history") class:without-bars=move || hides("total")
            class:without-snapshots=move || hides("snapshots") class:with-hours=move || shows(player, "hours")
        >
            <div class="txn-line">
                <b data-pictogram="database">"Database"</b>
                {move || (!hides("machines")).then(|| machine_buttons(player, machines))}
                {counter}
                <span class="txn-level" hidden=move || hides("level")
                    data-evidence=move || highlights_part(player, "level")
                >
                    {move || database.read().as_ref().map(isolation_label)}
                </span>
            </div>
            {contents}
            <div class="txn-line txn-total">{total}</div>
            {disk}
        </div>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_runtime::lab::Registry;
    use shardlab_runtime::session::Session;
    use wasm_bindgen_test::wasm_bindgen_test;

    static LABS: Registry = Registry::new(&[&shardlab_lab_transactions::LAB]);
    const SKEW: &str = "a: read x y\nb: read x y\na: write x = 0\nb: write y = 0\n";

    fn run(level: &str, steps: &str) -> DatabaseView {
        let mut session =
            Session::open(LABS, &format!("end 9s\ndatabase d: {level}, x = 5, y = 5\n{steps}"));
        session.run_to_end();
        session.seek(session.end());
        view_model::database(&session, 0).unwrap()
    }

    #[wasm_bindgen_test]
    fn arrows_appear_before_the_anomaly_does() {
        let db = run("repeatable-read", SKEW);
        let arrows = arrows::missed_writes(&db, &[0, 1, 2, 3]);
        assert_eq!(Vec::from_iter(arrows.iter().map(|arrow| arrow.ends)), [[0, 3], [1, 2]]);
        assert_eq!(verdict::verdict(&db), None);
    }

    #[wasm_bindgen_test]
    fn the_waits_of_a_deadlock_form_a_cycle() {
        let steps = "a: write x = 1\nb: write y = 1\na: write y = 2\nb: write x = 2";
        let waits = waits::waits(&run("read-committed", steps), &[0, 1, 2, 3]);
        let state = waits::WaitState::Deadlocked;
        assert_eq!(waits, [[2, 1], [3, 0]].map(|ends| waits::Wait { ends, state }));
    }

    #[wasm_bindgen_test]
    fn a_wait_finishes_when_the_holder_commits() {
        let state = |steps: &str| waits::waits(&run("read-committed", steps), &[0, 1])[0].state;
        let conflict = "a: write x = 1\nb: write x = 2";
        assert_eq!(state(conflict), waits::WaitState::Blocked);
        assert_eq!(state(&format!("{conflict}\na: commit")), waits::WaitState::Finished);
    }

    #[wasm_bindgen_test]
    fn a_search_misses_only_a_matching_insert() {
        let db = run("serializable", "a: read where value = 9\nb: insert p = 8\nb: insert q = 9");
        let arrows = arrows::missed_writes(&db, &[0, 1, 2]);
        assert_eq!(Vec::from_iter(arrows.iter().map(|arrow| arrow.ends)), [[0, 2]]);
    }

    #[wasm_bindgen_test]
    fn serial_transactions_miss_nothing() {
        let db = run("repeatable-read", "a: read x\na: commit\nb: write x = 0");
        assert!(arrows::missed_writes(&db, &[0, 1, 2]).is_empty());
    }

    #[wasm_bindgen_test]
    fn a_serial_order_follows_the_arrows_once_all_have_finished() {
        let order = |steps: &str| precedence::serial_order(&run("repeatable-read", steps));
        let missed = "a: write x = 0\nb: read x\na: commit";
        assert_eq!(order(missed), None);
        assert_eq!(order(&format!("{missed}\nb: commit")), Some(vec![1, 0]));
        assert_eq!(order(&format!("{SKEW}a: commit\nb: commit")), None);
    }

    #[wasm_bindgen_test]
    fn the_abort_of_a_pivot_names_both_dependencies() {
        let steps = "a: read x\nb: read y\nb: write x = 0\nc: write y = 0\nc: commit\nb: commit";
        let reason = verdict::verdict(&run("serializable", steps)).unwrap().reason;
        assert_eq!(reason, "A missed B's write, and B missed C's.");
    }

    #[wasm_bindgen_test]
    fn verdict_tells_an_anomaly_from_its_prevention() {
        let steps = format!("{SKEW}a: commit\nb: commit");
        let headline = |level| verdict::verdict(&run(level, &steps)).unwrap().headline;
        assert_eq!(headline("repeatable-read"), "Write skew.");
        assert_eq!(headline("serializable"), "The database aborted B's transaction.");
    }
}
