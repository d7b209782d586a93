//! Run-time warnings about scenario lines that had no effect, failed or never completed.
//!
//! Expected line numbers start at 1 and include the `seed` and `end` lines that a test prepends.
//!
//! A `nemesis` line injects random faults: `replay` duplicates an in-flight message, `transfer`
//! moves the leadership and `members` changes the membership. Names such as `n1`, `c1`, `g1` and
//! `s1` denote nodes, clients, replica groups and shards.
//!
//! `campaign` forces a Raft election, and `edit` alters a message in flight. `ring`, `range` and
//! `shards` clusters have a *controller*, which carries out membership and placement changes.

use shardlab::LABS;
use shardlab::session::{Limits, Session};

fn run_to_end(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    assert!(
        session.diagnostics().iter().all(|diagnostic| diagnostic.is_warning),
        "{:?}",
        session.diagnostics()
    );
    while !session.compute(/* max_events */ 10_000) {}
    session
}

/// A run-time warning about one line of the scenario.
#[derive(Debug, PartialEq)]
struct LineWarning {
    line: u32,
    message: String,
}

fn warning_lines(session: &Session) -> Vec<LineWarning> {
    let warnings = session.runtime_warnings();
    assert!(warnings.iter().all(|warning| warning.is_warning));
    warnings
        .into_iter()
        .map(|warning| LineWarning { line: warning.line, message: warning.message })
        .collect()
}

#[test]
fn warns_on_a_join_whose_weight_is_ignored() {
    let warns = |cluster: &str| {
        let session = Session::open(LABS, &format!("{cluster}\nat 1s join n20, weight 2"));
        session.diagnostics().iter().any(|warning| warning.message.contains("ignores weights"))
    };
    assert!(warns("shards 3 regions") && warns("modulo 3 nodes"));
    assert!(warns("shards 10 shards, balance count"));
    assert!(!warns("shards 10 shards") && !warns("ring 3 nodes"));
}

#[test]
fn warns_on_a_statement_that_repeats_many_times_without_effect() {
    let warnings = warning_lines(&run_to_end("raft 1 nodes\nevery 1ms resume n1\nend 20s"));
    let is_reported = matches!(
        &warnings[..],
        [LineWarning { line: 2, message }] if message.contains("had no effect")
    );
    assert!(is_reported, "{warnings:?}");
}

#[test]
fn warns_on_keys_beyond_the_load_limit() {
    let warnings = |cluster: &str, key_count: usize| {
        let mut session = Session::open(LABS, &format!("{cluster}\nload file \"k\"\nend 1ms\n"));
        session.add_file("k", "u\n".repeat(key_count).as_bytes());
        while !session.compute(/* max_events */ 10_000) {}
        warning_lines(&session)
    };
    for (cluster, limit) in [
        ("raft a: 1 nodes", 100_000),
        ("modulo a: 1 nodes", 1_000_000),
        ("place a: modulo, 1 nodes", 2_000_000),
    ] {
        assert!(warnings(cluster, limit).is_empty(), "{cluster}");
        let message = format!("too many keys: `a` loaded {limit} and ignored the rest");
        assert_eq!(warnings(cluster, limit + 1), [LineWarning { line: 2, message }], "{cluster}");
    }
}

#[test]
fn an_endless_run_warns_on_keys_beyond_the_load_limit() {
    let text = "raft a: 1 nodes\nload file \"k\"\nend never\n";
    let mut session = Session::open(LABS, text).with_limits(Limits::INTERACTIVE);
    session.add_file("k", "u\n".repeat(100_001).as_bytes());
    let message = "too many keys: `a` loaded 100000 and ignored the rest".to_owned();
    assert_eq!(warning_lines(&session), [LineWarning { line: 2, message }]);
}

#[test]
fn exceeding_a_limit_is_reported() {
    for (template, limit, expected) in [
        ("sql N shards", 64, "at most 64 groups"),
        ("sql 100 shards, N machines", 64, "at most 64 groups"),
        ("sql 100 shards, N groups", 64, "at most 64 groups"),
        ("sql 2 shards\nworkload bank, N clients", 1_024, "from 1 to 1024"),
        ("ring 2 nodes, 1000 vnodes\nat 1s weight n1 N", 100, "at most 100000"),
        ("ring 2 nodes, 1000 vnodes\nat 1s join n3, weight N", 100, "at most 100000"),
    ] {
        let diagnostics = |count: u32| {
            shardlab::scenario::parse(LABS, &template.replace('N', &count.to_string())).diagnostics
        };
        assert_eq!(diagnostics(limit), [], "{template}");
        let beyond = diagnostics(limit + 1);
        let is_reported = beyond.iter().any(|diagnostic| diagnostic.message.contains(expected));
        assert!(is_reported, "{template}: {beyond:?}");
    }
}

