//! What a text can have done with shards that move: `pause-move s3`, `resume-move s3`, `cancel-move s3`, and
//! `throttle-moves 200kB/s`; and with machines: `drain n2`, `undrain n2`.

use super::configuration::{Configuration, ShardId};
use super::controller::Order;
use alloc::rc::Rc;
use shardlab_base::NodeId;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_storage::Key;

/// An order about moves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Deed {
    /// The copy of a shard stands still.
    Pause(Rc<str>),
    /// It goes on.
    Resume(Rc<str>),
    /// The shard stays with the group that it is to leave.
    Cancel(Rc<str>),
    /// Copies take at most so many bytes a second; nothing if they take what they get.
    Throttle(Option<u64>),
    /// A machine is to have no replicas, or may have some again.
    Drain(Rc<str>, bool),
}

/// The shard of that name: `s3`.
pub fn shard_named(what: &str) -> Option<ShardId> {
    what.strip_prefix('s')?.parse().ok().map(ShardId)
}

/// The shard that is meant: by its name, its number, or a key that lies in it. One that is not there has a
/// name, too: the controller refuses it.
pub fn shard_meant(what: &str, first: &Configuration) -> ShardId {
    let counted =
        || what.parse().ok().map(ShardId).filter(|shard| shard.index() < first.owners.len());
    shard_named(what).or_else(counted).unwrap_or_else(|| first.shard(&Key::new(what)))
}

/// Reads what stands behind the word of an order.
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
    /// What the controller is told; nothing if it is about a machine that this store does not have.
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

    /// Whether it brings back what was there at the start.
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
