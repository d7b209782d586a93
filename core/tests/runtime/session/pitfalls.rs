//! Pitfalls for first-time scenario authors.
//!
//! A verdict is the result of one `expect` line. It is *untested*, and does not hold, if the run
//! never exercised its invariant or metric. `lanes().faults` lists the timeline's fault markers.
//! A verdict's `measured` is the text that shows the observed value. In the scenarios, `n1` is a
//! node, `c1` a client, and `a.n1` a node of cluster `a`; `load these x y` preloads the named keys.

use super::run_to_end;
use shardlab::LABS;
use shardlab::client::metrics::is_read_metric;
use shardlab::scenario::keywords::metrics;
use shardlab::session::Verdict;
use shardlab::session::view_model::VerdictBasis;

pub(super) fn verdicts(text: &str) -> Vec<Verdict> {
    run_to_end(text).verdicts()
}

#[test]
fn client_invariants_are_untested_if_nothing_is_acknowledged() {
    // In a partition, `a | b` blocks both directions, and `a -> b` only the messages from `a` to `b`.
    for (cluster, faults) in [
        ("raft 3 nodes", "at 500ms crash n1 n2 n3"),
        ("ring 3 nodes", "at 500ms crash n1 n2 n3"),
        ("quorum 3 nodes, 3 replicas", "at 500ms partition c1 c2 | n1 n2 n3"),
        ("ring 3 nodes", "at 500ms partition c1 c2 | others"),
        // The write reaches a node, but without an acknowledgement there is nothing to lose.
        ("raft 3 nodes", "at 500ms crash n2 n3"),
        ("quorum 3 nodes, 3 replicas", "at 500ms partition n1 n2 n3 -> c1 c2"),
    ] {
        let text = format!(
            "{cluster}\nend 4s\n{faults}\nat 1s c1: put x 1\nat 1s c2: get x\n\
             expect durable\nexpect not durable\nexpect linearizable\nexpect not linearizable\n"
        );
        let actual = verdicts(&text);
        assert!(actual[0].is_untested(), "{text}: {:?}", actual[0]);
        assert_eq!(actual[0].holds, Some(false), "{text}: {:?}", actual[0]);
        assert_eq!(actual[1].holds, Some(false), "{text}: {:?}", actual[1]);
        // No operation completed, so any linearization is valid.
        assert!(actual[2].is_untested() && actual[3].is_untested(), "{text}: {actual:?}");
        assert_eq!(actual[2].measured, "2 operations, none answered");
    }
}

#[test]
fn linearizability_needs_only_one_answered_read() {
    let actual = verdicts(
        "raft 3 nodes\nend 6s\nat 1s c1: put x 1\nat 1500ms c2: get x\nat 2s crash n1 n2 n3\nat 3s c2: get x\n\
         expect linearizable\n",
    );
    assert_eq!(
        (actual[0].holds, actual[0].basis),
        (Some(true), VerdictBasis::Measured),
        "{actual:?}"
    );
    let actual = verdicts(
        "raft 3 nodes\nload these x y\nend 6s\nat 500ms crash n1 n2 n3\nat 1s c2: get x\n\
         expect linearizable\n",
    );
    assert!(actual[0].is_untested(), "{actual:?}");
    // An untested cluster must not mask a violation in another.
    let actual = verdicts(
        "ring a: 3 nodes\nring b: 3 nodes, 3 replicas\nbug no-lease\nend 9s\n\
         at 500ms crash a.n1 a.n2 a.n3\n\
         at 1s a.c1: put x 1\nat 1s b.c1: put x 1\nat 1500ms b.c2: get x\n\
         at 2s partition b.n1 b.c2 | others\nat 4500ms b.c1: put x 2\nat 5500ms b.c2: get x\n\
         expect not linearizable(b)\nexpect linearizable(a)\nexpect linearizable\n",
    );
    let holds: Vec<_> =
        actual.iter().map(|verdict| (verdict.holds, verdict.is_untested())).collect();
    let (untested, failed) = ((Some(false), true), (Some(false), false));
    assert_eq!(holds[1..], [untested, failed], "{actual:?}");
}

