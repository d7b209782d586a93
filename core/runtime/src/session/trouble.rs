//! Tracks the intervals with an active fault, which charts shade.

use super::fact::TroubleFact;
use crate::lab::Process;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_sim::{Fault, LinkProfile, World};

/// The currently active faults. Settings at time zero form the baseline.
#[derive(Clone, Debug, Default)]
pub(super) struct Trouble {
    /// Crashed, halted or paused nodes.
    away: Vec<NodeId>,
    cut: bool,
    /// Maps `(node, is_disk)` to the baseline and current cost of its CPU or disk.
    burdens: BTreeMap<(NodeId, bool), (u32, u32)>,
    /// Number of link rules at time zero.
    rules: u32,
    /// One representative link per later rule, with its baseline cost and current profile.
    links: BTreeMap<(NodeId, NodeId), (u32, LinkProfile)>,
    pub(super) spans: Vec<TroubleFact>,
}

impl Trouble {
    pub(super) fn take(&mut self, world: &World<Process>, node: NodeId, now: Time, fault: &Fault) {
        match fault {
            Fault::Crashed | Fault::Halted | Fault::Paused if !self.away.contains(&node) => {
                self.away.push(node);
            }
            Fault::Started | Fault::Resumed => self.away.retain(|away| *away != node),
            Fault::Cut { .. } => self.cut = true,
            Fault::Healed => self.cut = false,
            Fault::Network { rule } if now == Time::ZERO => self.rules = rule.0 + 1,
            Fault::Network { rule } => self.follow(world, rule.0),
            Fault::Work { was, is } | Fault::Disk { was, is } if now > Time::ZERO => {
                let of = (node, matches!(fault, Fault::Disk { .. }));
                let usual = self.burdens.get(&of).map_or(was.0, |known| known.0);
                self.burdens.insert(of, (usual, is.0));
            }
            _ => {}
        }
        let wrong = self.cut
            || !self.away.is_empty()
            || self.burdens.values().any(|(usual, is)| is > usual)
            || self.links.values().any(|(usual, is)| is.burden() > *usual);
        match self.spans.last_mut().filter(|span| span.until.is_none()) {
            Some(open) if !wrong => open.until = Some(now),
            None if wrong => self.spans.push(TroubleFact { from: now, until: None }),
            _ => {}
        }
    }

    /// Starts tracking a link that the rule matches, and applies the rule to all tracked links.
    fn follow(&mut self, world: &World<Process>, number: u32) {
        let network = world.network();
        let Some((rule, _)) = network.rule(number) else { return };
        let nodes = || (0..world.len() as u32).map(NodeId);
        let own = nodes()
            .filter(|from| rule.from.holds(*from))
            .find_map(|from| Some((from, nodes().find(|to| *to != from && rule.to.holds(*to))?)));
        if let Some((from, to)) = own.filter(|own| !self.links.contains_key(own)) {
            let [usual, is] = [self.rules, number].map(|by| network.profile_by(by, from, to));
            self.links.insert((from, to), (usual.burden(), is));
        }
        for ((from, to), (_, is)) in self.links.iter_mut() {
            if rule.from.holds(*from) && rule.to.holds(*to) {
                rule.change.apply(is);
            }
        }
    }
}
