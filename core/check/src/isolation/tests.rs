//! Examples of each anomaly, and a randomized comparison with brute force.
//!
//! Anomaly and level names follow Adya and Jepsen's Elle.

use super::{IsolationReport, LEVELS, MicroOp, Transaction, TxnHistory, TxnOutcome, check};
use super::{StatementRead, Version, VisibleVersion, check_exact};
use crate::reader::parse_transactions;
use crate::symbol::{ABSENT, SymbolTable};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Rng;

// Values for the `is_list_append` argument of `check_history`.
const LISTS: bool = true;
const REGISTERS: bool = false;

/// Checks sequential transactions in shorthand. `0 ok a1:1 r2:[]`: process 0 appends 1 to key 1,
/// reads an empty key 2 and commits; `fail` would abort. `w1:2` writes 2 to register 1. Process `-`
/// stands for a new process. In reports, `T1` is the first line and "write of 1" refers to key 1.
fn check_history(lines: &[&str], is_list_append: bool) -> IsolationReport {
    let mut text = String::new();
    for (index, line) in lines.iter().enumerate() {
        let mut tokens = line.split(' ');
        let (process, kind) =
            (tokens.next().unwrap_or_default(), tokens.next().unwrap_or_default());
        let format_op = |token: &str, completed: bool| {
            let (function, rest) = token.split_at(1);
            let (key, value) = rest.split_once(':').unwrap_or((rest, "null"));
            let function = if function == "a" { "append" } else { function };
            let value = if function == "r" && !completed { "null" } else { value };
            format!("[\"{function}\", {key}, {value}]")
        };
        let tokens: Vec<&str> = tokens.collect();
        for (kind, completed) in [("invoke", false), (kind, true)] {
            let parts: Vec<String> =
                tokens.iter().map(|token| format_op(token, completed)).collect();
            let process = if process == "-" { format!("p{index}") } else { String::from(process) };
            text += &format!(
                "{{\"process\": \"{process}\", \"type\": \"{kind}\", \"value\": [{}]}}\n",
                parts.join(", ")
            );
        }
    }
    check(&parse_transactions(text.as_bytes(), is_list_append).expect("history should parse"))
}

fn anomaly_names(report: &IsolationReport) -> Vec<&'static str> {
    report.anomalies.iter().map(|anomaly| anomaly.name).collect()
}

#[test]
fn an_indeterminate_transaction_cannot_be_half_applied() {
    let half = check_history(&["- info a1:1 a2:1", "- ok r1:[1] r2:[]"], LISTS);
    assert_eq!(half.verdict("serializable"), Some(false));
    for reads in ["- ok r1:[1] r2:[1]", "- ok r1:[] r2:[]"] {
        let atomic = check_history(&["- info a1:1 a2:1", reads], LISTS);
        assert_eq!(atomic.verdict("strict-serializable"), Some(true), "{reads}");
    }
}

#[test]
fn a_fractured_read_does_not_pass_as_atomic() {
    for (reads, verdict) in [("- ok r1:[1] r2:[]", None), ("- ok r1:[1] r2:[1]", Some(true))] {
        let report = check_history(&["- ok a1:1 a2:1", reads], LISTS);
        assert_eq!(report.verdict("read-atomic"), verdict, "{reads}");
        assert_eq!(report.verdict("update-atomic"), verdict, "{reads}");
    }
}

#[test]
fn a_fractured_read_does_not_pass_as_atomic_given_the_version_order() {
    let mut symbols = SymbolTable::default();
    let [seen, missed, value] = ["x", "y", "1"].map(|text| symbols.intern(text));
    let transactions = [1, 2].map(|display_id| Transaction {
        client: ABSENT,
        call_time: 0,
        return_time: crate::OPEN,
        outcome: TxnOutcome::Committed,
        accesses: Vec::new(),
        display_id,
    });
    let history = TxnHistory { transactions: transactions.into(), symbols };
    let write = |key| Version { writer: Some(0), key, number: 1, value, is_retained: true };
    let scan = StatementRead {
        reader: 1,
        keys: None,
        predicate: |_, _| true,
        visible: Vec::from([VisibleVersion { key: seen, number: 1 }]),
        uses_values: true,
    };
    let report = check_exact(&history, &[write(seen), write(missed)], &[scan]);
    assert_eq!(report.verdict("read-committed"), Some(true));
    assert_eq!(report.verdict("read-atomic"), None);
}