#[test]
fn clock_settings_apply_when_node_appears() {
    let clock_error_micros = |text: &str, name: &str| {
        let mut session = run_to_end(text);
        session.seek(session.end());
        let nodes = session.snapshot().nodes;
        nodes.iter().find(|node| node.name == name).map(|node| node.clock_error_micros)
    };
    let late_client = "end 3s\nquorum 3 nodes, 3 replicas, lww\nat 500ms skew c1 10s\n\
                  at 700ms skew c1 -1s\nat 1s c1: put x 1\n";
    assert_eq!(clock_error_micros(late_client, "c1"), Some(9_000_000));
    // Equivalent to an initial skew, and other nodes are unaffected.
    let at_start = "end 3s\nquorum 3 nodes, 3 replicas, lww\nclock c1 skew 9s\nat 1s c1: put x 1\n";
    assert_eq!(clock_error_micros(at_start, "c1"), Some(9_000_000));
    assert_eq!(clock_error_micros(late_client, "n1"), Some(0));
    // The last drift setting applies, from the time the node joins: 10 % of 2 s.
    let ring =
        "end 3s\nring 3 nodes\nat 200ms drift n4 -10%\nat 400ms drift n4 10%\nat 1s join n4\n";
    assert_eq!(clock_error_micros(ring, "n4"), Some(200_000));
    // A skew applied to an existing node is not applied again.
    let existing_client = "end 3s\nquorum 3 nodes, 3 replicas, lww\nat 500ms c1: put x 1\n\
                 at 1s skew c1 10s\nat 2s c1: put x 2\n";
    assert_eq!(clock_error_micros(existing_client, "c1"), Some(10_000_000));
}

#[test]
fn leave_survives_controller_outage() {
    // The metric `leaves` counts nodes that have left, and `lost` counts lost keys.
    let text = "ring 3 nodes\nload 60 keys\nend 14s\nat 1s crash controller n2\nat 2s leave n2\n\
                at 4s restart controller\nat 8s restart n2\nexpect leaves = 1\nexpect lost = 0\n";
    assert_eq!(
        run_to_end(text).verdicts().iter().filter(|verdict| verdict.holds == Some(true)).count(),
        2
    );
    // A repeated leave runs once, even if the controller has persisted an earlier change, a join.
    let repeated_leave = text.replace("at 2s leave n2\n", "at 2s leave n2\nat 3s leave n2\n");
    let repeated_leave = repeated_leave.replace("end 14s\n", "end 14s\nat 500ms join n4\n");
    assert!(
        run_to_end(&repeated_leave).all_expectations_hold(),
        "{:?}",
        run_to_end(&repeated_leave).verdicts()
    );
}

#[test]
fn near_miss_is_not_rounded_to_bound() {
    // The metric is close to 2 but not equal. Its display may be rounded only where that does not
    // contradict the verdict.
    let text = "seed 1\nend 1s\nnetwork latency 1ms\nring a: 1 nodes\n\
                traffic c: 20000/s, 100% get, keys uniform of 5, 4 clients\n";
    let expectations = "expect messages per read = 2\nexpect messages per read < 2.1\n\
                  expect messages per read in 1..1.9\nexpect messages per read >= 1.9\n";
    let actual = verdicts(&[text, expectations].concat());
    let measured: Vec<&str> = actual.iter().map(|verdict| verdict.measured.as_str()).collect();
    let holds: Vec<_> = actual.iter().map(|verdict| verdict.holds == Some(true)).collect();
    assert_eq!(holds, [false, true, false, true], "{measured:?}");
    assert_ne!(measured[0], "2", "{measured:?}");
    assert_eq!(measured[1], "2");
}

#[test]
fn link_change_markers_describe_change() {
    let scenario = "ring 3 nodes\nend 4s\nat 1s lose n1 -> n2 5%\nat 2s slow n3 10x\n\
                at 3s network latency 2ms..5ms, loss none\n";
    let faults = run_to_end(scenario).lanes().faults;
    let actual: Vec<&str> = faults.iter().map(|marker| &*marker.text).collect();
    let expected = [
        "n1 to n2: 5 % loss",
        "n3 to all other nodes: 10× slowdown",
        "all other nodes to n3: 10× slowdown",
        "all links: latency 2ms to 5ms, no loss",
    ];
    assert_eq!(actual, expected);
}

#[test]
fn partition_markers_name_future_nodes() {
    let text = "raft 3 nodes\nend 4s\nat 500ms partition c1 | n1 n2 n3\nat 600ms partition n1 c2\n\
                at 700ms partition c1 c2 -> n1\nat 1s c1: put x 1\nat 2s partition c1 | n1\n";
    let faults = run_to_end(text).lanes().faults;
    let actual: Vec<&str> = faults
        .iter()
        .map(|marker| &*marker.text)
        .filter(|text| text.contains("partition:") || text.starts_with("isolated:"))
        .collect();
    let expected = [
        "partition: c1 | n1 n2 n3",
        "isolated: n1 c2",
        "one-way partition: c1 c2 cannot reach n1",
        "partition: c1 | n1",
    ];
    assert_eq!(actual, expected);
}

