//! A placement analysis (`place`) computes where a strategy puts keys, without simulating nodes.
//! Computing it in small steps must give the same results as a single pass.

use shardlab_lab_placement::view::view_model::key_map;
use shardlab_lab_placement::view::view_model::startup_stage;
use shardlab_lab_placement::view::views::analysis_view;
use shardlab_runtime::session::{Session, Time};

use crate::LABS;

const SCENARIO: &str = "place a: jump, 4 nodes\nplace b: ring, 4 nodes\nload a: 60000 keys \"{n}\"\n\
                    load b: 60000 keys \"u{n}\"\nat 1s join n5\n";

#[test]
fn incremental_analysis_matches_single_pass() {
    // `open` places all keys at once; `open_incremental` defers that work to `compute`.
    let mut single_pass = Session::open(LABS, SCENARIO);
    // `compute(n)` does about `n` events' worth of work, and returns true once the run is complete.
    while !single_pass.compute(1_000) {}
    single_pass.seek(Time(2_000_000));
    let mut incremental = Session::open_incremental(LABS, SCENARIO);
    incremental.seek(Time(2_000_000));
    // Finish the deferred placement and the seek to 2 s, then the rest of the run.
    while incremental.has_pending_work() {
        incremental.compute(1_000);
    }
    while !incremental.compute(1_000) {}
    for cluster in [0, 1] {
        let (actual, expected) = (
            analysis_view(incremental.cluster_nodes(cluster)),
            analysis_view(single_pass.cluster_nodes(cluster)),
        );
        assert!(actual.as_ref().is_some_and(|view| view.keys == 60_000 && view.nodes.len() == 5));
        assert_eq!(actual, expected);
        assert_eq!(key_map(&incremental, cluster), key_map(&single_pass, cluster));
    }
    // The analysis also follows an edit that adds a sixth node.
    incremental.edit(&SCENARIO.replace("at 1s join n5\n", "at 1s join n5\nat 2s join n6\n"));
    while !incremental.compute(1_000) {}
    assert!(analysis_view(incremental.cluster_nodes(0)).is_some_and(|view| view.nodes.len() == 6));
}

#[test]
fn reused_keys_do_not_count_as_progress() {
    let load = "load 20000 keys \"{n}\"\n";
    let mut first = Session::open_incremental(LABS, &format!("place a: jump, 4 nodes\n{load}"));
    while !first.compute(1_000) {}
    // This placement is costly enough to be deferred. Its first step only adopts the key set.
    let mut second = first.open_sibling(&format!("place a: rendezvous, 100 nodes\n{load}"));
    second.compute(1);
    assert_eq!(second.startup_progress().map(|progress| progress.done), Some(0));
}

#[test]
fn startup_stage_counts_placed_clusters() {
    let text = "place a: rendezvous, 100 nodes\nplace b: jump, 4 nodes\nload 20000 keys \"{n}\"\n";
    let mut session = Session::open_incremental(LABS, text);
    assert_eq!(startup_stage(&session).clusters_done, 0);
    let mut was_placing = false;
    while !session.compute(1_000) {
        was_placing |= startup_stage(&session).is_placing_keys;
    }
    assert!(was_placing);
    assert_eq!(startup_stage(&session).clusters_done, 2);
}
