//! Offers tables the keys of their ancestors.
//!
//! A table can be co-located with its tenant only if it has the tenant's key, and normalized
//! schemas often lack it. If `orders` has `customer_id` and `order_items` has only `order_id`, a
//! backfill can copy `customer_id` from each order into its items.
//!
//! Keys spread from parents to children, one relation per round, so a backfilled key can be passed
//! on to grandchildren. A table accepts only a few keys, and only those that plausibly identify the
//! owner of its rows. The keys that pins ask for are added afterwards.

use super::space::{Backfill, Key, Space};
use super::{names, pins, roles};
use alloc::{collections::BTreeSet, vec::Vec};

const MAX_DEPTH: usize = 8;
const MAX_BACKFILLS: usize = 4;

impl Space<'_> {
    /// Adds backfilled candidate keys to all tables. The search is breadth first, so that each key
    /// comes through the shortest chain of relations.
    pub(super) fn add_backfills(&mut self) {
        self.propagate(Self::is_useful);
        // Pins may need other keys or paths. They come second so that they do not change any price.
        let reaches: Vec<f64> = self.groups.iter().map(|it| it.reach).collect();
        let pins = self.pins.iter().zip(self.profile.tables);
        let wanted: BTreeSet<_> = pins
            .filter_map(|(pin, table)| pin.key.clone().filter(|it| table.column(&it[0]).is_none()))
            .collect();
        self.propagate(|space, table, offer| {
            let names = &space.source(offer).names;
            wanted.contains(names)
                && space.obeys_pins(offer)
                && !space.keys[table].iter().any(|it| {
                    it.names == *names && it.backfill.is_none_or(|it| space.obeys_pins(it))
                })
        });
        self.groups.iter_mut().zip(reaches).for_each(|(group, reach)| group.reach = reach);
    }

    fn propagate(&mut self, accepts: impl Fn(&Self, usize, Backfill) -> bool) {
        for _ in 0..MAX_DEPTH {
            let offers =
                (0..self.keys.len()).map(|table| self.offers(table, |it| accepts(self, table, it)));
            for (table, offers) in offers.collect::<Vec<_>>().into_iter().enumerate() {
                for offer in offers {
                    if accepts(self, table, offer) {
                        let source = self.source(offer).clone();
                        self.add_key(
                            table,
                            Key { columns: Vec::new(), backfill: Some(offer), ..source },
                        );
                    }
                }
            }
        }
    }

    /// Whether the pins let every table along the chain have the key.
    pub(super) fn obeys_pins(&self, backfill: Backfill) -> bool {
        let key = self.source(backfill);
        pins::admits(&self.pins[backfill.parent], key.placement(), &key.names)
            && key.backfill.is_none_or(|it| self.obeys_pins(it))
    }

    /// The parent's key that a backfill copies.
    fn source(&self, backfill: Backfill) -> &Key {
        &self.keys[backfill.parent][backfill.parent_key]
    }

    /// The parents' keys that the table lacks, best first.
    fn offers(&self, table: usize, accepts: impl Fn(Backfill) -> bool) -> Vec<Backfill> {
        let links = &self.profile.links[table];
        let mut offers = Vec::new();
        for (link, parent) in links.iter().map(|it| it.parent).enumerate() {
            for (parent_key, key) in self.keys[parent].iter().enumerate() {
                let offer = Backfill { link, parent, parent_key };
                if matches!(&key.names[..], [it] if self.profile.tables[table].column(it).is_none())
                    && accepts(offer)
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

    /// Whether an offered key is worth pricing. It must add a new group to the table, identify an
    /// entity or tenant, and come through a required relation. A table that is a part of a parent
    /// takes keys only from such a parent.
    fn is_useful(&self, table: usize, offer: Backfill) -> bool {
        let key = self.source(offer);
        let group = &self.groups[key.group];
        let link = &self.profile.links[table][offer.link];
        self.key_in(table, key.group).is_none()
            && !group.is_lookup
            && !key.is_optional
            && group.owner != Some(offer.parent)
            && (group.owner.is_some() || self.resembles_tenant(key))
            && (link.is_composition
                || !self.profile.links[table].iter().any(|it| it.is_composition))
            && roles::is_required(&self.profile, &self.domains, table, link)
            && self.has_room(table, key)
    }

    /// Whether a key that refers to no table still looks like a tenant ID: it is widespread, or it
    /// is an identifier that is often filtered on, or both indexed and shared.
    fn resembles_tenant(&self, key: &Key) -> bool {
        let (profile, (table, column)) = (&self.profile, key.origin);
        let (usage, members) = (&profile.usage[table], self.domains.of(key.origin).members.len());
        let is_filtered = usage.columns[column].filters > usage.calls / 2.0;
        let is_indexed =
            profile.tables[table].indexes.iter().any(|it| it.columns.starts_with(&key.names));
        let is_widespread = members > 1 && members * 2 >= profile.tables.len();
        is_widespread
            || names::is_identifier(&key.names[0]) && (is_filtered || is_indexed && members > 1)
    }

    /// Whether the table has no key of this name, and few backfills of at least the same reach.
    fn has_room(&self, table: usize, source: &Key) -> bool {
        let keys = &self.keys[table];
        let reach = |key: &Key| self.groups[key.group].reach;
        let wider = keys.iter().filter(|it| it.backfill.is_some() && reach(it) >= reach(source));
        wider.count() < MAX_BACKFILLS && keys.iter().all(|it| it.names != source.names)
    }
}
