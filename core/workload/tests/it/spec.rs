//! Tests of the parser of the `workload` command.

use crate::harness::{spec, try_parse};

#[test]
fn options_appear_in_the_summary() {
    assert_eq!(try_parse("workload off"), Ok(None));
    assert_eq!(
        spec("workload bank, 50 accounts, 200/s, 16 clients, isolation serializable, for 5s")
            .summary(),
        "bank, 50 accounts, 16 clients, 200 /s, serializable, for 5s"
    );
}

#[test]
fn errors_name_the_problem() {
    for (text, expected) in [
        ("workload", "expected a workload"),
        ("tpc", "did you mean `tpcc`"),
        ("bank, 8 warehouses", "does not apply"),
        ("bank, 8 clinets", "did you mean `clients`"),
        ("bank, clients 8", "number comes first"),
        ("bank, 1 account", "from 2 to"),
        ("bank, 0/s", "positive rate"),
        ("bank, \"select 1\"", "built-in"),
        ("tpcc, check serializable", "needs a history"),
        ("8 clients, bank", "directly follow"),
        ("\"selec 1\"", "invalid SQL"),
        ("\"select :k\"", "needs a distribution"),
        ("\"select ':k'\", k unique", "no template uses"),
        ("\"begin; select 1\"", "one transaction"),
        ("\"begin; prepare transaction 'x'; commit prepared 'x'\"", "prepared transactions"),
        ("\"select 1; prepare transaction 'x'\"", "prepared transactions"),
        ("80% \"select 1\", 30% \"select 2\"", "100%"),
    ] {
        let message = try_parse(text).unwrap_err();
        assert!(message.contains(expected), "{text}: {message}");
    }
}

#[test]
fn warehouses_are_spread_evenly() {
    assert!(spec("tpcc, 8 warehouses").workload.setup(4)[0].ends_with("at (3, 5, 7)"));
    assert!(spec("tpcc, 3 warehouses").workload.setup(8)[0].ends_with("at (2, 3)"));
}