#[test]
fn a_list_keeps_the_order_of_one_transactions_appends() {
    for (read, is_valid) in
        [("- ok r1:[1,2,3]", true), ("- ok r1:[2,1,3]", false), ("- ok r1:[2,3]", false)]
    {
        let report = check_history(&["- ok a1:1 a1:2", "- ok a1:3", read], LISTS);
        assert_eq!(report.verdict("read-committed"), Some(is_valid), "{read}");
    }
}

#[test]
fn write_skew_with_unread_appends_to_one_list_violates_snapshot_isolation() {
    for (second, is_valid) in [("- ok r2:[] a1:1 a4:2", true), ("- ok r2:[] a1:1 a3:2", false)] {
        let report = check_history(&["- ok r1:[] a2:1 a3:1", second], LISTS);
        assert_eq!(report.verdict("snapshot-isolation"), Some(is_valid), "{second}");
    }
}

#[test]
fn a_long_fork_between_appenders_of_one_list_violates_consistent_view() {
    let lines = ["- ok a1:1 a3:1", "- ok a2:1 a3:2", "- ok r1:[1] r2:[]", "- ok r2:[1] r1:[]"];
    assert_eq!(check_history(&lines, LISTS).verdict("consistent-view"), Some(false));
}

#[test]
fn a_rolled_back_append_does_not_violate_read_uncommitted() {
    for (first, verdict) in
        [("- fail a1:1", None), ("- info a1:1", None), ("- ok a1:1", Some(false))]
    {
        let report = check_history(&[first, "- ok r1:[1]", "- ok a1:2", "- ok r1:[2]"], LISTS);
        assert_eq!(report.verdict("read-uncommitted"), verdict, "{first}");
        assert_eq!(report.verdict("read-committed"), Some(false), "{first}");
    }
}

#[test]
fn a_write_cycle_violates_read_uncommitted_only_if_its_commits_are_certain() {
    for (first, verdict) in [("- info a1:1 a2:1", None), ("- ok a1:1 a2:1", Some(false))] {
        let report = check_history(&[first, "- ok r1:[1]", "- ok a1:2 a2:2", "- ok r2:[2]"], LISTS);
        assert_eq!(report.verdict("read-uncommitted"), verdict, "{first}");
        assert_eq!(report.verdict("read-committed"), Some(false), "{first}");
    }
}

