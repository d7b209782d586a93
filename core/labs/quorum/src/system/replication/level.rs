//! Cassandra's consistency levels, with which a client overrides R or W for one operation.
//!
//! A coordinator asks the level how many responses it needs. With three replicas, for example,
//! `QUORUM` needs two. A read at `QUORUM` then meets every write at `QUORUM`, because 2 + 2 > 3,
//! but a read at `ONE` may miss it.

use shardlab_runtime::client::OpKind;

/// The number of replicas that must respond for an operation to succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum ConsistencyLevel {
    /// Writes only: any node, even one that just stores a hint.
    Any = 0,
    One = 1,
    Two = 2,
    Three = 3,
    /// A majority of all replicas.
    Quorum = 4,
    /// A majority of the replicas in the coordinator's region.
    LocalQuorum = 5,
    All = 6,
}

impl ConsistencyLevel {
    /// Each level with its keyword in scenarios, in the order of the discriminants.
    pub const KEYWORDS: [(&'static str, Self); 7] = [
        ("ANY", Self::Any),
        ("ONE", Self::One),
        ("TWO", Self::Two),
        ("THREE", Self::Three),
        ("QUORUM", Self::Quorum),
        ("LOCAL_QUORUM", Self::LocalQuorum),
        ("ALL", Self::All),
    ];

    #[must_use]
    pub fn keyword(self) -> &'static str {
        let (keyword, _) = Self::KEYWORDS[self as usize];
        keyword
    }

    #[must_use]
    pub fn from_keyword(keyword: &str) -> Option<Self> {
        Self::KEYWORDS.iter().find(|(name, _)| *name == keyword).map(|(_, level)| *level)
    }

    /// `local` counts the replicas in the coordinator's region. The result may exceed `replicas`,
    /// in which case every operation fails.
    #[must_use]
    pub fn required_responses(self, replicas: usize, local: usize) -> usize {
        match self {
            Self::Any | Self::One => 1,
            Self::Two => 2,
            Self::Three => 3,
            Self::Quorum => replicas / 2 + 1,
            Self::LocalQuorum => local / 2 + 1,
            Self::All => replicas.max(1),
        }
    }

    /// Whether only replicas in the coordinator's region count.
    #[must_use]
    pub fn is_local(self) -> bool {
        self == Self::LocalQuorum
    }
}

/// The levels that a client uses for operations that name none, as set by the `consistency`
/// command. `None` stands for the cluster's R or W.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct DefaultLevels {
    pub read: Option<ConsistencyLevel>,
    pub write: Option<ConsistencyLevel>,
}

impl DefaultLevels {
    /// Scans have no level, and always use the cluster's R.
    #[must_use]
    pub fn of(self, kind: OpKind) -> Option<ConsistencyLevel> {
        match kind {
            OpKind::Get => self.read,
            OpKind::Scan(_) => None,
            OpKind::Put | OpKind::Delete | OpKind::Cas | OpKind::Append => self.write,
        }
    }
}

/// Whether R + W > N, so that read and write quorums intersect. Does not apply to sloppy quorums:
/// reads do not see hints.
#[must_use]
pub fn quorums_intersect(read: usize, write: usize, replicas: usize) -> bool {
    read.saturating_add(write) > replicas
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlap_matches_set_intersection() {
        for replicas in 1..=6_usize {
            let sets = |size| (0..1_u32 << replicas).filter(move |set| set.count_ones() == size);
            for (read, write) in
                (1..=replicas).flat_map(|read| (1..=replicas).map(move |write| (read, write)))
            {
                let disjoint = sets(read as u32)
                    .any(|read_set| sets(write as u32).any(|write_set| read_set & write_set == 0));
                assert_eq!(
                    quorums_intersect(read, write, replicas),
                    !disjoint,
                    "{read} {write} {replicas}"
                );
            }
            let quorum = ConsistencyLevel::Quorum.required_responses(replicas, replicas);
            assert!(quorum <= replicas && quorums_intersect(quorum, quorum, replicas));
            assert!(
                !quorums_intersect(quorum - 1, quorum - 1, replicas),
                "a majority should be the smallest self-intersecting quorum"
            );
        }
    }

    #[test]
    fn keywords_round_trip() {
        for (keyword, level) in ConsistencyLevel::KEYWORDS {
            assert_eq!(
                (level.keyword(), ConsistencyLevel::from_keyword(keyword)),
                (keyword, Some(level))
            );
        }
        assert_eq!(ConsistencyLevel::from_keyword("quorum"), None);
        assert_eq!(
            (
                ConsistencyLevel::LocalQuorum.required_responses(6, 3),
                ConsistencyLevel::All.required_responses(3, 3)
            ),
            (2, 3)
        );
    }
}
