//! The challenges of the playgrounds about isolation and atomic commit.

use shardlab_runtime::session::probe::Sample;
use shardlab_runtime::session::{PlannedStatement, Session};

use super::Condition::{AtLeast, AtMost, Grows, GrowsAtMost};
use super::Quantity::{Custom, MachinesDown, Metric, Partitions};
use super::{Challenge, Phase, at, majority};

/// The pause between two steps of a session, which lets the user follow them.
const STEP_MILLIS: u64 = 600;
/// The session that restores the rows between two attempts. The stage gives it no column.
pub const RESET_SESSION: &str = "reset";

pub(crate) const ISOLATION: &[Challenge] = &[
    Challenge {
        title: "Cause write skew",
        hint: "Press Read in both sessions, then Write in both, then Commit in both.",
        goal: &[Phase {
            awaits: "both doctors to go off call",
            seconds: 0,
            conditions: &[Grows(Metric("write-skews"), 1.0)],
        }],
        demonstration: |session| both_go_off_call(session, "repeatable-read"),
        cure_len: 0,
    },
    Challenge {
        title: "Prevent write skew",
        hint: "Choose Serializable, which repeats your steps at that level.",
        goal: &[Phase {
            awaits: "a serialization failure",
            seconds: 0,
            conditions: &[Grows(Metric("serialization-failures"), 1.0)],
        }],
        demonstration: |session| both_go_off_call(session, "serializable"),
        cure_len: 0,
    },
    Challenge {
        title: "Make a session wait for a lock",
        hint: "Press Options, choose the same row in both sessions, and press Write in both.",
        goal: &[Phase {
            awaits: "a blocked write",
            seconds: 0,
            conditions: &[Grows(Metric("lock-waits"), 1.0)],
        }],
        demonstration: |session| {
            after_reset(session, &[&["t1: write alice = 0"], &["t2: write alice = 0"]])
        },
        cure_len: 0,
    },
];

fn both_go_off_call(session: &Session, level: &str) -> Vec<PlannedStatement> {
    after_reset(
        session,
        &[
            &[&format!("t1: begin {level}"), "t1: read all"],
            &[&format!("t2: begin {level}"), "t2: read all"],
            &["t1: write alice = 0"],
            &["t2: write bob = 0"],
            &["t1: commit"],
            &["t2: commit"],
        ],
    )
}

/// Runs the steps of each action at one instant. An untouched database needs no reset.
fn after_reset(session: &Session, actions: &[&[&str]]) -> Vec<PlannedStatement> {
    let mut statements = Vec::new();
    if session.scenario().statements.iter().any(|statement| statement.command.is_session_step()) {
        statements = reset_steps(&["t1", "t2"], &["alice = 1".into(), "bob = 1".into()]);
    }
    for (position, steps) in (1..).zip(actions) {
        statements.extend(steps.iter().map(|step| at(position * STEP_MILLIS, step)));
    }
    statements
}

/// One action that ends the transactions of `sessions` and commits `assignments`, such as `x = 1`.
#[must_use]
pub fn reset_steps(sessions: &[&str], assignments: &[String]) -> Vec<PlannedStatement> {
    // After a restart, a session's first statement fails, so the writer also begins with an abort.
    let others = sessions.iter().copied().filter(|session| *session != RESET_SESSION);
    let aborts = others.chain([RESET_SESSION]).map(|session| format!("{session}: abort"));
    let writes =
        assignments.iter().map(|assignment| format!("{RESET_SESSION}: write {assignment}"));
    let commit = format!("{RESET_SESSION}: commit");
    aborts.chain(writes).chain([commit]).map(PlannedStatement::now).collect()
}

const MOSTLY_ABORTS: Phase = Phase {
    awaits: "more aborts than commits",
    seconds: 2,
    conditions: &[Grows(Custom(aborts_beyond_commits), 10.0)],
};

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
            Phase {
                awaits: "more rows, then 90 commits a second",
                seconds: 2,
                conditions: &[Grows(Metric("commits"), 180.0)],
            },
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
        hint: "Crash two of the three replicas, so that commits stop. Then press Heal all.",
        goal: &[
            Phase {
                awaits: "commits to stop for 1 s",
                seconds: 1,
                conditions: &[AtLeast(MachinesDown, 1.0), GrowsAtMost(Metric("commits"), 0.0)],
            },
            Phase {
                awaits: "“Heal all”, then new commits",
                seconds: 1,
                conditions: &[Grows(Metric("commits"), 1.0), AtMost(Metric("drift"), 0.0)],
            },
        ],
        demonstration: |session| {
            let victims = majority(session);
            vec![at(0, &format!("crash {victims}")), at(2_000, &format!("restart {victims}"))]
        },
        cure_len: 1,
    },
];

const IN_DOUBT: Phase = Phase {
    awaits: "1 s in doubt",
    seconds: 0,
    conditions: &[AtLeast(Metric("in-doubt-time"), 1.0)],
};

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
        hint: "Only the coordinator may decide the outcome. Press Heal all to bring it back.",
        goal: &[
            IN_DOUBT,
            Phase {
                awaits: "“Heal all”, then the outcome",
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
            awaits: "4 failures within 2 s",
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