#[test]
fn detects_each_anomaly_and_violated_level() {
    for (lines, is_list_append, anomaly, weakest) in [
        (
            &["- ok a1:1 a2:1", "- ok a1:2 a2:2", "- ok r1:[1,2] r2:[2,1]"][..],
            LISTS,
            "G0",
            "read-uncommitted",
        ),
        (&["- fail a1:1", "- ok r1:[1]"], LISTS, "G1a", "read-committed"),
        (&["- ok a1:1 a1:2", "- ok r1:[1]"], LISTS, "G1b", "read-committed"),
        (&["- ok a1:1 r2:[1]", "- ok a1:2 a2:1", "- ok r1:[1,2]"], LISTS, "G1c", "read-committed"),
        (
            &["- ok a1:1 a2:1", "- ok a1:2 r2:[]", "- ok r1:[1,2]"],
            LISTS,
            "G-single-item",
            "consistent-view",
        ),
        (&["- ok r1:[] a2:1", "- ok r2:[] a1:1"], LISTS, "G2-item", "repeatable-read"),
        (&["- ok a1:2", "- ok a1:1 r1:[2]"], LISTS, "missed-own-write", "read-committed"),
        (&["- ok a1:1", "- ok r1:[] r1:[1]"], LISTS, "internal", "read-atomic"),
        (&["- ok r1:[1] a1:1"], LISTS, "future-read", "read-committed"),
        (&["- ok r1:1 w1:1"], REGISTERS, "future-read", "read-committed"),
        (&["- fail a1:1", "- ok a1:2", "- ok r1:[1,2]"], LISTS, "dirty-update", "read-committed"),
        (&["- ok r1:2 w1:1", "- ok r1:1 w1:2"], REGISTERS, "cyclic-versions", "read-uncommitted"),
        (&["- ok w1:1 r1:2", "- ok w1:2"], REGISTERS, "missed-own-write", "read-committed"),
        (&["- ok w1:1", "- ok r1:null r1:1"], REGISTERS, "internal", "read-atomic"),
        (&["- ok r1:null w2:1", "- ok r2:null w1:1"], REGISTERS, "G2-item", "repeatable-read"),
        (&["- ok w1:1 w2:1", "- ok r2:null r1:1"], REGISTERS, "G-single-item", "consistent-view"),
        (&["- ok w1:1 w2:1", "- ok r1:1 r2:null"], REGISTERS, "G-monotonic", "monotonic-view"),
        (&["- ok w1:1", "- ok r1:1 r1:null"], REGISTERS, "G-monotonic", "monotonic-view"),
        (&["- ok w1:1", "- ok r1:null r1:1"], REGISTERS, "G-single-item", "consistent-view"),
        (
            &["- ok a1:1", "- ok r1:[1] a2:1", "- ok r2:[1] r1:[]"],
            LISTS,
            "G-monotonic",
            "monotonic-view",
        ),
        (&["- ok a1:1", "- ok r1:[] a1:2", "- ok r1:[1,2]"], LISTS, "G-cursor", "cursor-stability"),
    ] {
        let report = check_history(lines, is_list_append);
        assert!(anomaly_names(&report).contains(&anomaly), "{lines:?}: {report:?}");
        let weakest_violated = report.violated_levels().weakest;
        assert!(weakest_violated.contains(&weakest), "{lines:?}: {weakest_violated:?}");
    }
    // On lists, a lost update is also reported as G2-item.
    let report = check_history(&["- ok a1:0", "- ok r1:[0] a1:1", "- ok r1:[0] a1:2"], LISTS);
    assert_eq!(anomaly_names(&report), ["lost-update", "G2-item"]);
    let report = check_history(&["- ok w1:0", "- ok r1:0 w1:1", "- ok r1:0 w1:2"], REGISTERS);
    assert_eq!(anomaly_names(&report), ["lost-update"]);
}

#[test]
fn describes_cycle_edges() {
    let report = check_history(&["- ok r1:[] a2:1", "- ok r2:[] a1:1"], LISTS);
    let cycle = &report.anomalies[0].cycle;
    assert_eq!(cycle.len(), 2, "{report:?}");
    assert_eq!(
        report.anomalies[0].description,
        "T1 missed the write of 1 by T2; T2 missed the write of 2 by T1"
    );
}

#[test]
fn distinguishes_session_and_realtime_order() {
    // A write is missed by its own client, or by another one.
    let same_client = check_history(&["0 ok a1:1", "0 ok r1:[]"], LISTS);
    let other_client = check_history(&["0 ok a1:1", "1 ok r1:[]"], LISTS);
    assert_eq!(
        (anomaly_names(&same_client), anomaly_names(&other_client)),
        (["G-single-item-process"].into(), ["G-single-item-realtime"].into())
    );
    assert!(
        same_client.allows("serializable")
            && !same_client.allows("strong-session-snapshot-isolation")
    );
    assert!(
        other_client.allows("strong-session-serializable")
            && !other_client.allows("strict-serializable")
    );
}