#[test]
fn duplicate_option_is_an_error() {
    // Mutually exclusive options also count as duplicates: `honest` and `lie` (whether the disk
    // acknowledges unsynced writes), `single` and `group-commit` (whether writes share a sync), or
    // `size` and `full` (both set the capacity).
    for (line, span_text) in [
        ("disk depth 2, depth 3", "depth"),
        ("disk n1 honest, lie 2s", "lie"),
        ("disk single, group-commit", "group-commit"),
        ("disk size 1kB, full", "full"),
        ("node slow 2x, slow 1x", "slow"),
        ("network latency 1ms, latency 2ms", "latency"),
        ("at 1s link n1 -> n2 loss 1%, loss 2%", "loss"),
    ] {
        let text = format!("raft 3 nodes\nend 4s\n{line}\n");
        let diagnostics = run_to_end(&text).diagnostics();
        assert_eq!(diagnostics.len(), 1, "{text}: {diagnostics:?}");
        let (start, end) = (diagnostics[0].start as usize, diagnostics[0].end as usize);
        assert_eq!(
            (&text[start..end], diagnostics[0].is_warning),
            (span_text, false),
            "{text}: {diagnostics:?}"
        );
        assert!(
            text[..start].contains(','),
            "span should cover the second option: {text}: {diagnostics:?}"
        );
    }
    let without_duplicates =
        "raft 3 nodes\nend 1s\ndisk depth 2, group-commit, lie 2s\ndisk depth 3\n";
    assert!(run_to_end(without_duplicates).diagnostics().is_empty());
}

#[test]
fn invalid_invariant_scope_is_diagnosed() {
    for (text, message) in [
        (
            "raft a: 3 nodes\nend 1s\nexpect majority-durable(n1)\n",
            "expected a cluster, found `n1`",
        ),
        ("raft a: 3 nodes\nend 1s\nexpect durable(a.n1)\n", "unknown name `a.n1`"),
        (
            "ring a: 3 nodes\nend 1s\nexpect majority-durable(a)\n",
            "invariant `majority-durable` does not apply",
        ),
        ("raft a: 3 nodes\nend 1s\nexpect majority-durable(b)\n", "unknown name `b`"),
    ] {
        let diagnostics = run_to_end(text).diagnostics();
        assert!(
            diagnostics.len() == 1 && diagnostics[0].message.starts_with(message),
            "{diagnostics:?}"
        );
    }
    let actual = verdicts("raft a: 3 nodes\nend 1s\nexpect majority-durable(n1)\n");
    assert_eq!(
        actual[0].reason,
        "No cluster of that name defines the invariant `majority-durable`."
    );
}

#[test]
fn drift_marker_shows_percent_or_ppm() {
    for (drift, expected) in [
        ("-50%", "n1 clock runs 50 % slow"),
        ("2%", "n1 clock runs 2 % fast"),
        ("200ppm", "n1 clock runs 200 ppm fast"),
        ("-9ppm", "n1 clock runs 9 ppm slow"),
        ("none", "n1 clock stops drifting"),
    ] {
        let session = run_to_end(&format!("raft 3 nodes\nend 2s\nat 1s drift n1 {drift}\n"));
        let faults = session.lanes().faults;
        assert!(faults.iter().any(|marker| marker.text.ends_with(expected)), "{drift}: {faults:?}");
    }
}

