//! Erased cluster specifications, built clusters and lab-specific commands.

use super::{Config, Durable, DynEq, Folds, Process, Request, Typed};
use crate::lab::{
    Bug, BuildContext, Builder, Capabilities, Change, Found, Head, Lab, LabInfo, MapFact,
    Operation, Past, Setup, Site, Step, Wish,
};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::Debug;
use core::ops::DerefMut;
use dyn_clone::DynClone;
use shardlab_base::text::{Read, Reader};
use shardlab_base::{NodeId, NodeTable};
use shardlab_placement::owners::Owners;
use shardlab_sim::World;
use shardlab_storage::{Batch, Key};

handle! {
    /// The parsed cluster statement of any lab.
    Spec(Rc<dyn DynSpec>) for L::Spec
}

impl PartialEq for Spec {
    fn eq(&self, other: &Self) -> bool {
        self.0.dyn_eq(&*other.0)
    }
}

impl Eq for Spec {}

/// Operations on a `Spec`. Undocumented methods forward to their namesakes in `Setup`.
pub trait DynSpec: DynEq {
    /// Keywords and capabilities of the cluster's lab.
    fn lab(&self) -> &'static LabInfo;
    /// Properties that depend on the cluster's options.
    fn capabilities(&self) -> &dyn Capabilities;
    /// Whether the command belongs to this lab.
    fn understands(&self, command: &Own) -> bool;
    /// Whether the planted bug belongs to this lab.
    fn can_have(&self, bug: Bug) -> bool;
    fn lacks(&self, command: &Own) -> Option<String>;
    fn lacks_way(&self, mode: &Way) -> Option<String>;
    fn restores(
        &self,
        command: &Own,
        head: &Head,
        resolve: &dyn Fn(&str) -> Vec<String>,
    ) -> Option<bool>;
    fn check(&self, reader: &mut Reader<'_, '_>, others: &[&Spec]) -> Read<()>;
    fn strained(&self, clocks: (i32, i32), modes: &[Way]) -> Option<String>;
    /// Creates the cluster's empty metrics.
    fn new_metrics(&self) -> Folds;
    fn build(&self, context: &mut dyn BuildContext) -> Built;
    fn change(&self, built: &Built, change: &Change, context: &mut dyn BuildContext);
    fn client(&self, name: &str, built: &Built, context: &mut dyn BuildContext) -> Option<Config>;
    fn operate(&self, operation: &Operation) -> Option<Request>;
    fn story_of(&self, past: Past<'_>, seq: u32) -> Vec<Step>;
    fn lay(&self, durable: &mut Durable, batch: &Rc<Batch>);
}

impl<L: Lab> DynSpec for Typed<L, L::Spec> {
    fn lab(&self) -> &'static LabInfo {
        L::INFO
    }

    fn capabilities(&self) -> &dyn Capabilities {
        &self.0
    }

    fn understands(&self, command: &Own) -> bool {
        command.get::<L>().is_some()
    }

    fn can_have(&self, bug: Bug) -> bool {
        bug.get::<L>().is_some()
    }

    fn lacks(&self, command: &Own) -> Option<String> {
        self.0.lacks(command.get::<L>()?)
    }

    fn lacks_way(&self, mode: &Way) -> Option<String> {
        self.0.lacks_way(*mode.get::<L>()?)
    }

    fn restores(
        &self,
        command: &Own,
        head: &Head,
        resolve: &dyn Fn(&str) -> Vec<String>,
    ) -> Option<bool> {
        L::Spec::restores(command.get::<L>()?, head, resolve)
    }

    fn check(&self, reader: &mut Reader<'_, '_>, others: &[&Spec]) -> Read<()> {
        self.0.check(reader, others.iter().filter_map(|other| other.get::<L>()))
    }

    fn strained(&self, clocks: (i32, i32), modes: &[Way]) -> Option<String> {
        self.0.strained(clocks, &mut modes.iter().filter_map(Way::get::<L>).copied())
    }

    fn new_metrics(&self) -> Folds {
        Folds::new::<L>(L::Counts::default())
    }

    fn build(&self, context: &mut dyn BuildContext) -> Built {
        Built::new::<L>(self.0.build(&mut Builder::new(context)))
    }

    fn change(&self, built: &Built, change: &Change, context: &mut dyn BuildContext) {
        if let Some(built) = built.get::<L>() {
            self.0.change(built, change, &mut Builder::new(context));
        }
    }

    fn client(&self, name: &str, built: &Built, context: &mut dyn BuildContext) -> Option<Config> {
        self.0.client(name, built.get::<L>()?, &Builder::new(context)).map(Config::new::<L>)
    }