/// Tries every serial order of the committed transactions, respecting real time if `strict`.
fn is_serializable(history: &TxnHistory, strict: bool) -> bool {
    let transactions: Vec<&Transaction> =
        history.transactions.iter().filter(|txn| txn.outcome == TxnOutcome::Committed).collect();
    fn search(
        transactions: &[&Transaction],
        executed_mask: u32,
        state: &mut Vec<Vec<crate::Symbol>>,
        strict: bool,
    ) -> bool {
        if executed_mask.count_ones() as usize == transactions.len() {
            return true;
        }
        for (index, next) in transactions.iter().enumerate() {
            let is_pending = |other: usize| executed_mask & 1 << other == 0;
            let violates_real_time = strict
                && (0..transactions.len()).any(|other| {
                    is_pending(other) && transactions[other].return_time < next.call_time
                });
            if !is_pending(index) || violates_real_time {
                continue;
            }
            let before = state.clone();
            let is_legal = next.accesses.iter().all(|access| match access {
                MicroOp::Append { key, value } | MicroOp::Write { key, value } => {
                    state[key.0 as usize].push(*value);
                    true
                }
                MicroOp::ReadList { key, values } => state[key.0 as usize] == *values,
                MicroOp::ReadRegister { key, value } => {
                    state[key.0 as usize].last().unwrap_or(&ABSENT) == value
                }
            });
            if is_legal && search(transactions, executed_mask | 1 << index, state, strict) {
                return true;
            }
            *state = before;
        }
        false
    }
    // The state holds one list per symbol; 64 exceeds the symbol count of any test history.
    search(&transactions, 0, &mut alloc::vec![Vec::new(); 64], strict)
}

/// A serial execution on two lists, with occasional stale reads.
fn random_history(rng: &mut Rng) -> TxnHistory {
    let mut symbols = SymbolTable::default();
    let keys = [symbols.intern("x"), symbols.intern("y")];
    let count = rng.between(2, 5);
    let mut state: Vec<Vec<crate::Symbol>> = alloc::vec![Vec::new(); 2];
    let mut transactions = Vec::new();
    for txn in 0..count {
        let mut snapshot = state.clone();
        // With probability 40% (given in millionths), read from a stale snapshot.
        if rng.bernoulli(400_000) {
            snapshot
                .iter_mut()
                .for_each(|list| list.truncate(rng.below(list.len() as u64 + 1) as usize));
        }
        let (mut accesses, mut written) = (Vec::new(), Vec::new());
        for op_index in 0..rng.between(1, 3) {
            let key_index = rng.below(2) as usize;
            if rng.bernoulli(/* ppm */ 500_000) {
                accesses.push(MicroOp::ReadList {
                    key: keys[key_index],
                    values: snapshot[key_index].clone(),
                });
            } else {
                let value = symbols.intern(&format!("{txn}.{op_index}"));
                snapshot[key_index].push(value);
                written.push((key_index, value));
                accesses.push(MicroOp::Append { key: keys[key_index], value });
            }
        }
        for (key_index, value) in written {
            state[key_index].push(value);
        }
        // Start up to three ticks early, so that some transactions overlap in real time.
        let call_time = (2 * txn as u32).saturating_sub(rng.below(4) as u32);
        let client = symbols.intern(&format!("c{txn}"));
        let (return_time, outcome) = (2 * txn as u32 + 1, TxnOutcome::Committed);
        transactions.push(Transaction {
            client,
            call_time,
            return_time,
            outcome,
            accesses,
            display_id: txn as u32 + 1,
        });
    }
    // A final read reveals the full version order.
    let accesses = keys
        .iter()
        .zip(state)
        .map(|(key, list)| MicroOp::ReadList { key: *key, values: list })
        .collect();
    let (call_time, return_time) = (100, 101);
    let client = symbols.intern("last");
    transactions.push(Transaction {
        client,
        call_time,
        return_time,
        outcome: TxnOutcome::Committed,
        accesses,
        display_id: 99,
    });
    assert_ne!(keys[0], ABSENT);
    TxnHistory { transactions, symbols }
}

