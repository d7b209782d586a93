//! Ranks candidate shard keys and explains the recommendation.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Candidate, Wish, is_eligible};

/// Highest acceptable max/mean load.
pub const BALANCED: f64 = 2.0;

/// Fewer distinct values per node cannot be spread evenly.
const VALUES_A_NODE: usize = 4;

/// Growth factors above this are not worth a caveat.
const MUCH: f64 = 50.0;

/// Keys whose busiest nodes differ by less than this share of the queries are equally good.
const CLOSE: f64 = 0.02;

#[derive(Clone, Debug, PartialEq)]
pub struct Advice {
    pub head: String,
    /// Candidate indexes, best first.
    pub order: Vec<usize>,
    /// False if the best candidate is merely the least bad.
    pub is_sound: bool,
    pub reasons: Vec<String>,
    /// Actions needed to adopt the key.
    pub steps: Vec<String>,
    /// Conditions that would change the recommendation.
    pub overturns: Vec<String>,
}

/// Ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Flaw {
    None,
    /// Skewed, but dedicated nodes for a few hot values would fix it.
    Large,
    Unasked,
    Uneven,
    Few,
}

impl Flaw {
    fn of(candidate: &Candidate, wish: &Wish) -> Self {
        if candidate.distinct < VALUES_A_NODE * wish.nodes as usize {
            Self::Few
        } else if candidate.balance > BALANCED
            && candidate.apart.as_ref().is_none_or(|apart| apart.balance > BALANCED)
        {
            Self::Uneven
        } else if candidate.alone == 0.0 && !wish.queries.is_empty() {
            Self::Unasked
        } else if candidate.balance > BALANCED {
            Self::Large
        } else {
            Self::None
        }
    }

    /// Query fan-out and skew rank equally.
    fn grade(self) -> u8 {
        match self {
            Self::None | Self::Large => 0,
            Self::Unasked | Self::Uneven => 1,
            Self::Few => 2,
        }
    }
}

fn is_sound(candidate: &Candidate, wish: &Wish) -> bool {
    Flaw::of(candidate, wish).grade() == 0
}

#[must_use]
pub fn fault(candidate: &Candidate, wish: &Wish) -> Option<String> {
    Some(match Flaw::of(candidate, wish) {
        Flaw::None if candidate.key.by_range && candidate.rises => {
            String::from("every new row goes to the last node")
        }
        Flaw::None => return None,
        Flaw::Large => {
            format!(
                "{} {}",
                large(candidate)?,
                if one(candidate) { "is large" } else { "are large" }
            )
        }
        Flaw::Unasked => {
            format!("no query gives its exact value, so each asks all {} nodes", wish.nodes)
        }
        Flaw::Uneven => format!("max/mean load is {:.1}", candidate.balance),
        Flaw::Few if candidate.distinct == 1 => String::from("one value: one node would hold all"),
        Flaw::Few => {
            format!("{} values are too few for {} nodes", candidate.distinct, wish.nodes)
        }
    })
}

fn one(candidate: &Candidate) -> bool {
    candidate.apart.as_ref().is_some_and(|apart| apart.large.len() == 1)
}

fn large(candidate: &Candidate) -> Option<String> {
    let all = candidate.apart.as_ref()?.large.iter();
    Some(all.map(|it| format!("“{}”", it.value)).collect::<Vec<_>>().join(", "))
}

fn percent(share: f64) -> String {
    match share * 100.0 {
        whole if whole >= 9.95 || whole == 0.0 => format!("{whole:.0} %"),
        small => format!("{small:.1} %"),
    }
}

#[must_use]
pub fn name(candidate: &Candidate, names: &[String]) -> String {
    let columns = candidate.key.columns.iter().filter_map(|column| names.get(*column));
    let columns = columns.cloned().collect::<Vec<_>>().join(" + ");
    if candidate.key.by_range { format!("ranges of {columns}") } else { columns }
}

