//! Translates between the R and W controls and the `consistency` statement, with which the clients
//! of a quorum cluster change their levels during a run.
//!
//! The controls count replicas, whereas the statement names Cassandra's levels. For example, R = 1
//! becomes `consistency read ONE`, and with three replicas `write QUORUM` is shown as W = 2.

use shardlab_runtime::session::{Session, Time};

use crate::controls::Kind;
use crate::field::Field;
use crate::live::Past;
use crate::statement::{Statement, statements};

const DEFAULT_REPLICAS: u32 = 3;
/// The levels that stand for a fixed number of replicas, in order of preference.
const LEVELS: [&str; 5] = ["ONE", "QUORUM", "ALL", "TWO", "THREE"];

fn replicas(declaration: &Statement<'_>) -> u32 {
    let count = Field::Count(&["replica"]).read(declaration);
    count.and_then(|count| count.parse().ok()).unwrap_or(DEFAULT_REPLICAS)
}

pub(crate) fn quorum_size(level: &str, replicas: u32) -> Option<u32> {
    match level {
        "ONE" => Some(1),
        "TWO" => Some(2),
        "THREE" => Some(3),
        "QUORUM" => Some(replicas / 2 + 1),
        "ALL" => Some(replicas),
        _ => None,
    }
}

/// The statement that sets the quorum of `access`, which is `read` or `write`. `None` if no level
/// has that size, or if the cluster is sloppy, because a level would make it strict.
pub(crate) fn statement(declaration: &Statement<'_>, access: &str, size: &str) -> Option<String> {
    let (size, replicas) = (size.parse::<u32>().ok()?, replicas(declaration));
    if size > replicas || declaration.has_any(&["sloppy"]) {
        return None;
    }
    let level = LEVELS.into_iter().find(|level| quorum_size(level, replicas) == Some(size))?;
    Some(format!("consistency {access} {level}"))
}

/// The option of the declaration, such as `read 1`, that has the effect of `change` on `access`.
pub(crate) fn equivalent_option(
    declaration: &Statement<'_>,
    change: &Statement<'_>,
    access: &'static str,
) -> Option<String> {
    let level = Field::After(access).read(change)?;
    Some(format!("{access} {}", quorum_size(&level, replicas(declaration))?))
}

/// The N, R and W of a quorum cluster.
pub(crate) struct Quorums {
    pub(crate) replicas: u32,
    pub(crate) read: u32,
    pub(crate) write: u32,
}

impl Quorums {
    /// The sizes in force at `time`. `None` in a comparison, or if a level has no fixed size.
    pub(crate) fn at(session: &Session, time: Time) -> Option<Self> {
        if session.scenario().clusters.len() != 1 {
            return None;
        }
        let all = statements(session.text());
        let declaration = all.iter().find(|start| Kind::of(start) == Some(Kind::Quorum))?;
        let (past, replicas) = (Past::new(session.scenario(), time), replicas(declaration));
        let size = |access: &'static str| {
            let change = past.latest(&all, declaration, |change| {
                change.keyword().raw == "consistency" && change.has_any(&[access])
            });
            let value = Field::After(access).read(change.unwrap_or(declaration));
            let value = value.as_deref().unwrap_or("QUORUM");
            quorum_size(value, replicas).or_else(|| value.parse().ok())
        };
        Some(Self { replicas, read: size("read")?, write: size("write")? })
    }
}
