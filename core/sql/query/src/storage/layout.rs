//! The logical shards of a cluster: those it started with, and the splits and merges since.
//!
//! Applying a table's sharding rule to another number of shards could move nearly every row.
//! Instead, the rule always places a key among the *initial* shards. Each later shard is described
//! by a *split*, which selects the keys that moved to it, and a *merge* moves all keys of one shard
//! to another. To find a key's shard, start with the rule's answer and replay that history.
//!
//! For example, a cluster starts with s0 and s1, and then splits s1 at the key 100. If the rule
//! puts the keys 70 and 150 on s1, then 70 stays there and 150 moves to the new shard s2. If s1 is
//! then merged into s0, 70 moves to s0. Shard s1 keeps its number, but never gets keys again.
//!
//! Tables with equal rules are co-located. Splits and merges look only at the rule and the key, so
//! such tables stay co-located.
//!
//! The parent module defines *co-located*.

use super::ShardingRule;
use super::sharding::hash_key;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::mix;
use shardlab_sql_value::Value;

/// The history of a cluster's shards.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Layout {
    pub initial_shards: usize,
    /// Split `i` created shard `initial_shards + i`.
    pub splits: Vec<Split>,
    merges: Vec<Merge>,
}

/// Selects the keys that move to a new shard. Ordered rules (`ShardingRule::is_ordered`) never give
/// up keys by hash, but only through their `RangeSplit`, if they have one.
#[derive(Clone, Debug, PartialEq)]
pub enum Split {
    /// An equal share of every shard, as in jump consistent hashing (Lamping and Veach, 2014). The
    /// keys that a `Tenant` split has isolated do not move.
    Rebalance(Vec<RangeSplit>),
    /// Half of this shard, by hash.
    Half(usize, Vec<RangeSplit>),
    /// The upper part of one shard, under one rule alone.
    At(RangeSplit),
    /// The keys of `rule` that start with `value`, which isolates one tenant on a shard of its own.
    Tenant { rule: ShardingRule, value: Value },
}

/// The keys that the declared `rule` has on `shard`, from the key or key prefix `start` on.
#[derive(Clone, Debug, PartialEq)]
pub struct RangeSplit {
    pub rule: ShardingRule,
    pub shard: usize,
    pub start: Vec<Value>,
}

/// The move of all keys of `source` to `target`.
#[derive(Clone, Debug, PartialEq)]
struct Merge {
    source: usize,
    target: usize,
    /// Orders the merge among the splits.
    earlier_splits: usize,
}

/// A table's declared rule, followed by those splits and merges that have moved its keys.
#[derive(Clone, Debug, PartialEq)]
pub struct SplitRule {
    pub declared: ShardingRule,
    pub(crate) initial_shards: usize,
    transfers: Vec<Transfer>,
    /// The shards that may have keys, in ascending order.
    pub(super) shards: Vec<usize>,
    /// The shards that are reserved for a single tenant.
    isolated: Vec<usize>,
}

/// The effect of one split or merge on one rule.
#[derive(Clone, Debug, PartialEq)]
struct Transfer {
    keys: Selection,
    target: usize,
}

/// The keys that a transfer moves.
#[derive(Clone, Debug, PartialEq)]
enum Selection {
    /// A fraction of the keys of every shard that is not `exempt`.
    Share {
        one_in: u64,
        exempt: Vec<usize>,
    },
    HalfOf(usize),
    UpperPart {
        source: usize,
        start: Vec<Value>,
    },
    Tenant(Value),
    AllOf(usize),
}

impl Split {
    pub(crate) fn ranges(&self) -> &[RangeSplit] {
        match self {
            Self::Rebalance(ranges) | Self::Half(_, ranges) => ranges,
            Self::At(range) => core::slice::from_ref(range),
            Self::Tenant { .. } => &[],
        }
    }
}

impl Layout {
    #[must_use]
    pub fn new(initial_shards: usize) -> Self {
        Self { initial_shards, ..Self::default() }
    }

    /// The number of shards, including those that merges have emptied.
    #[must_use]
    pub fn shard_count(&self) -> usize {
        self.initial_shards + self.splits.len()
    }

    /// The number of shards that no merge has emptied.
    #[must_use]
    pub fn active_shard_count(&self) -> usize {
        self.shard_count() - self.merges.len()
    }

    /// Records a merge of two different shards, neither of which has been emptied before.
    pub fn merge(&mut self, source: usize, target: usize) {
        self.merges.push(Merge { source, target, earlier_splits: self.splits.len() });
    }

    /// The shard that has taken over from `shard` through merges, or else `shard` itself.
    #[must_use]
    pub fn heir(&self, shard: usize) -> usize {
        let follow =
            |shard, merge: &Merge| if merge.source == shard { merge.target } else { shard };
        self.merges.iter().fold(shard, follow)
    }

