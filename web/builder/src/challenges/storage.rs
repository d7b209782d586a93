//! The challenges of the storage engine's playground.

use super::Condition::{AtLeast, AtMost, Grows, GrowsAtMost};
use super::Quantity::{Completed, MachinesDown, Metric, SlowerThan};
use super::{Challenge, Phase, at};

const SLOW_REQUESTS: Phase = Phase {
    awaits: "10 slow writes in a second",
    seconds: 1,
    conditions: &[Grows(SlowerThan(15), 10.0)],
};

pub(crate) const STORAGE: &[Challenge] = &[
    Challenge {
        title: "Crash without losing a write",
        hint: "Crash the machine, and press Heal all. The log restores what was only in memory.",
        goal: &[
            Phase { awaits: "a crash", seconds: 0, conditions: &[AtLeast(MachinesDown, 1.0)] },
            Phase {
                awaits: "“Heal all”, then the recovery",
                seconds: 1,
                conditions: &[Grows(Completed, 1.0), AtMost(Metric("lost-writes"), 0.0)],
            },
        ],
        demonstration: |_| vec![at(0, "crash n1"), at(2_000, "restart n1")],
        cure_len: 1,
    },
    Challenge {
        title: "Make writes take over 15 ms",
        hint: "Slow down the machine. Every write waits until its log record is on disk.",
        goal: &[SLOW_REQUESTS],
        demonstration: |_| vec![at(0, "node n1 slow 20x"), at(0, "change-workload reads 30%")],
        cure_len: 0,
    },
    Challenge {
        title: "Make them fast again",
        hint: "Press Heal all, and compare the latency before and after.",
        goal: &[
            SLOW_REQUESTS,
            Phase {
                awaits: "“Heal all”, then 2 s of fast writes",
                seconds: 2,
                conditions: &[Grows(Completed, 20.0), GrowsAtMost(SlowerThan(15), 0.0)],
            },
        ],
        demonstration: |_| {
            vec![
                at(0, "node n1 slow 20x"),
                at(0, "change-workload reads 30%"),
                at(3_000, "node n1 slow none"),
            ]
        },
        cure_len: 1,
    },
];
