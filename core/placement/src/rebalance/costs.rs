//! Greedy replica balancing with costs, host exclusions and zone diversity.
//!
//! The optimum is as hard as bin packing. Unassigned or misplaced replicas are placed first,
//! heaviest first. Replicas then leave overloaded hosts as long as the target ends up less utilized
//! than the source was.
//!
//! Invariant: no replica is on an excluded host or shares a host with another of its shard, and
//! replicas share a zone only when they must.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Host {
    /// Relative capacity; 0 drains the host.
    pub capacity: u32,
    /// Hosts of one zone fail together.
    pub zone: u32,
}

/// A shard replica. Hosts are identified by index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replica {
    pub shard: u32,
    pub host: Option<usize>,
    pub cost: u32,
    pub barred: Vec<usize>,
}

struct Plan<'p> {
    hosts: &'p [Host],
    replicas: &'p [Replica],
    /// The replicas of each shard.
    shards: BTreeMap<u32, Vec<usize>>,
    places: Vec<Option<usize>>,
    loads: Vec<u64>,
}

impl Plan<'_> {
    /// Counts the shard's other replicas in the host's zone; `None` if the host is not allowed.
    fn crowd(&self, replica: usize, host: usize) -> Option<usize> {
        let own = &self.replicas[replica];
        let there =
            self.hosts.get(host).filter(|it| it.capacity > 0 && !own.barred.contains(&host))?;
        let others = self.shards.get(&own.shard)?.iter().filter(|it| **it != replica);
        let mut near = 0;
        for other in others.filter_map(|it| self.places[*it]) {
            if other == host {
                return None;
            }
            near += usize::from(self.hosts[other].zone == there.zone);
        }
        Some(near)
    }

    /// Load plus `extra`, over capacity, in 64.64 fixed point.
    fn strain(&self, host: usize, more: u32) -> u128 {
        let load = u128::from(self.loads[host] + u64::from(more));
        (load << 64) / u128::from(self.hosts[host].capacity.max(1))
    }

    /// The best other host, as (zone peers, utilization, host).
    fn best(&self, replica: usize) -> Option<(usize, u128, usize)> {
        let (cost, own) = (self.replicas[replica].cost, self.places[replica]);
        let rank = |host| Some((self.crowd(replica, host)?, self.strain(host, cost), host));
        (0..self.hosts.len()).filter(|host| Some(*host) != own).filter_map(rank).min()
    }

    fn lay(&mut self, replica: usize, host: usize) {
        let cost = u64::from(self.replicas[replica].cost);
        if let Some(old) = self.places[replica].replace(host) {
            self.loads[old] -= cost;
        }
        self.loads[host] += cost;
    }

    /// Keeps a replica in place if an equivalent one would move onto its host.
    fn save_moves(&mut self) {
        for all in self.shards.values() {
            for &at in all {
                let own = &self.replicas[at];
                let takes_over = |other: &usize| {
                    let it = &self.replicas[*other];
                    let is_like = (it.cost, &it.barred) == (own.cost, &own.barred);
                    is_like && self.places[*other] == own.host && it.host != own.host
                };
                if let Some(other) = all.iter().copied().find(takes_over) {
                    self.places.swap(at, other);
                }
            }
        }
    }

    /// A new host for a replica that is unassigned, can improve zone diversity or, if `for_load`,
    /// is on an overloaded host.
    fn better(&self, replica: usize, for_load: bool) -> Option<usize> {
        let (crowd, strain, to) = self.best(replica)?;
        let Some(from) = self.places[replica] else { return Some(to) };
        let here = self.crowd(replica, from)?;
        let all: u128 = self.loads.iter().map(|it| u128::from(*it)).sum();
        let whole: u128 = self.hosts.iter().map(|it| u128::from(it.capacity)).sum();
        let is_over =
            u128::from(self.loads[from]) * whole > all * u128::from(self.hosts[from].capacity);
        let relieves = is_over && self.replicas[replica].cost > 0 && strain < self.strain(from, 0);
        (crowd < here || for_load && crowd == here && relieves).then_some(to)
    }
}

