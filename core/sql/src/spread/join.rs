//! Distributed joins: co-located where possible, otherwise the cheapest of gather, broadcast and
//! repartition. All exchanges pass through the gateway.

use super::by::Pairs;
use super::order::pair;
use super::price::Price;
use super::{By, Place, Placed, Planner, Ship, Stage, Work};
use crate::plan::{ColumnId, Expr, Ids, Outer, PlanExpr, shown};
use crate::problem::Outcome;
use crate::shard::{Rule, Sharding};
use crate::step::{Join, Keeps, Step};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    Gather,
    SendRight,
    SendLeft,
    SplitRight,
    SplitLeft,
    /// Hash-partitions the left and right input on these columns.
    SplitBoth(ColumnId, ColumnId),
}

/// A kind of join that a session can force: `SET join_strategy = broadcast`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinStrategy {
    /// Both sides go to the gateway.
    Gateway,
    /// One side goes to all shards of the other.
    Broadcast,
    /// Each row of one side goes to the shard of its partners.
    Repartition,
    /// Each row of both sides goes to a shard by the key.
    DualRepartition,
    /// One side is sent, and the other looks its keys up in an index.
    Lookup,
}

impl JoinStrategy {
    pub const ALL: [(&'static str, Option<Self>); 6] = [
        ("auto", None),
        ("gateway", Some(Self::Gateway)),
        ("broadcast", Some(Self::Broadcast)),
        ("repartition", Some(Self::Repartition)),
        ("dual_repartition", Some(Self::DualRepartition)),
        ("lookup", Some(Self::Lookup)),
    ];
}

/// Cost of one index lookup, in sequentially scanned rows.
const LOOKUP_COST: u64 = 16;

impl Way {
    fn strategy(self) -> JoinStrategy {
        match self {
            Self::Gather => JoinStrategy::Gateway,
            Self::SendRight | Self::SendLeft => JoinStrategy::Broadcast,
            Self::SplitRight | Self::SplitLeft => JoinStrategy::Repartition,
            Self::SplitBoth(..) => JoinStrategy::DualRepartition,
        }
    }

    fn word(self) -> &'static str {
        match self {
            Self::Gather => "join at the gateway",
            Self::SendRight => "send the right side to every shard",
            Self::SendLeft => "send the left side to every shard",
            Self::SplitRight => "send each row of the right side to its partners' shard",
            Self::SplitLeft => "send each row of the left side to its partners' shard",
            Self::SplitBoth(..) => "send each row of both sides to a shard by the key",
        }
    }
}

