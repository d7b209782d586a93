//! The open control of a design challenge, in which the learner sizes a cluster and adds parts.
//!
//! A *design* is a few lines of scenario text:
//!
//! ```text
//! sql 4 shards, 1 cache
//! cache posts, ttl 500ms, coalesce
//! ```
//!
//! Pasting such text into the challenge would let it stop the traffic or answer the audit. The
//! design is therefore read into counts and parts, and the scenario is written from those.
//!
//! Invariant: a design contributes only counts within the author's bounds, and one single-line
//! statement for each of its parts, whose kinds the author has offered.

mod indirect;
mod part;
mod size;
mod staleness;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde::Deserialize;
use shardlab_base::text::token::{Token, tokenize};

use super::substitute;
use part::Part;
pub use part::PartOffer;
pub use size::{ClusterSize, Resource};

// Designs also arrive in imported progress, so their size is bounded.
const MAX_PARTS: usize = 8;
const MAX_BYTES: usize = 8_000;

/// The freedom that the author of a challenge gives to a design.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DesignControl {
    /// The design from which the learner starts.
    pub start: String,
    /// The least and the most of each resource. A design that omits one gets the least.
    pub counts: BTreeMap<Resource, [u16; 2]>,
    #[serde(default)]
    pub parts: Vec<PartOffer>,
    /// The time at which the parts are deployed; by default the start of the run.
    parts_at: Option<String>,
    /// The tables that the audit trusts, which a part's SQL may read but not change.
    #[serde(default)]
    read_only: Vec<String>,
    /// The regions over which storage nodes can be spread, in the order in which they are used.
    #[serde(default)]
    regions: Vec<String>,
    /// The time at which each further machine joins.
    #[serde(default)]
    joins_at: Vec<String>,
}

/// A design that keeps to the limits of its control.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Design {
    pub size: ClusterSize,
    parts: Vec<Part>,
}

impl Design {
    /// The design as the value of its control.
    #[must_use]
    pub fn text(&self) -> String {
        format!("sql {}\n{}", self.size.text(), self.deployments(""))
    }

    /// The cluster and its parts without the challenge, for checking the parts' options.
    #[must_use]
    pub fn standalone_scenario(&self) -> String {
        format!("sql {}\n{}", self.size.cluster_options(), self.deployments(""))
    }

    /// One line for each part, which begins with `timing`, such as `at 1s `.
    fn deployments(&self, timing: &str) -> String {
        self.parts.iter().flat_map(|part| [timing, &part.statement, "\n"]).collect()
    }
}

impl DesignControl {
    /// Reads a design, or explains which limit it breaks.
    pub fn read(&self, value: &str) -> Result<Design, String> {
        self.read_beside_schema(value, "")
    }

    /// Reads a design whose parts must not write to a read-only table, neither directly nor through
    /// the schema that `scenario` creates.
    fn read_beside_schema(&self, value: &str, scenario: &str) -> Result<Design, String> {
        self.check_bounds()?;
        if value.len() > MAX_BYTES {
            return Err(format!("a design has at most {MAX_BYTES} characters"));
        }
        if value.contains("${") {
            return Err("a design cannot contain `${`".into());
        }
        let mut design = Design { size: ClusterSize::smallest(&self.counts), parts: Vec::new() };
        for line in tokenize(value) {
            let Some((keyword, body)) = line.tokens.split_first() else { continue };
            if keyword.raw == "sql" {
                options(body).try_for_each(|option| design.size.read(option, &self.counts))?;
                continue;
            }
            let offer = self.parts.iter().find(|offer| offer.keyword() == keyword.raw);
            let offer =
                offer.ok_or_else(|| format!("this challenge offers no `{}`", keyword.raw))?;
            let read_only = [self.read_only.as_slice(), &offer.read_only].concat();
            let part = offer.read(body, &indirect::protected_tables(scenario, &read_only))?;
            part.check_is_new_in(&design.deployments(""))?;
            design.parts.push(part);
        }
        if design.parts.len() > MAX_PARTS {
            return Err(format!("a design has at most {MAX_PARTS} parts"));
        }
        Ok(design)
    }

