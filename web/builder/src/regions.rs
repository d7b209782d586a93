//! Implements the "Regions" control, which spreads the nodes over up to three regions.
//!
//! Nodes are assigned round-robin. For example, five nodes in two regions give
//! `region east: n1 n3 n5` and `region west: n2 n4`, and a `link` statement sets the latency
//! between the two.
//!
//! These statements list nodes by name, so they must be regenerated when a cluster is resized. That
//! happens only if they still match the generated text exactly. Regions that were written by hand
//! keep their members: a new node joins the smallest, and a removed node is struck from its list.

use std::collections::BTreeSet;

use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::{Scenario, parse};

use crate::controls::Values;
use crate::edit::add_lines;
use crate::form::ControlView;
use crate::statement::{Statement, splice, statements};
use crate::timing;

const NAMES: [&str; 3] = ["east", "west", "north"];
/// The one-way latency between regions. A round trip must fit within every lab's default timeouts.
const LATENCY: &str = "15ms";

/// The distinct region names, in order of first appearance. A region may be declared over several
/// lines.
pub(crate) fn names<'t>(statements: &[Statement<'t>]) -> Vec<&'t str> {
    let regions = statements.iter().filter(|statement| statement.starts_with("region"));
    let mut seen = BTreeSet::new();
    regions
        .filter_map(|region| Some(region.name()?.raw))
        .filter(|name| seen.insert(*name))
        .collect()
}

pub(crate) fn control(statements: &[Statement<'_>]) -> ControlView {
    let count = names(statements).len().max(1);
    ControlView::new("Regions", Values::Amounts("1 2 3"), None, count.to_string())
}

/// Replaces all regions with `count` generated ones. Regions that remain keep the latencies and
/// prices between them.
pub(crate) fn set(labs: Registry, text: &str, count: usize) -> Result<String, String> {
    let new_names = &NAMES[..if count < 2 { 0 } else { count.min(NAMES.len()) }];
    let mut dropped = names(&statements(text));
    dropped.retain(|name| !new_names.contains(name));
    let mut text = text.to_owned();
    while let Some(shorter) = without_price(&text, &dropped) {
        text = shorter;
    }
    let is_obsolete = |statement: &Statement<'_>| {
        let is_network_rule = statement.starts_with("link") || statement.starts_with("egress");
        statement.starts_with("region") || (is_network_rule && statement.has_any(&dropped))
    };
    let text = splice(&text, timing::delete(labs, &text, is_obsolete)?);
    if new_names.is_empty() {
        return Ok(text);
    }
    let mut lines = region_lines(labs, &text, new_names.len())?;
    // Each pair of regions gets a link, unless it still has one.
    let remaining = statements(&text);
    for (index, &to) in new_names.iter().enumerate() {
        let is_linked = |from: &str| {
            remaining.iter().any(|rule| {
                rule.starts_with("link")
                    && [from, to, "latency"].iter().all(|&word| rule.has_any(&[word]))
            })
        };
        let unlinked = new_names[..index].iter().filter(|from| !is_linked(from));
        lines.extend(unlinked.map(|from| format!("link     {from} | {to} latency {LATENCY}\n")));
    }
    Ok(add_lines(&text, &lines))
}

/// Removes one price of sending to a `dropped` region from an `egress` that has other prices too.
fn without_price(text: &str, dropped: &[&str]) -> Option<String> {
    let all = statements(text);
    // The first option is the source region.
    let mut lists =
        all.iter().filter(|list| list.starts_with("egress") && list.options().count() > 2);
    lists.find_map(|list| {
        let price = list
            .options()
            .find(|option| option.get(1).is_some_and(|to| dropped.contains(&to.raw)))?;
        Some(splice(text, list.remove(text, price)))
    })
}

/// Updates the regions after an edit that may have changed the number of nodes.
pub(crate) fn follow_resize(labs: Registry, before: &str, after: String) -> Result<String, String> {
    let count = names(&statements(before)).len();
    if count == 0 {
        return Ok(after);
    }
    if (2..=NAMES.len()).contains(&count)
        && let Ok(generated) = region_lines(labs, before, count)
        && after.contains(&generated)
    {
        return Ok(after.replacen(&generated, &region_lines(labs, &after, count)?, 1));
    }
    let size = |text: &str| node_count(&parse(labs, text).scenario);
    let (Some(old_size), Some(new_size)) = (size(before), size(&after)) else { return Ok(after) };
    let mut text = after;
    for added in old_size + 1..=new_size {
        text = adopt(&text, &format!("n{added}"));
    }
    for removed in new_size + 1..=old_size {
        text = without_node(&text, &format!("n{removed}"))?;
    }
    Ok(text)
}

