//! The result of the search.
//!
//! These types carry the finalists to the later stages, together with the reasons for their order:
//! the parts of each design's cost, and how each statement is routed under it. The crate's
//! documentation defines finalists, pins, templates and the baseline.

use super::size::Size;
use crate::model::{Candidate, Evidence, KeyCandidate, Placement, Route};
use crate::sizing::LoadShare;
use alloc::{collections::BTreeMap, string::String, vec::Vec};

/// The designs that the search recommends, and the keys that it considered.
#[derive(Clone, Debug, Default)]
pub struct Ranking {
    /// The finalists, best first. The first obeys the pins, and has an overload only if the search
    /// found no viable design.
    pub candidates: Vec<Candidate>,
    /// One for each candidate, in the same order.
    pub evaluations: Vec<Evaluation>,
    /// The possible keys of each table, in the order of the tables.
    pub keys: Vec<KeyCandidate>,
}

/// The cost model's view of one design.
#[derive(Clone, Debug, Default)]
pub struct Evaluation {
    /// The plan of each template; `None` for one that was not understood.
    pub plans: Vec<Option<PricedPlan>>,
    /// The parts of `Candidate::cost`, in the same order for every design.
    pub costs: Vec<CostPart>,
    /// Whether the design satisfies all pins. Only the baseline may violate them.
    pub obeys_pins: bool,
    /// By table, the facts that speak for its placement.
    pub grounds: Vec<Grounds>,
    /// The tenant that the design would give a server of its own.
    pub large_tenant: Option<LargeTenant>,
    /// The reason why even the largest servers could not run the design, if the input shows one.
    pub overload: Option<Overload>,
}

/// A load that a design puts on one shard, and that is too much for the largest server.
#[derive(Clone, Copy, Debug)]
pub enum Overload {
    /// Even an equal share of the load is too much, because there are too few shards.
    EvenShare,
    /// The reference tables and the unsharded ones, which have this share of the data.
    WholeTables { data_share: f64 },
    /// The largest tenant of the co-location group to which `table` belongs.
    Tenant { table: usize, share: LoadShare },
}

/// The facts on which one table's placement rests.
#[derive(Clone, Debug)]
pub struct Grounds {
    pub is_pinned: bool,
    pub size: Size,
    /// The sum of the table's shares of the calls and of the data.
    pub importance: f64,
    /// The share of the table's calls that write it; `None` if no statement uses the table.
    pub write_share: Option<f64>,
    /// Whether `write_share` is high, but comes from a handful of writes or from tests.
    pub is_write_share_doubtful: bool,
    /// The table's share of the data.
    pub data_share: f64,
    /// How statements use the key; `None` if the table has no key, or no statement searches it.
    pub key_use: Option<KeyUse>,
    /// The calls that read, update or delete rows of the table.
    pub searches: f64,
    /// By name, the facts about each column of the table.
    pub columns: BTreeMap<String, ColumnFacts>,
    /// A column that the key depends on, and that statements assign along with the whole row.
    pub written_back_column: Option<String>,
    /// The share of the table's transactions that name one value of the key, if that value is hot
    /// only in a recording. It has no part in the design's cost or in the sizes of its servers.
    pub unconfirmed_hot_share: Option<f64>,
    /// The strongest relation between this table and another one of its co-location group.
    pub relation: Option<Evidence>,
    /// A nullable column that the key depends on, and of which no statistics show the NULLs.
    pub unchecked_column: Option<String>,
    /// A reference that would let the table join its parent's group if it were never NULL.
    pub blocked_reference: Option<String>,
    /// The difference in cost below which two placements of this table are nearly tied.
    pub tie_margin: f64,
    /// Another placement that is nearly tied with the chosen one.
    pub rival: Option<Rival>,
}

