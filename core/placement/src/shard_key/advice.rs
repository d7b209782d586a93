//! Ranks candidate shard keys and explains the recommendation.
//!
//! A candidate's `imbalance` is its max/mean load, measured in rows per node. Its
//! `single_node_share` is the fraction of queries that can be routed to one node; the rest reach
//! every node. The *busiest* node is the one with the most rows, and `busiest_node_query_share` is
//! the fraction of queries that reach it. `hot_value_isolation` is the result of giving frequent
//! values dedicated nodes.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Candidate, ShardingRequirements, is_eligible};

/// Highest acceptable max/mean load.
pub const MAX_IMBALANCE: f64 = 2.0;

/// Fewer distinct values per node cannot be spread evenly.
const MIN_VALUES_PER_NODE: usize = 4;

/// Headroom is the factor by which the most frequent value can grow before its node exceeds
/// `MAX_IMBALANCE`. More than this is not worth a caveat.
const MAX_REPORTED_HEADROOM: f64 = 50.0;

/// Keys whose busiest nodes differ by less than this share of the queries are equally good.
const TIE_TOLERANCE: f64 = 0.02;

#[derive(Clone, Debug, PartialEq)]
pub struct Advice {
    pub headline: String,
    /// Candidate indexes, best first.
    pub ranking: Vec<usize>,
    /// False if the best candidate is merely the least bad.
    pub is_acceptable: bool,
    pub reasons: Vec<String>,
    /// Actions needed to adopt the key.
    pub adoption_steps: Vec<String>,
    /// Conditions that would change the recommendation.
    pub caveats: Vec<String>,
}

/// Ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Flaw {
    None,
    /// Skewed, but dedicated nodes for a few hot values would fix it.
    HotValues,
    NoEqualityFilter,
    Skewed,
    LowCardinality,
}

impl Flaw {
    fn of(candidate: &Candidate, requirements: &ShardingRequirements) -> Self {
        if candidate.distinct_values < MIN_VALUES_PER_NODE * requirements.nodes as usize {
            Self::LowCardinality
        } else if candidate.imbalance > MAX_IMBALANCE
            && candidate
                .hot_value_isolation
                .as_ref()
                .is_none_or(|isolation| isolation.imbalance > MAX_IMBALANCE)
        {
            Self::Skewed
        } else if candidate.single_node_share == 0.0 && !requirements.queries.is_empty() {
            Self::NoEqualityFilter
        } else if candidate.imbalance > MAX_IMBALANCE {
            Self::HotValues
        } else {
            Self::None
        }
    }

    /// Zero is acceptable. A key that no query filters on is as bad as a skewed one.
    fn severity(self) -> u8 {
        match self {
            Self::None | Self::HotValues => 0,
            Self::NoEqualityFilter | Self::Skewed => 1,
            Self::LowCardinality => 2,
        }
    }
}

fn is_acceptable(candidate: &Candidate, requirements: &ShardingRequirements) -> bool {
    Flaw::of(candidate, requirements).severity() == 0
}

#[must_use]
pub fn describe_flaw(candidate: &Candidate, requirements: &ShardingRequirements) -> Option<String> {
    Some(match Flaw::of(candidate, requirements) {
        Flaw::None if candidate.key.by_range && candidate.is_monotonic => {
            String::from("every new row goes to the last node")
        }
        Flaw::None => return None,
        Flaw::HotValues => {
            format!(
                "{} {}",
                format_hot_values(candidate)?,
                if has_single_hot_value(candidate) { "is a hot value" } else { "are hot values" }
            )
        }
        Flaw::NoEqualityFilter => {
            format!(
                "no query has an equality filter on it, so each fans out to all {} nodes",
                requirements.nodes
            )
        }
        Flaw::Skewed => format!("max/mean load is {:.1}", candidate.imbalance),
        Flaw::LowCardinality if candidate.distinct_values == 1 => {
            String::from("only one distinct value, so one node would hold every row")
        }
        Flaw::LowCardinality => {
            format!(
                "{} distinct values are too few for {} nodes",
                candidate.distinct_values, requirements.nodes
            )
        }
    })
}