/// The size of the largest cluster.
fn node_count(scenario: &Scenario) -> Option<usize> {
    scenario.clusters.iter().map(|cluster| cluster.common.nodes as usize).max()
}

/// Takes a node out of the region that lists it.
///
/// # Errors
/// Refuses to empty a region, because links and faults may name it.
fn without_node(text: &str, node: &str) -> Result<String, String> {
    let all = statements(text);
    for line in all.iter().filter(|statement| statement.starts_with("region")) {
        let Some(member) = line.body().iter().find(|member| member.raw == node) else { continue };
        if line.body().len() > 1 {
            return Ok(splice(text, line.remove(text, &[*member])));
        }
        let shorter = splice(text, [line.delete()]);
        let region = line.name().map_or("", |name| name.raw);
        if !names(&statements(&shorter)).contains(&region) {
            return Err(format!("region {region} needs at least one node, and {node} is its last"));
        }
        return Ok(shorter);
    }
    Ok(text.to_owned())
}

/// Puts a node that no region lists into the region with the fewest machines. Outside all regions,
/// it would reach every other node without the latency between them.
fn adopt(text: &str, node: &str) -> String {
    let all = statements(text);
    let regions = Vec::from_iter(all.iter().filter(|statement| statement.starts_with("region")));
    let is_listed = regions.iter().any(|region| region.has_any(&[node]));
    let machine_count = |name: &&str| {
        let lines = regions.iter().filter(|line| line.name().is_some_and(|own| own.raw == *name));
        lines.flat_map(|line| line.body()).filter(|member| is_machine(member.raw)).count()
    };
    let inhabited = names(&all).into_iter().filter(|name| machine_count(name) > 0);
    match inhabited.min_by_key(machine_count) {
        Some(name) if !is_listed => format!("{}\nregion   {name}: {node}\n", text.trim_end()),
        _ => text.to_owned(),
    }
}

/// Whether the name has the form `n2` or `a.n2`.
fn is_machine(name: &str) -> bool {
    let number = name.rsplit('.').next().and_then(|short| short.strip_prefix('n'));
    number.is_some_and(|number| number.parse::<u32>().is_ok())
}

/// Generates the `region` statements for `count` regions, covering the nodes of the largest
/// cluster.
fn region_lines(labs: Registry, text: &str, count: usize) -> Result<String, String> {
    let scenario = parse(labs, text).scenario;
    // If no cluster parses, the caller reports the parser's error instead.
    let nodes = node_count(&scenario).unwrap_or(count);
    if nodes < count {
        return Err(format!("{count} regions need at least {count} nodes"));
    }
    // The k-th region starts with node k, and takes every `count`-th node from there.
    let line = |(first, name): (usize, &str)| {
        let members =
            Vec::from_iter((first..=nodes).step_by(count).map(|number| format!("n{number}")));
        format!("region   {name}: {}\n", members.join(" "))
    };
    Ok((1..=count).zip(NAMES).map(line).chain(service_lines(&scenario, count)).collect())
}

/// Generates the `region` statements for the gateways, controllers, caches and workers of SQL
/// clusters. Each kind is assigned round-robin by the number in its name.
fn service_lines(scenario: &Scenario, count: usize) -> impl Iterator<Item = String> {
    let mut members = vec![BTreeSet::new(); count];
    for cluster in &scenario.clusters {
        if cluster.keyword() == "sql" {
            for name in cluster.lab_spec.names().servers {
                let number: usize =
                    name.trim_start_matches(char::is_alphabetic).parse().unwrap_or(1);
                members[(number - 1) % count].insert(name);
            }
        }
    }
    let used = members.into_iter().zip(NAMES).filter(|(nodes, _)| !nodes.is_empty());
    used.map(|(nodes, name)| format!("region   {name}: {}\n", Vec::from_iter(nodes).join(" ")))
}
