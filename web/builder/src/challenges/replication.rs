//! The challenges of the playgrounds that replicate by quorums or by Raft.

use super::Condition::{AtLeast, EndsAtLeast, Grows, GrowsAtMost};
use super::Quantity::{Completed, Custom, MachinesDown, Metric, Partitions};
use super::{Challenge, Phase, Quantity, at, majority};
use shardlab_runtime::lab::DataCounts;

const QUORUM_TRAFFIC: &str = "change-traffic web: 100/s, 50% get 50% put";
const WEAK_LEVELS: &str = "consistency read ONE, write ONE";
const MAJORITY_LEVELS: &str = "consistency read QUORUM, write QUORUM";
const RAFT_TRAFFIC: &str = "change-traffic web: 10/s, 4 clients";

const STALE_READ: Phase =
    Phase { awaits: "a stale read", seconds: 0, conditions: &[Grows(Metric("stale-reads"), 1.0)] };
/// The acknowledged writes that last-write-wins has discarded in favor of earlier ones.
const DISCARDED_WRITES: Quantity = Custom(|sample| {
    let cluster = sample.source.metrics.clusters().first();
    cluster.map_or(0.0, |cluster| cluster.lab.data_counts(DataCounts::default()).lost_writes as f64)
});
const LOST_WRITE: Phase =
    Phase { awaits: "a discarded write", seconds: 0, conditions: &[Grows(DISCARDED_WRITES, 1.0)] };
const SERVING: Phase = Phase {
    awaits: "“Heal all”, then a successful request",
    seconds: 1,
    conditions: &[Grows(Completed, 1.0)],
};
/// The first election, which must not count as a change of leader.
const HAS_ELECTED: Phase = Phase {
    awaits: "the first election",
    seconds: 0,
    conditions: &[AtLeast(Metric("elections"), 1.0)],
};

pub(crate) const CASSANDRA: &[Challenge] = &[LOSE_WRITE, STOP_LOSING_WRITES, LOSE_QUORUM];
pub(crate) const QUORUM: &[Challenge] = &[CAUSE_STALE_READ, STOP_STALE_READS, DELIVER_HINTS];

const CAUSE_STALE_READ: Challenge = Challenge {
    title: "Cause a stale read",
    hint: "Set R and W to 1. A read can then overtake a write on its way to another region.",
    goal: &[STALE_READ],
    demonstration: |_| vec![at(0, WEAK_LEVELS), at(0, QUORUM_TRAFFIC)],
    cure_len: 0,
};

const STOP_STALE_READS: Challenge = Challenge {
    title: "Stop the stale reads",
    hint: "Raise R or W until R + W > N, and see what that costs in latency. If the picture blames \
           the clocks, no quorum helps until they are right again.",
    // Only reads whose quorum must meet that of a write are checked, so luck does not count.
    goal: &[
        STALE_READ,
        Phase {
            awaits: "3 s with R + W > N",
            seconds: 3,
            conditions: &[
                GrowsAtMost(Metric("stale-reads"), 0.0),
                Grows(Metric("checked-reads"), 10.0),
            ],
        },
    ],
    demonstration: |_| vec![at(0, WEAK_LEVELS), at(0, QUORUM_TRAFFIC), at(3_000, MAJORITY_LEVELS)],
    cure_len: 1,
};

const LOSE_WRITE: Challenge = Challenge {
    title: "Lose an acknowledged write",
    hint: "Press Skew clock, and set a client's clock ahead. Its writes then override later ones.",
    goal: &[LOST_WRITE],
    demonstration: |_| vec![at(0, "skew web1 1s"), at(0, QUORUM_TRAFFIC)],
    cure_len: 0,
};

const STOP_LOSING_WRITES: Challenge = Challenge {
    title: "Stop losing writes",
    hint: "No quorum helps, so press Heal all. The losses end only once the other clocks have \
           passed the timestamps that the wrong one gave out.",
    goal: &[
        LOST_WRITE,
        Phase {
            awaits: "“Heal all”, then 3 s without a loss",
            seconds: 3,
            conditions: &[GrowsAtMost(DISCARDED_WRITES, 0.0), Grows(Completed, 100.0)],
        },
    ],
    demonstration: |_| {
        vec![at(0, "skew web1 1s"), at(0, QUORUM_TRAFFIC), at(3_000, "skew web1 -1s")]
    },
    cure_len: 1,
};

const LOSE_QUORUM: Challenge = Challenge {
    title: "Lose a quorum",
    hint: "Set W to 3 and crash one machine, or keep it at 2 and crash two.",
    goal: &[Phase {
        awaits: "a request to fail",
        seconds: 2,
        conditions: &[Grows(Metric("quorum-failures"), 1.0), Grows(Metric("failed"), 1.0)],
    }],
    demonstration: |_| vec![at(0, "crash n1 n2"), at(0, MAJORITY_LEVELS), at(0, QUORUM_TRAFFIC)],
    cure_len: 0,
};

const DELIVER_HINTS: Challenge = Challenge {
    title: "Catch a replica up with hints",
    hint: "Crash a machine, let the others keep its writes for a moment, and press Heal all.",
    goal: &[Phase {
        awaits: "a crash, then “Heal all”",
        seconds: 0,
        conditions: &[Grows(Metric("hints-delivered"), 1.0)],
    }],
    demonstration: |_| vec![at(0, "crash n2"), at(0, QUORUM_TRAFFIC), at(3_000, "restart n2")],
    cure_len: 1,
};

pub(crate) const RAFT: &[Challenge] = &[
    Challenge {
        title: "Survive the leader's crash",
        hint: "Press Crash, and choose the leader.",
        goal: &[
            HAS_ELECTED,
            Phase {
                awaits: "you to crash the leader",
                seconds: 0,
                conditions: &[Grows(Metric("elections"), 1.0), EndsAtLeast(MachinesDown, 1.0)],
            },
            Phase {
                awaits: "service with a machine down",
                seconds: 1,
                conditions: &[AtLeast(MachinesDown, 1.0), Grows(Completed, 1.0)],
            },
        ],
        demonstration: |_| vec![at(0, "crash leader"), at(0, RAFT_TRAFFIC)],
        cure_len: 0,
    },
    Challenge {
        title: "Make a leader discard a write",
        hint: "Press Partition, and cut off the leader with the clients. After the election, Heal all.",
        goal: &[
            Phase { awaits: "a partition", seconds: 0, conditions: &[AtLeast(Partitions, 1.0)] },
            Phase {
                awaits: "an election, then “Heal all”",
                seconds: 0,
                conditions: &[Grows(Metric("truncated"), 1.0)],
            },
        ],
        demonstration: |_| {
            vec![
                at(0, "partition leader web1 web2"),
                at(0, RAFT_TRAFFIC),
                at(0, "web1: put x 1"),
                at(0, "web2: put x 2"),
                at(5_000, "heal"),
            ]
        },
        cure_len: 1,
    },
    Challenge {
        title: "Lose and regain a majority",
        hint: "Crash two of the three machines, wait until requests stop, and press Heal all.",
        goal: &[
            Phase {
                awaits: "2 s without a majority",
                seconds: 2,
                conditions: &[AtLeast(MachinesDown, 2.0), GrowsAtMost(Completed, 0.0)],
            },
            SERVING,
        ],
        demonstration: |session| {
            let victims = majority(session);
            vec![
                at(0, &format!("crash {victims}")),
                at(0, RAFT_TRAFFIC),
                at(3_000, &format!("restart {victims}")),
            ]
        },
        cure_len: 1,
    },
];
