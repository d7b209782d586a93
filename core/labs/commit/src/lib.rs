//! Atomic commit protocols, demonstrated on bank transfers across shards.
//!
//! A transfer between accounts on different shards must take effect on all of them or on none, even
//! if nodes crash and messages are lost. This lab runs the same transfers under several protocols,
//! so that their costs and their failures can be compared. The protocols are teaching models. The
//! database in the SQL lab has its own two-phase commit.
//!
//! | Keyword | Module | Method |
//! | --- | --- | --- |
//! | `two-phase` | `two_phase` | Participants prepare, then the coordinator logs the decision. |
//! | `percolator` | `percolator` | The first shard's commit record decides. |
//! | `parallel` | `parallel` | A transfer is committed once all participants have prepared. |
//! | `saga` | `saga` | Shards commit in turn, and a failure compensates the earlier steps. |
//! | `queued` | `saga` | A saga responds as soon as all its debits have succeeded. |
//! | `calvin` | `sequencer`, `calvin` | Shards run transfers in an order that is logged first. |
//! | `escrow` | `escrow` | Each shard pays from its own share of one account. |
//! | `counters` | `escrow` | A shard may exceed its share, which can overdraw the account. |
//!
//! One state machine, `BankNode`, plays the participant, the coordinator and the timestamp oracle.
//! Each protocol's module adds handlers to it. Its state changes through records in a write-ahead
//! log (WAL), so a restarted node resumes from exactly what it logged (`wal.rs`). With replicas,
//! that log is a Raft log (`group.rs`). The `monitor` checks the run, most importantly that the sum
//! of all balances and of the money in flight never changes.
//!
//! # Terms
//!
//! - A *bank* is one cluster of this lab. Its accounts are assigned to shards round-robin. The code
//!   numbers accounts from 0, whereas scenarios and the UI number them from 1.
//! - A *transfer* is a transaction that moves money. It consists of *legs*, each of which debits or
//!   credits one account. The legs on one shard form that shard's *branch*.
//! - An *attempt* is one try at a transfer. The protocols treat each attempt as a transaction of
//!   its own, so its `AttemptId` is usually called `txn`.
//! - A shard that has voted yes is *prepared*, and holds the locks of its branch. It is *in doubt*
//!   once it has to ask for the outcome. The node that it asks is the branch's *decider*.
//! - An *audit* is a read-only transaction that sums all balances. An *auditor* runs audits.
//! - *Background* clients and auditors generate their own work. *Scripted* ones run the commands of
//!   the scenario.
//! - The *shared account* is the first account, when every transfer debits it. Scenarios call it
//!   the *stock*. Under `escrow` and `counters`, each shard holds a *share* of its balance.
//! - An *incarnation* distinguishes the runs of a coordinator that restarts. It is the boot time
//!   or, under Raft, the term counted from zero. Both are stored as a `Time`.
//! - A *group* is the set of Raft replicas that stand in for one node. Its *address* is the ID of
//!   its first replica, whichever replica leads.
//! - A *forced write* is a log write that the protocol must wait for. The messages that a handler
//!   sends after a write are held back until that write is durable. A *fence* (`ctx.fence()`) holds
//!   them back until the node's earlier writes are durable.
//! - A *planted bug* is a deliberate protocol error that a scenario can enable (`bugs.rs`).
//! - A `seq` is the sequence number of an event in the simulator's trace.
#![no_std]

extern crate alloc;

pub mod check;
pub mod language;
pub mod system;
pub mod view;

pub use language::spec::Spec;
pub use system::machine::Process;
pub use system::message::{BankEvent, Message, Request, Timer};

use shardlab_runtime::lab::{BugDoc, Formatters, Lab, LabInfo};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
#[cfg(not(test))] // Unit tests would compile the whole lab a second time.
pub static LAB: shardlab_runtime::lab::Registration =
    shardlab_runtime::lab::Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = BankEvent;
    type Metrics = check::metrics::BankMetrics;
    type Monitor = check::invariants::BankMonitor;
    type Invariant = check::invariants::BankInvariant;
    type Bug = system::bugs::Bug;

    const INFO: &LabInfo = &language::build::INFO;
    const BUGS: &[BugDoc<system::bugs::Bug>] = system::bugs::BUGS;
    const FORMAT: Formatters<Self> = Formatters {
        state: view::inspect::state_fields,
        disk: view::inspect::describe_disk,
        message: view::display::message,
        message_kind: Message::kind,
        message_class: Message::class,
        timer: view::display::timer,
        request: view::display::request,
        event: view::display::event,
        trigger: view::display::trigger,
        marker: view::display::marker,
    };
}