/// Returns each replica's host; `None` if no host is allowed.
#[must_use]
pub fn balance(replicas: &[Replica], hosts: &[Host]) -> Vec<Option<usize>> {
    let mut shards = BTreeMap::<u32, Vec<usize>>::new();
    for (at, replica) in replicas.iter().enumerate() {
        shards.entry(replica.shard).or_default().push(at);
    }
    let (places, loads) = (alloc::vec![None; replicas.len()], alloc::vec![0; hosts.len()]);
    let mut plan = Plan { hosts, replicas, shards, places, loads };
    for (at, replica) in replicas.iter().enumerate() {
        if let Some(host) = replica.host.filter(|host| plan.crowd(at, *host).is_some()) {
            plan.lay(at, host);
        }
    }
    let mut order: Vec<usize> = (0..replicas.len()).collect();
    order.sort_by_key(|at| (u32::MAX - replicas[*at].cost, *at));
    let mut for_load = false;
    loop {
        let mut has_moved = false;
        for &at in &order {
            if let Some(to) = plan.better(at, for_load) {
                plan.lay(at, to);
                has_moved = true;
            }
        }
        if !has_moved && core::mem::replace(&mut for_load, true) {
            plan.save_moves();
            return plan.places;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Rng;

    fn any(rng: &mut Rng, is_free: bool) -> (Vec<Replica>, Vec<Host>) {
        let host = |_| match is_free {
            true => Host { capacity: 1, zone: 0 },
            false => Host { capacity: rng.below(4) as u32, zone: rng.below(3) as u32 },
        };
        let hosts: Vec<Host> = (0..if is_free { 3 } else { 6 }).map(host).collect();
        let replica = |at: u32| Replica {
            shard: if is_free { at } else { at / 3 },
            host: rng.below(8).checked_sub(1).map(|it| it as usize),
            cost: rng.between(1, 9) as u32,
            barred: (0..hosts.len()).filter(|_| !is_free && rng.below(5) == 0).collect(),
        };
        ((0..if is_free { 7 } else { 24 }).map(replica).collect(), hosts)
    }

    #[test]
    fn nothing_lies_where_it_may_not_and_what_is_balanced_stays() {
        let mut rng = Rng::derive(7, 3);
        for _ in 0..300 {
            let (mut replicas, hosts) = any(&mut rng, false);
            let after = balance(&replicas, &hosts);
            for (at, own) in replicas.iter().enumerate() {
                let others = (at / 3 * 3..at / 3 * 3 + 3).filter(|it| *it != at);
                let others: Vec<usize> = others.filter_map(|it| after[it]).collect();
                let may = |it: &usize| {
                    hosts[*it].capacity > 0 && !own.barred.contains(it) && !others.contains(it)
                };
                let near = |host: usize| {
                    others.iter().filter(|it| hosts[**it].zone == hosts[host].zone).count()
                };
                assert!(after[at].as_ref().is_none_or(may));
                assert_eq!(after[at].map(near), (0..hosts.len()).filter(may).map(near).min());
            }
            replicas.iter_mut().zip(&after).for_each(|(it, host)| it.host = *host);
            assert_eq!(balance(&replicas, &hosts), after);
        }
    }

    #[test]
    fn the_fullest_host_is_less_than_one_shard_from_the_best_of_all_balances() {
        let mut rng = Rng::derive(7, 4);
        for _ in 0..100 {
            let (replicas, hosts) = any(&mut rng, true);
            let most = |host: &dyn Fn(usize) -> Option<usize>| {
                let load = |of| {
                    (0..7).filter(|it| host(*it) == Some(of)).map(|it| replicas[it].cost).sum()
                };
                (0..3).map(load).fold(0, u32::max)
            };
            let all =
                (0..3_usize.pow(7)).map(|it| most(&|at| Some(it / 3_usize.pow(at as u32) % 3)));
            let (best, after) = (all.min().unwrap_or(0), balance(&replicas, &hosts));
            let largest = replicas.iter().map(|it| it.cost).fold(0, u32::max);
            assert!(most(&|at| after[at]) < best + largest, "{replicas:?}");
        }
    }

    #[test]
    fn of_equal_shards_a_newcomer_gets_its_share_and_nothing_else_moves() {
        let replica =
            |shard| Replica { shard, host: Some(shard as usize % 3), cost: 1, barred: Vec::new() };
        let replicas: Vec<Replica> = (0..24).map(replica).collect();
        let after = balance(&replicas, &[Host { capacity: 1, zone: 0 }; 4]);
        let moved = replicas.iter().zip(after).filter(|(it, to)| it.host != *to);
        assert!(moved.map(|(_, to)| to).eq([Some(3); 6]));
    }
}
