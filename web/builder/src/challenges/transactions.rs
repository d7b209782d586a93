//! The challenges of the playgrounds about isolation and atomic commit.

use shardlab_runtime::session::probe::Sample;
use shardlab_runtime::session::{PlannedStatement, Session};

use super::Condition::{AtLeast, AtMost, Grows, GrowsAtMost};
use super::Quantity::{Custom, MachinesDown, Metric, Partitions};
use super::{Challenge, Phase, at};

/// The pause between two steps of a session, which lets the user follow them.
const STEP_MILLIS: u64 = 600;
/// Ends any transaction that the user has left open, and puts both doctors back on call.
const RESET_STEPS: [&str; 5] =
    ["t1: abort", "t2: abort", "t1: write alice = 1", "t1: write bob = 1", "t1: commit"];
const RESET_STEP_MILLIS: u64 = 10;

pub(crate) const ISOLATION: &[Challenge] = &[
    Challenge {
        title: "Cause write skew",
        hint: "Press Read all in both sessions, then Write in both, then Commit in both.",
        goal: &[Phase { seconds: 0, conditions: &[Grows(Metric("write-skews"), 1.0)] }],
        demonstration: |session| both_go_off_call(session, "repeatable-read"),
        cure_len: 0,
    },
    Challenge {
        title: "Prevent write skew",
        hint: "Choose Serializable, and press Repeat these steps.",
        goal: &[Phase { seconds: 0, conditions: &[Grows(Metric("serialization-failures"), 1.0)] }],
        demonstration: |session| both_go_off_call(session, "serializable"),
        cure_len: 0,
    },
    Challenge {
        title: "Make a session wait for a lock",
        hint: "Choose the same row in both sessions, and press Write in both.",
        goal: &[Phase { seconds: 0, conditions: &[Grows(Metric("lock-waits"), 1.0)] }],
        demonstration: |session| {
            after_reset(session, &["t1: write alice = 0", "t2: write alice = 0"])
        },
        cure_len: 0,
    },
];

fn both_go_off_call(session: &Session, level: &str) -> Vec<PlannedStatement> {
    after_reset(
        session,
        &[
            &format!("t1: begin {level}"),
            &format!("t2: begin {level}"),
            "t1: read all",
            "t2: read all",
            "t1: write alice = 0",
            "t2: write bob = 0",
            "t1: commit",
            "t2: commit",
        ],
    )
}

/// A database on which no session has acted needs no reset.
fn after_reset(session: &Session, steps: &[&str]) -> Vec<PlannedStatement> {
    let is_used =
        session.scenario().statements.iter().any(|statement| statement.command.is_session_step());
    let reset = (0..)
        .zip(RESET_STEPS)
        .filter(|_| is_used)
        .map(|(index, step)| at(index * RESET_STEP_MILLIS, step));
    reset.chain((1..).zip(steps).map(|(index, step)| at(index * STEP_MILLIS, step))).collect()
}

const MOSTLY_ABORTS: Phase =
    Phase { seconds: 2, conditions: &[Grows(Custom(aborts_beyond_commits), 10.0)] };

fn aborts_beyond_commits(sample: &Sample<'_>) -> f64 {
    Metric("forced-aborts").read(sample) - Metric("commits").read(sample)
}

pub(crate) const POSTGRESQL: &[Challenge] = &[
    Challenge {
        title: "Make most transactions abort",
        hint: "Raise Load to 100/s or more, and confine the transfers to 2 rows.",
        goal: &[MOSTLY_ABORTS],
        demonstration: |_| vec![at(0, "change-workload 2 rows"), at(0, "change-rate 200/s")],
        cure_len: 0,
    },
    Challenge {
        title: "Relieve the contention",
        hint: "Keep the load, and spread the transfers over all rows again.",
        goal: &[
            MOSTLY_ABORTS,
            Phase { seconds: 2, conditions: &[Grows(Metric("commits"), 180.0)] },
        ],
        demonstration: |session| {
            let rows = session.option_value("database", "rows").unwrap_or(2);
            vec![
                at(0, "change-workload 2 rows"),
                at(0, "change-rate 200/s"),
                at(3_000, &format!("change-workload {rows} rows")),
            ]
        },
        cure_len: 1,
    },
    Challenge {
        title: "Crash without losing money",
        hint: "Crash the server, and then press Heal all.",
        goal: &[
            Phase { seconds: 0, conditions: &[AtLeast(MachinesDown, 1.0)] },
            Phase {
                seconds: 1,
                conditions: &[Grows(Metric("commits"), 1.0), AtMost(Metric("drift"), 0.0)],
            },
        ],
        demonstration: |_| vec![at(0, "crash n1"), at(2_000, "restart n1")],
        cure_len: 1,
    },
];

const IN_DOUBT: Phase = Phase { seconds: 0, conditions: &[AtLeast(Metric("in-doubt-time"), 1.0)] };

fn crash_coordinator() -> PlannedStatement {
    PlannedStatement::on_next("prepared", "crash coordinator")
}

pub(crate) const COMMIT: &[Challenge] = &[
    Challenge {
        title: "Leave a transaction in doubt",
        hint: "Press Crash, choose Mid-commit, and point at the coordinator.",
        goal: &[IN_DOUBT],
        demonstration: |_| vec![crash_coordinator()],
        cure_len: 0,
    },
    Challenge {
        title: "Release its locks",
        hint: "Only the coordinator knows the outcome. Press Heal all to bring it back.",
        goal: &[
            IN_DOUBT,
            Phase {
                seconds: 1,
                conditions: &[
                    GrowsAtMost(Metric("in-doubt-time"), 0.0),
                    Grows(Metric("transferred"), 1.0),
                ],
            },
        ],
        demonstration: |_| vec![crash_coordinator(), at(3_000, "restart coordinator")],
        cure_len: 1,
    },
    Challenge {
        title: "Make transfers time out",
        hint: "Slow down one shard, so that its votes arrive too late.",
        goal: &[Phase {
            seconds: 2,
            conditions: &[
                AtMost(MachinesDown, 0.0),
                AtMost(Partitions, 0.0),
                Grows(Metric("failed"), 4.0),
            ],
        }],
        demonstration: |_| vec![at(0, "slow n2 20x")],
        cure_len: 0,
    },
];
