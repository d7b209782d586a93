//! Greedy replica balancing with costs, host exclusions and zone diversity.
//!
//! Finding the optimum is as hard as bin packing. Replicas that are unassigned or violate the
//! invariant below are placed first, costliest first. Replicas then leave *overloaded* hosts, whose
//! utilization (load over capacity) exceeds the cluster's, as long as the target ends up less
//! utilized than the source was.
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
    /// The load that the replica puts on its host.
    pub cost: u32,
    pub excluded_hosts: Vec<usize>,
}

struct Plan<'p> {
    hosts: &'p [Host],
    replicas: &'p [Replica],
    /// The indexes in `replicas` of each shard's replicas.
    shards: BTreeMap<u32, Vec<usize>>,
    /// The planned host of each replica.
    assignments: Vec<Option<usize>>,
    /// The total replica cost on each host.
    loads: Vec<u64>,
}

impl Plan<'_> {
    /// Counts the shard's other replicas in the host's zone; `None` if the host is not allowed.
    fn zone_peers(&self, replica: usize, host: usize) -> Option<usize> {
        let current = &self.replicas[replica];
        let target = self
            .hosts
            .get(host)
            .filter(|it| it.capacity > 0 && !current.excluded_hosts.contains(&host))?;
        let others = self.shards.get(&current.shard)?.iter().filter(|it| **it != replica);
        let mut peers = 0;
        for other in others.filter_map(|it| self.assignments[*it]) {
            if other == host {
                return None;
            }
            peers += usize::from(self.hosts[other].zone == target.zone);
        }
        Some(peers)
    }

    /// Load plus `added_load`, over capacity, in 64.64 fixed point.
    fn utilization(&self, host: usize, added_load: u32) -> u128 {
        let load = u128::from(self.loads[host] + u64::from(added_load));
        (load << 64) / u128::from(self.hosts[host].capacity.max(1))
    }

    /// The allowed host, other than the current one, with the fewest zone peers and then the lowest
    /// utilization after taking the replica. Returns (zone peers, utilization, host).
    fn best_host(&self, replica: usize) -> Option<(usize, u128, usize)> {
        let (cost, current) = (self.replicas[replica].cost, self.assignments[replica]);
        let rank =
            |host| Some((self.zone_peers(replica, host)?, self.utilization(host, cost), host));
        (0..self.hosts.len()).filter(|host| Some(*host) != current).filter_map(rank).min()
    }

    fn assign(&mut self, replica: usize, host: usize) {
        let cost = u64::from(self.replicas[replica].cost);
        if let Some(old) = self.assignments[replica].replace(host) {
            self.loads[old] -= cost;
        }
        self.loads[host] += cost;
    }

    /// If a replica would leave its host while an interchangeable one of the same shard moves
    /// there, swaps their destinations. The result is the same with one move fewer.
    fn cancel_redundant_moves(&mut self) {
        for shard_replicas in self.shards.values() {
            for &index in shard_replicas {
                let current = &self.replicas[index];
                let takes_over = |other: &usize| {
                    let sibling = &self.replicas[*other];
                    let is_equivalent = (sibling.cost, &sibling.excluded_hosts)
                        == (current.cost, &current.excluded_hosts);
                    is_equivalent
                        && self.assignments[*other] == current.host
                        && sibling.host != current.host
                };
                if let Some(other) = shard_replicas.iter().copied().find(takes_over) {
                    self.assignments.swap(index, other);
                }
            }
        }
    }

    /// A new host for a replica that is unassigned, can improve zone diversity or, if
    /// `balance_load`, is on an overloaded host.
    fn better_host(&self, replica: usize, balance_load: bool) -> Option<usize> {
        let (zone_peers, utilization, to) = self.best_host(replica)?;
        let Some(from) = self.assignments[replica] else { return Some(to) };
        let current_peers = self.zone_peers(replica, from)?;
        let total_load: u128 = self.loads.iter().map(|it| u128::from(*it)).sum();
        let total_capacity: u128 = self.hosts.iter().map(|it| u128::from(it.capacity)).sum();
        let is_overloaded = u128::from(self.loads[from]) * total_capacity
            > total_load * u128::from(self.hosts[from].capacity);
        let reduces_peak = is_overloaded
            && self.replicas[replica].cost > 0
            && utilization < self.utilization(from, 0);
        (zone_peers < current_peers || balance_load && zone_peers == current_peers && reduces_peak)
            .then_some(to)
    }
}

