//! Finds the chain of relations through which a pinned table can copy its key.
//!
//! `backfill` refuses keys that only classify rows, and references that may be NULL. The user may
//! know better, and pin a table to such a key. That permission concerns the pinned table and the
//! ancestors through which the key must pass, so no other table may profit from it.
//!
//! For example, suppose that `documents` has a nullable `invoice_id`. Pinning it to `org_id` adds
//! that key to `documents`, and to `invoices` if they lack it too. The table `attachments`, whose
//! reference to `invoices` is nullable as well, gets nothing.
//!
//! The chain is a shortest path from the pinned table up to an ancestor that has the key, found by
//! Dijkstra's algorithm. A reference that may be NULL counts as longer than any number of others.
//!
//! The parent module defines links, and `backfill` defines offers.

use super::backfill::MAX_DEPTH;
use super::pins;
use super::space::{Backfill, Space};
use crate::model::{Evidence, Placement};
use alloc::{collections::BTreeSet, string::String, vec::Vec};

/// A path from a pinned table to one of its ancestors. The derived order puts the best path first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Chain {
    optional_links: usize,
    length: usize,
    weakest_evidence: Evidence,
    /// The links, starting at the pinned table.
    steps: Vec<Step>,
    /// The table at which the path ends.
    end: usize,
}

/// One link of a chain.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Step {
    child: usize,
    /// The position among the child's links.
    link: usize,
}

impl Space<'_> {
    /// Adds the keys that the pinned backfills need and do not have yet. A pin without any chain is
    /// reported later, by `choices::enforce_pins`.
    pub(super) fn add_pinned_backfills(&mut self) {
        for table in 0..self.pins.len() {
            if let Some(names) = self.pins[table].key.clone()
                && self.may_receive(table, &names)
                && let Some((chain, source_key)) = self.shortest_chain(table, &names)
            {
                self.copy_along(&chain, source_key);
            }
        }
    }

    /// Whether a table lacks the column of a key, and its pin allows adding it.
    fn may_receive(&self, table: usize, names: &[String]) -> bool {
        matches!(names, [name] if self.profile.tables[table].column(name).is_none())
            && pins::admits(&self.pins[table], Placement::Backfill, names)
    }

    /// The position of a candidate key with these columns that the pins allow.
    fn allowed_key(&self, table: usize, names: &[String]) -> Option<usize> {
        self.keys[table].iter().position(|key| {
            key.names == names
                && pins::admits(&self.pins[table], key.placement(), names)
                && self.ancestors_obey_pins(key)
        })
    }

    /// The best chain to a table that has the key, and the key's position there. The chain is empty
    /// if `table` itself has the key already.
    fn shortest_chain(&self, table: usize, names: &[String]) -> Option<(Chain, usize)> {
        let mut visited = BTreeSet::new();
        let mut pending = BTreeSet::from([Chain {
            optional_links: 0,
            length: 0,
            weakest_evidence: Evidence::Declared,
            steps: Vec::new(),
            end: table,
        }]);
        while let Some(chain) = pending.pop_first() {
            if let Some(key) = self.allowed_key(chain.end, names) {
                return Some((chain, key));
            }
            let can_continue = chain.length < MAX_DEPTH && self.may_receive(chain.end, names);
            if can_continue && visited.insert(chain.end) {
                let links = 0..self.profile.links[chain.end].len();
                pending.extend(links.map(|link| self.extended(chain.clone(), link)));
            }
        }
        None
    }

    /// Continues a chain through one link of its last table.
    fn extended(&self, mut chain: Chain, link: usize) -> Chain {
        let child = chain.end;
        let followed = &self.profile.links[child][link];
        chain.optional_links += usize::from(!self.is_link_always_set(child, link));
        chain.length += 1;
        chain.weakest_evidence = chain.weakest_evidence.max(followed.relation.evidence);
        chain.steps.push(Step { child, link });
        chain.end = followed.parent;
        chain
    }

    /// Passes the key at position `source_key` of the chain's end down to its start.
    fn copy_along(&mut self, chain: &Chain, source_key: usize) {
        let (mut parent, mut parent_key) = (chain.end, source_key);
        for &Step { child, link } in chain.steps.iter().rev() {
            self.accept(child, Backfill { link, parent, parent_key });
            (parent, parent_key) = (child, self.keys[child].len() - 1);
        }
    }
}