    fn operate(&self, operation: &Operation) -> Option<Request> {
        L::Spec::operate(operation).map(Request::new::<L>)
    }

    fn story_of(&self, past: Past<'_>, seq: u32) -> Vec<Step> {
        L::Spec::story_of(past, seq)
    }

    fn lay(&self, durable: &mut Durable, batch: &Rc<Batch>) {
        durable.update::<L>(|disk| L::Spec::lay(disk, batch));
    }
}

handle! {
    /// A cluster's state outside its nodes, such as the initial topology.
    Built(Box<dyn DynBuilt>) for <L::Spec as Setup>::Built
}

/// Object-safe forms of the `Setup` methods that read a built cluster's state.
pub trait DynBuilt: Any + Debug + DynClone {
    fn desk(&self) -> NodeId;
    fn homes(&self, key: &Key) -> Owners;
    fn map(&self, world: &World<Process>, nodes: &NodeTable, cluster: usize) -> Option<MapFact>;
    fn find(
        &self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        key: &str,
    ) -> Option<Found>;
    fn waits(
        &self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        wish: &Wish,
    ) -> Option<String>;
}

dyn_clone::clone_trait_object!(DynBuilt);

impl<L: Lab> DynBuilt for Typed<L, <L::Spec as Setup>::Built> {
    fn desk(&self) -> NodeId {
        L::Spec::desk(&self.0)
    }

    fn homes(&self, key: &Key) -> Owners {
        L::Spec::homes(&self.0, key)
    }

    fn map(&self, world: &World<Process>, nodes: &NodeTable, cluster: usize) -> Option<MapFact> {
        L::Spec::map(Site::new(world, nodes, cluster), &self.0)
    }

    fn find(
        &self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        key: &str,
    ) -> Option<Found> {
        L::Spec::find(Site::new(world, nodes, cluster), &self.0, key)
    }

    fn waits(
        &self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        wish: &Wish,
    ) -> Option<String> {
        L::Spec::waits(Site::new(world, nodes, cluster), &self.0, wish)
    }
}

handle! {
    /// A per-operation mode of any lab, such as `by lease`.
    Way(Rc<dyn DynEq>) for <L::Spec as Setup>::Way
}

impl PartialEq for Way {
    fn eq(&self, other: &Self) -> bool {
        self.0.dyn_eq(&*other.0)
    }
}

impl Eq for Way {}

handle! {
    /// A lab-specific command, such as `campaign n3`.
    Own(Box<dyn DynCommand>) for <L::Spec as Setup>::Own
}

impl PartialEq for Own {
    fn eq(&self, other: &Self) -> bool {
        self.0.dyn_eq(&*other.0)
    }
}

impl Eq for Own {}

impl DerefMut for Own {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut *self.0
    }
}

/// Object-safe forms of the `Setup` methods on a lab-specific command.
pub trait DynCommand: DynEq + DynClone {
    /// The lab that defines the command.
    fn lab(&self) -> &'static LabInfo;
    fn doer(&self) -> Option<&str>;
    fn give(&mut self, session: &str);
    fn things(&self) -> Vec<&str>;
    fn names(&self) -> (Vec<&str>, bool);
    /// Returns `None` for a node of another lab.
    fn asks(
        &self,
        built: &mut [Built],
        world: &World<Process>,
        nodes: &NodeTable,
        node: NodeId,
    ) -> Option<Request>;
}

dyn_clone::clone_trait_object!(DynCommand);

impl<L: Lab> DynCommand for Typed<L, <L::Spec as Setup>::Own> {
    fn lab(&self) -> &'static LabInfo {
        L::INFO
    }

    fn doer(&self) -> Option<&str> {
        L::Spec::doer(&self.0)
    }

    fn give(&mut self, session: &str) {
        L::Spec::give(&mut self.0, session);
    }

    fn things(&self) -> Vec<&str> {
        L::Spec::made(&self.0)
    }

    fn names(&self) -> (Vec<&str>, bool) {
        L::Spec::names(&self.0)
    }

    fn asks(
        &self,
        built: &mut [Built],
        world: &World<Process>,
        nodes: &NodeTable,
        node: NodeId,
    ) -> Option<Request> {
        let site = Site::<L>::new(world, nodes, nodes.get(node)?.cluster);
        site.config(node)?;
        let built = Typed::<L, _>::downcast_mut(&mut *built.get_mut(site.party())?.0)?;
        L::Spec::obey(&self.0, built, site, node).map(Request::new::<L>)
    }
}