#[test]
fn metric_without_samples_is_untested() {
    let client_metrics = [
        "available",
        "failed",
        "stale-reads",
        "latency",
        "p50",
        "p99",
        "p999",
        "missed-reads",
        "throughput",
        "retries",
        "redirects",
        "siblings",
        "deduplicated",
        "shed-operations",
        "checked-reads",
        "hints",
        "expired-hints",
        "quorum-failures",
        "read-repairs",
    ];
    let key_metrics = [
        "divergent-keys",
        "lost",
        "balance",
        "load-cv",
        "moved",
        "moved-keys",
        "moved-bytes",
        "copied",
        "unavailable",
        "unavailable-now",
        "unavailable-time",
    ];
    for cluster in ["raft 3 nodes", "ring 3 nodes", "quorum 3 nodes, 3 replicas"] {
        let mut untested_metric_count = 0;
        for metric in &Vec::from_iter(metrics(LABS).map(|metric| metric.keyword)) {
            let text = format!(
                "{cluster}\nend 2s\nexpect {metric} = 0\nexpect not {metric} = 0\n\
                 expect always {metric} = 0\nexpect sometimes {metric} = 0\n"
            );
            let session = run_to_end(&text);
            let actual = session.verdicts();
            assert_eq!(actual.len(), 4, "{text}");
            let is_vacuous = session.scenario().has_metric(/* cluster */ 0, metric)
                && (is_read_metric(metric)
                    || client_metrics.contains(metric)
                    || key_metrics.contains(metric));
            untested_metric_count += u32::from(is_vacuous);
            for verdict in actual {
                assert_eq!(verdict.is_untested(), is_vacuous, "{text}: {verdict:?}");
                assert_eq!(
                    verdict.basis == VerdictBasis::Vacuous,
                    is_vacuous,
                    "{text}: {verdict:?}"
                );
                assert!(!is_vacuous || verdict.reason.contains("has no samples"), "{verdict:?}");
            }
        }
        assert!(untested_metric_count >= 15, "{cluster}: {untested_metric_count}");
    }
    // Returns (holds, is untested).
    let check = |events: &str, assertion: &str| {
        let text = format!("raft 3 nodes\nend 3s\n{events}expect {assertion}\n");
        let actual = verdicts(&text);
        (actual[0].holds, actual[0].is_untested())
    };
    let (put, get) = ("at 1s c1: put x 1\n", "at 1s c1: put x 1\nat 2s c1: get x\n");
    let (passed, untested) = ((Some(true), false), (Some(false), true));
    // Writes alone do not exercise read metrics.
    for assertion in
        ["stale-reads = 0", "read-p99 < 2s", "staleness max = 0", "messages-per-read < 9"]
    {
        assert_eq!(
            (check(put, assertion), check(get, assertion)),
            (untested, passed),
            "{assertion}"
        );
    }
    for assertion in ["p99 < 2s", "failed = 0", "available = 100%"] {
        assert_eq!(
            (check("", assertion), check(put, assertion)),
            (untested, passed),
            "{assertion}"
        );
    }
    // `sometimes` ignores the time before the first sample.
    assert_eq!(check(get, "sometimes p99 > 10s"), (Some(false), false));
    assert_eq!(check(get, "sometimes p99 > 1us"), passed);
    // One active cluster suffices, unless the expectation names the idle one.
    let is_untested = |assertion: &str| {
        let text = format!(
            "ring a: 3 nodes\nring b: 3 nodes\nend 3s\nat 1s a.c1: put x 1\nexpect {assertion}\n"
        );
        verdicts(&text)[0].is_untested()
    };
    assert_eq!(
        [is_untested("p99 < 2s"), is_untested("p99(a) < 2s"), is_untested("p99(b) < 2s")],
        [false, false, true]
    );
    assert!(is_untested("p99(a) < p99(b)"));
}

#[test]
fn lww_clock_skew_fails_all_freshness_checks() {
    // Under last-write-wins (`lww`), the fast clock of c1 makes its earlier write beat that of c2.
    // `fresh` requires that no read misses a write that was acknowledged before it began.
    let text = |skew: &str| {
        format!(
            "seed 2\nnetwork latency 1ms\nquorum 3 nodes, 3 replicas, read 2, write 2, lww\nend 6s\n\
             at 500ms c1: put warm up\nat 500ms c2: put warm up\n{skew}at 2s c1: put x first\n\
             at 3s c2: put x second\nat 4s c2: get x\n\
             expect fresh\nexpect stale-reads = 0\nexpect staleness max = 0\nexpect linearizable\n"
        )
    };
    let holds = |skew: &str| -> Vec<_> {
        verdicts(&text(skew)).iter().map(|verdict| verdict.holds).collect()
    };
    assert_eq!(holds("at 1s clock c1 skew 5s\n"), [Some(false); 4]);
    assert_eq!(holds(""), [Some(true); 4]);
}