/// Returns each replica's host; `None` if no host is allowed.
#[must_use]
pub fn balance(replicas: &[Replica], hosts: &[Host]) -> Vec<Option<usize>> {
    let mut shards = BTreeMap::<u32, Vec<usize>>::new();
    for (index, replica) in replicas.iter().enumerate() {
        shards.entry(replica.shard).or_default().push(index);
    }
    let (assignments, loads) = (alloc::vec![None; replicas.len()], alloc::vec![0; hosts.len()]);
    let mut plan = Plan { hosts, replicas, shards, assignments, loads };
    for (index, replica) in replicas.iter().enumerate() {
        if let Some(host) = replica.host.filter(|host| plan.zone_peers(index, *host).is_some()) {
            plan.assign(index, host);
        }
    }
    let mut order: Vec<usize> = (0..replicas.len()).collect();
    order.sort_by_key(|index| (u32::MAX - replicas[*index].cost, *index));
    // Two phases, each run until nothing moves: satisfy the constraints, then also balance load.
    let mut balance_load = false;
    loop {
        let mut has_moved = false;
        for &index in &order {
            if let Some(to) = plan.better_host(index, balance_load) {
                plan.assign(index, to);
                has_moved = true;
            }
        }
        if !has_moved {
            if balance_load {
                plan.cancel_redundant_moves();
                return plan.assignments;
            }
            balance_load = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Rng;

    /// If `unconstrained`, 7 single-replica shards on 3 equal hosts. Otherwise, 8 shards of 3
    /// consecutive replicas on 6 hosts, with random capacities, zones and exclusions. A replica may
    /// start unassigned or on a host that does not exist.
    fn random_case(rng: &mut Rng, unconstrained: bool) -> (Vec<Replica>, Vec<Host>) {
        let host = |_| match unconstrained {
            true => Host { capacity: 1, zone: 0 },
            false => Host { capacity: rng.below(4) as u32, zone: rng.below(3) as u32 },
        };
        let hosts: Vec<Host> = (0..if unconstrained { 3 } else { 6 }).map(host).collect();
        let replica = |index: u32| Replica {
            shard: if unconstrained { index } else { index / 3 },
            host: rng.below(8).checked_sub(1).map(|it| it as usize),
            cost: rng.between(1, 9) as u32,
            excluded_hosts: (0..hosts.len())
                .filter(|_| !unconstrained && rng.below(5) == 0)
                .collect(),
        };
        ((0..if unconstrained { 7 } else { 24 }).map(replica).collect(), hosts)
    }

    #[test]
    fn respects_constraints_and_is_idempotent() {
        let mut rng = Rng::derive(/* seed */ 7, /* stream */ 3);
        for _ in 0..300 {
            let (mut replicas, hosts) = random_case(&mut rng, /* unconstrained */ false);
            let after = balance(&replicas, &hosts);
            for (index, current) in replicas.iter().enumerate() {
                // The hosts of the shard's other two replicas.
                let others = (index / 3 * 3..index / 3 * 3 + 3).filter(|it| *it != index);
                let others: Vec<usize> = others.filter_map(|it| after[it]).collect();
                let is_allowed = |host: &usize| {
                    hosts[*host].capacity > 0
                        && !current.excluded_hosts.contains(host)
                        && !others.contains(host)
                };
                let peers = |host: usize| {
                    others.iter().filter(|it| hosts[**it].zone == hosts[host].zone).count()
                };
                assert!(after[index].as_ref().is_none_or(is_allowed));
                assert_eq!(
                    after[index].map(peers),
                    (0..hosts.len()).filter(is_allowed).map(peers).min()
                );
            }
            replicas.iter_mut().zip(&after).for_each(|(it, host)| it.host = *host);
            assert_eq!(balance(&replicas, &hosts), after);
        }
    }

    #[test]
    fn peak_load_is_within_one_shard_of_optimal() {
        let mut rng = Rng::derive(/* seed */ 7, /* stream */ 4);
        for _ in 0..100 {
            let (replicas, hosts) = random_case(&mut rng, /* unconstrained */ true);
            let peak_load = |host: &dyn Fn(usize) -> Option<usize>| {
                let load = |target| {
                    (0..7).filter(|it| host(*it) == Some(target)).map(|it| replicas[it].cost).sum()
                };
                (0..3).map(load).fold(0, u32::max)
            };
            // Exhaustive search: each base-3 digit of `assignment` is one replica's host.
            let peak_loads = (0..3_usize.pow(7)).map(|assignment| {
                peak_load(&|index| Some(assignment / 3_usize.pow(index as u32) % 3))
            });
            let (best, after) = (peak_loads.min().unwrap_or(0), balance(&replicas, &hosts));
            let largest = replicas.iter().map(|it| it.cost).fold(0, u32::max);
            assert!(peak_load(&|index| after[index]) < best + largest, "{replicas:?}");
        }
    }

    #[test]
    fn equal_shards_move_only_to_new_host() {
        let replica = |shard| Replica {
            shard,
            host: Some(shard as usize % 3),
            cost: 1,
            excluded_hosts: Vec::new(),
        };
        let replicas: Vec<Replica> = (0..24).map(replica).collect();
        let after = balance(&replicas, &[Host { capacity: 1, zone: 0 }; 4]);
        let moved = replicas.iter().zip(after).filter(|(it, to)| it.host != *to);
        // The new host, number 3, receives its quarter of the 24 shards.
        assert!(moved.map(|(_, to)| to).eq([Some(3); 6]));
    }
}
