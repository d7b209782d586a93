//! A lab whose nodes run the user's JavaScript.
//!
//! The other labs demonstrate protocols that we wrote. In this one, the protocol is part of the
//! scenario, and each node runs it in its own copy of QuickJS, a small JavaScript engine that is
//! compiled to WebAssembly. The program sees only simulated time, randomness, messages and disks,
//! so faults, rewinding, sweeps and shrinking work as they do everywhere else.
//!
//! ```text
//! program  3 nodes """
//! node.on("ping", (request) => node.reply(request, { type: "pong" }));
//! """
//!   1 clients """
//! test.run(async () => {
//!   const reply = await node.rpc("n2", { type: "ping" });
//!   test.check(reply.type === "pong", "n2 did not answer with a pong.");
//! });
//! """
//! ```
//!
//! `machine.rs` turns the simulator's inputs into calls of the program, and is the place to start
//! reading. [`system::sandbox`] runs and copies programs. `docs/design/programs.md` explains the design,
//! and `static/exercises/api.md` is the API that a program sees.
//!
//! # Terms
//!
//! - A *program* is the JavaScript in one block of the cluster statement. It is run by the numbered
//!   *nodes*, by the *clients* that test them, or by a *service* that they can use.
//! - The *guest* is the WebAssembly module with QuickJS, and the *host* is whatever runs it.
//! - The *prelude* is the JavaScript that implements the node API inside the guest.
//! - *Fuel* counts a program's computation, in a way that is the same on every host.
//! - A node *halts* if its program throws an exception or exceeds a limit.
//!
//! **Invariant:** programs are untrusted. Nothing that one does can reach outside the simulation,
//! make this crate panic, or cause unbounded work within one step.
#![no_std]

extern crate alloc;

pub mod check;
pub mod language;
pub mod system;
pub mod view;

pub use language::spec::Spec;
pub use system::halt::{Exception, Halt, Position};
pub use system::inspection::{Handler, Inspection};
pub use system::machine::Process;
pub use system::message::{Message, ProgramEvent};
pub use system::protocol::{Ending, Json, sanitize};

use shardlab_runtime::lab::{BugDoc, Formatters, Lab, LabInfo};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
#[cfg(not(test))] // Unit tests would compile the whole lab a second time.
pub static LAB: shardlab_runtime::lab::Registration =
    shardlab_runtime::lab::Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = ProgramEvent;
    type Metrics = check::metrics::ProgramMetrics;
    type Monitor = check::invariants::ProgramMonitor;
    type Invariant = check::invariants::ProgramInvariant;
    /// The user supplies the bugs.
    type Bug = !;

    const INFO: &LabInfo = &language::build::INFO;
    const BUGS: &[BugDoc<Self::Bug>] = &[];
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
        marker: view::display::timeline_marker,
    };
}
