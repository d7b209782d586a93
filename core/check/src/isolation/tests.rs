//! Examples of each anomaly, and a randomized comparison with brute force.

use super::{Access, Fate, Isolation, LEVELS, Transaction, Transactions, judge};
use crate::reader::transactions;
use crate::symbol::{ABSENT, Symbols};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Rng;

/// Checks sequential transactions in shorthand. `0 ok a1:1 r2:[]`: process 0 appends 1 to key 1,
/// reads an empty key 2 and commits.
fn history(lines: &[&str], list: bool) -> Isolation {
    let mut text = String::new();
    for (at, line) in lines.iter().enumerate() {
        let mut words = line.split(' ');
        let (process, kind) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
        let part = |word: &str, told: bool| {
            let (function, rest) = word.split_at(1);
            let (key, value) = rest.split_once(':').unwrap_or((rest, "null"));
            let function = if function == "a" { "append" } else { function };
            let value = if function == "r" && !told { "null" } else { value };
            format!("[\"{function}\", {key}, {value}]")
        };
        let words: Vec<&str> = words.collect();
        for (kind, told) in [("invoke", false), (kind, true)] {
            let parts: Vec<String> = words.iter().map(|word| part(word, told)).collect();
            let process = if process == "-" { format!("p{at}") } else { String::from(process) };
            text += &format!(
                "{{\"process\": \"{process}\", \"type\": \"{kind}\", \"value\": [{}]}}\n",
                parts.join(", ")
            );
        }
    }
    judge(&transactions(text.as_bytes(), list).expect("a history"))
}

fn names(found: &Isolation) -> Vec<&'static str> {
    found.anomalies.iter().map(|anomaly| anomaly.name).collect()
}

#[test]
fn each_anomaly_has_its_name_and_rules_out_its_levels() {
    for (lines, list, found, weakest) in [
        (
            &["- ok a1:1 a2:1", "- ok a1:2 a2:2", "- ok r1:[1,2] r2:[2,1]"][..],
            true,
            "G0",
            "read-uncommitted",
        ),
        (&["- fail a1:1", "- ok r1:[1]"], true, "G1a", "read-committed"),
        (&["- ok a1:1 a1:2", "- ok r1:[1]"], true, "G1b", "read-committed"),
        (&["- ok a1:1 r2:[1]", "- ok a1:2 a2:1", "- ok r1:[1,2]"], true, "G1c", "read-committed"),
        (
            &["- ok a1:1 a2:1", "- ok a1:2 r2:[]", "- ok r1:[1,2]"],
            true,
            "G-single-item",
            "consistent-view",
        ),
        (&["- ok r1:[] a2:1", "- ok r2:[] a1:1"], true, "G2-item", "repeatable-read"),
        (&["- ok a1:2", "- ok a1:1 r1:[2]"], true, "internal", "read-atomic"),
        (&["- ok r1:[1] a1:1"], true, "future-read", "read-committed"),
        (&["- ok r1:1 w1:1"], false, "future-read", "read-committed"),
        (&["- fail a1:1", "- ok a1:2", "- ok r1:[1,2]"], true, "dirty-update", "read-committed"),
        (&["- ok r1:2 w1:1", "- ok r1:1 w1:2"], false, "cyclic-versions", "read-uncommitted"),
        (&["- ok w1:1 r1:2", "- ok w1:2"], false, "internal", "read-atomic"),
        (&["- ok r1:null w2:1", "- ok r2:null w1:1"], false, "G2-item", "repeatable-read"),
        (&["- ok w1:1 w2:1", "- ok r2:null r1:1"], false, "G-single-item", "consistent-view"),
        (&["- ok w1:1 w2:1", "- ok r1:1 r2:null"], false, "G-monotonic", "monotonic-view"),
        (&["- ok w1:1", "- ok r1:1 r1:null"], false, "G-monotonic", "monotonic-view"),
        (&["- ok w1:1", "- ok r1:null r1:1"], false, "G-single-item", "consistent-view"),
        (
            &["- ok a1:1", "- ok r1:[1] a2:1", "- ok r2:[1] r1:[]"],
            true,
            "G-monotonic",
            "monotonic-view",
        ),
        (&["- ok a1:1", "- ok r1:[] a1:2", "- ok r1:[1,2]"], true, "G-cursor", "cursor-stability"),
    ] {
        let told = history(lines, list);
        assert!(names(&told).contains(&found), "{lines:?}: {told:?}");
        assert!(told.missed().0.contains(&weakest), "{lines:?}: {:?}", told.missed());
    }
    // On lists, a lost update is also reported as G2-item.
    let told = history(&["- ok a1:0", "- ok r1:[0] a1:1", "- ok r1:[0] a1:2"], true);
    assert_eq!(names(&told), ["lost-update", "G2-item"]);
    let told = history(&["- ok w1:0", "- ok r1:0 w1:1", "- ok r1:0 w1:2"], false);
    assert_eq!(names(&told), ["lost-update"]);
}

