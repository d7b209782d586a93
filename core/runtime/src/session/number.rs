//! Evaluates the scenario language's metrics by name.

use super::fact::Role;
use crate::client;
use crate::lab::measures::{ClusterMeasures, Measures};
use crate::lab::{Laws, Process};
use crate::scenario::table::TableSpec;
use crate::scenario::{self, MetricName, Scenario};
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::NodeTable;
use shardlab_base::number::{LARGEST, even, part};
use shardlab_base::text::Entry;
use shardlab_base::{NodeId, Time};
use shardlab_sim::{Load, World};

pub use shardlab_base::number::{Number, Reading};

/// The run state from which metrics and invariants are evaluated.
#[derive(Clone, Copy, Debug)]
pub struct Source<'r> {
    pub measures: &'r Measures,
    /// Invariant monitors, indexed by cluster.
    pub laws: &'r [Option<Laws>],
    pub nodes: &'r NodeTable,
    pub world: &'r World<Process>,
    pub scenario: &'r Scenario,
    pub now: Time,
}

fn is_of(words: &[Entry], word: &str) -> bool {
    words.iter().any(|(known, _)| *known == word)
}

#[must_use]
pub fn is_of_tables(word: &str) -> bool {
    is_of(scenario::table::METRICS, word)
}

impl Source<'_> {
    /// The reason an existing metric has no samples. `None` if any targeted cluster has samples.
    #[must_use]
    pub fn nothing(&self, name: &MetricName) -> Option<&'static str> {
        let word = name.word.as_str();
        let of = name.of.as_deref();
        let meant = self.scenario.parties().enumerate();
        let meant = meant.filter(|(_, party)| of.is_none_or(|of| of == *party));
        let counts = |at: &usize| {
            let kind = self.scenario.party(*at).map(|it| &it.kind);
            match kind.is_some_and(|kind| kind.lab().is_surveyed) {
                true => self.measures.clusters().get(*at).is_some_and(|m| {
                    self.scenario
                        .labs
                        .metric(word, core::iter::once(&m.tenants), self.now)
                        .is_some()
                }),
                false => {
                    kind.is_some_and(|kind| kind.lab().has_machines)
                        && self.scenario.has_metric(*at, word)
                }
            }
        };
        let places: Vec<usize> = meant.map(|(at, _)| at).filter(counts).collect();
        let each: Vec<_> =
            places.iter().filter_map(|at| self.measures.clusters().get(*at)).collect();
        if each.is_empty() {
            return None;
        }
        let of_tenants = || {
            let mut each = each.iter().map(|m| m.tenants.nothing(word));
            let first = each.next()??;
            each.all(|other| other.is_some()).then_some(first)
        };
        let of_keys = || {
            let is_of_keys = matches!(
                word,
                "lost"
                    | "balance"
                    | "spread"
                    | "moved"
                    | "moved-keys"
                    | "unavailable"
                    | "unavailable-now"
                    | "unavailable-time"
            );
            let on_paper =
                |at: &usize| self.scenario.party(*at).is_some_and(|it| it.kind.lab().is_surveyed);
            let mut keyed = places.iter().zip(&each).map(|(at, m)| match on_paper(at) {
                true => m.tenants.nothing(word).is_none(),
                false => m.common.ledger.has_acknowledged(),
            });
            let mut none = || !keyed.any(|has| has);
            (is_of_keys && none()).then_some("there was no key, and nobody wrote one")
        };
        // Lab-specific clients do not appear in the shared client metrics.
        let own = |at: &usize| {
            self.scenario.party(*at).is_some_and(|it| it.kind.capabilities().counts(word))
        };
        let of_clients = || client::measure::nothing(word, &each.iter().map(|m| &m.client));
        let of_clients = if places.iter().any(own) { None } else { of_clients() };
        of_clients.or_else(of_tenants).or_else(of_keys)
    }

    /// The metric's value; `None` if it is undefined for its subject.
    #[must_use]
    pub fn number(&self, name: &MetricName) -> Option<Number> {
        if is_of_tables(&name.word) {
            return self.of_tables(&name.word, name.of.as_deref());
        }
        let word = name.word.as_str();
        let clusters = match &name.of {
            None => 0..self.scenario.parties().count(),
            Some(of) => match self.scenario.parties().position(|party| party == of) {
                Some(at) => at..at + 1,
                None => return self.of_node(word, of),
            },
        };
        // Hot path: called on every metric change, so avoid allocating.
        let each = self.measures.clusters().get(clusters.clone()).unwrap_or_default();
        if client::measure::is_of_reads(word)
            && each.iter().all(|m| m.client.read_latency.total() == 0)
        {
            return None;
        }
        let kinds = clusters.clone().filter_map(|at| self.scenario.party(at)).map(|it| &it.kind);
        let folds = each.iter().map(|m| &m.tenants);
        if let Some(number) = self.scenario.labs.metric(word, folds, self.now) {
            return Some(number);
        }
        let has_machines = clusters.is_empty() || kinds.clone().any(|kind| kind.lab().has_machines);
        match word {
            "touched" if each.iter().all(|m| m.touched.is_none()) => return None,
            "touched" => {}
            // The remaining metrics need simulated machines.
            _ if !has_machines => return None,
            // A metric that no cluster reports is undefined, not zero.
            _ if (self.scenario.labs.metric_owner(word).is_some()
                || is_of(client::words::METRICS, word))
                && !clusters.clone().any(|at| self.scenario.has_metric(at, word)) =>
            {
                return None;
            }
            "queue" | "busy" | "disk-queue" | "card-queue" => {
                let in_clusters = |node: &NodeId| {
                    self.nodes.get(*node).is_some_and(|entry| clusters.contains(&entry.cluster))
                };
                let nodes = (0..self.world.len() as u32).map(NodeId).filter(in_clusters);
                return self.of_work(word, nodes);
            }
            _ => {}
        }
        let overdue = || clusters.clone().map(|party| self.overdue(party)).sum();
        client::measure::number(word, &each.iter().map(|m| &m.client), self.now, overdue)
            .or_else(|| self.of_keys(word, clusters, each))
    }

    /// Operations pending past the cluster's timeout, plus those queued behind them.
    pub(super) fn overdue(&self, party: usize) -> u64 {
        let in_line = |client| self.world.machine(client).map_or(0, |process| process.in_line());
        let both = self.scenario.party(party).zip(self.measures.clusters().get(party));
        both.map_or(0, |(it, of)| of.client.overdue(self.now, it.head.timeout.0, &in_line))
    }

    /// A key or message metric, aggregated over `clusters`.
    fn of_keys(
        &self,
        word: &str,
        clusters: Range<usize>,
        each: &[ClusterMeasures],
    ) -> Option<Number> {
        let sum = |f: fn(&ClusterMeasures) -> u64| -> u64 { each.iter().map(f).sum() };
        let keys = || sum(|m| m.common.ledger.keys());
        Some(match word {
            "moved" => Number::share(part(sum(|m| m.common.ledger.moved()), keys())),
            "moved-keys" => Number::count(sum(|m| m.common.ledger.moved())),
            "moved-bytes" => Number::bytes(sum(|m| m.common.ledger.copied().bytes)),
            "copied" => Number::count(sum(|m| m.common.ledger.copied().keys)),
            "balance" => Number::ratio(clusters.map(|at| self.balance(at).0).max().unwrap_or(0)),
            "spread" => Number::ratio(clusters.map(|at| self.balance(at).1).max().unwrap_or(0)),
            "keys" => Number::count(keys()),
            "bytes" => {
                let of =
                    |at: usize| self.storage(at).map(|node| self.holding(at, node).1).sum::<u64>();
                Number::bytes(clusters.map(of).sum())
            }
            "share" => Number::share(1_000_000),
            "lost" => Number::count(sum(|m| m.common.ledger.lost())),
            "unavailable" => Number::count(sum(|m| m.common.ledger.unavailable_most())),
            "unavailable-now" => Number::count(sum(|m| m.common.ledger.unavailable())),
            "unavailable-time" => {
                let longest = each.iter().map(|m| m.common.ledger.unavailable_longest(self.now));
                Number::time(longest.max().unwrap_or(0))
            }
            "messages-per-read" => {
                let caused = sum(|m| m.caused.millionths());
                let reads = sum(|m| m.client.read_latency.total()).max(1);
                Number::ratio(i64::try_from(caused / reads).unwrap_or(LARGEST))
            }
            "messages" => Number::count(sum(|m| m.messages)),
            "sent-bytes" => Number::bytes(sum(|m| m.sent_bytes)),
            "lost-messages" => Number::count(sum(|m| m.lost_messages)),
            "touched" => {
                let touched = each.iter().filter_map(|m| m.touched);
                Number::count(touched.map(|touched| u64::from(touched.0)).sum())
            }
            _ => return None,
        })
    }

    /// A metric of a named lab object other than a node.
    fn of_holding(&self, word: &str, name: &str) -> Option<Number> {
        let (clusters, short) = super::name::split(self.scenario, name);
        let of = |at: usize| self.measures.clusters().get(at)?.tenants.of_name(word, short);
        clusters.into_iter().find_map(of)
    }

    /// A metric of one table, or summed over all.
    fn of_tables(&self, word: &str, of: Option<&str>) -> Option<Number> {
        let tables = self.scenario.tables.iter();
        let tables: Vec<_> = tables.filter(|t| of.is_none_or(|name| t.name == name)).collect();
        if tables.is_empty() {
            return None;
        }
        let sum = |f: &dyn Fn(&TableSpec) -> u64| {
            tables.iter().map(|table| f(table)).fold(0, u64::saturating_add)
        };
        let before = || sum(&|t| t.table.mean(&t.table.whole(), &t.mix));
        let after = || sum(&|t| t.table.mean(&t.grouped(), &t.mix));
        let bytes = match word {
            "read-before" => before(),
            "read-after" => after(),
            "stored-before" => sum(&|t| t.table.stored(&t.table.whole())),
            "stored-after" => sum(&|t| t.table.stored(&t.grouped())),
            _ => {
                let millionths = part(after(), before());
                return Some(Number { millionths, unit: Reading::Share });
            }
        };
        Some(Number::bytes(bytes))
    }

    /// A metric summed over all nodes that `name` matches.
    fn of_node(&self, word: &str, name: &str) -> Option<Number> {
        let nodes = self.nodes.meant(name);
        if nodes.is_empty() {
            return self.of_holding(word, name);
        }
        if matches!(word, "queue" | "busy" | "disk-queue" | "card-queue") {
            return self.of_work(word, nodes.into_iter());
        }
        let (mut keys, mut bytes, mut all) = (0, 0, 0);
        let mut own: Option<Number> = None;
        for node in nodes {
            let actor = self.nodes.get(node)?;
            let (of_keys, of_bytes) = self.holding(actor.cluster, node);
            keys += of_keys;
            bytes += of_bytes;
            let measures = self.measures.clusters().get(actor.cluster)?;
            all += measures.common.ledger.keys();
            let more = measures.tenants.of_node(word, node);
            own = match (own, more) {
                (Some(one), Some(two)) => Some(Number {
                    millionths: one.millionths.saturating_add(two.millionths),
                    ..one
                }),
                (one, two) => one.or(two),
            };
        }
        match word {
            "keys" => Some(Number::count(keys)),
            "bytes" => Some(Number::bytes(bytes)),
            "share" => Some(Number { millionths: part(keys, all), unit: Reading::Share }),
            _ => own,
        }
    }

    /// The highest queue length or utilization among `nodes`; `None` if that cost is not simulated.
    fn of_work(&self, word: &str, nodes: impl Iterator<Item = NodeId>) -> Option<Number> {
        match word {
            "disk-queue" => {
                let lines = nodes.filter_map(|node| self.world.disk_queue(node));
                return lines.max().map(|most| Number::count(most.into()));
            }
            "card-queue" => {
                let lines = nodes.filter_map(|node| self.world.network().card_queue(node));
                return lines.max().map(|most| Number::count(most.into()));
            }
            _ => {}
        }
        let loads: Vec<Load> = nodes.filter_map(|node| self.world.load(node)).collect();
        Some(match word {
            "queue" => {
                let most = loads.iter().map(|load| load.queue_most).max()?;
                Number::count(most.into())
            }
            _ => {
                let worked = loads.iter().map(|load| load.worked.0).max()?;
                Number { millionths: part(worked, self.now.0), unit: Reading::Share }
            }
        })
    }

    fn storage(&self, cluster: usize) -> impl Iterator<Item = NodeId> {
        let actors = (0..).zip(self.nodes.all());
        actors
            .filter(move |(_, actor)| actor.cluster == cluster && actor.role == Role::Storage)
            .map(|(node, _)| NodeId(node))
    }

    fn holding(&self, cluster: usize, node: NodeId) -> (u64, u64) {
        let measures = self.measures.clusters().get(cluster);
        let holding =
            measures.map(|measures| measures.common.ledger.holding(node)).unwrap_or_default();
        (holding.keys, holding.bytes)
    }

    /// Max-to-mean ratio and coefficient of variation of key counts, over nodes that hold keys or
    /// are placement members.
    fn balance(&self, cluster: usize) -> (i64, i64) {
        let Some(spec) = self.scenario.party(cluster) else { return (0, 0) };
        let belongs = |node: NodeId| {
            let known = self.measures.clusters().get(cluster)?.common.belongs.get(&node).copied();
            let number = self.nodes.get(node)?.short.strip_prefix('n')?.parse::<u32>().ok()?;
            Some(spec.kind.lab().places && known.unwrap_or(number <= spec.head.nodes))
        };
        let held = self.storage(cluster).map(|node| (node, self.holding(cluster, node).0));
        let held = held.filter(|(node, keys)| *keys > 0 || belongs(*node) == Some(true));
        even(&held.map(|(_, keys)| keys).collect::<Vec<u64>>())
    }
}