#[test]
fn warns_on_count_compared_with_percentage() {
    // `failed` and `keys` are counts, whereas `available` and `balance` are ratios.
    let text = "raft 3 nodes\nend 2s\nat 1s c1: put x 1\nexpect failed < 100%\n\
                expect available >= 99%\nexpect failed < 1\nexpect keys in 0%..200%\n\
                expect balance < 150%\nexpect failed < 50000ppm\n";
    let warnings = warning_lines(&run_to_end(text));
    let lines: Vec<u32> = warnings.iter().map(|warning| warning.line).collect();
    assert_eq!(lines, [4, 7, 9], "{warnings:?}");
    assert!(warnings[0].message.contains("`failed` is a count, not a fraction"), "{warnings:?}");
}

#[test]
fn warns_on_statement_without_effect() {
    // Each statement becomes line 5; `None` expects no warning. Client c9 is idle until 4 s, so
    // there is no message for `drop`, `duplicate`, `delay` or `edit` to act on.
    for (statement, reason) in [
        ("at 1s drop n1 -> c9", Some("no message was in flight from n1 to c9")),
        ("at 1s duplicate n1 -> c9", Some("no message was in flight")),
        ("at 1s delay n1 -> c9 by 5ms", Some("no message was in flight")),
        // The number selects the seventh message in flight.
        ("at 1s drop n1 -> c9 7", Some("fewer than 7")),
        ("at 1s edit n1 -> c9 term 7", Some("or the message has no such field")),
        ("every 1s drop n1 -> c9", Some("no message was in flight")),
        ("when n2 crashed  drop n1 -> c9", Some("no message was in flight")),
        ("when n3 crashed  drop n1 -> c9", Some("never ran: no matching `crashed` event")),
        ("at 3s crash n2", Some("already down")),
        ("at 3s pause n2", Some("was not running")),
        ("at 1s resume n1", Some("was not paused")),
        ("at 1s resume leader", Some("was not paused")),
        ("at 3s campaign n2", Some("was down")),
        ("at 3s snapshot n2", Some("was down")),
        ("at 3s campaign n1", None),
        ("at 3s snapshot n1", None),
        ("at 1s crash n1", None),
        ("at 1s join n2", Some("already joined")),
        ("at 1s heal", Some("was not partitioned")),
    ] {
        let text =
            format!("seed 1\nend 5s\nraft 3 nodes\nat 2s crash n2\n{statement}\nat 4s c9: get x\n");
        let warnings = warning_lines(&run_to_end(&text));
        match reason {
            Some(reason) => {
                assert!(warnings.len() == 1 && warnings[0].line == 5, "{statement}: {warnings:?}");
                assert!(warnings[0].message.contains(reason), "{statement}: {warnings:?}");
            }
            None => assert_eq!(warnings, [], "{statement}"),
        }
    }
}

#[test]
fn warns_on_value_edit_of_message_without_value() {
    for (operation, edit) in [
        ("get x", "1.005s edit c1 -> n1"),
        ("delete x", "1.005s edit c1 -> n1"),
        ("get x", "1.015s edit n1 -> c1"),
    ] {
        let text = format!(
            "raft 1 node\nnetwork latency 10ms\nat 1s c1: {operation}\nat {edit} value 9\nend 3s\n"
        );
        let warnings = warning_lines(&run_to_end(&text));
        assert!(
            warnings.len() == 1 && warnings[0].message.contains("no such field"),
            "{text}{warnings:?}"
        );
    }
}

#[test]
fn join_of_removed_raft_member_suggests_members() {
    for removal in ["leave n3", "members n1 n2"] {
        for crash in ["", "at 2s crash n3"] {
            let text = format!("end 6s\nraft 3 nodes\nat 1s {removal}\n{crash}\nat 3s join n3\n");
            let warnings = warning_lines(&run_to_end(&text));
            assert!(warnings.len() == 1 && warnings[0].line == 5, "{text}: {warnings:?}");
            assert!(warnings[0].message.contains("use `members`"), "{text}: {warnings:?}");
        }
    }
}

