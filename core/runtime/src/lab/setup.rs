//! How a tenant is set up by a text, and built into a run: what it says, and what it may ask for.

use super::{
    Bug, Config, Forgery, Found, Lab, MapFact, Order, Past, Process, Request, Site, Spec, Step,
    Way, Wish,
};
use crate::client::Op;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::marker::PhantomData;
use core::ops::{Deref, DerefMut};
use shardlab_base::machine::Machine;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::text::{Chapter, Entry};
use shardlab_base::{NodeId, Role, Span, Watch};
use shardlab_placement::Strategy;
use shardlab_placement::keys::KeySet;
use shardlab_placement::owners::Owners;
use shardlab_placement::placing::Given;
use shardlab_placement::site::Site as Place;
use shardlab_placement::strategy::Work;
use shardlab_sim::{Fault, World};
use shardlab_storage::{Batch, Item, Key, Value};

/// One of those that have nodes in a scenario, as its text sets it up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterSpec {
    /// Its name; empty if it is the only one and has none.
    pub name: String,
    /// Which tenant, and how that is set up.
    pub kind: Spec,
    /// What is said of every kind of cluster.
    pub head: Head,
}

/// What is said of every kind of cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// How keys are placed.
    pub strategy: Strategy,
    /// How many nodes it has at the start.
    pub nodes: u32,
    /// Copies of each key.
    pub replicas: u32,
    /// How long a client waits for an answer, and how long it tries in all.
    pub timeout: (Span, Span),
}

impl Head {
    /// What holds if nothing more is said.
    #[must_use]
    pub fn of(strategy: Strategy) -> Self {
        Self { strategy, nodes: 3, replicas: 1, timeout: (Span::millis(250), Span::seconds(1)) }
    }

    /// Reads how long clients wait, and what `own` reads of the rest.
    pub fn options(
        &mut self,
        reader: &mut Reader<'_, '_>,
        mut own: impl FnMut(&mut Reader<'_, '_>, &mut Self) -> Read<()>,
    ) -> Read<()> {
        while reader.peek().is_some() {
            if !self.timeout(reader)? {
                own(reader, self)?;
            }
            if !reader.accept(",") {
                break;
            }
        }
        Ok(())
    }

    /// Reads how long clients wait; false if what comes is none of it.
    pub fn timeout(&mut self, reader: &mut Reader<'_, '_>) -> Read<bool> {
        let (wait, deadline) = &mut self.timeout;
        match reader.ahead() {
            "timeout" => {
                reader.take();
                *wait = reader.time("how long a client waits for an answer")?;
                *deadline = (*deadline).max(*wait);
            }
            "deadline" => {
                reader.take();
                *deadline = reader.time("how long a client tries in all")?;
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

/// What is asked of a cluster by name, whether or not it has a machine of that name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// A node comes.
    Join(Newcomer),
    /// A node goes. Machines are asked by themselves.
    Leave(Rc<str>),
    /// A node has this weight, in hundredths. Machines are asked by themselves.
    Weight(Rc<str>, u32),
    /// A range is cut at a key.
    Split(Rc<str>),
    /// The range that begins at a key joins the one before it.
    Merge(Rc<str>),
    /// What a key belongs to is laid on a node.
    Move(Rc<str>, Rc<str>),
}

/// What a text does that can make the wall clocks of nodes matter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Deeds {
    /// Keys are deleted.
    pub deletes: bool,
    /// Keys change their places.
    pub moves: bool,
}

/// A node that comes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Newcomer {
    /// Its name in its cluster.
    pub short: Rc<str>,
    /// Its name as the text has it.
    pub name: Rc<str>,
    /// Its weight in hundredths.
    pub weight: u32,
    /// False if it only learns.
    pub votes: bool,
}

/// What a client is told to do.
#[derive(Clone, Debug)]
pub enum Operation {
    /// Read a key.
    Get(Key),
    /// Write a key, or delete it.
    Put(Key, Value),
    /// All of it or nothing, and in this way; not every store can.
    Call(Rc<[Op]>, Option<Way>),
}

/// No way at all: there is no value of it, as nobody can make one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoWay(());

/// No order at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoOrder {}

/// What a tenant may ask of the run that it is built into.
pub trait BuildContext {
    /// The cluster that is built.
    fn cluster(&self) -> &ClusterSpec;
    /// The mistakes that the text switches on.
    fn bugs(&self) -> &[Bug];
    /// Who waits for the run, and is to be told of work that cannot be done in parts.
    fn watch(&self) -> Watch;
    /// The node of the cluster with that short name.
    fn find(&self, short: &str) -> Option<NodeId>;
    /// The nodes of the cluster that are for this.
    fn of_role(&self, role: Role) -> Vec<NodeId>;
    /// Where a node stands, by its name in the cluster and in the text.
    fn site(&self, short: &str, name: &str) -> Place;
    /// A node's name in its cluster.
    fn short_name(&self, node: NodeId) -> String;
    /// A node's name in the run.
    fn full_name(&self, short: &str) -> String;
    /// The weight that the text gives a node from the start.
    fn weight(&self, short: &str) -> u32;
    /// All keys that the text loads into the cluster.
    fn key_set(&self) -> KeySet;
    /// The first so many items that the text loads into the cluster.
    fn items(&mut self, most: usize) -> Vec<Item>;
    /// What a survey begins with.
    fn survey(&self) -> Given;
    /// Gives a node a number and a place in the table. Its machine has to be added in the same order.
    fn enroll(&mut self, short: &str, role: Role) -> NodeId;
    /// Adds the machine of a node to the world. It is off.
    fn install(&mut self, node: NodeId, config: Config);
    /// The world.
    fn world(&mut self) -> &mut World<Process>;
    /// Turns a node on, if it is off.
    fn start(&mut self, node: NodeId);
    /// Asks a machine.
    fn request(&mut self, node: NodeId, request: Request);
    /// Asks a machine, once it has prepared itself for it in parts.
    fn prepare(&mut self, node: NodeId, request: Request);
}

/// A [`BuildContext`] that takes and returns the types of lab `L`.
pub struct Builder<'a, L> {
    context: &'a mut dyn BuildContext,
    lab: PhantomData<L>,
}

