//! One case per lab (simulated system): its view, an interaction, the share link and the trace
//! hash.
//!
//! Counts, cluster names (`rush`, `many`, `aware`) and values come from each case's scenario in
//! `static/scenarios`. `many.n21` is node `n21` of cluster `many`.
//! `data-sheet` marks a lab's panel of details.

use include_dir::{Dir, include_dir};
use shardlab::session::Session;
use shardlab_web::LABS;
use wasm_bindgen_test::wasm_bindgen_test;

use crate::package::trace_hash;
use crate::page::{self, click, expect_clock, expect_count, expect_scenario, expect_text, fill};
use crate::program::can_run;

static SCENARIOS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../static/scenarios");
static SNAPSHOTS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../tests/tests/snapshots");

/// A gallery scenario, opened paused at `start_ms`.
struct Case {
    lab: &'static str,
    name: &'static str,
    start_ms: u64,
}

/// Declares a test for each lab, which interacts through the function of the same name.
macro_rules! cases {
    ($($lab:ident: $name:literal at $start_ms:literal,)*) => {
        const CASES: &[Case] = &[$($lab::CASE),*];
        $(mod $lab {
            use super::*;

            pub(super) const CASE: Case = Case { lab: stringify!($lab), name: $name, start_ms: $start_ms };

            #[wasm_bindgen_test]
            async fn interacts_and_shares() {
                if can_run(CASE.scenario()).await {
                    CASE.run($lab).await;
                }
            }

            #[wasm_bindgen_test]
            async fn trace_hash_matches_native() {
                if can_run(CASE.scenario()).await {
                    assert_eq!(trace_hash(CASE.scenario()), CASE.native_hash());
                }
            }
        })*
    };
}

cases! {
    // The lab, its scenario's file name, and the start time in milliseconds.
    commit: "commit-in-doubt" at 1_000,
    ids: "ids-snowflake-limit" at 1_000,
    placement: "paper-heirs" at 500,
    program: "program-gossip" at 2_400,
    quorum: "quorum-siblings" at 3_000,
    raft: "raft-bug-figure-8" at 500,
    ring: "racks" at 1_000,
    shards: "shards-atomic-slot" at 2_000,
    sql: "sql-one-shard" at 4_500,
    storage: "storage-bug-ack" at 400,
    transactions: "txn-deadlock" at 6_500,
}

impl Case {
    fn scenario(&self) -> &'static str {
        let file = SCENARIOS.get_file(format!("{}/{}.lab", self.lab, self.name));
        file.unwrap().contents_utf8().unwrap()
    }

    /// The trace hash that the native gallery test pins; it follows the name in the snapshot file.
    fn native_hash(&self) -> &'static str {
        let file = SNAPSHOTS.get_file(format!("suites__gallery__{}_traces.snap", self.lab));
        let words = file.unwrap().contents_utf8().unwrap().split_whitespace();
        words.skip_while(|word| *word != self.name).nth(1).unwrap()
    }

    async fn run(&self, interact: impl AsyncFn()) {
        let start_micros = self.start_ms * 1_000;
        page::provide_example(self.name, self.scenario());
        page::open(&format!("#gallery={}&at={start_micros}&view=nodes", self.name)).await;
        expect_scenario(self.scenario()).await;
        expect_clock(start_micros).await;
        interact().await;

        page::set_playing(false).await;
        let link = page::share().await;
        // After an edit, the playhead may still be replaying toward the position in the link.
        let position = link.split('&').find_map(|parameter| parameter.strip_prefix("at="));
        let time = position.expect("the link should have a position").parse().unwrap();
        expect_clock(time).await;
        let scenario = page::scenario();
        page::close().await;

        page::open(&link).await;
        expect_scenario(&scenario).await;
        expect_clock(time).await;
        assert_eq!(page::share().await, link);
        page::close().await;
    }
}

#[wasm_bindgen_test]
async fn every_registered_lab_has_a_case() {
    let can_run_programs = can_run(program::CASE.scenario()).await;
    // A registration prints as its lab's keyword. The order decides who parses a shared keyword.
    assert_eq!(format!("{:?}", LABS.simulation_registry), format!("{:?}", shardlab::LABS));
    assert_eq!(LABS.entries.len(), LABS.simulation_registry.iter().count(), "a lab has no view");
    let sessions: Vec<_> =
        CASES.iter().map(|case| Session::open(LABS.simulation_registry, case.scenario())).collect();
    for (lab, view) in LABS.entries.iter().zip(LABS.views()) {
        if !can_run_programs && crate::program::has_programs(lab.starter_declaration) {
            continue;
        }
        assert!(
            sessions.iter().any(|session| view.is_used_by(session)),
            "no case for `{}`",
            // This sample cluster declaration identifies the lab.
            lab.starter_declaration
        );
    }
}

