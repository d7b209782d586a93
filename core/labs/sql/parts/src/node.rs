//! The effects that parts ask of the node on which they run.
//!
//! The lab defines the messages, timers and trace events of its nodes, and this crate cannot name
//! those types. Parts therefore emit a `PartEffect`, which the lab's machine translates in
//! `RunsParts::perform`. `Node` hides the machine's type, so that parts can be trait objects.
//!
//! The crate root defines *part*, *host*, *token* and *observer*.

use crate::{Deployment, PartId, Payload};
use alloc::rc::Rc;
use shardlab_base::machine::Admission;
use shardlab_base::machine::{Context, Machine};
use shardlab_base::{Duration, NodeId, Rng, Time};

/// A message, timer or trace event of a part or of its host.
#[derive(Debug)]
pub enum PartEffect {
    /// Sends a message to the same part on another node.
    Send {
        to: NodeId,
        part: PartId,
        message: Rc<dyn Payload>,
        admission: Admission,
    },
    /// Sends all deployments, in their order, to the host on another node.
    Announce {
        to: NodeId,
        deployments: Rc<[Rc<Deployment>]>,
    },
    /// Schedules `Part::on_timer`, and replaces any timer of the part with the same token.
    SetTimer {
        part: PartId,
        token: u64,
        after: Duration,
    },
    CancelTimer {
        part: PartId,
        token: u64,
    },
    /// Records an event for the part's observer.
    Trace {
        part: PartId,
        event: Rc<dyn Payload>,
    },
    /// Records that a part has been deployed, which creates its observer.
    Deployed(Rc<Deployment>),
    /// Records a problem that the user must fix.
    Alert(Rc<str>),
}

/// A machine on which parts can run.
pub trait RunsParts: Machine {
    /// Emits the machine's own equivalent of `effect`.
    fn perform(effect: PartEffect, ctx: &mut Context<'_, Self>);
}

/// The `Context` of any machine that runs parts.
pub trait Node {
    fn id(&self) -> NodeId;
    fn now(&self) -> Time;
    fn rng(&mut self) -> &mut Rng;
    fn perform(&mut self, effect: PartEffect);
}

impl<M: RunsParts> Node for Context<'_, M> {
    fn id(&self) -> NodeId {
        self.id
    }

    fn now(&self) -> Time {
        self.now
    }

    fn rng(&mut self) -> &mut Rng {
        self.rng
    }

    fn perform(&mut self, effect: PartEffect) {
        M::perform(effect, self);
    }
}