impl Planner<'_> {
    pub(super) fn outer(&mut self, outer: &Outer, needed: &Ids, most: u64) -> Outcome<Placed> {
        let wanted = Self::wanted(needed, &outer.on);
        let left = self.place(&outer.left, &wanted)?;
        let right = self.place(&outer.right, &wanted)?;
        let keeps = if outer.full { Keeps::Both } else { Keeps::Left };
        self.join(left, right, &outer.on.iter().collect::<Vec<_>>(), keeps, needed, most)
    }

    /// `max_output_rows` caps the rows that would reach the gateway if the join ran on shards.
    pub(super) fn join(
        &mut self,
        mut left: Placed,
        mut right: Placed,
        on: &[&PlanExpr],
        keeps: Keeps,
        needed: &Ids,
        most: u64,
    ) -> Outcome<Placed> {
        let wanted = Self::wanted(needed, on.iter().copied());
        let mut pairs: Pairs<'_> = on.iter().filter_map(|it| pair(it, &left, &right)).collect();
        let rows = self.joined_rows(&left, &right, on, keeps);
        let mut choices = Vec::new();
        let place = match self.together(&left, &right, &pairs, keeps) {
            Some(place) if self.is_joined_there(&left, &right, &place, on) => place,
            _ => {
                let load = [
                    self.load(left.rows, &left.columns, &wanted),
                    self.load(right.rows, &right.columns, &wanted),
                    self.load(
                        rows.min(most),
                        &[&left.columns[..], &right.columns].concat(),
                        needed,
                    ),
                ];
                let way = self.choose(&left, &right, &pairs, keeps, load, on, &mut choices);
                let lookup = self.lookup(&left, &right, &pairs, keeps, way);
                (left, right) = self.bring(left, right, &pairs, way, &wanted);
                match (lookup, way) {
                    (Some(by), Way::SendLeft | Way::SplitLeft) => {
                        self.look_up(&mut right, &left, by);
                    }
                    (Some(by), _) => self.look_up(&mut left, &right, by),
                    (None, _) => {}
                }
                self.together(&left, &right, &pairs, keeps).unwrap_or(Place::Gateway)
            }
        };
        let text = || self.join_text(&place, on, keeps, rows);
        let mut below = vec![core::mem::take(&mut left.note), core::mem::take(&mut right.note)];
        below.append(&mut choices);
        let note = self.note(text, below);
        // The right input is the build side, so make it the smaller one.
        if keeps == Keeps::None && !pairs.is_empty() && left.rows < right.rows {
            core::mem::swap(&mut left, &mut right);
            pairs.iter_mut().for_each(|(one, other)| core::mem::swap(one, other));
        }
        let columns: Vec<u32> = left.columns.iter().chain(&right.columns).copied().collect();
        let mut ships = core::mem::take(&mut left.ships);
        ships.append(&mut right.ships);
        let on_shards = self.inside || matches!(place, Place::Copied | Place::Shards(..));
        let mut keys = Vec::with_capacity(pairs.len());
        for (one, other) in &pairs {
            let one = self.code(one, &left.columns, on_shards, &mut ships)?;
            keys.push((one, self.code(other, &right.columns, on_shards, &mut ships)?));
        }
        let mut rest = Vec::new();
        for condition in on.iter().filter(|it| pair(it, &left, &right).is_none()) {
            rest.push(self.code(condition, &columns, on_shards, &mut ships)?);
        }
        let join = Join {
            left_width: left.columns.len(),
            right_width: right.columns.len(),
            left: left.step,
            right: right.step,
            keys,
            on: rest,
            keeps,
        };
        Ok(Placed { step: Step::Join(join.into()), columns, place, rows, ships, note })
    }

    /// Index and key column for a lookup join, if one is possible and either cheaper or forced.
    fn lookup(
        &self,
        left: &Placed,
        right: &Placed,
        pairs: &Pairs<'_>,
        keeps: Keeps,
        way: Way,
    ) -> Option<(usize, ColumnId)> {
        // The preserved side of an outer join needs a full scan.
        let (sent, stays, found) = match (way, keeps) {
            (Way::SendLeft | Way::SplitLeft, Keeps::None | Keeps::Left) => {
                (left, right, pairs.iter().find_map(|it| self.lookup_index(right, it.1, it.0)))
            }
            (Way::SendRight | Way::SplitRight, Keeps::None) => {
                (right, left, pairs.iter().find_map(|it| self.lookup_index(left, it.0, it.1)))
            }
            _ => return None,
        };
        let pays = sent.rows < stays.rows / LOOKUP_COST;
        found.filter(|_| self.forced.map_or(pays, |it| it == JoinStrategy::Lookup))
    }

    fn join_text(&self, place: &Place, on: &[&PlanExpr], keeps: Keeps, rows: u64) -> String {
        let kind = match keeps {
            Keeps::None => "join",
            Keeps::Left => "left join",
            Keeps::Both => "full join",
        };
        let place = match place {
            Place::Gateway | Place::Free => "at the gateway",
            Place::Copied => "on one shard, which has all",
            Place::Shards(shards, _) if shards.len() < 2 => "on one shard",
            Place::Shards(..) => "on each shard",
        };
        let on: Vec<String> = on.iter().map(|it| shown(it, self.known)).collect();
        let on = if on.is_empty() {
            "of all with all".into()
        } else {
            format!("on {}", on.join(" AND "))
        };
        format!("{kind} {place} {on}, about {rows} rows")
    }

    fn joined_rows(&self, left: &Placed, right: &Placed, on: &[&PlanExpr], keeps: Keeps) -> u64 {
        let mut rows = left.rows.saturating_mul(right.rows);
        // Only the most selective predicate counts in full; the others are often correlated.
        for condition in on {
            rows = rows.min(self.matches(left.rows, right.rows, condition));
        }
        rows = on.iter().skip(1).fold(rows, |rows, _| rows / 3);
        // Leave headroom for cost arithmetic.
        let rows = rows.min(1 << 40);
        match keeps {
            Keeps::None => rows.max(1),
            Keeps::Left => rows.max(left.rows),
            Keeps::Both => rows.max(left.rows).max(right.rows),
        }
    }

    /// Where the inputs can be joined without moving either.
    fn together(
        &self,
        left: &Placed,
        right: &Placed,
        pairs: &Pairs<'_>,
        keeps: Keeps,
    ) -> Option<Place> {
        match (&left.place, &right.place) {
            (Place::Free, Place::Free) => Some(Place::Free),
            (Place::Gateway | Place::Free, Place::Gateway | Place::Free) => Some(Place::Gateway),
            (Place::Gateway, _) | (_, Place::Gateway) => None,
            (Place::Copied | Place::Free, Place::Copied | Place::Free) => Some(Place::Copied),
            (Place::Shards(shards, by), Place::Copied | Place::Free) => {
                // Only a single shard can tell which replicated rows are unmatched.
                let by = if keeps == Keeps::Both { None } else { by.clone() };
                (keeps != Keeps::Both || shards.len() < 2)
                    .then(|| Place::Shards(shards.clone(), by))
            }
            (Place::Copied | Place::Free, Place::Shards(shards, by)) => {
                let by = if keeps == Keeps::None { by.clone() } else { None };
                (keeps == Keeps::None || shards.len() < 2)
                    .then(|| Place::Shards(shards.clone(), by))
            }
            (Place::Shards(one, by), Place::Shards(other, other_by)) => {
                if one.len() == 1 && one == other {
                    return Some(Place::Shards(one.clone(), None));
                }
                let (by, other_by) = (by.as_ref()?, other_by.as_ref()?);
                if !by.is_with(other_by, pairs) {
                    return None;
                }
                let mut by = by.clone();
                let mut shards = one.clone();
                match keeps {
                    Keeps::None => {
                        by.columns.extend(&other_by.columns);
                        shards.retain(|it| other.contains(it));
                        // The result is empty, and any shard can produce it.
                        if shards.is_empty() {
                            shards.extend(one.first());
                        }
                    }
                    Keeps::Left => {}
                    Keeps::Both => {
                        for shard in other {
                            if let Err(at) = shards.binary_search(shard) {
                                shards.insert(at, *shard);
                            }
                        }
                    }
                }
                let by = (keeps != Keeps::Both).then_some(by);
                Some(Place::Shards(shards, by))
            }
        }
    }

    fn is_joined_there(
        &self,
        left: &Placed,
        right: &Placed,
        place: &Place,
        on: &[&PlanExpr],
    ) -> bool {
        if matches!(place, Place::Gateway) || self.inside {
            return true;
        }
        let is_bound = on.iter().any(|it| self.is_bound(it));
        let columns = left.columns.iter().chain(&right.columns).copied().collect();
        let both = Placed {
            step: Step::Values(Vec::new()),
            columns,
            place: place.clone(),
            rows: 0,
            ships: Vec::new(),
            note: super::Note::default(),
        };
        // A fragment located `Anywhere` may still move to shards; subqueries and outer references
        // may not.
        !(is_bound && *place == Place::Free) && on.iter().all(|it| self.is_known(it, &both))
    }

    /// Minimizes bytes sent, then round trips. Records rejected candidates for EXPLAIN.
    #[expect(clippy::too_many_arguments, reason = "all of it decides")]
    fn choose(
        &self,
        left: &Placed,
        right: &Placed,
        pairs: &Pairs<'_>,
        keeps: Keeps,
        [of_left, of_right, joined]: [Price; 3],
        on: &[&PlanExpr],
        told: &mut Vec<super::Note>,
    ) -> Way {
        let comes = |side: &Placed, load: Price| match &side.place {
            Place::Gateway | Place::Free => Price::default(),
            Place::Copied => load.asked(1),
            Place::Shards(shards, _) => load.asked(shards.len()),
        };
        let (from_left, from_right) = (comes(left, of_left), comes(right, of_right));
        let mut ways = vec![(Way::Gather, from_left.beside(from_right))];
        // Exchanged rows travel with the join request.
        let then = |first: Price, sent: Price, copies: usize, shards: usize| {
            first.then(sent.times(copies).beside(joined.asked(shards)))
        };
        // In a correlated subquery, gateway rows may depend on the outer row.
        let moves = |side: &Placed| {
            self.frames.is_empty() || matches!(side.place, Place::Copied | Place::Shards(..))
        };
        let is_plain = !on.iter().any(|it| self.is_bound(it));
        let leads = |by: &Option<By>| by.as_ref().is_some_and(|by| by.partner(pairs).is_some());
        if let (Place::Shards(shards, by), true) = (&left.place, is_plain && moves(right)) {
            if keeps != Keeps::Both {
                ways.push((Way::SendRight, then(from_right, of_right, shards.len(), shards.len())));
            }
            // Preserved rows would be lost if routed to a pruned shard.
            let is_all = shards.len() == self.shards || keeps != Keeps::Both;
            if is_all && leads(by) {
                ways.push((Way::SplitRight, then(from_right, of_right, 1, shards.len())));
            }
        }
        if let (Place::Shards(shards, by), true) = (&right.place, is_plain && moves(left)) {
            if keeps == Keeps::None {
                ways.push((Way::SendLeft, then(from_left, of_left, shards.len(), shards.len())));
            }
            let is_all = shards.len() == self.shards || keeps == Keeps::None;
            if is_all && leads(by) {
                ways.push((Way::SplitLeft, then(from_left, of_left, 1, shards.len())));
            }
        }
        let both = pairs.iter().find_map(|pair| match pair {
            (Expr::Column(one), Expr::Column(other)) => Some(Way::SplitBoth(*one, *other)),
            _ => None,
        });
        if let (Some(way), true) =
            (both, is_plain && self.shards > 1 && moves(left) && moves(right))
        {
            let cost = then(from_left.beside(from_right), of_left.beside(of_right), 1, self.shards);
            ways.push((way, cost));
        }
        let is_forced = |way: Way| match self.forced {
            Some(JoinStrategy::Lookup) => self.lookup(left, right, pairs, keeps, way).is_some(),
            forced => forced == Some(way.strategy()),
        };
        let best =
            ways.iter().min_by_key(|(way, cost)| (!is_forced(*way), cost.bytes, cost.rounds));
        let best = best.copied().unwrap_or((Way::Gather, Price::default()));
        if self.explains {
            if self.forced.is_some() {
                let how = if is_forced(best.0) { "forces" } else { "does not fit this join, so" };
                told.push(
                    self.note(|| format!("join_strategy {how}: {}", best.0.word()), Vec::new()),
                );
            }
            let others = ways.iter().filter(|(way, _)| *way != best.0);
            let line = |(way, cost): &(Way, Price)| super::Note {
                rejected: Some(way.strategy()),
                estimate: 0,
                stage: None,
                text: format!(
                    "not: {}: about {} would travel, not {} bytes",
                    way.word(),
                    cost.shown(),
                    best.1.bytes
                ),
                below: Vec::new(),
            };
            told.extend(others.map(line));
        }
        best.0
    }

    fn bring(
        &mut self,
        left: Placed,
        right: Placed,
        pairs: &Pairs<'_>,
        way: Way,
        wanted: &Ids,
    ) -> (Placed, Placed) {
        let everywhere = || (0..self.shards).collect::<Vec<_>>();
        match way {
            Way::Gather => (self.gather(left, wanted), self.gather(right, wanted)),
            Way::SendRight => {
                let right = self.gather(right, wanted);
                (left, self.send(right, None))
            }
            Way::SendLeft => {
                let left = self.gather(left, wanted);
                (self.send(left, None), right)
            }
            Way::SplitRight => {
                let Place::Shards(shards, Some(by)) = &left.place else { return (left, right) };
                let split = by.partner(pairs).map(|by| (by, shards.clone()));
                let right = self.gather(right, wanted);
                (left, self.send(right, split))
            }
            Way::SplitLeft => {
                let Place::Shards(shards, Some(by)) = &right.place else { return (left, right) };
                let split = by.partner(pairs).map(|by| (by, shards.clone()));
                let left = self.gather(left, wanted);
                (self.send(left, split), right)
            }
            Way::SplitBoth(one, other) => {
                let shards = everywhere();
                let (left, right) = (self.gather(left, wanted), self.gather(right, wanted));
                let split = |key| Some((By::new(&Rule::Hash, vec![key]), shards.clone()));
                let left = self.send(left, split(one));
                (left, self.send(right, split(other)))
            }
        }
    }

    /// Broadcasts gateway rows, or repartitions them if `split` is set.
    fn send(&mut self, rows: Placed, split: Option<(By, Vec<usize>)>) -> Placed {
        let stage = match rows.step {
            Step::Given(stage) => stage,
            // Materialize the rows as a stage first.
            step => {
                self.stages.push(Stage { work: Work::Compute(step), is_set: false });
                self.stages.len() - 1
            }
        };
        let (place, split, text) = match split {
            None => (Place::Copied, None, "send all of them to each shard"),
            Some((by, shards)) => {
                let at = |id| rows.columns.iter().position(|it| it == id).unwrap_or(0);
                let columns = by.columns.iter().map(at).collect();
                let split = (Sharding { columns, rule: by.rule.clone() }, self.shards);
                (Place::Shards(shards, Some(by)), Some(split), "send each of them to one shard")
            }
        };
        let note = self.note(|| text.into(), vec![rows.note]);
        Placed { step: Step::Given(stage), place, ships: vec![Ship { stage, split }], note, ..rows }
    }
}