async fn commit() {
    const IN_DOUBT: &str = "[data-sheet=transfers] .picture-replica.fault";
    click("[data-role=toggle-console]").await;
    expect_count(IN_DOUBT, 2).await;
    // Resolving forces a decision on one of the two in-doubt participants.
    click("[data-role=lifelines] [data-node=n1]").await;
    expect_text("[data-role=resolve]", "Force commit on n1").await;
    click("[data-role=resolve]").await;
    expect_count(IN_DOUBT, 1).await;
}

async fn ids() {
    expect_count("[data-sheet=ids]", 2).await;
    expect_text("[data-sheet=ids]", "rush: Snowflake").await;
    click("[data-role=section-ids] .collapsible-head button").await;
    // A Snowflake ID, whose timestamp falls on the date below.
    fill("[data-role=id]", "1541815603606036480").await;
    expect_text("[data-role=id-decoded]", "2022-06-28").await;
}

async fn placement() {
    expect_count("[data-role=machine]", 40).await;
    click("[data-role=fault-add]").await;
    page::find("[data-role=machine][data-node='many.n21']").await;
}

/// The tests' page has no link to CodeMirror, so this uses the text area that stands in for it.
async fn program() {
    expect_count("[data-role=machine]", 5).await;
    expect_text("[data-role=console]", "learns A from n1").await;
    fill(".code-editor-plain", "console.log('edited');\nmissing();").await;
    expect_text("[data-role=program-status]", "not been run").await;
    click("[data-role=run-program]").await;
    expect_text("[data-role=program-error]", "at line 2").await;
    expect_count("[data-role=machine][data-state=halted]", 5).await;
}

async fn quorum() {
    // Concurrent writes have left two sibling values. `wishlist` is a key that was never written.
    expect_text("[data-role=key-replicas] tbody", "milk, bread").await;
    expect_text("[data-role=key-replicas] tbody", "milk, eggs").await;
    fill("[data-role=key-replicas-input]", "wishlist").await;
    expect_text("[data-role=key-replicas-summary]", "wishlist").await;
    expect_text("[data-role=key-replicas] tbody", "no value").await;
}

async fn raft() {
    expect_count(".board-rows .board-node", 5).await;
    page::find(".board-cells").await;
    // Add a node to the Raft group.
    click("[data-role=fault-add]").await;
    expect_count(".board-rows .board-node", 6).await;
}

async fn ring() {
    // `data-role=machine` marks a node in the cluster drawing.
    const CRASHED: &str = "[data-role=machine].down";
    expect_count("[data-role=machine]", 12).await;
    expect_count(CRASHED, 0).await;
    click("[data-role=fault-crash]").await;
    page::find("[data-role=fault-picker]").await;
    click("[data-role=machine][data-node='aware.n5']").await;
    page::find(&format!("{CRASHED}[data-node='aware.n5']")).await;
}

async fn shards() {
    expect_count("[data-role=shard]", 2).await;
    // Select `s1`, then move it to the other group.
    click("[data-group=g2][data-shard=s1]").await;
    click("[data-role=move-shard]").await;
    page::set_playing(true).await;
    page::find("[data-group=g1][data-shard=s1]").await;
}

async fn sql() {
    click("[data-role=show-statements]").await;
    expect_text("[data-role=sql-tables]", "orders").await;
    click("[data-role=sql-write]").await;
    // This page has no CodeMirror, so the editor stays a text area.
    fill(
        "[data-role=sql-editor] textarea",
        "select max(customer) * 2 from orders where customer = 432",
    )
    .await;
    click("[data-role=sql-run]").await;
    expect_count("[data-role=sql-result] td", 1).await;
    expect_text("[data-role=sql-result] td", "864").await;
}

/// The storage view has no controls, so this case changes the engine in the editor.
async fn storage() {
    expect_text("[data-role=engine-drawing]", "Memtable").await;
    fill(".editor-field", &page::scenario().replace("lsm levelled", "btree")).await;
    expect_text("[data-sheet=engine] h3", "B-tree").await;
}

async fn transactions() {
    // `interleaving` is this run's table of steps. `interleavings-start` explores every order of
    // the steps, and `interleaving-map` then has a link for each.
    expect_text("[data-role=interleaving]", "deadlock").await;
    expect_count("[data-role=interleaving-map] a", 0).await;
    click("[data-role=interleavings-start]").await;
    // Two transactions of three steps each have 20 interleavings.
    expect_count("[data-role=interleaving-map] a", 20).await;
}
