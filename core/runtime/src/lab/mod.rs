//! The interface between the runtime and the labs.
//!
//! A lab is one kind of system that a scenario can run. Its crate implements [`Lab`] for a typed
//! state machine and exports a [`Registration`]. The runtime finds labs in a [`Registry`] and runs
//! them through type-erased handles such as [`Process`], so one scenario can mix several labs.

pub mod caused;
mod definition;
mod erased;
mod forgery;
mod laws;
mod map;
pub mod measures;
mod order;
mod registry;
pub mod setup;
mod site;
mod story;
pub mod strategy;

pub use caused::{Alarm, Errand, Reads};
pub use definition::{Field, Formatters, Invariant, Lab, LabInfo, Monitor, Observed, Trigger};
pub use erased::*;
pub use forgery::Forgery;
pub use laws::{Known, Moment, NoLaw, Party, Seen, Unwatched, Watched};
pub use map::{Found, MapFact, MemberFact, Standing, StreamFact};
pub use measures::{Alert, Lead, Measure, Tried};
pub use order::{Order, Wish};
pub use registry::{Bug, Registration, Registry};
pub use setup::{
    BuildContext, Builder, Capabilities, Change, ClusterSpec, Deeds, Head, Newcomer, Operation,
    Setup,
};
pub use site::{Site, View};
pub use story::{Past, Step};

use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::hash::tagged;
use shardlab_base::number::many;
use shardlab_base::told::{Lane, Mark, Told};
use shardlab_storage::Batch;

/// Limit on a cluster's initial size, to keep the browser responsive.
pub const NODES_MAX: u64 = 1_000;

/// A trace event emitted by the scenario instead of a machine.
#[derive(Clone, Debug)]
pub enum ScriptNote {
    /// Items preloaded onto the node.
    Loaded(Rc<Batch>),
    /// The result of `explain`: the query reads `touched` of `total` partitions.
    Explained {
        touched: u32,
        of: u32,
        /// The pruning decisions, rendered as a tree.
        tree: Rc<str>,
    },
    Said(Rc<str>),
    /// The scenario stopped the run here.
    Stopped,
}

tagged!(ScriptNote {
    4 Loaded(a),
    15 Explained { touched, of, tree },
    16 Said(a),
    17 Stopped,
});

impl ScriptNote {
    fn told(&self) -> Told {
        match self {
            Self::Loaded(batch) => {
                let is = if batch.items.len() == 1 { "is" } else { "are" };
                let text = format!("{} {is} there at the start", many(batch.items.len(), "key"));
                Told::new(Lane::Wire, "loaded", text)
            }
            Self::Explained { tree, .. } => {
                Told::new(Lane::Note, "explained", String::from(tree.trim_end()))
            }
            Self::Said(text) => Told::new(Lane::Note, "said", String::from(&**text)),
            Self::Stopped => {
                Told::new(Lane::Note, "stopped", String::from("the run was stopped here"))
            }
        }
    }

    fn mark(&self) -> Mark {
        match self {
            Self::Loaded(_) => Mark::Quiet,
            Self::Explained { .. } | Self::Said(_) | Self::Stopped => Mark::Plain,
        }
    }
}