fn has_single_hot_value(candidate: &Candidate) -> bool {
    candidate.hot_value_isolation.as_ref().is_some_and(|isolation| isolation.hot_values.len() == 1)
}

fn format_hot_values(candidate: &Candidate) -> Option<String> {
    let hot_values = candidate.hot_value_isolation.as_ref()?.hot_values.iter();
    Some(hot_values.map(|hot| format!("“{}”", hot.value)).collect::<Vec<_>>().join(", "))
}

fn percent(share: f64) -> String {
    match share * 100.0 {
        // From 9.95 on, one decimal would round to 10.0 or more.
        percent if percent >= 9.95 || percent == 0.0 => format!("{percent:.0} %"),
        percent => format!("{percent:.1} %"),
    }
}

#[must_use]
pub fn candidate_name(candidate: &Candidate, column_names: &[String]) -> String {
    let columns = candidate.key.columns.iter().filter_map(|column| column_names.get(*column));
    let columns = columns.cloned().collect::<Vec<_>>().join(" + ");
    if candidate.key.by_range { format!("ranges of {columns}") } else { columns }
}

/// Recommends the evenly spread key whose busiest node serves the fewest queries. If every key has
/// a `Flaw`, the least severe wins. Compound keys that no query fully specifies rank last. Returns
/// `None` without candidates.
#[must_use]
pub fn advise(
    candidates: &[Candidate],
    column_names: &[String],
    requirements: &ShardingRequirements,
) -> Option<Advice> {
    let mut ranking: Vec<usize> = (0..candidates.len()).collect();
    ranking.sort_by(|left, right| {
        let [left, right] = [&candidates[*left], &candidates[*right]];
        let severity = |candidate: &Candidate| Flaw::of(candidate, requirements).severity();
        // Among low-cardinality keys, balance outranks query locality.
        let imbalances = if severity(left) == Flaw::LowCardinality.severity() {
            (left.imbalance, right.imbalance)
        } else {
            (0.0, 0.0)
        };
        let peak_share_bucket = |candidate: &Candidate| {
            (candidate.busiest_node_query_share / TIE_TOLERANCE + 0.5) as u32
        };
        // A compound key is ineligible if no query specifies all its columns.
        let is_ineligible =
            |candidate: &Candidate| !is_eligible(&candidate.key, &requirements.queries);
        (is_ineligible(left), severity(left))
            .cmp(&(is_ineligible(right), severity(right)))
            .then(imbalances.0.total_cmp(&imbalances.1))
            .then(peak_share_bucket(left).cmp(&peak_share_bucket(right)))
            .then(left.mean_fan_out.total_cmp(&right.mean_fan_out))
            .then(left.key.columns.len().cmp(&right.key.columns.len()))
            // Higher cardinality leaves more room to grow.
            .then(right.distinct_values.cmp(&left.distinct_values))
            .then(left.imbalance.total_cmp(&right.imbalance))
    });
    let best = &candidates[*ranking.first()?];
    Some(Advice {
        headline: headline(best, column_names, requirements),
        is_acceptable: is_acceptable(best, requirements),
        reasons: reasons(candidates, &ranking, column_names, requirements),
        adoption_steps: steps(candidates, best, column_names),
        caveats: caveats(candidates, &ranking, column_names, requirements),
        ranking,
    })
}

fn headline(
    best: &Candidate,
    column_names: &[String],
    requirements: &ShardingRequirements,
) -> String {
    let key = candidate_name(best, column_names);
    let dedicated = match &best.hot_value_isolation {
        Some(isolation)
            if isolation.hot_values.iter().map(|hot| hot.dedicated_nodes).sum::<u32>() == 1 =>
        {
            "a dedicated node"
        }
        _ => "dedicated nodes",
    };
    let headline = match format_hot_values(best) {
        _ if !is_acceptable(best, requirements) => {
            format!("No column is a good shard key. The best available is {key}.")
        }
        Some(hot_values) => format!("Shard by {key}, and give {hot_values} {dedicated}."),
        None => format!("Shard by {key}."),
    };
    // Lead with the warning that the workload is a guess.
    match headline.split_at_checked(1) {
        Some((first, rest)) if requirements.queries_guessed => {
            format!("Assuming the guessed query mix: {}{rest}", first.to_lowercase())
        }
        _ => headline,
    }
}

