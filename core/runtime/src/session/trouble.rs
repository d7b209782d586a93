//! When something was wrong in a run: the stretches that charts shade.

use super::fact::TroubleFact;
use crate::lab::Process;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_sim::{Fault, LinkProfile, World};

/// What is wrong, by the faults that have been read so far. How the world is at the start is no fault of it.
#[derive(Clone, Debug, Default)]
pub(super) struct Trouble {
    /// Nodes that are down or stand still.
    away: Vec<NodeId>,
    cut: bool,
    /// The burden of a node's work, or of its disk, at the start and now.
    burdens: BTreeMap<(NodeId, bool), (u32, u32)>,
    /// How many rules the network began with.
    rules: u32,
    /// A link of each later rule, which stands for all of it, with its burden at the start and how it is now.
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

    /// Lets a rule of the network act on the links that are looked at, and looks at one of its own.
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
