//! Scenario commands: `pause-move`, `resume-move`, `cancel-move`, `throttle-moves`, `drain` and
//! `undrain`.

use super::configuration::{Configuration, ShardId};
use super::controller::Order;
use alloc::rc::Rc;
use shardlab_base::NodeId;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_storage::Key;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Deed {
    Pause(Rc<str>),
    Resume(Rc<str>),
    Cancel(Rc<str>),
    /// Bytes per second; `None` removes the limit.
    Throttle(Option<u64>),
    /// `false` undrains the node.
    Drain(Rc<str>, bool),
}

pub fn shard_named(what: &str) -> Option<ShardId> {
    what.strip_prefix('s')?.parse().ok().map(ShardId)
}

/// Resolves a shard name, index or key. Nonexistent shards are left for the controller to reject.
pub fn shard_meant(what: &str, first: &Configuration) -> ShardId {
    let counted =
        || what.parse().ok().map(ShardId).filter(|shard| shard.index() < first.owners.len());
    shard_named(what).or_else(counted).unwrap_or_else(|| first.shard(&Key::new(what)))
}

pub fn read(word: &str, reader: &mut Reader<'_, '_>) -> Read<Deed> {
    if word == "throttle-moves" {
        if reader.accept("off") {
            return Ok(Deed::Throttle(None));
        }
        let rate = reader.byte_rate("how many bytes a second copies may take, or off")?;
        return Ok(Deed::Throttle(Some(rate)));
    }
    if let "drain" | "undrain" = word {
        return Ok(Deed::Drain(reader.word("a machine, such as n2")?.into(), word == "drain"));
    }
    let shard = reader.word("the shard that moves, such as s3")?.into();
    Ok(match word {
        "pause-move" => Deed::Pause(shard),
        "resume-move" => Deed::Resume(shard),
        "cancel-move" => Deed::Cancel(shard),
        other => return reader.refuse(alloc::format!("\"{other}\" is no order.")),
    })
}

impl Deed {
    /// Returns `None` if the named node is not in this cluster.
    #[must_use]
    pub fn order(
        &self,
        first: &Configuration,
        machine: &dyn Fn(&str) -> Option<NodeId>,
    ) -> Option<Order> {
        let (what, order): (_, fn(ShardId) -> Order) = match self {
            Self::Pause(what) => (what, Order::Pause),
            Self::Resume(what) => (what, Order::Resume),
            Self::Cancel(what) => (what, Order::Cancel),
            Self::Throttle(rate) => return Some(Order::Throttle(*rate)),
            Self::Drain(name, drains) => return Some(Order::Drain(machine(name)?, *drains)),
        };
        Some(match first.regions.is_some() && shard_named(what).is_none() {
            true => Order::Of(what.clone(), Rc::new(order(ShardId(0)))),
            false => order(shard_meant(what, first)),
        })
    }

    /// Whether the command restores the initial setting.
    #[must_use]
    pub fn restores(&self) -> Option<bool> {
        match self {
            Self::Pause(_) => Some(false),
            Self::Resume(_) => Some(true),
            Self::Throttle(rate) => Some(rate.is_none()),
            Self::Drain(_, drains) => Some(!drains),
            Self::Cancel(_) => None,
        }
    }
}
