//! A command that names several nodes is reported as one change.

use std::collections::BTreeSet;

use shardlab_lab_placement::Process;
use shardlab_lab_placement::view::display::describe_change;
use shardlab_lab_placement::view::view_model::final_moves;
use shardlab_runtime::session::Session;

use crate::LABS;

#[test]
fn moves_name_each_removed_node() {
    let scenario = "place rendezvous, 4 nodes\nload 1000 keys\nat 1s leave n1 n3\n";
    let mut session = Session::open(LABS, scenario);
    while !session.compute(1_000) {}
    let movements = final_moves(&session);
    let sources: BTreeSet<&str> =
        movements[0].moves.iter().map(|flow| flow.from.as_str()).collect();
    assert_eq!(sources, BTreeSet::from(["n1", "n3"]));
}

#[test]
fn label_omits_nodes_that_have_already_left() {
    for (command, label) in
        [("leave n1 n2", "1 node leaves"), ("weight n1 n2 n3 2", "2 nodes are reweighted")]
    {
        let scenario =
            format!("place ring, 4 nodes\nload 9 keys\nat 1s leave n1\nat 2s {command}\n");
        let mut session = Session::open(LABS, &scenario);
        while !session.compute(1_000) {}
        let report = session
            .final_lab_views::<Process>()
            .find_map(|view| view.lab_metrics()?.report.clone())
            .expect("the analyzer should have reported");
        let description = describe_change(&report);
        assert!(description.starts_with(label), "{description}");
    }
}
