//! The two things that a visitor can do to the start page's database.

use shardlab_ui::player::session::{
    Duration, NodeSnapshot, PlannedStatement, PowerState, Role, Session, Snapshot,
};

/// A killed machine restarts by itself, so that no sequence of clicks stops the database for good.
pub(super) const DOWNTIME: Duration = Duration::seconds(10);

/// The effect of one of the hero's buttons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    KillLeader,
    AddMachine,
}

impl Action {
    pub(super) const ALL: [Self; 2] = [Self::KillLeader, Self::AddMachine];

    pub(super) fn label(self) -> &'static str {
        match self {
            Self::KillLeader => "Kill a leader",
            Self::AddMachine => "Add a machine",
        }
    }

    pub(super) fn data_role(self) -> &'static str {
        match self {
            Self::KillLeader => "hero-crash",
            Self::AddMachine => "hero-add",
        }
    }

    /// Returns `None` if the action has to wait, because there is no leader to kill.
    pub(super) fn statements(self, session: &Session) -> Option<Vec<PlannedStatement>> {
        match self {
            Self::KillLeader => {
                let name = busiest_leader(&session.snapshot())?;
                Some(vec![
                    PlannedStatement::now(format!("crash {name}")),
                    PlannedStatement::after(DOWNTIME, format!("restart {name}")),
                ])
            }
            Self::AddMachine => {
                let name = session.next_node_name(/* cluster */ None);
                Some(vec![PlannedStatement::now(format!("join {name}"))])
            }
        }
    }
}

pub(super) fn machines(snapshot: &Snapshot) -> impl Iterator<Item = &NodeSnapshot> {
    snapshot.nodes.iter().filter(|node| node.role == Role::Storage)
}

/// The machine whose crash is the most visible.
fn busiest_leader(snapshot: &Snapshot) -> Option<String> {
    let leaders = machines(snapshot).filter(|node| node.is_leader && node.power == PowerState::Up);
    leaders.max_by_key(|node| node.recent_utilization).map(|node| node.name.clone())
}
