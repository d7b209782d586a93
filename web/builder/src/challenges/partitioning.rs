//! The challenges of the playgrounds that spread keys over machines: the hash ring and Redis Cluster.

use shardlab_base::Role;
use shardlab_runtime::lab::MemberStatus;
use shardlab_runtime::session::Session;
use shardlab_runtime::session::probe::Sample;

use super::Condition::{AtLeast, AtMost, Grows, GrowsAtMost};
use super::Quantity::{Completed, Custom, MachinesDown, Metric};
use super::goal::machines;
use super::{Challenge, Phase, at, new_machines};

const CALM_TRAFFIC: &str = "change-traffic web: 50/s, no hot-key";
/// A machine with this many waiting messages counts as overloaded.
const OVERLOADED_QUEUE_LEN: u32 = 10;

pub(crate) const RING: &[Challenge] = &[ADD_MACHINE, REBUILD_REPLICAS, LOSE_ALL_REPLICAS];
pub(crate) const REDIS: &[Challenge] = &[ADD_MACHINE, LOSE_SLOTS, OVERLOAD_ONE_MACHINE];

const ADD_MACHINE: Challenge = Challenge {
    title: "Grow without failing a request",
    hint: "Press Add machine, and watch which keys move to it.",
    goal: &[Phase {
        awaits: "a machine to finish joining",
        seconds: 2,
        conditions: &[
            Grows(Metric("joins"), 1.0),
            Grows(Completed, 1.0),
            GrowsAtMost(Metric("failed"), 0.0),
        ],
    }],
    demonstration: |session| vec![at(0, &join(session)), at(0, CALM_TRAFFIC)],
    cure_len: 0,
};

const REBUILD_REPLICAS: Challenge = Challenge {
    title: "Have lost replicas rebuilt",
    hint: "Crash a machine, and leave it down for five seconds.",
    goal: &[Phase {
        awaits: "keys to be copied",
        seconds: 1,
        conditions: &[AtLeast(MachinesDown, 1.0), Grows(Metric("copied"), 1.0)],
    }],
    demonstration: |session| {
        let victim = serving_machines(session).pop().unwrap_or_else(|| "n1".to_owned());
        vec![at(0, &format!("crash {victim}")), at(0, CALM_TRAFFIC)]
    },
    cure_len: 0,
};

/// Some keys have no running replica, and later all are served again.
const OUTAGE_AND_RECOVERY: &[Phase] = &[
    Phase {
        awaits: "keys to go offline",
        seconds: 0,
        conditions: &[AtLeast(Metric("unavailable-now"), 1.0)],
    },
    Phase {
        awaits: "“Heal all” to bring the keys back",
        seconds: 1,
        conditions: &[
            AtMost(Metric("unavailable-now"), 0.0),
            AtMost(Metric("lost"), 0.0),
            Grows(Completed, 1.0),
        ],
    },
];

const LOSE_ALL_REPLICAS: Challenge = Challenge {
    title: "Take keys offline and back",
    hint: "Crash all three replicas of a key in quick succession. Then press Heal all.",
    goal: OUTAGE_AND_RECOVERY,
    demonstration: |session| {
        let all = storage_machines(session);
        // One machine survives, unless it would then hold every key.
        let survivors = usize::from(serving_machines(session).len() > 3);
        let victims = all.get(survivors..).unwrap_or_default().join(" ");
        vec![
            at(0, &format!("crash {victims}")),
            at(0, CALM_TRAFFIC),
            at(2_500, &format!("restart {victims}")),
        ]
    },
    cure_len: 1,
};

const LOSE_SLOTS: Challenge = Challenge {
    title: "Take slots offline and back",
    hint: "Crash any machine, since no slot has a second copy. Then press Heal all.",
    goal: OUTAGE_AND_RECOVERY,
    demonstration: |session| {
        let victim = serving_machines(session).pop().unwrap_or_else(|| "n1".to_owned());
        vec![
            at(0, &format!("crash {victim}")),
            at(0, CALM_TRAFFIC),
            at(2_500, &format!("restart {victim}")),
        ]
    },
    cure_len: 1,
};

const OVERLOAD_ONE_MACHINE: Challenge = Challenge {
    title: "Overload just one machine",
    hint: "Raise Load to 300 requests/s, and send most of them to a hot key.",
    goal: &[Phase {
        awaits: "a queue on one machine",
        seconds: 1,
        conditions: &[
            AtLeast(Custom(overloaded_count), 1.0),
            AtMost(Custom(overloaded_count), 1.0),
        ],
    }],
    demonstration: |_| {
        vec![
            at(0, "change-traffic web: 250/s, hot-key \"user:7\" gets 80%"),
            // A longer overload would start a storm of retries that outlasts the demonstration.
            at(2_500, CALM_TRAFFIC),
        ]
    },
    cure_len: 0,
};

fn join(session: &Session) -> String {
    format!("join {}", new_machines(session, 1))
}

fn storage_machines(session: &Session) -> Vec<String> {
    let nodes = session.snapshot().nodes.into_iter();
    nodes.filter(|node| node.role == Role::Storage).map(|node| node.name).collect()
}

fn serving_machines(session: &Session) -> Vec<String> {
    let nodes = session.snapshot().nodes.into_iter();
    nodes.filter(|node| node.member_status == MemberStatus::Serving).map(|node| node.name).collect()
}

fn overloaded_count(sample: &Sample<'_>) -> f64 {
    let world = sample.source.world;
    let is_storage =
        |node: &_| sample.source.nodes.get(*node).is_some_and(|entry| entry.role == Role::Storage);
    let loads = machines(sample).filter(is_storage).filter_map(|node| world.cpu_load(node));
    loads.filter(|load| load.queue_len >= OVERLOADED_QUEUE_LEN).count() as f64
}
