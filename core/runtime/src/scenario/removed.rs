//! The keywords of features that have been removed.
//!
//! Shared links embed their scenario text, so an old link may still use such a keyword. Before the
//! parser calls a word unknown, it asks [`reject`], which tells the reader what to use instead. The
//! link still opens, and its other statements run.

use alloc::format;
use shardlab_base::text::reader::{ErrorReported, ParseResult, Reader};
use shardlab_base::text::token::Token;

/// A feature that scenarios can no longer use.
struct RemovedFeature {
    /// A noun phrase for the error message.
    name: &'static str,
    /// The feature's options, commands, planted bugs, events, invariants and metrics, with their
    /// aliases.
    keywords: &'static [&'static str],
    /// A clause that says what to use instead.
    advice: &'static str,
}

const REMOVED_FEATURES: &[RemovedFeature] = &[
    RemovedFeature {
        name: "the two-key transactions of `shards`",
        keywords: &[
            "atomic-pairs",
            "committed-pairs",
            "lock-conflicts",
            "lock-resolved",
            "lock-ttl",
            "locks-back",
            "locks-cut",
            "locks-forward",
            "locks-met",
            "locks-moved",
            "locks-rolled-back",
            "locks-rolled-forward",
            "locks-split",
            "pair-committed",
            "pair-locked",
            "pairs",
            "split-loses-locks",
            "split-unlocks",
            "unlocked",
            "whole-pairs",
        ],
        advice: "use a `sql` cluster for transactions on moving shards, or `transfers percolator` for \
             the commit protocol",
    },
    RemovedFeature {
        name: "the account migration of `transfers`",
        keywords: &["misrouted", "move-locked", "mover", "movers", "relocate", "relocated"],
        advice: "use a `sql` or `shards` cluster and `join` to move data under traffic",
    },
];

/// Reports an error if `token`, which the caller does not know, belongs to a removed feature.
pub fn reject(reader: &mut Reader<'_, '_>, token: Token<'_>) -> ParseResult<()> {
    let keyword = token.raw;
    let feature = REMOVED_FEATURES.iter().find(|feature| feature.keywords.contains(&keyword));
    let Some(RemovedFeature { name, advice, .. }) = feature else { return Ok(()) };
    let message = format!("`{keyword}` was removed along with {name}; {advice}");
    reader.error_at(token.span(), message, /* suggestion */ None);
    Err(ErrorReported)
}
