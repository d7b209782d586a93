//! Cassandra's consistency levels.

/// The number of replicas that must respond for an operation to succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Level {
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

impl Level {
    pub const WORDS: [(&'static str, Self); 7] = [
        ("ANY", Self::Any),
        ("ONE", Self::One),
        ("TWO", Self::Two),
        ("THREE", Self::Three),
        ("QUORUM", Self::Quorum),
        ("LOCAL_QUORUM", Self::LocalQuorum),
        ("ALL", Self::All),
    ];

    #[must_use]
    pub fn word(self) -> &'static str {
        Self::WORDS[self as usize].0
    }

    #[must_use]
    pub fn named(word: &str) -> Option<Self> {
        Self::WORDS.iter().find(|(known, _)| *known == word).map(|(_, level)| *level)
    }

    /// `local` counts the replicas in the coordinator's region. The result may exceed `replicas`,
    /// in which case every operation fails.
    #[must_use]
    pub fn needs(self, copies: usize, local: usize) -> usize {
        match self {
            Self::Any | Self::One => 1,
            Self::Two => 2,
            Self::Three => 3,
            Self::Quorum => copies / 2 + 1,
            Self::LocalQuorum => local / 2 + 1,
            Self::All => copies.max(1),
        }
    }

    /// Whether only replicas in the coordinator's region count.
    #[must_use]
    pub fn is_local(self) -> bool {
        self == Self::LocalQuorum
    }
}

/// Whether R + W > N, so that read and write quorums intersect. Does not apply to sloppy quorums:
/// reads do not see hints.
#[must_use]
pub fn overlaps(read: usize, write: usize, copies: usize) -> bool {
    read.saturating_add(write) > copies
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readers_meet_writers_just_when_no_two_sets_are_apart() {
        for copies in 1..=6_usize {
            let sets = |size| (0..1_u32 << copies).filter(move |set| set.count_ones() == size);
            for (read, write) in (1..=copies).flat_map(|r| (1..=copies).map(move |w| (r, w))) {
                let apart =
                    sets(read as u32).any(|one| sets(write as u32).any(|other| one & other == 0));
                assert_eq!(overlaps(read, write, copies), !apart, "{read} {write} {copies}");
            }
            let quorum = Level::Quorum.needs(copies, copies);
            assert!(quorum <= copies && overlaps(quorum, quorum, copies));
            assert!(!overlaps(quorum - 1, quorum - 1, copies), "it is the smallest");
        }
    }

    #[test]
    fn words_lead_to_levels_and_back() {
        for (word, level) in Level::WORDS {
            assert_eq!((level.word(), Level::named(word)), (word, Some(level)));
        }
        assert_eq!(Level::named("quorum"), None);
        assert_eq!((Level::LocalQuorum.needs(6, 3), Level::All.needs(3, 3)), (2, 3));
    }
}
