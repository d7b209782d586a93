//! Planted bugs of the parts. A scenario enables one to show that the part's observer detects it.

use crate::KINDS;
use shardlab_runtime::lab::BugDoc;

/// A deliberate error in a part, which documents it in its [`PartKind`](crate::PartKind). The
/// reference lists the bugs in the order of these variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartBug {
    UnboundedBurst,
    EarlyPoolRelease,
    RetriesEarnBudget,
    RetryUnknownOutcome,
    BackfillStaleValues,
    BackupReadCommitted,
    CursorAfterEffects,
    StandbySkipsDeletes,
    IgnoreSketchError,
    SaltBeforeSubKeys,
    MergeSkipsSubKey,
    CopyWithoutDualWrite,
    UnrevokedCacheLease,
    ClearBufferAfterFlush,
    TrustCachedHome,
    IgnoreUserRegion,
    ReversedEgressPrices,
    SagaProgressApart,
    ExpireWithoutRecheck,
    AdmitHarmfulDdl,
}

const BUG_COUNT: usize = {
    let (mut count, mut kinds) = (0, KINDS);
    while let [kind, rest @ ..] = kinds {
        (count, kinds) = (count + kind.bugs.len(), rest);
    }
    count
};

/// The bugs that the parts declare, in the order of [`PartBug`].
pub const PART_BUGS: &[BugDoc<PartBug>] = &{
    // An empty keyword marks an unfilled entry. A constant cannot use iterators.
    let mut all = [BugDoc { bug: PartBug::UnboundedBurst, keyword: "", help: "" }; BUG_COUNT];
    let mut kinds = KINDS;
    while let [kind, other_kinds @ ..] = kinds {
        let mut docs = kind.bugs;
        while let [doc, other_docs @ ..] = docs {
            let index = doc.bug as usize;
            assert!(index < BUG_COUNT, "some bug is declared by no part");
            assert!(all[index].keyword.is_empty(), "a bug is declared twice");
            all[index] = *doc;
            docs = other_docs;
        }
        kinds = other_kinds;
    }
    all
};
