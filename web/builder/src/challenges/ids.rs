//! The challenges of the playground for unique IDs.

use shardlab_base::Role;
use shardlab_runtime::session::Session;

use super::Condition::Grows;
use super::Quantity::Metric;
use super::{Challenge, Phase, at};

pub(crate) const IDS: &[Challenge] = &[
    Challenge {
        title: "Put IDs out of order",
        hint: "Skew one machine's clock forward. Its IDs then sort after later ones.",
        goal: &[Phase {
            awaits: "10 such IDs in a second",
            seconds: 1,
            conditions: &[Grows(Metric("out-of-order"), 10.0)],
        }],
        demonstration: |session| vec![at(0, &format!("skew {} 500ms", victim(session)))],
        cure_len: 0,
    },
    Challenge {
        title: "Make a machine refuse IDs",
        hint: "Skew its clock backward. Snowflake refuses to use a timestamp again.",
        goal: &[Phase {
            awaits: "a refused request",
            seconds: 0,
            conditions: &[Grows(Metric("refused"), 1.0)],
        }],
        demonstration: |session| vec![at(0, &format!("skew {} -1s", victim(session)))],
        cure_len: 0,
    },
    Challenge {
        title: "Generate the same ID twice",
        hint: "Choose Auto-increment. Or restart a busy machine with its clock set back.",
        goal: &[Phase {
            awaits: "a duplicate ID",
            seconds: 0,
            conditions: &[Grows(Metric("collisions"), 1.0)],
        }],
        // At this rate every millisecond has an ID, so any repeated millisecond collides.
        demonstration: |session| {
            let victim = victim(session);
            vec![
                at(0, "change-rate 1000/s"),
                at(1_000, &format!("crash {victim}")),
                at(1_000, &format!("skew {victim} -2s")),
                at(1_000, "change-rate off"),
                at(2_000, &format!("restart {victim}")),
            ]
        },
        cure_len: 0,
    },
];

/// The machine that the scenario has left alone for longest. One whose clock was ahead goes on
/// refusing requests after its repair, until the true time has caught up.
fn victim(session: &Session) -> String {
    let nodes = session.snapshot().nodes.into_iter();
    let names = nodes.filter(|node| node.role == Role::IdGenerator).map(|node| node.name);
    names.min_by_key(|name| session.text().rfind(name.as_str())).unwrap_or_else(|| "n1".to_owned())
}
