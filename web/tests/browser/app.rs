//! Behavior common to all labs: routing, seeds, focus and cleanup.
//!
//! In URLs, `at` opens the scenario paused at that simulated time and `sel` selects a node. Clock
//! values are in microseconds. `.hero` is the start page's banner, `.lab` is the page that runs a
//! scenario, and `[data-role=machine]` is a drawn storage node.

use leptos::prelude::{document, window};
use shardlab::session::encode_link;
use wasm_bindgen_test::wasm_bindgen_test;

use crate::page::{self, click, expect_clock, expect_count, expect_scenario, wait_until};

const RING: &str = "\
title    Four nodes
end      60s
ring     4 nodes, 8 vnodes
load     100 keys \"user:{n}\"
traffic  c: 10/s
";

async fn open_paused(scenario: &str) {
    page::open(&format!("#{}&at=1000000", encode_link(scenario))).await;
    expect_scenario(scenario).await;
    expect_clock(1_000_000).await;
}

async fn expect_url_of(scenario: &str) {
    let link = encode_link(scenario);
    wait_until("the URL to update", || window().location().hash().unwrap().contains(&link)).await;
}

#[wasm_bindgen_test]
async fn back_and_forward_switch_pages() {
    let history = window().history().unwrap();
    page::provide_example("txn-deadlock", RING);
    page::open("#").await;
    click(".card[data-scenario=txn-deadlock] a").await;
    page::find(".editor-field").await;
    let scenario = page::scenario();
    // Writing the time into the example's address must not add a history entry.
    let has_time = || window().location().hash().unwrap().starts_with("#gallery=txn-deadlock&at=");
    wait_until("the URL to update", has_time).await;

    history.back().unwrap();
    page::find(".hero").await;
    expect_count(".lab", 0).await;
    history.forward().unwrap();
    expect_scenario(&scenario).await;
    page::close().await;
}

#[wasm_bindgen_test]
async fn back_and_forward_step_through_edits() {
    let history = window().history().unwrap();
    let edited = RING.replace("4 nodes", "5 nodes");
    open_paused(RING).await;
    page::fill(".editor-field", &edited).await;
    expect_url_of(&edited).await;

    history.back().unwrap();
    expect_scenario(RING).await;
    expect_count("[data-role=machine]", 4).await;
    history.forward().unwrap();
    expect_scenario(&edited).await;
    expect_count("[data-role=machine]", 5).await;
    page::close().await;
}

#[wasm_bindgen_test]
async fn back_leaves_a_damaged_link() {
    page::open("#").await;
    page::find(".hero").await;
    let link = encode_link(RING);
    window().location().set_hash(&link[..link.len() - 8]).unwrap();
    page::find(".editor-field").await;
    expect_url_of(&page::scenario()).await;

    window().history().unwrap().back().unwrap();
    page::find(".hero").await;
    page::close().await;
}

#[wasm_bindgen_test]
async fn published_links_open() {
    // Each entry is a `link <encoded scenario>` line followed by the indented scenario text.
    let fixture = include_str!("../../../tests/golden/links.txt");
    let entries: Vec<_> = fixture.split("\nlink ").skip(1).collect();
    assert!(!entries.is_empty());
    for entry in entries {
        let (link, indented) = entry.split_once('\n').unwrap();
        let lines = indented.split_inclusive('\n').filter_map(|line| line.strip_prefix("  "));
        page::open(&format!("#{link}&at=1000")).await;
        expect_scenario(&lines.collect::<String>()).await;
        expect_clock(1_000).await;
        page::close().await;
    }
}

#[wasm_bindgen_test]
async fn link_restores_the_selection_and_view() {
    page::open(&format!("#{}&at=1500000&sel=n2&view=messages", encode_link(RING))).await;
    page::find("[data-role=node-panel][data-node=n2]").await;
    // The messages view is a space-time diagram.
    page::find("[data-role=spacetime]").await;
    page::close().await;
}

#[wasm_bindgen_test]
async fn new_seed_is_an_undoable_edit() {
    let seed = || -> Option<u64> {
        page::scenario().lines().find_map(|line| line.strip_prefix("seed")?.trim().parse().ok())
    };
    open_paused(RING).await;
    let mut seeds = Vec::new();
    for _ in 0..2 {
        click("[data-role=new-seed]").await;
        wait_until("a seed line", || seed().is_some()).await;
        seeds.push(seed());
        click("[data-role=undo]").await;
        expect_scenario(RING).await;
    }
    assert_ne!(seeds[0], seeds[1]);
    page::close().await;
}

#[wasm_bindgen_test]
async fn focus_survives_playback() {
    const RAFT: &str = "raft 3 nodes\ntraffic c: 10/s\nend 20s\n";
    const SHARDS: &str = "shards 3 machines, 2 groups, 4 shards\ntraffic c: 10/s\nend 20s\n";
    const COMMIT: &str = "transfers 3 shards, 6 accounts = 100, 1 clients, two-phase\nend 10s\n";
    for (scenario, selector) in [
        (RING, "[data-role=play]"),
        (RING, "[data-role=machine][data-node=n1]"),
        (RING, "[data-role=node-panel] [data-role=pause]"),
        (RAFT, ".board-rows .board-node[data-node=n1]"),
        // A technical term that has its definition as a tooltip.
        (RAFT, "dfn.term"),
        (SHARDS, "[data-shard=s0]"),
        // The button that represents a node in the commit lab.
        (COMMIT, "[data-role=machine]"),
    ] {
        page::open(&format!("#{}&at=1000000&sel=n1&view=nodes", encode_link(scenario))).await;
        expect_clock(1_000_000).await;
        let focused = page::focus(selector).await;
        // A synthetic click does not move the focus.
        click("[data-role=play]").await;
        wait_until("playback", || page::clock() > Some(2_000_000)).await;
        assert_eq!(document().active_element(), Some(focused), "{selector} lost the focus");
        page::close().await;
    }
}

#[wasm_bindgen_test]
async fn unmounting_leaves_nothing_running() {
    /// Longer than any of the application's intervals.
    const IDLE_MS: u32 = 1_000;
    page::unmount().await;
    let listeners = page::global_listeners();
    for (url, running_picture) in [
        ("#".to_owned(), ".hero [data-live]"),
        (format!("#{}", encode_link(RING)), "[data-role=machine]"),
    ] {
        page::open(&url).await;
        page::find(running_picture).await;
        // `timer_activity` is a running count of timeouts, interval ticks and animation frames.
        let activity = page::timer_activity();
        wait_until("animation frames", || page::timer_activity() > activity + 10).await;
        assert_ne!(page::global_listeners(), listeners);
        page::close().await;

        // A pending animation frame may still schedule one timeout.
        page::sleep(IDLE_MS).await;
        let activity = page::timer_activity();
        page::sleep(IDLE_MS).await;
        assert_eq!(page::timer_activity(), activity, "a timer outlived {url}");
        assert_eq!(page::global_listeners(), listeners);
        expect_count(".lab, .hero", 0).await;
    }
}

#[wasm_bindgen_test]
async fn share_reports_a_refused_copy() {
    open_paused(RING).await;
    page::refuse_next_copy();
    click("[data-role=share]").await;
    page::expect_text("[data-role=notice]", "blocked copying").await;
    page::close().await;
}
