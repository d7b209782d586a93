//! When minimizing a failing scenario, the shrinker must remove a recovery statement, such as
//! `restart`, together with the faults that it undoes. This tests how they are paired.

use shardlab::LABS;
use shardlab::scenario::parse;
use shardlab::session::shrink::recovery::{Recovery, recoveries};

#[test]
fn fault_in_two_clusters_has_a_recovery_in_each() {
    let text =
        "raft a: 3 nodes\nraft b: 3 nodes\nat 1s crash n1\nat 2s restart a.n1\nat 3s restart b.n1";
    let expected = [4, 5].map(|line| Recovery { line, fault_lines: vec![3] });
    assert_eq!(recoveries(&parse(LABS, text).scenario), expected);
}

#[test]
fn recoveries_are_paired_with_faults() {
    // `group` names a set of nodes: `left` stands for n1 and n2.
    let header = "raft 3 nodes\ngroup left: n1 n2\ndisk n3 size 1MB\n";
    /// (line of a recovery, lines of the faults that it undoes). The header is lines 1 to 3.
    type RecoveryLines = &'static [(u32, &'static [u32])];
    let cases: [(&str, RecoveryLines); 24] = [
        ("at 1s crash n1\nat 2s restart n1\n", &[(5, &[4])]),
        ("at 1s crash n1\nat 2s restart n2\n", &[]),
        ("at 2s restart n1\nat 1s wipe n1\n", &[(4, &[5])]),
        ("at 1s crash left\nat 2s restart n1\nat 3s restart n2\n", &[(5, &[4]), (6, &[4])]),
        ("at 1s crash n1\nat 2s restart n1\nat 3s restart n1\n", &[(5, &[4])]),
        ("at 1s pause n1\nat 2s crash n2\nat 3s resume n1\n", &[(6, &[4])]),
        ("at 1s partition n1\nat 2s partition n2 -> n3\nat 3s heal\n", &[(6, &[4, 5])]),
        // `lose` sets the rate of message loss.
        ("at 1s lose 9%\nat 2s lose 0%\n", &[(5, &[4])]),
        ("at 1s lose 9%\nat 2s reorder 0%\n", &[]),
        ("at 1s lose n1 9%\nat 2s lose 0%\n", &[(5, &[4])]),
        ("at 1s lose 9%\nat 2s lose n1 0%\nat 3s lose 0%\n", &[(5, &[4]), (6, &[4])]),
        ("at 1s lose n1 | n2 9%\nat 2s lose n2 | n1 0%\n", &[(5, &[4])]),
        ("at 1s lose n1 -> n2 9%\nat 2s lose n1 | n2 0%\n", &[(5, &[4])]),
        ("at 1s slow n1 5x\nat 2s slow n1 9x\nat 3s slow n1 1x\n", &[(6, &[4, 5])]),
        // `lie` makes fsync return before the data is durable; `honest` undoes that.
        ("at 1s disk n1 lie 9ms\nat 2s disk n1 honest\n", &[(5, &[4])]),
        // A full disk can stop its node, so both the added space and the restart are recoveries.
        ("at 1s disk n3 full\nat 2s disk n3 size 1MB\nat 2s restart n3\n", &[(5, &[4]), (6, &[4])]),
        ("at 1s node n1 slow 9x\nat 2s node n1 slow none\n", &[(5, &[4])]),
        ("at 1s skew n1 9ms\nat 2s skew n1 -9ms\n", &[(5, &[4])]),
        ("at 1s skew n1 9ms\nat 2s skew n1 -3ms\n", &[]),
        ("at 1s drift n1 1%\nat 2s drift n1 0%\n", &[(5, &[4])]),
        // `members` sets the Raft membership; the second statement restores the original one.
        ("at 1s members n1 n2\nat 2s members n3 n1 n2\n", &[(5, &[4])]),
        ("at 1s leave n3\nat 2s join n3\n", &[(5, &[4])]),
        ("when n1 crashed  restart n1\nat 1s crash n1\n", &[(4, &[5])]),
        ("every 2s pause n1\nat 3s resume n1\n", &[(5, &[4])]),
    ];
    for (text, recovery_lines) in cases {
        let scenario = parse(LABS, &format!("{header}{text}")).scenario;
        let mut actual = recoveries(&scenario);
        actual.sort();
        let expected: Vec<_> = recovery_lines
            .iter()
            .map(|(line, faults)| Recovery { line: *line, fault_lines: Vec::from(*faults) })
            .collect();
        assert_eq!(actual, expected, "{text}");
    }
}