#[test]
fn a_cycle_tells_who_depends_on_whom_and_why() {
    let told = history(&["- ok r1:[] a2:1", "- ok r2:[] a1:1"], true);
    let cycle = &told.anomalies[0].cycle;
    assert_eq!(cycle.len(), 2, "{told:?}");
    assert_eq!(
        told.anomalies[0].words,
        "T1 did not see 1 as written by T2; T2 did not see 2 as written by T1"
    );
}

#[test]
fn the_order_of_one_client_and_of_all_are_levels_of_their_own() {
    // A write is missed by its own client, or by another one.
    let own = history(&["0 ok a1:1", "0 ok r1:[]"], true);
    let others = history(&["0 ok a1:1", "1 ok r1:[]"], true);
    assert_eq!(
        (names(&own), names(&others)),
        (["G-single-item-process"].into(), ["G-single-item-realtime"].into())
    );
    assert!(own.allows("serializable") && !own.allows("strong-session-snapshot-isolation"));
    assert!(others.allows("strong-session-serializable") && !others.allows("strict-serializable"));
}

/// Tries every serial order of the committed transactions, respecting real time if `strict`.
fn has_order(history: &Transactions, strict: bool) -> bool {
    let all: Vec<&Transaction> =
        history.all.iter().filter(|it| it.fate == Fate::Committed).collect();
    fn place(
        all: &[&Transaction],
        done: u32,
        state: &mut Vec<Vec<crate::Symbol>>,
        strict: bool,
    ) -> bool {
        if done.count_ones() as usize == all.len() {
            return true;
        }
        for (at, next) in all.iter().enumerate() {
            let is_open = |other: usize| done & 1 << other == 0;
            let late =
                strict && (0..all.len()).any(|other| is_open(other) && all[other].back < next.call);
            if !is_open(at) || late {
                continue;
            }
            let before = state.clone();
            let fits = next.accesses.iter().all(|access| match access {
                Access::Append(key, value) => {
                    state[key.0 as usize].push(*value);
                    true
                }
                Access::List(key, values) => state[key.0 as usize] == *values,
                Access::Write(..) | Access::Value(..) => false,
            });
            if fits && place(all, done | 1 << at, state, strict) {
                return true;
            }
            *state = before;
        }
        false
    }
    place(&all, 0, &mut alloc::vec![Vec::new(); 64], strict)
}

/// A serial execution on two lists, with occasional stale reads.
fn random(rng: &mut Rng) -> Transactions {
    let mut words = Symbols::default();
    let keys = [words.take("x"), words.take("y")];
    let count = rng.between(2, 5);
    let mut state: Vec<Vec<crate::Symbol>> = alloc::vec![Vec::new(); 2];
    let mut all = Vec::new();
    for number in 0..count {
        let mut own = state.clone();
        // Read from a stale snapshot.
        if rng.chance(400_000) {
            own.iter_mut()
                .for_each(|list| list.truncate(rng.below(list.len() as u64 + 1) as usize));
        }
        let (mut accesses, mut written) = (Vec::new(), Vec::new());
        for part in 0..rng.between(1, 3) {
            let place = rng.below(2) as usize;
            if rng.chance(500_000) {
                accesses.push(Access::List(keys[place], own[place].clone()));
            } else {
                let value = words.take(&format!("{number}.{part}"));
                own[place].push(value);
                written.push((place, value));
                accesses.push(Access::Append(keys[place], value));
            }
        }
        for (place, value) in written {
            state[place].push(value);
        }
        let call = (2 * number as u32).saturating_sub(rng.below(4) as u32);
        let client = words.take(&format!("c{number}"));
        let (back, fate) = (2 * number as u32 + 1, Fate::Committed);
        all.push(Transaction { client, call, back, fate, accesses, place: number as u32 + 1 });
    }
    // A final read reveals the full version order.
    let accesses = keys.iter().zip(state).map(|(key, list)| Access::List(*key, list)).collect();
    let (call, back) = (100, 101);
    let client = words.take("last");
    all.push(Transaction { client, call, back, fate: Fate::Committed, accesses, place: 99 });
    assert_ne!(keys[0], ABSENT);
    Transactions { all, words }
}

