//! The size of a design's cluster, and the machines that it costs.

use std::collections::BTreeMap;

use serde::Deserialize;
use shardlab_base::text::token::Token;

use super::join;

/// Something of which a design chooses a number. The speed of the hardware is deliberately absent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Resource {
    Shards,
    Groups,
    Replicas,
    /// Storage nodes, if the replicas of several groups share them.
    Machines,
    /// The regions over which the storage nodes are spread.
    Regions,
    /// Storage nodes that join during the run.
    Joins,
    Gateways,
    Caches,
    Workers,
}

impl Resource {
    /// The singular noun in a design's text.
    #[must_use]
    pub fn noun(self) -> &'static str {
        match self {
            Self::Shards => "shard",
            Self::Groups => "group",
            Self::Replicas => "replica",
            Self::Machines => "machine",
            Self::Regions => "region",
            Self::Joins => "join",
            Self::Gateways => "gateway",
            Self::Caches => "cache",
            Self::Workers => "worker",
        }
    }
}

/// The number that a design has of each resource of its challenge.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClusterSize(BTreeMap<Resource, u32>);

impl ClusterSize {
    pub(super) fn smallest(bounds: &BTreeMap<Resource, [u16; 2]>) -> Self {
        Self(bounds.iter().map(|(resource, [least, _])| (*resource, u32::from(*least))).collect())
    }

    /// Applies an option such as `4 shards`.
    pub(super) fn read(
        &mut self,
        option: &[Token<'_>],
        bounds: &BTreeMap<Resource, [u16; 2]>,
    ) -> Result<(), String> {
        let not_offered = || format!("this challenge does not offer `{}`", join(option));
        let [number, noun] = option else { return Err(not_offered()) };
        let noun = noun.raw.trim_suffix('s');
        let (&resource, &[least, most]) =
            bounds.iter().find(|(resource, _)| resource.noun() == noun).ok_or_else(not_offered)?;
        let count = number.raw.parse::<u16>().ok().filter(|count| (least..=most).contains(count));
        let count = count.ok_or_else(|| format!("choose from {least} to {most} {noun}s"))?;
        self.set(resource, count.into());
        Ok(())
    }

    /// Returns `None` if the challenge does not mention the resource.
    #[must_use]
    pub fn get(&self, resource: Resource) -> Option<u32> {
        self.0.get(&resource).copied()
    }

    pub fn set(&mut self, resource: Resource, count: u32) {
        self.0.insert(resource, count);
    }

    /// The storage nodes at the start of the run; by default one for each replica.
    pub(super) fn storage_nodes(&self) -> u32 {
        let groups = self.get(Resource::Groups).or(self.get(Resource::Shards)).unwrap_or(1);
        let replicas = self.get(Resource::Replicas).unwrap_or(1);
        self.get(Resource::Machines).unwrap_or(groups.saturating_mul(replicas))
    }

    /// The machines that the design pays for, by their role.
    fn billed(&self) -> Self {
        let count = |resource| self.get(resource).unwrap_or(0);
        Self(BTreeMap::from([
            (Resource::Machines, self.storage_nodes().saturating_add(count(Resource::Joins))),
            (Resource::Gateways, count(Resource::Gateways).max(1)),
            (Resource::Caches, count(Resource::Caches)),
            (Resource::Workers, count(Resource::Workers)),
        ]))
    }

    /// The cost of the design. Controllers are free, since the learner does not choose them.
    #[must_use]
    pub fn machines(&self) -> u32 {
        self.billed().0.into_values().fold(0, u32::saturating_add)
    }

    /// Itemizes the cost, as in "4 storage nodes, 1 gateway".
    #[must_use]
    pub fn bill(&self) -> String {
        self.billed().text().replace(Resource::Machines.noun(), "storage node")
    }

    /// The options of the scenario's `sql` statement. They always state the number of storage
    /// nodes, so the run has exactly those that were paid for.
    pub(super) fn cluster_options(&self) -> String {
        let mut cluster = self.clone();
        cluster.0.retain(|resource, _| !matches!(resource, Resource::Regions | Resource::Joins));
        cluster.set(Resource::Machines, self.storage_nodes());
        cluster.text()
    }

    /// The counts other than zero, as in `4 shards, 1 cache`.
    pub(super) fn text(&self) -> String {
        let phrases = self.0.iter().filter_map(|(resource, count)| match count {
            0 => None,
            1 => Some(format!("1 {}", resource.noun())),
            _ => Some(format!("{count} {}s", resource.noun())),
        });
        Vec::from_iter(phrases).join(", ")
    }
}