#[test]
fn node_can_rejoin_immediately() {
    let text = "seed 1\nend 9s\nring 3 nodes, 16 vnodes, 2 replicas\nload 300 keys \"user:{n}\"\n\
                at 1s join n4\nat 3s leave n4\nat 3.01s join n4\nat 5s leave n4\nat 6s join n4\n\
                expect joins = 3\nexpect leaves = 2\nexpect lost = 0\n";
    let session = run_to_end(text);
    assert_eq!(warning_lines(&session), []);
    assert!(session.verdicts().iter().all(|verdict| verdict.holds == Some(true)));
}

#[test]
fn no_warning_if_any_repetition_had_effect() {
    let text = "seed 1\nend 5s\nraft 3 nodes\nnetwork latency 9ms\ntraffic c: 90/s, 4 clients\n\
                every 100ms drop n1 -> n2\nevery 100ms drop n2 -> n1\n";
    assert_eq!(warning_lines(&run_to_end(text)), []);
}

#[test]
fn ineffective_nemesis_fault_is_named() {
    let text = "seed 1\nend 9s\nraft 5 nodes\nnemesis replay crash, every 1s, from 1s, until 9s\n\
         network latency 1ms..3ms\ntraffic c: 90/s, 50% get 50% put, 4 clients\n";
    let per_seed = (0..20)
        .map(|seed| warning_lines(&run_to_end(&text.replace("seed 1", &format!("seed {seed}")))));
    let per_seed: Vec<_> = per_seed.filter(|warnings| !warnings.is_empty()).collect();
    // Only with some seeds does `replay` never find a message in flight.
    assert!(!per_seed.is_empty() && per_seed.len() < 20, "{}", per_seed.len());
    assert!(
        per_seed.iter().all(|warnings| warnings.len() == 1 && warnings[0].line == 4),
        "{per_seed:?}"
    );
    assert!(
        per_seed[0][0]
            .message
            .starts_with("nemesis fault `replay` had no effect in this run: no message")
    );
}

#[test]
fn rejected_command_reports_reason() {
    let warnings = warning_lines(&run_to_end(
        "seed 1\nend 9s\nraft 3 nodes\nat 2s members n1 n2\nat 4s transfer leader to n3\n",
    ));
    assert!(warnings.len() == 1 && warnings[0].line == 5, "{warnings:?}");
    assert!(warnings[0].message.starts_with("command failed: n"), "{warnings:?}");
    assert!(warnings[0].message.contains("the node is not a voter"), "{warnings:?}");
}

#[test]
fn placement_analysis_refuses_impossible_changes() {
    let session = run_to_end(
        "place modulo, 2 nodes\nload 100 keys\nat 1s leave n1 n2\nat 2s leave n1\nat 3s leave n2\n\
         at 4s leave n1\nend 5s\nexpect keys(n2) = 100\n",
    );
    let warnings = warning_lines(&session);
    let lines: Vec<u32> = warnings.iter().map(|warning| warning.line).collect();
    assert_eq!(lines, [3, 5, 6], "{warnings:?}");
    assert!(warnings[1].message.contains("the last node cannot leave"), "{warnings:?}");
    assert!(warnings[2].message.contains("not a member"), "{warnings:?}");
    assert!(session.all_expectations_hold());
}

#[test]
fn placement_analysis_refuses_impossible_split_and_merge() {
    let warnings = warning_lines(&run_to_end(
        "place range, 2 nodes\nload 100 keys\nat 1s merge m\nat 2s split m\nat 3s split m\n\
         at 4s merge m\nend 5s\n",
    ));
    let lines: Vec<u32> = warnings.iter().map(|warning| warning.line).collect();
    assert_eq!(lines, [3, 5], "{warnings:?}");
    assert!(warnings[0].message.contains("no two ranges meet there"), "{warnings:?}");
    assert!(warnings[1].message.contains("a range already starts there"), "{warnings:?}");
}