fn reasons(
    candidates: &[Candidate],
    ranking: &[usize],
    column_names: &[String],
    requirements: &ShardingRequirements,
) -> Vec<String> {
    let best = &candidates[ranking[0]];
    let mut reasons = Vec::new();
    if let Some(flaw) =
        describe_flaw(best, requirements).filter(|_| !is_acceptable(best, requirements))
    {
        reasons.push(format!("Every candidate has a drawback. For this key: {flaw}."));
    }
    reasons.push(match best.single_node_share {
        _ if requirements.queries.is_empty() => String::from("No query mix was specified."),
        // Already reported as the flaw.
        0.0 if Flaw::of(best, requirements) == Flaw::NoEqualityFilter => String::new(),
        0.0 => format!(
            "No query filters on this key, so each fans out to all {} nodes.",
            requirements.nodes
        ),
        share if share > 0.999 => String::from("Every query is routed to a single node."),
        share => format!(
            "{} of the queries are routed to a single node; the rest fan out to all {}.",
            percent(share),
            requirements.nodes
        ),
    });
    reasons.retain(|reason| !reason.is_empty());
    // Compare the deciding metric with the runner-up's.
    let runner_up = ranking
        .iter()
        .skip(1)
        .map(|index| &candidates[*index])
        .find(|candidate| is_acceptable(candidate, requirements));
    if let Some(runner_up) =
        runner_up.filter(|_| is_acceptable(best, requirements) && !requirements.queries.is_empty())
    {
        reasons.push(format!(
            "The busiest node serves {} of the queries; sharded by {}, it would serve {}.",
            percent(best.busiest_node_query_share),
            candidate_name(runner_up, column_names),
            percent(runner_up.busiest_node_query_share)
        ));
    }
    let (top_value, top_value_share) = &best.top_value;
    let values = match best.is_unique {
        true => String::from("All values are unique."),
        false => {
            let (value, share) = (top_value, percent(*top_value_share));
            format!("The most frequent value, “{value}”, has {share} of the rows.")
        }
    };
    reasons.push(format!(
        "On {} nodes, max/mean load is {:.2}. {values}",
        requirements.nodes, best.imbalance,
    ));
    if requirements.target_nodes != requirements.nodes {
        let (from, to, moved) =
            (requirements.nodes, requirements.target_nodes, percent(best.moved_share));
        // A hot value moves as a whole and can dominate the moved share.
        let top_value_clause =
            match best.top_value_moves && *top_value_share > best.moved_share / 2.0 {
                true => format!(", including the rows of “{top_value}”"),
                false => String::new(),
            };
        reasons.push(format!(
            "From {from} to {to} nodes, {moved} of the rows move{top_value_clause}."
        ));
    }
    reasons
}