    /// The rule by which a join spreads both of its inputs, which avoids emptied shards.
    #[must_use]
    pub fn repartition_rule(&self) -> ShardingRule {
        if self.merges.is_empty() { ShardingRule::Hash } else { self.apply(&ShardingRule::Hash) }
    }

    /// Combines the declared part of `rule` with this layout's splits and merges.
    pub fn apply(&self, rule: &ShardingRule) -> ShardingRule {
        if rule.is_reference() {
            let emptied = self.merges.iter().map(|merge| merge.source).collect();
            return ShardingRule::Reference { emptied };
        }
        let declared = rule.declared().clone();
        if (self.splits.is_empty() && self.merges.is_empty()) || !declared.has_key() {
            return declared;
        }
        let mut rule = SplitRule {
            shards: declared.all_shards(self.initial_shards),
            declared,
            initial_shards: self.initial_shards,
            transfers: Vec::new(),
            isolated: Vec::new(),
        };
        let mut merges = self.merges.iter().peekable();
        for (position, split) in self.splits.iter().enumerate() {
            while let Some(merge) = merges.next_if(|merge| merge.earlier_splits == position) {
                rule.add_merge(merge);
            }
            rule.add_split(split, self.initial_shards + position);
        }
        merges.for_each(|merge| rule.add_merge(merge));
        ShardingRule::Split(Rc::new(rule))
    }
}

impl ShardingRule {
    fn transfers(&self) -> &[Transfer] {
        if let Self::Split(split) = self { &split.transfers } else { &[] }
    }

    /// The shards that give up keys in the one split or merge since the rule was `earlier` and the
    /// cluster had `shards` shards. The list is empty if that change does not concern the rule.
    #[must_use]
    pub fn donors_since(&self, earlier: &Self, key_columns: usize, shards: usize) -> Vec<usize> {
        if let Self::Reference { emptied } = self {
            // A merge takes the copy of the shard that it empties. A split gets a new copy from s0.
            let had_copy = |shard: &&usize| earlier.copies_of(0, shards).contains(shard);
            return [emptied.iter().find(had_copy).copied().unwrap_or(0)].into();
        }
        let Some(transfer) = self.transfers().get(earlier.transfers().len()) else {
            return Vec::new();
        };
        match &transfer.keys {
            Selection::HalfOf(source)
            | Selection::AllOf(source)
            | Selection::UpperPart { source, .. } => [*source].into(),
            Selection::Share { exempt, .. } => earlier
                .all_shards(shards)
                .into_iter()
                .filter(|shard| !exempt.contains(shard))
                .collect(),
            Selection::Tenant(value) if key_columns == 1 => {
                [earlier.shard(core::slice::from_ref(value), shards)].into()
            }
            // The other columns of the key may have spread the tenant over every shard.
            Selection::Tenant(_) => earlier.all_shards(shards),
        }
    }

    /// The keys at which the shard may change. `None` unless the rule consists of ranges alone.
    fn range_starts(&self) -> Option<Vec<&[Value]>> {
        let Self::Range(bounds) = self.declared() else { return None };
        let mut starts: Vec<&[Value]> = bounds.iter().map(Vec::as_slice).collect();
        for transfer in self.transfers() {
            match &transfer.keys {
                Selection::UpperPart { start, .. } => starts.push(start),
                Selection::AllOf(_) => {}
                _ => return None,
            }
        }
        Some(starts)
    }

    /// The shards on which this rule puts some key that `other` puts elsewhere.
    ///
    /// If the rules differ only in where their ranges begin, it suffices to compare them at those
    /// points. For example, the bounds (10, 20) and (12, 20) agree on every key of the third shard.
    /// Any other change may move rows or key locks (see `lock_shard`) on all shards.
    #[must_use]
    pub fn shards_differing_from(&self, other: &Self, shards: usize) -> Vec<usize> {
        let mut differing = self.all_shards(shards);
        if let (Some(own_starts), Some(other_starts)) = (self.range_starts(), other.range_starts())
            && self != other
            && self.initial_spread(shards) == other.initial_spread(shards)
            && differing == other.all_shards(shards)
        {
            let moved = own_starts
                .into_iter()
                .chain(other_starts)
                .filter(|key| self.shard(key, shards) != other.shard(key, shards));
            let owners: Vec<usize> = moved.map(|key| self.shard(key, shards)).collect();
            differing.retain(|shard| owners.contains(shard));
        }
        differing
    }

    /// The tenants that were isolated, and whose shards no merge has touched since.
    pub fn isolated_tenants(&self) -> impl Iterator<Item = &Value> {
        self.transfers().iter().filter_map(move |transfer| match (self, &transfer.keys) {
            (Self::Split(split), Selection::Tenant(value)) => {
                split.isolated.contains(&transfer.target).then_some(value)
            }
            _ => None,
        })
    }