impl<'a, L: Lab> Builder<'a, L> {
    pub(super) fn new(context: &'a mut dyn BuildContext) -> Self {
        Self { context, lab: PhantomData }
    }

    /// The planted bugs of this lab that the scenario enables.
    pub fn bugs(&self) -> impl Iterator<Item = L::Bug> {
        self.context.bugs().iter().filter_map(|bug| bug.get::<L>())
    }

    /// See [`BuildContext::install`].
    pub fn install(&mut self, node: NodeId, config: L::Config) {
        self.context.install(node, Config::new::<L>(config));
    }

    /// See [`BuildContext::request`].
    pub fn request(&mut self, node: NodeId, request: L::Request) {
        self.context.request(node, Request::new::<L>(request));
    }

    /// See [`BuildContext::prepare`].
    pub fn prepare(&mut self, node: NodeId, request: L::Request) {
        self.context.prepare(node, Request::new::<L>(request));
    }

    /// Modifies a node's disk directly, without simulating a write.
    pub fn preload(&mut self, node: NodeId, update: impl FnOnce(&mut L::Durable)) {
        self.context.world().preload(node, |durable| durable.update::<L>(update));
    }
}

impl<'a, L> Deref for Builder<'a, L> {
    type Target = dyn BuildContext + 'a;

    fn deref(&self) -> &Self::Target {
        self.context
    }
}

impl<L> DerefMut for Builder<'_, L> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.context
    }
}