/// Recommends the evenly spread key whose busiest node serves the fewest queries. Returns `None`
/// without candidates.
#[must_use]
pub fn advise(candidates: &[Candidate], names: &[String], wish: &Wish) -> Option<Advice> {
    let mut order: Vec<usize> = (0..candidates.len()).collect();
    order.sort_by(|one, other| {
        let [one, other] = [&candidates[*one], &candidates[*other]];
        let grade = |it: &Candidate| Flaw::of(it, wish).grade();
        // Among low-cardinality keys, balance outranks query locality.
        let unequal = if grade(one) == 2 { (one.balance, other.balance) } else { (0.0, 0.0) };
        let busiest = |it: &Candidate| (it.busiest / CLOSE + 0.5) as u32;
        let is_out = |it: &Candidate| !is_eligible(&it.key, &wish.queries);
        (is_out(one), grade(one))
            .cmp(&(is_out(other), grade(other)))
            .then(unequal.0.total_cmp(&unequal.1))
            .then(busiest(one).cmp(&busiest(other)))
            .then(one.asked.total_cmp(&other.asked))
            .then(one.key.columns.len().cmp(&other.key.columns.len()))
            // Higher cardinality leaves more room to grow.
            .then(other.distinct.cmp(&one.distinct))
            .then(one.balance.total_cmp(&other.balance))
    });
    let best = &candidates[*order.first()?];
    Some(Advice {
        head: head(best, names, wish),
        is_sound: is_sound(best, wish),
        reasons: reasons(candidates, &order, names, wish),
        steps: steps(candidates, best, names),
        overturns: overturns(candidates, &order, names, wish),
        order,
    })
}

fn head(best: &Candidate, names: &[String], wish: &Wish) -> String {
    let key = name(best, names);
    let own = match &best.apart {
        Some(apart) if apart.large.iter().map(|it| it.nodes).sum::<u32>() == 1 => {
            "a node of its own"
        }
        _ if one(best) => "nodes of its own",
        _ => "nodes of their own",
    };
    let head = match large(best) {
        _ if !is_sound(best, wish) => {
            format!("No column is a good key. The least bad is {key}.")
        }
        Some(large) => format!("Shard by {key}, and give {large} {own}."),
        None => format!("Shard by {key}."),
    };
    // Lead with the warning that the workload is a guess.
    match head.split_at_checked(1) {
        Some((first, rest)) if wish.guessed => {
            format!("If the queries are as guessed: {}{rest}", first.to_lowercase())
        }
        _ => head,
    }
}

fn reasons(
    candidates: &[Candidate],
    order: &[usize],
    names: &[String],
    wish: &Wish,
) -> Vec<String> {
    let best = &candidates[order[0]];
    let mut reasons = Vec::new();
    if let Some(fault) = fault(best, wish).filter(|_| !is_sound(best, wish)) {
        reasons.push(format!("Every column has a flaw. Of this one: {fault}."));
    }
    reasons.push(match best.alone {
        _ if wish.queries.is_empty() => String::from("Nobody has said how the table is asked."),
        // Already reported as the flaw.
        0.0 if Flaw::of(best, wish) == Flaw::Unasked => String::new(),
        0.0 => format!("No query gives it, so each asks all {} nodes.", wish.nodes),
        alone if alone > 0.999 => String::from("Every query is answered by one node."),
        alone => format!(
            "{} of the queries are answered by one node; the others ask all {}.",
            percent(alone),
            wish.nodes
        ),
    });
    reasons.retain(|reason| !reason.is_empty());
    // Compare the deciding metric with the runner-up's.
    let next = order.iter().skip(1).map(|at| &candidates[*at]).find(|it| is_sound(it, wish));
    if let Some(next) = next.filter(|_| is_sound(best, wish) && !wish.queries.is_empty()) {
        reasons.push(format!(
            "The busiest node answers {} of the queries; by {} it would be {}.",
            percent(best.busiest),
            name(next, names),
            percent(next.busiest)
        ));
    }
    let values = match best.is_unique {
        true => String::from("Each value is there once."),
        false => {
            let (value, share) = (&best.top.0, percent(best.top.1));
            format!("The most frequent value, “{value}”, has {share} of the rows.")
        }
    };
    reasons
        .push(format!("On {} nodes, max/mean load is {:.2}. {values}", wish.nodes, best.balance,));
    if wish.then != wish.nodes {
        let (from, to, moved) = (wish.nodes, wish.then, percent(best.moved));
        // A hot value moves as a whole and can dominate the moved share.
        let among = match best.top_moves && best.top.1 > best.moved / 2.0 {
            true => format!(", those of “{}” among them", best.top.0),
            false => String::new(),
        };
        reasons.push(format!("From {from} to {to} nodes, {moved} of the rows move{among}."));
    }
    reasons
}