fn steps(candidates: &[Candidate], best: &Candidate, column_names: &[String]) -> Vec<String> {
    let mut steps = Vec::new();
    if let Some(isolation) = &best.hot_value_isolation {
        // Choose another column by which to split a hot value: the one that routes the most queries
        // to a single node, or on a tie the one with the most distinct values.
        let secondary = candidates
            .iter()
            .filter(|candidate| {
                candidate.key.columns.len() == 1
                    && !candidate.key.by_range
                    && !best.key.columns.contains(&candidate.key.columns[0])
            })
            .max_by(|left, right| {
                left.single_node_share
                    .total_cmp(&right.single_node_share)
                    .then(left.distinct_values.cmp(&right.distinct_values))
            });
        for hot in &isolation.hot_values {
            let (value, share, nodes) = (&hot.value, percent(hot.share), hot.dedicated_nodes);
            steps.push(match secondary {
                _ if nodes == 1 => {
                    format!("“{value}” has {share} of the rows: give it a dedicated node.")
                }
                Some(secondary) => format!(
                    "“{value}” has {share} of the rows, too many for one node: split it by {} \
                     across {nodes} dedicated nodes.",
                    candidate_name(secondary, column_names)
                ),
                None => format!(
                    "“{value}” has {share} of the rows, too many for one node: split it across \
                     {nodes} dedicated nodes."
                ),
            });
        }
        steps.push(format!(
            "Max/mean load is then {:.2} instead of {:.2}.",
            isolation.imbalance, best.imbalance
        ));
    }
    if best.key.by_range {
        steps.push(String::from(
            "Keep range queries narrower than one shard: this analysis \
         assumes that each reaches a single node.",
        ));
    }
    if best.is_monotonic && !best.key.by_range {
        steps.push(format!(
            "Hash {}. It increases monotonically, so range sharding would send every new row to \
             the last node.",
            candidate_name(best, column_names)
        ));
    }
    steps
}

fn caveats(
    candidates: &[Candidate],
    ranking: &[usize],
    column_names: &[String],
    requirements: &ShardingRequirements,
) -> Vec<String> {
    let mut caveats = Vec::new();
    let best = &candidates[ranking[0]];
    if best.key.by_range {
        // The sample may not be in insertion order.
        let condition = if best.is_monotonic {
            "because the column increases monotonically"
        } else {
            "if the column increases monotonically, like a timestamp"
        };
        caveats.push(format!(
            "Every new row goes to the last node, {condition}. If one node cannot take all writes, hash a column instead."
        ));
    }
    // Only queries routable by exactly one of two keys distinguish them.
    let exclusive_share = |left: &Candidate, right: &Candidate| -> f64 {
        let favors = |query: &&super::QueryPattern| {
            query.routes_to_one_node(&left.key) && !query.routes_to_one_node(&right.key)
        };
        requirements.queries.iter().filter(favors).map(|query| query.share).sum()
    };
    let others = ranking[1..].iter().map(|index| &candidates[*index]);
    let alternative = others
        .filter(|candidate| is_acceptable(candidate, requirements))
        .find(|other| exclusive_share(other, best) > 0.0);
    if let Some(alternative) = alternative {
        let (alternative_share, best_share) =
            (exclusive_share(alternative, best), exclusive_share(best, alternative));
        // Fraction of routed queries that bypass the busiest node.
        let bypass_share = |candidate: &Candidate| {
            1.0 - candidate.imbalance / f64::from(requirements.nodes.max(1))
        };
        // A key spares its busiest node `exclusive share * bypass share` of the queries. This is
        // the alternative's exclusive share at which both keys spare equally many, if the two
        // exclusive shares keep their sum.
        let break_even = (alternative_share + best_share) * bypass_share(best)
            / (bypass_share(best) + bypass_share(alternative));
        let (alternative, best) =
            (candidate_name(alternative, column_names), candidate_name(best, column_names));
        caveats.push(if alternative_share + TIE_TOLERANCE > break_even {
            format!("{alternative} is as good: about as many queries filter on it. Refine the query \
             mix to decide.")
        } else {
            format!(
                "{alternative} would be better if more than {} of queries filtered on it and not on \
                 {best}; currently {} do.",
                percent(break_even),
                percent(alternative_share)
            )
        });
    }
    if let Some(headroom) = best
        .top_value_headroom
        .filter(|headroom| *headroom > 1.0 && *headroom < MAX_REPORTED_HEADROOM)
    {
        let (top_value, _) = &best.top_value;
        caveats.push(format!(
            "If “{}” grew to {headroom:.1} times its current size, its node would hold \
             {MAX_IMBALANCE} times the mean load; give it a dedicated node at that point.",
            top_value,
        ));
    }
    caveats
}