#[test]
fn where_all_versions_are_known_it_agrees_with_a_search_through_all_orders() {
    let mut rng = Rng::derive(7, 7);
    let mut counts = [0; 3];
    for round in 0..20_000 {
        let history = random(&mut rng);
        let told = judge(&history);
        let (strict, some) = (has_order(&history, true), has_order(&history, false));
        assert_eq!(told.allows("strict-serializable"), strict, "{round}: {history:?}\n{told:?}");
        assert_eq!(told.allows("serializable"), some, "{round}: {history:?}\n{told:?}");
        counts[usize::from(strict) + usize::from(some)] += 1;
    }
    assert!(counts.iter().all(|count| *count > 500), "{counts:?}");
}

#[test]
fn levels_contain_those_before_them() {
    let clean = history(&["- ok a1:1", "- ok r1:[1]"], true);
    assert!(LEVELS.iter().all(|level| clean.allows(level)) && clean.anomalies.is_empty());
    let dirty = history(&["- ok a1:1 a2:1", "- ok a1:2 a2:2", "- ok r1:[1,2] r2:[2,1]"], true);
    assert!(LEVELS.iter().all(|level| !dirty.allows(level)), "{:?}", dirty.missed());
}

#[test]
fn an_anomaly_implies_the_more_general_ones() {
    assert_eq!(super::implied("lost-update"), ["write-skew", "G2-item", "G2"]);
    assert_eq!(super::implied("G0-realtime"), ["G1c-realtime", "G1-realtime"]);
    assert_eq!(
        super::implied("G-monotonic"),
        ["G-MSR", "G-single", "G-nonadjacent", "G-SIb", "G2", "G-SI"]
    );
    assert!(super::implied("G2").is_empty());
}

#[test]
fn a_long_fork_lies_between_forward_consistent_view_and_snapshot_isolation() {
    let told = history(&["- ok a1:1", "- ok a2:1", "- ok r1:[1] r2:[]", "- ok r2:[1] r1:[]"], true);
    assert!(told.allows("forward-consistent-view") && !told.allows("snapshot-isolation"));
    let told = history(&["- ok a1:1 a2:1", "- ok r1:[] r2:[1]"], true);
    assert!(told.allows("monotonic-snapshot-read") && !told.allows("forward-consistent-view"));
}

#[test]
fn a_derived_edge_opens_into_those_that_it_follows_from() {
    let told = history(&["- ok a1:1", "- ok a1:2", "- ok r1:[1] a1:3", "- ok r1:[1,2,3]"], true);
    let super::Anomaly { cycle, links, .. } = &told.anomalies[0];
    assert_eq!(cycle[0].because, ["wr: T3 read the 1 of T1", "ww: T2 wrote 1 after T1"]);
    assert_eq!(cycle[1].because, ["what T4 read of 1 shows that order"]);
    let ends = links[0].premises().map(|both| both.map(|it| (it.from, it.to)));
    assert_eq!((ends, links[1].premises()), (Some([(0, 2), (0, 1)]), None));
    let told = history(&["- ok w1:1", "- ok r1:1 w1:2 w2:1", "- ok r1:1 r2:1"], false);
    assert_eq!(told.anomalies[0].cycle[0].because, cycle[0].because);
    // T2 overwrote the version it read, which adds no `rw` edge.
    assert_eq!(names(&told), ["G-single-item"]);
}

#[test]
fn a_long_chain_of_read_skews_is_searched_to_its_end() {
    let mut history = Transactions::default();
    let mut word = |number: u32| history.words.take(&format!("{number}"));
    for at in 0..15_000 {
        // Each writer builds on the one before; each reader misses one writer, and then sees the next.
        let [before, own, next] = [at, at + 1, at + 2].map(&mut word);
        let writer =
            [Access::Value(before, if at == 0 { ABSENT } else { before }), Access::Write(own, own)];
        let reader = [
            Access::Value(own, ABSENT),
            Access::Value(next, if at == 14_999 { ABSENT } else { next }),
        ];
        for accesses in [writer, reader].map(Vec::from) {
            let (back, fate) = (crate::OPEN, Fate::Committed);
            history.all.push(Transaction {
                client: ABSENT,
                call: 0,
                back,
                fate,
                accesses,
                place: at,
            });
        }
    }
    let told = judge(&history);
    assert!(!told.exhausted && told.allows("monotonic-view") && !told.allows("consistent-view"));
}