#[test]
fn rejected_group_command_warns_once() {
    // Lines 5 and 6 are rejected: g2 is already a member, and s9 does not exist. Each gets one
    // warning, however many replicas of the controller reject it.
    let text = "shards 3 machines, 2 groups, 4 shards\nat 1s join n9\nat 2s join g2\nat 3s move s9 to g1\n";
    let warnings = warning_lines(&run_to_end(&format!("seed 1\nend 4s\n{text}")));
    let lines: Vec<u32> = warnings.iter().map(|warning| warning.line).collect();
    assert_eq!(lines, [5, 6], "{warnings:?}");
    assert!(warnings[0].message.contains("already a member"), "{warnings:?}");
}

#[test]
fn rejection_is_attributed_to_correct_command() {
    // Only the first move fails, since s9 does not exist, although the second is more recent.
    let text = "shards 3 machines, 2 groups, 2 shards\nat 1s move s9 to g2\nat 1001ms move s0 to g2\nend 3s\n";
    assert_eq!(
        warning_lines(&run_to_end(text)).iter().map(|warning| warning.line).collect::<Vec<_>>(),
        [2]
    );
    // Both are rejected, each with its own warning: s0 is already on g1, so no move starts.
    let text = "shards 3 machines, 2 groups, 2 shards\nat 1s move s0 to g1\nat 1800ms cancel-move s0\nend 3s\n";
    assert_eq!(
        warning_lines(&run_to_end(text)).iter().map(|warning| warning.line).collect::<Vec<_>>(),
        [2, 3]
    );
}

#[test]
fn rejected_join_is_told_from_a_simultaneous_one() {
    let text = "shards 3 machines, 2 groups, 4 shards\nat 1s join g1\nat 1s join g3\nend 3s\n";
    let warnings = warning_lines(&run_to_end(text));
    assert!(warnings.len() == 1 && warnings[0].line == 2, "{warnings:?}");
}

#[test]
fn rejected_controller_command_is_told_from_a_simultaneous_one() {
    let text = "shards 3 machines, 2 groups, 4 shards\n\
                at 1s cancel-move s1\nat 1s pause-move s1\nend 3s\n";
    let warnings = warning_lines(&run_to_end(text));
    assert!(warnings.len() == 1 && warnings[0].line == 2, "{warnings:?}");
}

#[test]
fn rejected_nemesis_commands_do_not_warn() {
    let mut rejected = 0;
    for seed in 1..20 {
        let text = format!(
            "seed {seed}\nend 9s\nraft 3 nodes\nnemesis transfer members, every 200ms, from 1s, until 5s\n"
        );
        let session = run_to_end(&text);
        assert_eq!(warning_lines(&session), [], "{:?}", session.timeline().rejected_commands());
        rejected += session.timeline().rejected_commands().len();
    }
    assert!(rejected > 0, "test should exercise at least one rejection");
}

#[test]
fn pending_command_reports_blocker() {
    for (text, line, reason) in [
        (
            "ring 4 nodes\nload 99 keys\nat 2s crash n2\nat 3s leave n2",
            6,
            "n2: the change is blocked by n2",
        ),
        ("ring 4 nodes\nload 99 keys\nat 2s crash controller\nat 3s leave n2", 6, "controller"),
        ("ring 2 nodes\nload 99 keys\nat 2s leave n1\nat 5s leave n2", 6, "no node would remain"),
        ("ring 4 nodes\nload 99 keys\nat 2s crash controller\nat 3s join n9", 6, "controller"),
        ("ring 4 nodes\nload 99 keys\nat 2s crash controller\nat 3s weight n1 2", 6, "controller"),
        ("raft 3 nodes\nat 2s crash n1 n2\nat 3s leave n3", 5, "n3: there is no leader"),
        ("raft 3 nodes\nat 2s crash n1 n2\nat 3s members n1 n3", 5, "there is no leader"),
        ("raft 3 nodes\nat 2s crash n1 n2\nat 3s transfer leader to n3", 5, "there is no leader"),
        ("raft 3 nodes\nat 2s crash n1 n2\nat 3s join n4", 5, "n4: there is no leader"),
        ("raft 3 nodes\nat 2s crash n3\nat 3s leave n3", 5, "n3: the node is down"),
        ("raft 3 nodes\nat 1s leave n3\nat 2s crash n3\nat 3s join n3", 6, "use `members`"),
    ] {
        let warnings = warning_lines(&run_to_end(&format!("seed 1\nend 9s\n{text}\n")));
        assert!(warnings.len() == 1 && warnings[0].line == line, "{text}: {warnings:?}");
        assert!(
            warnings[0].message.starts_with("command did not complete by the end"),
            "{text}: {warnings:?}"
        );
        assert!(warnings[0].message.contains(reason), "{text}: {warnings:?}");
    }
}

