//! Checks `golden/table/raft.txt`, which maps cases from other Raft test suites to our tests.

use std::collections::BTreeSet;

use harness::paths;

/// The ID prefix and number of cases in each category.
const CATEGORIES: [(&str, u32); 11] = [
    ("EL", 8),  // Elections
    ("PV", 4),  // Pre-vote
    ("CQ", 3),  // Check quorum
    ("FL", 1),  // etcd's ForgetLeader
    ("LR", 12), // Log replication
    ("FC", 4),  // Flow control
    ("SN", 6),  // Snapshots
    ("MC", 7),  // Membership changes
    ("TL", 1),  // Transfer of leadership
    ("RD", 5),  // Reads
    ("KV", 6),  // Key-value service
];

/// Prefix of a row that gives a reason instead of test names.
const NOT_APPLICABLE: &str = "does not apply: ";

/// A row of the table of conformance cases.
struct CaseRow {
    id: String,
    coverage: String,
}

/// Each case ID with its test names or exemption.
fn rows() -> Vec<CaseRow> {
    let table = paths::read(&paths::root().join("tests/golden/table/raft.txt"))
        .expect("failed to read the table");
    let row = |line: &str| {
        let (id, rest) = line.split_once(' ').expect("each row has an ID and a value");
        CaseRow { id: id.to_owned(), coverage: rest.trim().to_owned() }
    };
    table.lines().skip(1).map(row).collect()
}

#[test]
fn every_exemption_gives_a_reason() {
    for CaseRow { id, coverage } in rows() {
        if let Some(reason) = coverage.strip_prefix(NOT_APPLICABLE) {
            assert!(reason.len() > 20, "{id}: {reason}");
        }
    }
}

#[test]
fn every_case_is_listed_once() {
    let rows = rows();
    let known: Vec<&str> = rows.iter().map(|row| row.id.as_str()).collect();
    let unique: BTreeSet<&str> = known.iter().copied().collect();
    assert_eq!(unique.len(), known.len(), "duplicate case ID");
    for (category, count) in CATEGORIES {
        for number in 1..=count {
            let id = format!("{category}{number}");
            assert!(unique.contains(id.as_str()), "{id} is missing");
        }
    }
    let exempt = rows.iter().filter(|row| row.coverage.starts_with(NOT_APPLICABLE)).count();
    assert!(exempt <= 2, "{exempt} do not apply");
}