#[test]
fn verdict_counts_writes_lost_on_all_replicas() {
    // `no-lost-writes` is not violated if disk faults destroy every copy, since no protocol could
    // prevent that loss. It is untested then, and its text reports the loss.
    let measured = |wiped: &str, survives: bool| -> String {
        let actual = verdicts(&format!(
            "quorum 3 nodes, 3 replicas\nend 4s\nat 1s c1: put x 1\nat 2s crash {wiped}\nat 2s wipe {wiped}\nat 3s restart {wiped}\nexpect no-lost-writes\n"
        ));
        assert_eq!(actual[0].holds, Some(survives), "{actual:?}");
        assert_eq!(actual[0].is_untested(), !survives, "{actual:?}");
        actual[0].measured.clone()
    };
    assert_eq!(measured("n1", true), "1 copy lost; all acknowledged writes survived");
    let all_wiped = measured("n1 n2 n3", false);
    assert_eq!(
        all_wiped,
        "3 copies lost; disk faults destroyed every copy of 1 acknowledged write"
    );
}

#[test]
fn unknown_time_unit_lists_valid_units() {
    for line in ["expect p99 < 1h", "end 1h", "at 1h crash n1", "network latency 2sec"] {
        let session = shardlab::session::Session::open(LABS, &format!("raft 3 nodes\n{line}\n"));
        let actual = session.diagnostics();
        let is_reported = actual.iter().any(|diagnostic| {
            diagnostic.line == 2 && diagnostic.message.contains("us, ms, s, min")
        });
        assert!(is_reported, "{line}: {actual:?}");
    }
}

#[test]
fn always_reports_value_at_violation() {
    let actual = verdicts(
        "ring 3 nodes\nload 100 keys \"k{n}\"\nend 5s\nat 1s crash n1\nat 2s restart n1\n\
         expect always unavailable-now = 0\n",
    );
    assert_eq!(actual[0].holds, Some(false));
    assert_ne!(actual[0].measured, "0", "{actual:?}");
    assert!(actual[0].reason.contains("at 1s. Now 0"), "{actual:?}");
}

/// Parse-time diagnostics and run-time warnings.
fn warnings(text: &str) -> Vec<String> {
    let session = run_to_end(text);
    let diagnostics = session.diagnostics().into_iter().chain(session.runtime_warnings());
    diagnostics.map(|warning| warning.message).collect()
}

#[test]
fn warns_on_missing_percent_sign() {
    let check = |assertion: &str| {
        warnings(&format!(
            "modulo 4 nodes\nload 90 keys \"u{{n}}\"\nat 1s join n5\nend 9s\nexpect {assertion}\n"
        ))
    };
    assert!(check("moved < 20")[0].contains("did you mean `20%`?"));
    assert!(check("moved < 99.9")[0].contains("did you mean `99.9%`?"));
    assert_eq!(
        [check("moved < 20%"), check("moved > 1"), check("keys = 90")],
        [(); 3].map(|()| Vec::<String>::new())
    );
}

#[test]
fn warns_on_node_used_as_client() {
    assert!(warnings("raft 3 nodes\nat 1s n1: put x 1\nend 2s\n")[0].contains("use a client name"));
    assert_eq!(warnings("raft 3 nodes\nat 1s c1: put x 1\nend 2s\n"), [""; 0]);
}

#[test]
fn invalid_cluster_is_diagnosed_once_and_misplaced_after_is_rejected() {
    let session = run_to_end("raft a: 3 nodes, no check-quorm\nat 1s crash n1\nat 2s restart n1\n");
    assert_eq!(session.diagnostics().len(), 1, "{:?}", session.diagnostics());
    let session = run_to_end("raft a: 3 nodes\nwhen leader after 50ms crash n1\n");
    assert!(session.diagnostics()[0].message.contains("must begin the line"));
}

#[test]
fn transient_violation_reports_current_state() {
    let actual = verdicts(
        "ring 4 nodes, 2 replicas\nload 1000 keys \"u{n}\"\nat 2s crash n1\nat 4s restart n1\nend 12s\n\
         expect always replicated\n",
    );
    assert_eq!(actual[0].holds, Some(false));
    assert!(actual[0].reason.contains("Now 0 keys under-replicated"), "{actual:?}");
}

#[test]
fn untested_verdict_names_cluster() {
    // With R + W <= N, cluster `b` has no quorums that are required to intersect.
    let actual = verdicts(
        "quorum a: 3 nodes, 3 replicas\nquorum b: 3 nodes, 3 replicas, read 1, write 1\n\
         at 1s c1: put x 1\nat 2s c2: get x\nend 3s\nexpect quorum-intersection\n",
    );
    assert!(
        actual[0].is_untested() && actual[0].reason.contains("never exercised in cluster b:"),
        "{actual:?}"
    );
}
