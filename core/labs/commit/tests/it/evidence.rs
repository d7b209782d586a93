//! The least evidence that each invariant of this lab accepts, and violations that no event
//! reveals.

use shardlab_runtime::session::Outcome;
use shardlab_testkit::evidence::{EmptiestRun, assert_all_need_evidence, verdict_on};

use crate::LABS;
use crate::transfers::PROTOCOLS;

/// Builds a scenario of two shards, on which odd accounts are on n1 and even ones on n2.
macro_rules! bank {
    ($options:literal $(, $line:expr)* $(,)?) => {
        concat!(
            "network latency 1ms\nend 3s\ntransfers 2 shards, 4 accounts = 100, ",
            $options,
            $("\n", $line,)*
        )
    };
}

const IDLE: &str = bank!("two-phase");
const PAID: &str = bank!("two-phase", "at 100ms pay 5 from 1 to 2");
const REFUSED: &str = bank!("two-phase", "at 100ms pay 500 from 1 to 2", "at 1s audit");
const IN_DOUBT: &str =
    bank!("two-phase", "at 100ms pay 5 from 1 to 2", "when n1 prepared crash coordinator");
const WIPED: &str =
    bank!("two-phase", "at 100ms pay 5 from 1 to 2", "at 1s audit", "at 2s wipe n1 n2");
/// The shards' replicas are n1 to n6.
const REPLICAS_WIPED: &str = bank!(
    "3 replicas",
    "at 100ms pay 5 from 1 to 2\nat 1s audit",
    "at 2s wipe n1 n2 n3 n4 n5 n6\nat 2100ms restart n1 n2 n3 n4 n5 n6",
);
const AUDITED: &str = bank!("two-phase", "at 100ms pay 5 from 1 to 2", "at 1s audit");
const AUDITED_TOO_EARLY: &str = bank!("two-phase", "at 10ms audit", "at 100ms pay 5 from 1 to 2");
const AUDIT_FAILED: &str =
    bank!("two-phase", "at 100ms pay 5 from 1 to 2", "at 500ms crash n2", "at 600ms audit");

#[test]
fn invariants_need_evidence() {
    let audit_run = |invariant| EmptiestRun {
        invariant,
        holds: AUDITED,
        insufficient: &[PAID, REFUSED, AUDITED_TOO_EARLY, AUDIT_FAILED, WIPED, REPLICAS_WIPED],
    };
    let runs = [
        EmptiestRun {
            invariant: "bank-total",
            holds: PAID,
            insufficient: &[IDLE, REFUSED, IN_DOUBT, WIPED, REPLICAS_WIPED],
        },
        EmptiestRun {
            invariant: "atomic-commit",
            holds: PAID,
            insufficient: &[
                IDLE,
                REFUSED,
                IN_DOUBT,
                WIPED,
                REPLICAS_WIPED,
                // Both accounts are on one shard.
                bank!("two-phase", "at 100ms pay 5 from 1 to 3"),
            ],
        },
        EmptiestRun {
            invariant: "outcome-matches-reply",
            holds: PAID,
            insufficient: &[
                IDLE,
                REFUSED,
                WIPED,
                REPLICAS_WIPED,
                // The client has its reply, but the shards never learn the decision.
                bank!("two-phase", "at 100ms pay 5 from 1 to 2", "when decided crash n1 n2"),
            ],
        },
        EmptiestRun { invariant: "never-overdrawn", holds: PAID, insufficient: &[IDLE, REFUSED] },
        EmptiestRun {
            invariant: "no-orphaned-locks",
            holds: PAID,
            insufficient: &[
                IDLE,
                IN_DOUBT,
                // The only lock is too young to be judged.
                bank!(
                    "two-phase",
                    "at 2500ms pay 5 from 1 to 2",
                    "when n1 prepared crash coordinator"
                ),
                // The orphaned locks are on shards that are down.
                bank!(
                    "two-phase",
                    "at 100ms pay 5 from 1 to 2\nat 1s pay 5 from 1 to 2",
                    "when decided from 1s crash n1 n2",
                ),
                // The orphaned locks vanish with the disks.
                bank!(
                    "two-phase",
                    "at 100ms pay 5 from 1 to 2\nat 1s pay 5 from 1 to 2",
                    "when n1 prepared from 1s crash coordinator",
                    "at 2500ms wipe n1 n2\nat 2600ms restart n1 n2",
                ),
            ],
        },
        audit_run("consistent-audits"),
        audit_run("fresh-audits"),
        EmptiestRun {
            invariant: "serializable-transfers",
            holds: AUDITED,
            insufficient: &[IDLE, PAID, REFUSED, AUDITED_TOO_EARLY, WIPED, REPLICAS_WIPED],
        },
    ];
    assert_all_need_evidence(LABS, &runs);
}

