//! Offers tables the keys of their ancestors.

use super::space::{Backfill, Key, Space};
use super::{pins, roles};
use alloc::vec::Vec;

const MAX_DEPTH: usize = 8;
const MAX_BACKFILLS: usize = 4;

impl Space<'_> {
    /// Proceeds breadth first, so that each key comes through the shortest chain of relations.
    pub(super) fn add_backfills(&mut self) {
        for _ in 0..MAX_DEPTH {
            let offers: Vec<_> = (0..self.keys.len()).map(|it| self.offers(it)).collect();
            for (table, offers) in offers.into_iter().enumerate() {
                offers.into_iter().for_each(|it| self.consider(table, it));
            }
        }
    }

    fn source(&self, backfill: Backfill) -> &Key {
        &self.keys[backfill.parent][backfill.parent_key]
    }

    /// The parents' keys that the table lacks, best first.
    fn offers(&self, table: usize) -> Vec<Backfill> {
        let links = &self.profile.links[table];
        let mut offers = Vec::new();
        for (link, parent) in links.iter().map(|it| it.parent).enumerate() {
            for (parent_key, key) in self.keys[parent].iter().enumerate() {
                let offer = Backfill { link, parent, parent_key };
                if matches!(&key.names[..], [it] if self.profile.tables[table].column(it).is_none())
                    && pins::admits(&self.pins[parent], key.placement(), &key.names)
                    && (self.is_pinned_to(table, key) || self.is_useful(table, offer))
                {
                    offers.push(offer);
                }
            }
        }
        offers.sort_by_key(|&it| {
            let link = &links[it.link];
            let is_nullable =
                link.columns.iter().any(|it| !self.profile.column((table, it.0)).not_null);
            let size = self.groups[self.source(it).group].tables.len();
            (core::cmp::Reverse(size), is_nullable, link.relation.evidence)
        });
        offers
    }

    fn is_pinned_to(&self, table: usize, key: &Key) -> bool {
        self.pins[table].key.as_ref() == Some(&key.names)
    }

    fn is_useful(&self, table: usize, offer: Backfill) -> bool {
        let key = self.source(offer);
        let group = &self.groups[key.group];
        let link = &self.profile.links[table][offer.link];
        self.key_in(table, key.group).is_none()
            && !group.is_lookup
            && !key.is_optional
            && group.owner != Some(offer.parent)
            && (group.tables.len() > 1 || self.is_mostly_filtered(key))
            && roles::is_required(&self.profile, &self.domains, table, link)
    }

    fn is_mostly_filtered(&self, key: &Key) -> bool {
        let usage = &self.profile.usage[key.origin.0];
        usage.columns[key.origin.1].filters > usage.calls / 2.0
    }

    fn consider(&mut self, table: usize, offer: Backfill) {
        let (source, keys) = (self.source(offer), &self.keys[table]);
        let reach = |key: &Key| self.groups[key.group].reach;
        let wider = keys.iter().filter(|it| it.backfill.is_some() && reach(it) >= reach(source));
        let has_room = wider.count() < MAX_BACKFILLS && self.key_in(table, source.group).is_none();
        if keys.iter().all(|it| it.names != source.names)
            && (has_room || self.is_pinned_to(table, source))
        {
            self.add_key(
                table,
                Key { columns: Vec::new(), backfill: Some(offer), ..source.clone() },
            );
        }
    }
}