    /// The shard that keeps the lock on a unique key that does not determine its row's shard. Any
    /// fixed shard will do, so splits leave these locks in place and only merges move them.
    #[must_use]
    pub fn lock_shard(&self, key: &[Value], shards: usize) -> usize {
        let initial_shards = self.initial_spread(shards);
        self.transfers().iter().fold(Self::Hash.shard(key, initial_shards), |shard, transfer| {
            if transfer.keys == Selection::AllOf(shard) { transfer.target } else { shard }
        })
    }
}

/// Adds `shard` to a sorted set.
fn insert_shard(shards: &mut Vec<usize>, shard: usize) {
    if let Err(position) = shards.binary_search(&shard) {
        shards.insert(position, shard);
    }
}

impl SplitRule {
    /// The keys that `split` takes from this rule, if it takes any.
    fn selection(&self, split: &Split) -> Option<Selection> {
        let is_hashed = !self.declared.is_ordered();
        match split {
            Split::Rebalance(_) if is_hashed => {
                // The n-th shard takes each key with probability 1/n, which keeps the shares equal.
                let one_in = (self.shards.len() - self.isolated.len() + 1) as u64;
                Some(Selection::Share { one_in, exempt: self.isolated.clone() })
            }
            Split::Half(source, _) if is_hashed => {
                self.shards.contains(source).then_some(Selection::HalfOf(*source))
            }
            Split::Tenant { rule, value } => {
                (*rule == self.declared).then(|| Selection::Tenant(value.clone()))
            }
            _ => {
                let range = split.ranges().iter().find(|range| range.rule == self.declared)?;
                Some(Selection::UpperPart { source: range.shard, start: range.start.clone() })
            }
        }
    }

    fn add_split(&mut self, split: &Split, target: usize) {
        let Some(keys) = self.selection(split) else { return };
        let is_isolated = match &keys {
            Selection::HalfOf(source) => self.isolated.contains(source),
            other => matches!(other, Selection::Tenant(_)),
        };
        if is_isolated {
            self.isolated.push(target);
        }
        self.shards.push(target);
        self.transfers.push(Transfer { keys, target });
    }

    fn add_merge(&mut self, &Merge { source, target, .. }: &Merge) {
        let Ok(position) = self.shards.binary_search(&source) else { return };
        self.shards.remove(position);
        insert_shard(&mut self.shards, target);
        self.isolated.retain(|shard| *shard != source && *shard != target);
        self.transfers.push(Transfer { keys: Selection::AllOf(source), target });
    }

    /// The shard that holds `key` after all splits and merges.
    pub(super) fn shard(&self, key: &[Value]) -> usize {
        let mut shard = self.declared.shard(key, self.initial_shards);
        let hash = hash_key(key);
        for Transfer { keys, target } in &self.transfers {
            // A pseudo-random number that is fixed for this key and split.
            let draw = mix(hash ^ mix(*target as u64));
            let moves = match keys {
                Selection::Share { one_in, exempt } => {
                    draw.is_multiple_of(*one_in) && !exempt.contains(&shard)
                }
                Selection::HalfOf(source) => shard == *source && draw.is_multiple_of(2),
                Selection::UpperPart { source, start } => shard == *source && *key >= **start,
                Selection::Tenant(value) => key.first() == Some(value),
                Selection::AllOf(source) => shard == *source,
            };
            if moves {
                shard = *target;
            }
        }
        shard
    }

    /// Follows a range of keys through the history, so that a query can still skip shards.
    ///
    /// The bounds are key prefixes, as in `ShardingRule::shards_in_range`. `shards` lists the
    /// initial shards that the declared rule gives those keys. The result has every shard that may
    /// hold one of them now. After the split in the module header, the keys 120 to 130 are on s2
    /// alone, while the keys 90 to 130 are on s1 and s2.
    pub(crate) fn successors(
        &self,
        mut shards: Vec<usize>,
        low: &[Value],
        high: &[Value],
        high_exclusive: bool,
    ) -> Vec<usize> {
        let reaches =
            |start: &[Value]| start < high || (!high_exclusive && start.starts_with(high));
        for Transfer { keys, target } in &self.transfers {
            let gains_keys = match keys {
                Selection::Share { exempt, .. } => {
                    shards.iter().any(|shard| !exempt.contains(shard))
                }
                Selection::HalfOf(source) | Selection::AllOf(source) => shards.contains(source),
                Selection::UpperPart { source, start } => shards.contains(source) && reaches(start),
                Selection::Tenant(value) => {
                    low.first() <= Some(value) && reaches(core::slice::from_ref(value))
                }
            };
            // Drop the shards that have given up every key within the bounds.
            shards.retain(|shard| match keys {
                Selection::UpperPart { source, start } => shard != source || *low < **start,
                Selection::Tenant(value) => {
                    low.first() != Some(value) || high.first() != Some(value)
                }
                Selection::AllOf(source) => shard != source,
                Selection::Share { .. } | Selection::HalfOf(_) => true,
            });
            if gains_keys {
                insert_shard(&mut shards, *target);
            }
        }
        shards
    }
}
