//! The protocols among which a bank can choose. The crate root says which module implements each.

/// The way in which a bank makes a transfer take effect on several shards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Protocol {
    /// Two-phase commit with presumed abort.
    #[default]
    TwoPhase,
    /// The primary shard's record is the commit point.
    Percolator,
    /// Implicitly committed once all participants have prepared.
    Parallel,
    /// Local commits, compensated on failure.
    Saga,
    /// A saga that responds to the client after its last debit, and credits asynchronously.
    Queued,
    /// Deterministic execution in a sequencer's order.
    Calvin,
    /// Account 1's balance is split into per-shard shares, and each shard pays only from its own.
    Escrow,
    /// Account 1 is an eventually consistent counter and can be overdrawn.
    Counters,
}

impl Protocol {
    /// Whether account 1 is split across all shards.
    #[must_use]
    pub fn has_shared_account(self) -> bool {
        matches!(self, Self::Escrow | Self::Counters)
    }
}