#[test]
fn matches_brute_force_given_full_version_order() {
    let mut rng = Rng::derive(/* seed */ 7, /* stream */ 7);
    // Counts of histories that are: not serializable, serializable but not strictly, and strictly.
    let mut counts = [0; 3];
    for round in 0..20_000 {
        let history = random_history(&mut rng);
        let report = check(&history);
        let (strict, serializable) = (
            is_serializable(&history, /* strict */ true),
            is_serializable(&history, /* strict */ false),
        );
        assert_eq!(
            report.allows("strict-serializable"),
            strict,
            "{round}: {history:?}\n{report:?}"
        );
        assert_eq!(report.allows("serializable"), serializable, "{round}: {history:?}\n{report:?}");
        counts[usize::from(strict) + usize::from(serializable)] += 1;
    }
    assert!(counts.iter().all(|count| *count > 500), "{counts:?}");
}

#[test]
fn clean_history_satisfies_every_level_and_g0_violates_all() {
    let clean = check_history(&["- ok a1:1", "- ok r1:[1]"], LISTS);
    assert!(LEVELS.iter().all(|level| clean.allows(level)) && clean.anomalies.is_empty());
    let with_g0 =
        check_history(&["- ok a1:1 a2:1", "- ok a1:2 a2:2", "- ok r1:[1,2] r2:[2,1]"], LISTS);
    assert!(LEVELS.iter().all(|level| !with_g0.allows(level)), "{:?}", with_g0.violated_levels());
}

#[test]
fn an_anomaly_implies_the_more_general_ones() {
    assert_eq!(super::implied_anomalies("lost-update"), ["write-skew", "G2-item", "G2"]);
    assert_eq!(super::implied_anomalies("G0-realtime"), ["G1c-realtime", "G1-realtime"]);
    assert_eq!(
        super::implied_anomalies("G-monotonic"),
        ["G-MSR", "G-single", "G-nonadjacent", "G-SIb", "G2", "G-SI"]
    );
    assert!(super::implied_anomalies("G2").is_empty());
}

#[test]
fn a_long_fork_lies_between_forward_consistent_view_and_snapshot_isolation() {
    let report =
        check_history(&["- ok a1:1", "- ok a2:1", "- ok r1:[1] r2:[]", "- ok r2:[1] r1:[]"], LISTS);
    assert!(report.allows("forward-consistent-view") && !report.allows("snapshot-isolation"));
    let report = check_history(&["- ok a1:1 a2:1", "- ok r1:[] r2:[1]"], LISTS);
    assert!(report.allows("monotonic-snapshot-read") && !report.allows("forward-consistent-view"));
}

#[test]
fn inferred_edges_report_premises() {
    let report =
        check_history(&["- ok a1:1", "- ok a1:2", "- ok r1:[1] a1:3", "- ok r1:[1,2,3]"], LISTS);
    let super::Anomaly { cycle, edges, .. } = &report.anomalies[0];
    assert_eq!(cycle[0].reasons, ["wr: T3 read T1's write of 1", "ww: T2 wrote 1 after T1"]);
    assert_eq!(cycle[1].reasons, ["order inferred from T4's read of 1"]);
    // An anti-dependency's premises are the `wr` and `ww` edges that imply it. Their endpoints are
    // zero-based: T1 to T3, and T1 to T2.
    let endpoints = edges[0].premises().map(|both| both.map(|edge| (edge.from, edge.to)));
    assert_eq!((endpoints, edges[1].premises()), (Some([(0, 2), (0, 1)]), None));
    let report = check_history(&["- ok w1:1", "- ok r1:1 w1:2 w2:1", "- ok r1:1 r2:1"], REGISTERS);
    assert_eq!(report.anomalies[0].cycle[0].reasons, cycle[0].reasons);
    // T2 overwrote the version that it read itself, which adds no `rw` edge and no further anomaly.
    assert_eq!(anomaly_names(&report), ["G-single-item"]);
}