#[track_caller]
fn assert_outcome(invariant: &str, scenario: &str, expected: Outcome) -> String {
    let verdict = verdict_on(LABS, invariant, scenario);
    assert_eq!(verdict.outcome(), expected, "{invariant}: {}\n{scenario}", verdict.reason);
    verdict.measured
}

#[test]
fn acknowledged_transfer_must_survive_on_some_disk() {
    // The first shard's replicas are n1, n3 and n4, and the second's are n2, n5 and n6.
    for (faults, expected) in [
        ("at 2s wipe n1 n3 n2 n5", Outcome::Held),
        ("at 2s crash n1 n2 n3 n4 n5 n6", Outcome::Held),
        ("disk n3 n4 lie 5s\nat 2s wipe n1", Outcome::Held),
        // The total is unchanged in these runs, because both halves of the transfer are lost.
        ("at 50ms crash n4 n6\nat 2s wipe n1 n3 n2 n5", Outcome::Failed),
        ("at 50ms disk n1 n2 n3 n4 n5 n6 lie 5s\nat 2s crash n1 n2 n3 n4 n5 n6", Outcome::Failed),
    ] {
        for protocol in PROTOCOLS {
            let scenario = format!(
                "transfers 2 shards, 2 accounts, 3 replicas, {protocol}\n\
                 at 100ms pay 5 from 1 to 2\n{faults}\nend 3s"
            );
            assert_outcome("outcome-matches-reply", &scenario, expected);
            assert_outcome("atomic-commit", &scenario, expected);
        }
    }
}

#[test]
fn forced_commit_is_not_atomic_if_another_shard_voted_no() {
    let scenario = bank!(
        "two-phase",
        "at 100ms pay 500 from 1 to 2",
        "at 101500us crash coordinator\nat 1s resolve n2 commit",
    );
    assert_outcome("atomic-commit", scenario, Outcome::Failed);
}

#[test]
fn audit_is_fractured_even_if_its_errors_cancel_out() {
    // The audit reads n1 before two opposite payments, and n2 after them.
    let scenario = bank!(
        "two-phase",
        "at 100ms audit\nat 100500us delay c -> n2 by 100ms",
        "at 110ms pay 5 from 1 to 2\nat 150ms pay 5 from 2 to 1",
    );
    let measured = assert_outcome("consistent-audits", scenario, Outcome::Failed);
    assert!(measured.contains("cancel out"), "{measured}");
}

#[test]
fn unacknowledged_write_does_not_hide_a_missed_commit() {
    // The credit of the first payment is acknowledged, but delayed on its way to n2. Meanwhile n2
    // applies another client's payment, whose acknowledgement is still to come.
    let scenario = bank!(
        "queued",
        "link coordinator -> c latency 50ms",
        "at 100ms pay 5 from 1 to 2\nwhen n1 applied partition coordinator -> n2",
        "at 140ms heal\nat 140ms pay 5 from 4 to 3\nat 170ms audit",
    );
    assert_outcome("fresh-audits", scenario, Outcome::Failed);
}

#[test]
fn verdict_says_what_was_not_checked() {
    let scenario = format!(
        "{AUDITED}\nat 1100ms pay 5 from 1 to 2\nat 1200ms partition c | n2\nat 1200ms audit"
    );
    let scenario = scenario.replace("end 3s", "end 9s");
    assert_outcome("fresh-audits", &scenario, Outcome::Untested);
    let audited_again = format!("{scenario}\nat 7s heal\nat 8s audit");
    let measured = assert_outcome("fresh-audits", &audited_again, Outcome::Held);
    assert_eq!(measured, "2 audits; not checked: 1 failed audit");
}