fn steps(candidates: &[Candidate], best: &Candidate, names: &[String]) -> Vec<String> {
    let mut steps = Vec::new();
    if let Some(apart) = &best.apart {
        // A secondary column needs high cardinality to split a hot value.
        let second = candidates
            .iter()
            .filter(|it| {
                it.key.columns.len() == 1
                    && !it.key.by_range
                    && !best.key.columns.contains(&it.key.columns[0])
            })
            .max_by(|one, two| {
                one.alone.total_cmp(&two.alone).then(one.distinct.cmp(&two.distinct))
            });
        for it in &apart.large {
            let (value, share, nodes) = (&it.value, percent(it.share), it.nodes);
            steps.push(match second {
                _ if nodes == 1 => {
                    format!("“{value}” has {share} of the rows: give it a node of its own.")
                }
                Some(second) => format!(
                    "“{value}” has {share} of the rows, more than one node should hold: split it by {} over {nodes} nodes of its own.",
                    name(second, names)
                ),
                None => format!(
                    "“{value}” has {share} of the rows, more than one node should hold: split it over {nodes} nodes of its own."
                ),
            });
        }
        steps.push(format!(
            "Max/mean load is then {:.2} instead of {:.2}.",
            apart.balance, best.balance
        ));
    }
    if best.key.by_range {
        steps.push(String::from("A query for a range counts as asking one node: keep them shorter than what a node holds."));
    }
    if best.rises && !best.key.by_range {
        steps.push(format!(
            "Hash {}. It grows from row to row: by range, every new row would go to the last node.",
            name(best, names)
        ));
    }
    steps
}

fn overturns(
    candidates: &[Candidate],
    order: &[usize],
    names: &[String],
    wish: &Wish,
) -> Vec<String> {
    let mut all = Vec::new();
    let best = &candidates[order[0]];
    if best.key.by_range {
        // The sample may not be in insertion order.
        let why = if best.rises {
            "as the column grows from row to row"
        } else {
            "if the column grows as times do"
        };
        all.push(format!(
            "Every new row goes to the last node, {why}. If one node cannot take all writes, hash a column instead."
        ));
    }
    // Only queries routable by exactly one of two keys distinguish them.
    let only = |one: &Candidate, other: &Candidate| -> f64 {
        let speaks = |query: &&super::Query| query.finds(&one.key) && !query.finds(&other.key);
        wish.queries.iter().filter(speaks).map(|query| query.share).sum()
    };
    let others = order[1..].iter().map(|at| &candidates[*at]);
    let rival = others.filter(|it| is_sound(it, wish)).find(|other| only(other, best) > 0.0);
    if let Some(rival) = rival {
        let (for_rival, for_best) = (only(rival, best), only(best, rival));
        // Fraction of routed queries that bypass the fullest node.
        let spared = |it: &Candidate| 1.0 - it.balance / f64::from(wish.nodes.max(1));
        let then = (for_rival + for_best) * spared(best) / (spared(best) + spared(rival));
        let (rival, best) = (name(rival, names), name(best, names));
        all.push(if for_rival + CLOSE > then {
            format!("{rival} is as good: as many queries give it. Say how the table is asked.")
        } else {
            format!(
                "{rival} would be better if queries that give it and not {best} were more than {} of all; now they are {}.",
                percent(then),
                percent(for_rival)
            )
        });
    }
    if let Some(room) = best.room.filter(|room| *room > 1.0 && *room < MUCH) {
        all.push(format!(
            "If “{}” had {room:.1} times its rows, its node would hold {BALANCED} times the mean: then give it one of its own.",
            best.top.0,
        ));
    }
    all
}
