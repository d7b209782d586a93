//! Parsing and formatting the `program` statement.

use crate::{LABS, client, cluster};
use shardlab_runtime::scenario::required_labs;
use shardlab_runtime::session::Session;

#[test]
fn mistakes_get_clear_errors() {
    let code = "1;";
    let cases = [
        ("program 3 nodes \"\"\"\n1;".into(), "close the program"),
        (cluster("5 nodes, 2 groups", code), "cannot form 2 groups"),
        (cluster("13 nodes", code), "12"),
        (cluster("3 nodes, rafts", code), "rafts"),
        (cluster("3 nodes, isolation perfect", code), "perfect"),
        (cluster("3 nodes, 2 clients", code), "clients follow"),
        (cluster("3 nodes", code) + "  2 clients", "expected a program"),
        (cluster("3 nodes", code) + &client(code) + &client(code), "only one program"),
        (cluster("3 nodes", code) + "  service n1 \"\"\"\n\"\"\"", "lowercase letters"),
        ("program 3 nodes\nat 1s stall-apply n1 1s".into(), "needs a cluster with"),
    ];
    for (scenario, expected) in cases {
        let diagnostics = Session::open(LABS, &scenario).diagnostics();
        assert!(diagnostics[0].message.contains(expected), "{scenario}\n{diagnostics:?}");
    }
}

#[test]
fn formatting_preserves_the_programs() {
    require_engine!();
    let scenario = cluster("2   nodes,raft", "  const a = `#\n\nend 1s`;") + &client("// \"");
    let session = shardlab_testkit::open(LABS, &scenario);
    let formatted = shardlab_testkit::open(LABS, &session.canonical_text());
    assert_eq!(formatted.scenario().clusters, session.scenario().clusters);
    assert_eq!(required_labs(LABS, &scenario), [&shardlab_lab_program::LAB]);
    assert!(required_labs(LABS, "title program\n# program").is_empty());
}
