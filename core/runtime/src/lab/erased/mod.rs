//! Type erasure, which lets one simulation run the state machines of several labs.
//!
//! The simulator is generic over one type of node, but each lab has its own types of node, message
//! and timer. An enum of them all would make the runtime depend on every lab. Instead, each value
//! is wrapped in a *handle* that points to an object-safe trait, and the simulator runs the
//! handles.
//!
//! Every erased type follows one pattern, which the `handle!` macro declares. For example, the
//! handle [`Message`] dereferences to the trait [`DynMessage`]. That trait is implemented once, for
//! `Typed<L, L::Message>`, which tags a message with its lab `L` and holds it in field 0.
//! `Message::new::<L>` erases a message, and `get::<L>` recovers it, or returns `None` if it
//! belongs to another lab.
//!
//! **Invariant:** an erased value hashes like the value itself, so trace hashes do not depend on
//! which labs are registered.

use core::any::Any;
use core::fmt;
use core::marker::PhantomData;

/// Declares a handle with `new`, `get` and `Deref` to its trait object. The type after `for` is the
/// one that it erases.
macro_rules! handle {
    ($(#[$doc:meta])* $Handle:ident($Pointer:ident<dyn $Trait:ident>) for $Value:ty) => {
        $(#[$doc])*
        #[derive(Clone, Debug)]
        pub struct $Handle($Pointer<dyn $Trait>);

        impl $Handle {
            /// Erases a value of lab `L`.
            #[must_use]
            pub fn new<L: Lab>(value: $Value) -> Self {
                Self($Pointer::new(Typed::<L, _>::new(value)))
            }

            /// The typed value, if it belongs to lab `L`.
            #[must_use]
            pub fn get<L: Lab>(&self) -> Option<&$Value> {
                Typed::<L, _>::downcast(&*self.0)
            }
        }

        impl core::ops::Deref for $Handle {
            type Target = dyn $Trait;

            #[inline]
            fn deref(&self) -> &Self::Target {
                &*self.0
            }
        }
    };
}

mod cluster;
mod event;
mod invariant;
mod machine;
mod metrics;

pub use cluster::{
    ClusterState, DynClusterState, DynCommand, DynSpec, LabCommand, OperationMode, Spec,
};
pub use event::{
    DynEvent, DynMessage, DynRequest, DynTimer, LabEvent, Message, Request, Timer, TraceEvent,
};
pub use invariant::{ClusterMonitor, DynInvariant, DynMonitor, InvariantRef};
pub use machine::{Config, Durable, DynConfig, DynProcess, Process, Write};
pub use metrics::{DynMetrics, LabMetrics};

/// A value tagged with its lab, because two labs may use the same type.
#[derive(Clone)]
struct Typed<L, T>(T, PhantomData<L>);

impl<L: 'static, T: 'static> Typed<L, T> {
    fn new(value: T) -> Self {
        Self(value, PhantomData)
    }

    fn downcast(value: &dyn Any) -> Option<&T> {
        value.downcast_ref::<Self>().map(|typed| &typed.0)
    }

    fn downcast_mut(value: &mut dyn Any) -> Option<&mut T> {
        value.downcast_mut::<Self>().map(|typed| &mut typed.0)
    }
}

impl<L, T: fmt::Debug> fmt::Debug for Typed<L, T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// Object-safe equality. Values of different labs are never equal.
pub trait DynEq: Any + fmt::Debug {
    /// Compares with a value of any type.
    fn dyn_eq(&self, other: &dyn Any) -> bool;
}

impl<L: 'static, T: Eq + fmt::Debug + 'static> DynEq for Typed<L, T> {
    fn dyn_eq(&self, other: &dyn Any) -> bool {
        Self::downcast(other) == Some(&self.0)
    }
}
