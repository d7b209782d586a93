//! Passes a value through the condition of an outer join, where a later filter makes that safe.
//!
//! An outer join keeps rows that have no partner, so its condition normally filters only the side
//! that may be missing. But in `a LEFT JOIN b ON a.k = b.k WHERE b.k = $1`, the filter discards
//! every row that lacks a partner in `b`, so only the rows with `a.k = $1` matter. The same holds
//! for either side of any outer join. The join's equalities are therefore kept until a later
//! condition gives one of their columns a value.

use super::{Classes, EqualTerms, TermId};
use crate::shape::propagation::Node;
use alloc::vec;

/// One direction of an equality between two columns in the condition of an outer join.
pub(super) struct OuterJoinKey {
    column: Node,
    partner: TermId,
    partner_node: Node,
}

impl Classes {
    /// Notes an equality of an outer join, which has also been recorded with `equate`.
    pub(in crate::shape) fn add_outer_join_key(&mut self, terms: EqualTerms) {
        for (column, partner) in [(terms.left, terms.right), (terms.right, terms.left)] {
            if !terms.is_opaque && self.terms[partner].first_access.is_some() {
                let [node, partner_node] =
                    [column, partner].map(|term| self.propagation.node(term));
                let key = OuterJoinKey { column: node, partner, partner_node };
                self.outer_join_keys.entry(column).or_default().push(key);
            }
        }
    }

    /// Gives the values of `column` to the columns with which an outer join equates it.
    pub(super) fn pass_through_outer_joins(&mut self, column: TermId, value: TermId) {
        let mut pending = vec![column];
        while let Some(column) = pending.pop() {
            for key in self.outer_join_keys.remove(&column).unwrap_or_default() {
                if self.is_filtered(key.partner) {
                    self.postpone_merge(EqualTerms::new(key.partner, value));
                    self.propagation.add_equality(key.column, key.partner_node);
                    pending.push(key.partner);
                }
            }
        }
    }
}