#[test]
fn long_read_skew_chain_fits_work_limit() {
    let mut history = TxnHistory::default();
    let mut intern = |txn: u32| history.symbols.intern(&format!("{txn}"));
    for index in 0..15_000 {
        // Each writer reads the previous writer's key. Each reader misses one writer but sees the
        // next. A key's only written value is its own name.
        let [previous, current, next] = [index, index + 1, index + 2].map(&mut intern);
        let writer = [
            MicroOp::ReadRegister {
                key: previous,
                value: if index == 0 { ABSENT } else { previous },
            },
            MicroOp::Write { key: current, value: current },
        ];
        let reader = [
            MicroOp::ReadRegister { key: current, value: ABSENT },
            MicroOp::ReadRegister { key: next, value: if index == 14_999 { ABSENT } else { next } },
        ];
        for accesses in [writer, reader].map(Vec::from) {
            // Without a return time (`OPEN`), no transaction precedes another in real time.
            let (return_time, outcome) = (crate::OPEN, TxnOutcome::Committed);
            history.transactions.push(Transaction {
                client: ABSENT,
                call_time: 0,
                return_time,
                outcome,
                accesses,
                display_id: index,
            });
        }
    }
    let report = check(&history);
    assert!(
        !report.hit_work_limit
            && report.allows("monotonic-view")
            && !report.allows("consistent-view")
    );
}

#[test]
fn blind_writes_are_ordered_as_far_as_the_level_permits() {
    for (lines, satisfied, violated) in [
        (
            &["0 ok w1:1", "0 ok w1:2", "0 ok r1:1"][..],
            "serializable",
            "strong-session-snapshot-isolation",
        ),
        (
            &["0 ok w1:1", "1 ok w1:2", "2 ok r1:1"],
            "strong-session-serializable",
            "strong-snapshot-isolation",
        ),
        (
            &["0 ok w1:1 w2:1", "1 ok r1:1 r2:1", "2 ok r1:1 w2:2", "3 ok r2:1 w1:2"],
            "snapshot-isolation",
            "serializable",
        ),
        // Either order of the writers makes one of the reads stale.
        (
            &["0 ok w1:1 w2:1", "1 ok w1:2 w2:2", "2 ok r1:1 r2:2"],
            "read-committed",
            "snapshot-isolation",
        ),
    ] {
        let report = check_history(lines, REGISTERS);
        assert_eq!(
            [satisfied, violated].map(|level| report.verdict(level)),
            [Some(true), Some(false)],
            "{report:?}"
        );
    }
}

#[test]
fn too_many_version_orders_leave_a_level_undecided() {
    let noise: Vec<_> = (3..20).map(|value| format!("- ok w1:{value}")).collect();
    let mut lines = Vec::from(["- ok w1:1 w2:1", "- ok w1:2 w2:2", "- ok r1:1 r2:2"]);
    lines.extend(noise.iter().map(String::as_str));
    let report = check_history(&lines, REGISTERS);
    let verdicts = ["read-committed", "serializable", "strict-serializable"]
        .map(|level| report.verdict(level));
    assert_eq!(verdicts, [Some(true), None, Some(false)]);
}

#[test]
fn register_verdicts_match_brute_force() {
    let mut rng = Rng::derive(/* seed */ 8, /* stream */ 8);
    let (mut unknown, mut violated) = (0, 0);
    for _ in 0..2_000 {
        let mut history = random_history(&mut rng);
        for txn in &mut history.transactions {
            // The linearizability checker expects calls and returns at different times.
            (txn.call_time, txn.return_time) = (2 * txn.call_time, 2 * txn.return_time + 1);
            for access in &mut txn.accesses {
                let key = access.key();
                *access = match &*access {
                    MicroOp::ReadList { values, .. } => {
                        MicroOp::ReadRegister { key, value: *values.last().unwrap_or(&ABSENT) }
                    }
                    append => MicroOp::Write { key, value: append.written_value().unwrap() },
                };
            }
        }
        let report = check(&history);
        for (level, strict) in [("serializable", false), ("strict-serializable", true)] {
            let (verdict, expected) = (report.verdict(level), is_serializable(&history, strict));
            assert_ne!(verdict, Some(!expected), "{level}: {history:?}\n{report:?}");
            unknown += usize::from(verdict.is_none());
            violated += usize::from(!expected);
        }
    }
    assert!(unknown < 20 && violated > 300, "{unknown} unknown, {violated} violated");
}
