//! The kinds of fault that a nemesis can inject, and the keywords by which a scenario names them.

/// A kind of fault, as in `nemesis crash partition`. The table `NEMESIS_FAULTS` has the help text
/// of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultKind {
    Crash,
    /// Crashes all nodes.
    Blackout,
    Pause,
    Wipe,
    Partition,
    /// Partitions the network in one direction.
    OneWay,
    /// Drops a share of all messages.
    Lose,
    Duplicate,
    Reorder,
    /// Raises the latency of a node's links.
    Slow,
    /// Shifts a wall clock by milliseconds.
    Skew,
    /// Shifts a wall clock by seconds.
    Jump,
    Corrupt,
    /// A crash in which each in-flight write is lost, completed or torn.
    Tear,
    /// Fills a disk, which halts its node at the next write.
    Full,
    /// Makes a disk acknowledge writes before they are durable.
    Lie,
    /// Delivers a delayed duplicate of one message.
    Replay,
    /// Forces a node to start an election.
    Campaign,
    Join,
    Leave,
    /// Stands for a random subset of the other kinds.
    Mix,
    /// Transfers the leadership.
    Transfer,
    /// Changes the membership of a consensus group.
    Members,
    /// Makes a node compact its log.
    Snapshot,
    /// Multiplies the offered load.
    Burst,
    /// Slows a node's CPU and disk.
    SlowNode,
}

impl FaultKind {
    /// `Mix` draws a random number for each candidate in this order, so a different order would
    /// change the schedule that a seed yields.
    pub(super) const ALL: [Self; 26] = [
        Self::Crash,
        Self::Blackout,
        Self::Pause,
        Self::Wipe,
        Self::Partition,
        Self::OneWay,
        Self::Lose,
        Self::Duplicate,
        Self::Reorder,
        Self::Slow,
        Self::Skew,
        Self::Jump,
        Self::Corrupt,
        Self::Tear,
        Self::Full,
        Self::Lie,
        Self::Replay,
        Self::Campaign,
        Self::Join,
        Self::Leave,
        Self::Mix,
        Self::Transfer,
        Self::Members,
        Self::Snapshot,
        Self::Burst,
        Self::SlowNode,
    ];

    pub(super) fn from_keyword(keyword: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.keyword() == keyword)
    }

    #[must_use]
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Crash => "crash",
            Self::Blackout => "blackout",
            Self::Pause => "pause",
            Self::Wipe => "wipe",
            Self::Partition => "partition",
            Self::OneWay => "one-way",
            Self::Lose => "lose",
            Self::Duplicate => "duplicate",
            Self::Reorder => "reorder",
            Self::Slow => "slow",
            Self::Skew => "skew",
            Self::Jump => "jump",
            Self::Corrupt => "corrupt",
            Self::Tear => "tear",
            Self::Full => "full",
            Self::Lie => "lie",
            Self::Replay => "replay",
            Self::Campaign => "campaign",
            Self::Join => "join",
            Self::Leave => "leave",
            Self::Mix => "mix",
            Self::Transfer => "transfer",
            Self::Members => "members",
            Self::Snapshot => "snapshot",
            Self::Burst => "burst",
            Self::SlowNode => "slow-node",
        }
    }

    /// Whether the fault is possible only in the labs that list it in `LabInfo::faults`.
    pub(super) fn is_lab_specific(self) -> bool {
        matches!(self, Self::Transfer | Self::Members | Self::Snapshot | Self::Campaign)
    }

    /// Whether the fault can stop a node, which then loses its unsynced writes.
    pub(super) fn may_crash_node(self) -> bool {
        matches!(
            self,
            Self::Crash
                | Self::Tear
                | Self::Full
                | Self::Wipe
                | Self::Corrupt
                | Self::Blackout
                | Self::Mix
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::keywords::NEMESIS_FAULTS;
    use alloc::vec::Vec;
    use shardlab_base::text::KeywordEntry;

    #[test]
    fn every_kind_is_documented() {
        let documented: Vec<&str> = NEMESIS_FAULTS.iter().map(KeywordEntry::keyword).collect();
        assert_eq!(documented, FaultKind::ALL.map(FaultKind::keyword));
    }
}