    /// Reports the author's mistakes in `counts`.
    fn check_bounds(&self) -> Result<(), String> {
        let most = |resource| self.counts.get(&resource).map_or(0, |[_, most]| usize::from(*most));
        if most(Resource::Shards) == 0 || self.counts.values().any(|[least, most]| least > most) {
            return Err("`counts` needs `shards`, and each entry is `[least, most]`".into());
        }
        if most(Resource::Regions) > self.regions.len() {
            return Err("`regions` must name every region that `counts` allows".into());
        }
        if most(Resource::Joins) > self.joins_at.len() {
            return Err("`joins_at` needs a time for every join that `counts` allows".into());
        }
        Ok(())
    }

    /// Validates the design in `value`, and replaces placeholders such as `${name.parts}` with it.
    ///
    /// A design is filled in last, so `template` already contains the learner's schema.
    pub fn fill(&self, name: &str, template: &str, value: &str) -> Result<String, String> {
        let design = self.read_beside_schema(value, template)?;
        design.parts.iter().try_for_each(|part| part.check_is_new_in(template))?;
        let mut text = template.to_owned();
        for (key, replacement) in self.placeholders(&design) {
            // A line that begins with `${name.if-workers}` becomes a comment without workers.
            let guard = if replacement.is_empty() { "# " } else { "" };
            text = substitute(&text, &format!("{name}.if-{key}"), guard);
            text = substitute(&text, &format!("{name}.{key}"), replacement.trim_end());
        }
        Ok(text)
    }

    /// The number of machines. An invalid design cannot run, and so has none.
    #[must_use]
    pub fn cost(&self, value: &str) -> u32 {
        self.read(value).map_or(0, |design| design.size.machines())
    }

    /// The regions in which a cluster of this size stores data.
    #[must_use]
    pub fn regions_of(&self, size: &ClusterSize) -> &[String] {
        let chosen = size.get(Resource::Regions).map_or(usize::MAX, |count| count as usize);
        &self.regions[..chosen.min(self.regions.len())]
    }

    /// The replacement for each `${name.KEY}`, by its key.
    fn placeholders(&self, design: &Design) -> BTreeMap<&str, String> {
        let size = &design.size;
        let count = |resource| size.get(resource).unwrap_or(0);
        let timing = self.parts_at.as_ref().map_or_default(|time| format!("at {time} "));
        let further_gateways = names("gateway", 2..=count(Resource::Gateways));
        let join_times = self.joins_at.iter().take(count(Resource::Joins) as usize);
        let joins = join_times
            .zip(size.storage_nodes() + 1..)
            .map(|(time, number)| format!("at {time} join n{number}"));
        let mut placeholders = BTreeMap::from([
            ("cluster", size.cluster_options()),
            ("parts", design.deployments(&timing)),
            ("staleness", staleness::worst_case(&design.parts).0.div_ceil(1_000).to_string()),
            ("joins", Vec::from_iter(joins).join("\n")),
            ("nodes", names("n", 1..=size.storage_nodes())),
            ("gateways", format!("gateway {further_gateways}")),
            ("caches", names("cache", 1..=count(Resource::Caches))),
            ("workers", names("worker", 1..=count(Resource::Workers))),
        ]);
        for region in &self.regions {
            // The storage nodes are assigned to the regions in turn.
            let homes = (1..=size.storage_nodes()).zip(self.regions_of(size).iter().cycle());
            let residents = homes.filter(|(_, home)| *home == region).map(|(number, _)| number);
            placeholders.insert(region, names("n", residents));
        }
        placeholders
    }
}

/// A list of nodes, such as `n1 n2 n3`.
fn names(prefix: &str, numbers: impl Iterator<Item = u32>) -> String {
    Vec::from_iter(numbers.map(|number| format!("{prefix}{number}"))).join(" ")
}

/// The comma-separated options of a statement, none of which is empty.
fn options<'a, 't>(body: &'a [Token<'t>]) -> impl Iterator<Item = &'a [Token<'t>]> {
    body.split(|token| token.raw == ",").filter(|option| !option.is_empty())
}

fn join(tokens: &[Token<'_>]) -> String {
    Vec::from_iter(tokens.iter().map(|token| token.raw)).join(" ")
}