impl Grounds {
    /// An upper bound for the share of the table's searches that use every column of `key`; `None`
    /// if there are no searches. No search uses a column that a backfill has yet to add.
    pub(crate) fn search_share(&self, key: &[String]) -> Option<f64> {
        let searches = |name: &String| self.columns.get(name).map_or(0.0, |column| column.searches);
        let fewest = key.iter().map(searches).reduce(f64::min)?;
        (self.searches > 0.0).then(|| fewest / self.searches)
    }
}

/// The facts that the input shows about a column as a possible shard key.
#[derive(Clone, Copy, Debug)]
pub struct ColumnFacts {
    /// The part of `Grounds::searches` that filters or joins by the column.
    pub searches: f64,
    pub spread: Spread,
}

/// How evenly a column's values would divide a table among the shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spread {
    Unknown,
    Even,
    /// One value has so many rows or calls that it unbalances the shards.
    HotValue,
    FewValues,
}

/// The calls that read, update or delete rows of a table, and the part that its key serves. For a
/// backfilled key, the reference through which it is filled stands in for the key.
#[derive(Clone, Copy, Debug, Default)]
pub struct KeyUse {
    pub searches: f64,
    /// The searches that give the key a value.
    pub filters: f64,
    /// The other searches that join by the key to a co-located table.
    pub joins: f64,
    /// The searches that join by the key only to tables that are not co-located.
    pub other_joins: f64,
}

/// A placement that a table could have instead of the chosen one.
#[derive(Clone, Debug)]
pub struct Rival {
    pub placement: Placement,
    pub key: Vec<String>,
}

/// A key value that unbalances the shards by itself.
#[derive(Clone, Copy, Debug)]
pub struct LargeTenant {
    /// The position of the most important table in which the tenant is large.
    pub table: usize,
    pub load: TenantLoad,
    pub relief: Relief,
}

/// The shares of the whole database by which the servers for a tenant are sized. A share of the
/// traffic is one of all calls. A call counts on each server that it reaches, so the shares of the
/// servers add up to more than 1 if calls scatter.
#[derive(Clone, Copy, Debug)]
pub struct TenantLoad {
    /// The tenant's bytes and calls in the tables that have its key.
    pub own: LoadShare,
    /// The further calls of its transactions, which use only other tables.
    pub calls_elsewhere: f64,
    /// The load of a server that holds only the tenant.
    pub server: LoadShare,
    /// The load of the hashed shard that holds the tenant until it moves.
    pub shard: LoadShare,
    /// The traffic of an average shard until then.
    pub mean_shard_traffic: f64,
}

/// The effect of isolating a tenant. All numbers are shares of the whole database's `measure`.
#[derive(Clone, Copy, Debug)]
pub struct Relief {
    pub measure: Measure,
    pub tenant_share: f64,
    /// The share of the busiest hashed shard, while it holds the tenant and once it does not.
    pub busiest_before: f64,
    pub busiest_after: f64,
}

/// The unit in which a load is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Measure {
    Rows,
    Calls,
}

/// One summand of a design's cost.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CostPart {
    /// The phrase by which the report refers to the part, such as `migration effort`.
    pub name: &'static str,
    pub cost: f64,
}

/// The way in which a statement runs under a design, once it has got any change without which it
/// could not run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PricedPlan {
    pub route: Route,
    /// Whether the statement needs such a change. The report then counts it as refused.
    pub must_change: bool,
    /// The cost of one call, where 1 is a call to one shard. `Candidate::cost` includes it,
    /// multiplied by the template's share of the understood calls.
    pub cost: f64,
    /// The expected number of shards of one call, if hashing is random. For a refused statement,
    /// this is the number that its work would need.
    pub shards: f64,
    /// Whether the statement uses an unsharded table.
    pub uses_first_shard: bool,
}

impl PricedPlan {
    /// The route of the statement as it is written.
    #[must_use]
    pub fn present_route(&self) -> Route {
        if self.must_change { Route::Refused } else { self.route }
    }
}