#[test]
fn warns_on_command_for_down_absent_or_non_voting_node() {
    for (text, line, reason) in [
        (
            "raft 3 nodes\nat 2s crash n3\nat 3s transfer leader to n3",
            5,
            "aborts the leadership transfer",
        ),
        ("raft 3 nodes\nat 3s transfer leader to n4\nat 5s join n4", 4, "did not exist yet: n4"),
        ("raft 3 nodes\nat 3s members n1 n2 n4\nat 5s join n4", 4, "did not exist yet: n1 n2 n4"),
        ("raft 3 nodes\nat 3s learner n4\nat 5s campaign n4", 5, "the node is not a voter"),
        ("raft 3 nodes\nat 3s leave n3\nat 5s transfer leader to n3", 5, "is not a voter"),
        ("raft 3 nodes\nat 3s leave n4\nat 5s join n4", 4, "had not joined yet"),
        ("ring 3 nodes\nat 3s leave n4\nat 5s join n4", 4, "had not joined yet"),
        ("range 3 nodes\nat 3s move k to n4\nat 5s join n4", 4, "n4 had not joined yet"),
        ("range 3 nodes\nat 3s crash n2\nat 4s move zz to n2", 5, "the change is blocked by n2"),
        ("range 3 nodes\nat 3s crash controller\nat 4s split m", 5, "the controller was down"),
    ] {
        let warnings = warning_lines(&run_to_end(&format!("seed 1\nend 9s\n{text}\n")));
        assert!(warnings.len() == 1 && warnings[0].line == line, "{text}: {warnings:?}");
        assert!(warnings[0].message.contains(reason), "{text}: {warnings:?}");
    }
}

#[test]
fn completed_or_reverted_commands_do_not_warn() {
    for text in [
        "ring 4 nodes\nload 99 keys\nat 2s leave n2\nat 3s join n9\nat 5s weight n1 2",
        "raft 3 nodes\nat 2s leave n2\nat 3s join n4\nat 4s members n1 n4\nat 6s transfer leader to n4",
        "raft 3 nodes\nat 2s leave n3\nat 3s crash n3\nat 4s restart n3\nat 5s members n1 n2 n3",
        "ring 4 nodes\nload 99 keys\nat 2s join n9\nat 4s leave n9",
        "ring 4 nodes\nload 99 keys\nat 2s join n9\nwhen n9 joined leave n9",
        "range 3 nodes\nload 99 keys\nat 2s split m\nat 3s move m to n2\nat 4s move m to n3\nat 6s merge m",
    ] {
        assert_eq!(warning_lines(&run_to_end(&format!("seed 1\nend 12s\n{text}\n"))), [], "{text}");
    }
}

#[test]
fn warnings_after_edit_match_fresh_run() {
    let text = "seed 1\nend 6s\nraft 3 nodes\nat 1s caption \"one\"\nat 2s drop n1 -> c9\n\
                when n2 crashed  drop n1 -> c9\nat 3s crash n2\nat 4s c9: get x\nat 5s crash n2\n";
    let mut session = run_to_end(text);
    for (from, to) in [
        ("at 5s crash n2\n", "at 5s crash n1\n"),
        ("at 5s crash n1\n", "at 5s caption \"two\"\nat 5s crash n2\n"),
        ("seed 1\n", "seed 1\ntitle A line above\n"),
    ] {
        let edited = session.text().replace(from, to);
        session.edit(&edited);
        while !session.compute(/* max_events */ 10_000) {}
        assert_eq!(session.runtime_warnings(), run_to_end(&edited).runtime_warnings(), "{edited}");
        assert!(session.runtime_warnings().len() >= 2, "{edited}");
    }
}

#[test]
fn leave_of_a_leader_reaches_the_controller() {
    // The controller refuses to remove a single replica, exactly as it does for `leave n1`.
    for name in ["leader", "g2.leader"] {
        let text = format!("shards 3 groups\nat 2s leave {name}\nend 3s\n");
        let warnings = warning_lines(&run_to_end(&text));
        let is_refused =
            warnings.iter().any(|warning| warning.message.contains("no group of its own"));
        assert!(is_refused, "{name}: {warnings:?}");
    }
}
