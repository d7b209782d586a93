//! A JavaScript program as a value that can be stepped and cloned.
//!
//! The simulator rewinds by cloning its nodes, but a program runs in a WebAssembly instance, which
//! cannot be cloned. A `Sandbox` therefore has two states. While it is *running*, it owns an
//! instance. Cloning it saves an image of that instance's memory, and leaves both copies
//! *suspended*. A suspended sandbox gets an instance again at its next step.
//!
//! Usually one copy is a checkpoint that is never used, and the other continues at once. The old
//! instance is therefore parked beside the image, and the first copy to step takes it. Only a
//! second one, as after a rewind, pays for a new instance.
//!
//! Invariant: both copies behave identically, because a new instance gets the same memory, of the
//! same size, and the module has no other state between steps.

mod engine;
mod guest;
mod image;
mod quickjs;

pub use engine::{Engine, EngineProvider, install};
pub use guest::{Export, Guest, GuestModule, Trap, WASM_PAGE_BYTES};

use crate::system::halt::Halt;
use crate::system::limits::MAX_INSPECTED_BYTES;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use core::cell::{Cell, RefCell};
use core::{fmt, mem};
use image::Image;
use quickjs::QuickJs;
use shardlab_base::Time;

/// The instance that an image was taken from, until some copy claims it.
type ParkedGuest = Rc<Cell<Option<Box<dyn Guest>>>>;

enum State {
    Running {
        guest: Box<dyn Guest>,
        /// The image that the instance began with, whose pages the next image can share.
        origin: Rc<Image>,
    },
    Suspended {
        image: Rc<Image>,
        parked: ParkedGuest,
    },
    /// The instance has trapped or could not be copied.
    Broken(Halt),
}

/// The memory of one running program.
pub(crate) struct Sandbox {
    engine: Rc<Engine>,
    /// `Clone` takes `&self`, but has to suspend the original too.
    state: RefCell<State>,
}

impl Sandbox {
    /// Compiles `source`, but runs none of it.
    pub(crate) fn new(source: &Rc<str>) -> Result<Self, Halt> {
        let engine = Engine::current().map_err(|_| Halt::EngineFailure)?;
        let state = State::Suspended { image: engine.compile(source)?, parked: Rc::default() };
        Ok(Self { engine, state: RefCell::new(state) })
    }

    /// Delivers `inputs`, runs the program until it waits again, and returns its effects. Both are
    /// JSON; see [`crate::system::protocol`]. The computation is deducted from `fuel`.
    pub(crate) fn step(
        &mut self,
        inputs: &str,
        wall: Time,
        fuel: &mut u32,
    ) -> Result<String, Halt> {
        let prelude = self.engine.prelude;
        let result = QuickJs::run(self.resume()?, fuel, |quickjs| {
            quickjs.fill_mailbox(wall, prelude.track_rejection)?;
            let inputs = quickjs.new_string(inputs)?;
            let nothing = quickjs.invoke(prelude.deliver, Some(inputs))?;
            quickjs.release(nothing)?;
            // `advance` handles one event, and returns the effects once there is none left.
            loop {
                quickjs.run_pending_jobs()?;
                let result = quickjs.invoke(prelude.advance, None)?;
                let effects = quickjs.take_string(result)?;
                if !effects.is_empty() {
                    return Ok(effects);
                }
            }
        });
        result.inspect_err(|halt| *self.state.get_mut() = State::Broken(halt.clone()))
    }

    /// The size of the program's memory.
    pub(crate) fn memory_bytes(&self) -> usize {
        match &*self.state.borrow() {
            State::Running { guest, .. } => guest.memory_bytes(),
            State::Suspended { image, .. } => image.memory_bytes(),
            State::Broken(_) => 0,
        }
    }

    fn resume(&mut self) -> Result<&mut dyn Guest, Halt> {
        let state = self.state.get_mut();
        if let State::Suspended { image, parked } = state {
            let guest = parked.take().map_or_else(|| self.engine.resume(image), Ok)?;
            *state = State::Running { guest, origin: image.clone() };
        }
        match state {
            State::Running { guest, .. } => Ok(&mut **guest),
            State::Broken(halt) => Err(halt.clone()),
            State::Suspended { .. } => Err(Halt::EngineFailure),
        }
    }

    /// The program's description of itself, as JSON. This leaves the program unchanged.
    pub(crate) fn inspect(&self, wall: Time) -> Result<String, Halt> {
        if self.memory_bytes() > MAX_INSPECTED_BYTES {
            return Err(Halt::OutOfMemory);
        }
        self.engine.inspect(wall, |copy| match &*self.state.borrow() {
            State::Running { guest, .. } => engine::copy_memory(&**guest, copy),
            State::Suspended { image, .. } => Ok(image.restore(copy)?),
            State::Broken(halt) => Err(halt.clone()),
        })
    }
}

impl State {
    /// Suspends a running sandbox, and returns an equivalent state.
    fn fork(&mut self) -> Self {
        match mem::replace(self, Self::Broken(Halt::EngineFailure)) {
            Self::Running { guest, origin } => {
                if let Ok(image) = Image::capture(&*guest, &origin) {
                    let parked = Rc::new(Cell::new(Some(guest)));
                    *self = Self::Suspended { image: Rc::new(image), parked };
                }
                self.fork()
            }
            Self::Suspended { image, parked } => {
                *self = Self::Suspended { image: image.clone(), parked: parked.clone() };
                Self::Suspended { image, parked }
            }
            Self::Broken(halt) => {
                *self = Self::Broken(halt.clone());
                Self::Broken(halt)
            }
        }
    }
}

impl Clone for Sandbox {
    fn clone(&self) -> Self {
        Self { engine: self.engine.clone(), state: RefCell::new(self.state.borrow_mut().fork()) }
    }
}

/// If the node crashes before its next step, no copy is about to claim the parked instance. A
/// browser allows only about a hundred instances, so old checkpoints must not keep them alive.
impl Drop for Sandbox {
    fn drop(&mut self) {
        if let State::Suspended { parked, .. } = self.state.get_mut() {
            parked.take();
        }
    }
}

impl fmt::Debug for Sandbox {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Sandbox")
    }
}