/// What every tenant says of a cluster that is set up so.
pub trait Setup: Capabilities + Debug + Eq + Sized + 'static {
    /// What is kept of a cluster beside its machines.
    type Built: Clone + Debug;
    /// Its machines.
    type Process: Lab;
    /// How one of its clients may want a single operation to be done: `by lease`.
    type Way: Copy + Debug + PartialEq + Eq;
    /// What a statement of its own tells its nodes to do; see [`super::LabInfo::commands`].
    type Own: Clone + Debug + PartialEq + Eq;

    /// True if a statement that begins so brings it into being.
    fn begins(word: &str) -> bool {
        Self::Process::INFO.statements.iter().any(|(known, _)| *known == word)
    }

    /// Reads what stands behind the name, in a statement that begins with a word of this tenant.
    fn read(word: &str, reader: &mut Reader<'_, '_>) -> Read<(Self, Head)>;

    /// Reads how an operation is to be done: one of [`super::LabInfo::operation_modes`] comes next.
    fn way(reader: &mut Reader<'_, '_>) -> Read<Self::Way> {
        reader.refuse(String::from("There is one way only."))
    }

    /// Reads what stands behind one of [`super::LabInfo::commands`]: the nodes that are told, or nobody for all, and what.
    fn read_order(word: &str, reader: &mut Reader<'_, '_>) -> Read<(Vec<String>, Self::Own)> {
        reader.refuse(alloc::format!("\"{word}\" is no order."))
    }

    /// What an order of its own asks of one of its nodes; nothing if that one does not understand it.
    ///
    /// Called once per order and node, even if the node is down. Client-side state belongs in `Built`, which is checkpointed.
    fn obey(
        _: &Self::Own,
        _: &mut Self::Built,
        _: Site<'_, Self::Process>,
        _: NodeId,
    ) -> Option<<Self::Process as Machine>::Request> {
        None
    }

    /// Why an order of its own can never be carried out here, if it cannot.
    fn lacks(&self, _: &Self::Own) -> Option<String> {
        None
    }

    /// Why no operation can be done in that way here, if none can.
    fn lacks_way(&self, _: Self::Way) -> Option<String> {
        None
    }

    /// Who does what an order of its own says, if that is somebody at a node, whose name stands before the order:
    /// `t1: commit`. Such an order is a step: one without a time comes a second after the step above it.
    fn doer(_: &Self::Own) -> Option<&str> {
        None
    }

    /// Says that somebody of that name does what an order says.
    fn give(_: &mut Self::Own, _: &str) {}

    /// What an order of its own gives a name to that is no node.
    fn made(_: &Self::Own) -> Vec<&str> {
        Vec::new()
    }

    /// The nodes that an order of its own names beside those that are told, and whether each name must be that of
    /// one node.
    fn names(_: &Self::Own) -> (Vec<&str>, bool) {
        (Vec::new(), false)
    }

    /// Whether an order of its own brings back what was there at the start, or changes it, so that a scenario which
    /// is made shorter keeps what mends with what it mends; nothing if it does neither. The function tells the
    /// nodes that a name stands for, by their names in the cluster.
    fn restores(_: &Self::Own, _: &Head, _: &dyn Fn(&str) -> Vec<String>) -> Option<bool> {
        None
    }

    /// Refuses what is too much together with others of its kind in the same scenario.
    fn check<'s>(&'s self, _: &mut Reader<'_, '_>, _: impl Iterator<Item = &'s Self>) -> Read<()> {
        Ok(())
    }

    /// What goes wrong where the slowest and the fastest clock of its nodes run so fast, in millionths beside true time,
    /// if anything does; single operations are asked for in these ways.
    fn strained(&self, _: (i32, i32), _: &mut dyn Iterator<Item = Self::Way>) -> Option<String> {
        None
    }

    /// The words that alone can come next in such a statement, behind its first word and these: to be
    /// completed. None if it is an option's turn.
    fn next(_: &[&str]) -> Vec<Entry> {
        Vec::new()
    }

    /// What the book tells of its words, beside its statements, laws, measures and mistakes.
    fn chapters() -> Vec<Chapter> {
        Vec::new()
    }

    /// Adds its nodes.
    fn build(&self, builder: &mut Builder<'_, Self::Process>) -> Self::Built;

    /// The node that keeps the map, or speaks for all.
    fn desk(built: &Self::Built) -> NodeId;

    /// The nodes that hold a key at the start; nobody if no keys are laid on disks.
    fn homes(_: &Self::Built, _: &Key) -> Owners {
        Owners::NONE
    }

    /// The map that its nodes go by at this moment, if they go by one: for a screen.
    fn map(_: Site<'_, Self::Process>, _: &Self::Built) -> Option<MapFact> {
        None
    }

    /// Where a key goes at this moment, if it has a rule for it.
    fn find(_: Site<'_, Self::Process>, _: &Self::Built, _: &str) -> Option<Found> {
        None
    }

    /// Something was done to a node: the counts take in what no note of a machine tells. What one wanted to say of
    /// its last write is lost with it, and the disk has that write. Cuts and their end come as done to [`NodeId::WORLD`].
    fn harmed(
        _: &mut <Self::Process as Lab>::Counts,
        _: &Site<'_, Self::Process>,
        _: NodeId,
        _: Fault,
    ) {
    }

    /// A machine has let something be seen, or something was done to it: the counts take in what the laws have found of all nodes.
    fn survey(
        _: &mut <Self::Process as Lab>::Counts,
        _: &<Self::Process as Lab>::Laws,
        _: &Site<'_, Self::Process>,
    ) {
    }

    /// A node whose work takes time has spent so long on a message.
    fn worked(
        _: &mut <Self::Process as Lab>::Counts,
        _: &<Self::Process as Machine>::Message,
        _: Span,
        _: shardlab_base::Time,
    ) {
    }

    /// Why a wish is still open at this moment; nothing if it has come about, was refused, or is none of what
    /// it understands.
    fn waits(_: Site<'_, Self::Process>, _: &Self::Built, _: &Wish) -> Option<String> {
        None
    }

    /// In which term a machine leads, if it does; of many groups, how many it leads. A text means the one with the
    /// highest number by `leader`.
    fn leads(_: &Self::Process) -> Option<u32> {
        None
    }

    /// In which term a machine leads the group of that name, if it does.
    fn leads_group(_: &Self::Process, _: &str) -> Option<u32> {
        None
    }

    /// How many operations wait in the line of a client.
    fn in_line(_: &Self::Process) -> u64 {
        0
    }

    /// What a machine is about that a screen should show at its node, in two or three words each.
    fn signs(_: &Self::Process) -> Vec<String> {
        Vec::new()
    }

    /// What a machine holds from the start by what it was told at first, if it is told so.
    fn preloaded(_: &<Self::Process as Machine>::Config) -> Option<Vec<Item>> {
        None
    }

    /// Lays items on a disk before the start.
    fn lay(_: &mut <Self::Process as Machine>::Durable, _: &Rc<Batch>) {}

    /// Carries out a change; nothing changes where nodes neither come nor go and there is no table.
    fn change(&self, _: &Self::Built, _: &Change, _: &mut Builder<'_, Self::Process>) {}

    /// How the client of that short name is set up; nothing if it can have none.
    fn client(
        &self,
        _: &str,
        _: &Self::Built,
        _: &Builder<'_, Self::Process>,
    ) -> Option<<Self::Process as Machine>::Config> {
        None
    }

    /// What led to the event of that number, an answer to a client: nothing if there is nothing to be explained.
    fn story_of(_: Past<'_>, _: u32) -> Vec<Step> {
        Vec::new()
    }

    /// A message with this changed in it; nothing if there is nothing in it to change.
    fn forge(
        _: &<Self::Process as Machine>::Message,
        _: &Forgery,
    ) -> Option<<Self::Process as Machine>::Message> {
        None
    }

    /// Prepares a machine for a request that takes long, until so much work is done; true once it is ready.
    /// Time stands still meanwhile.
    fn prepare(
        _: &mut Self::Process,
        _: &<Self::Process as Machine>::Request,
        _: &mut u64,
    ) -> bool {
        true
    }

    /// How far a machine is that prepares itself: so much of so much.
    fn preparing(_: &Self::Process) -> Option<(usize, usize)> {
        None
    }

    /// What an order asks of one of its machines; nothing if they do not understand it.
    fn order(_: &Order) -> Option<<Self::Process as Machine>::Request> {
        None
    }

    /// What one of its clients is asked; nothing if it cannot do that.
    fn operate(_: &Operation) -> Option<<Self::Process as Machine>::Request> {
        None
    }
}

/// Properties of a cluster that depend on its options. The fixed ones are in [`super::LabInfo`].
pub trait Capabilities {
    /// True if a text may speak of its leader.
    fn elects(&self) -> bool {
        false
    }

    /// True if its keys lie in ranges that can be split and merged by hand, though no strategy places them.
    fn has_ranges(&self) -> bool {
        false
    }

    /// True if what is done in a text can make the wall clocks of its nodes matter.
    fn reads_wall(&self, _: &Head, _: Deeds) -> bool {
        true
    }

    /// What has a name in it from the start and is no node: numbers can be asked of it.
    fn things(&self) -> Vec<&str> {
        Vec::new()
    }

    /// The names of what takes part in it from the start, can come and go like a node, and is none.
    fn members(&self) -> Vec<String> {
        Vec::new()
    }

    /// True if it works from the start without an order, as with clients of its own: a nemesis harms the nodes of those
    /// and of stores of keys.
    fn is_busy(&self) -> bool {
        false
    }

    /// True if its figures are what a reader wants to see first, where it stands alone or beside others.
    fn is_measured(&self, _is_alone: bool) -> bool {
        self.is_busy()
    }

    /// True if such clients are counted by a measure that is else about operations of a store's clients.
    fn counts(&self, _: &str) -> bool {
        false
    }

    /// Why it should not be set up so, if it should not, and the text does not switch that mistake on.
    fn flaw(&self, _: &[Bug]) -> Option<&'static str> {
        None
    }

    /// Its word: that of the tenant, or of the strategy.
    fn word(&self, head: &Head) -> &'static str;

    /// How many nodes it begins with.
    fn nodes(&self, head: &Head) -> u32 {
        head.nodes
    }

    /// How many copies of each key are laid on disks at the start, by a map.
    fn copies(&self, _: &Head) -> u32 {
        0
    }

    /// About how much work placing is.
    fn work(&self, _: &Head) -> Option<Work> {
        None
    }

    /// How many disks may be lost at once; nothing if a nemesis has nothing to do with it.
    fn bears(&self, head: &Head) -> Option<u32>;

    /// A lost disk is made good after so long by the cluster itself; nothing if it is not.
    fn heals(&self) -> Option<Span> {
        None
    }

    /// True if a name is that of a group of replicas, now or later.
    fn is_group(&self, _: &str) -> bool {
        false
    }
}
