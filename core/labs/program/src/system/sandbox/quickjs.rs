//! Calls QuickJS's C functions in a guest.
//!
//! Everything that the guest returns is untrusted, because a program that found a bug in QuickJS
//! would control it. Pointers are therefore only ever used through the guest's bounds-checked
//! `read` and `write`, and lengths are limited before anything is allocated for them.

use super::guest::{Export, Guest, Trap};
use crate::system::halt::Halt;
use crate::system::limits::MAX_OUTPUT_BYTES;
use alloc::string::String;
use alloc::vec;
use shardlab_base::Time;

// The *mailbox* is the unused bottom of the guest's stack. `xtask/src/quickjs/meter.rs` reads its
// first two fields, and uses the eight bytes after them.
const WALL_CLOCK_ADDRESS: usize = 16;
const REJECTION_TRACKER_ADDRESS: usize = 24;
/// One word for passing an argument or receiving a length by pointer.
const SCRATCH_ADDRESS: usize = 40;

// The values by which the fuel counter says after a trap which limit was reached.
const OUT_OF_FUEL: i32 = 0;
const OUT_OF_MEMORY: i32 = -1;
const TOO_DEEP: i32 = -2;

/// QuickJS throws a `RangeError` when it has used this much of the guest's stack, which allows about
/// 500 JavaScript calls. Unlike the module's limit on depth, that exception has a line number.
const MAX_GUEST_STACK_BYTES: i32 = 128 << 10;

/// A reference to a JavaScript value, as a pointer into the guest's memory. It is valid in every
/// copy of that memory.
#[derive(Clone, Copy, Debug)]
pub(super) struct Handle(i32);

/// A guest that has been given fuel.
pub(super) struct QuickJs<'g> {
    guest: &'g mut dyn Guest,
}

impl<'g> QuickJs<'g> {
    /// Runs `work`, and deducts what it spends from `fuel`. After an error, the guest has stopped
    /// in the middle of some C function, and must not be used again.
    pub(super) fn run<T>(
        guest: &'g mut dyn Guest,
        fuel: &mut u32,
        work: impl FnOnce(&mut Self) -> Result<T, Halt>,
    ) -> Result<T, Halt> {
        let mut quickjs = Self { guest };
        quickjs.call(Export::SwapFuel, &[*fuel as i32])?;
        let result = work(&mut quickjs);
        let left = quickjs.call(Export::SwapFuel, &[0])?;
        *fuel = left.max(0).unsigned_abs().min(*fuel);
        // All of the module's own limits raise the same trap, so the counter tells them apart.
        result.map_err(|halt| match (halt, left) {
            (Halt::EngineFailure, OUT_OF_FUEL) => Halt::StepTooLong,
            (Halt::EngineFailure, TOO_DEEP) => Halt::RecursionTooDeep,
            (Halt::EngineFailure, OUT_OF_MEMORY) => Halt::OutOfMemory,
            (halt, _) => halt,
        })
    }

    fn call(&mut self, function: Export, arguments: &[i32]) -> Result<i32, Trap> {
        self.guest.call(function, arguments)
    }

    pub(super) fn initialize(&mut self) -> Result<(), Halt> {
        self.call(Export::InitializeLibc, &[])?;
        if self.call(Export::Initialize, &[])? != 0 {
            return Err(Halt::EngineFailure);
        }
        self.call(Export::SetMaxStackSize, &[MAX_GUEST_STACK_BYTES])?;
        self.call(Export::TrackRejections, &[1])?;
        Ok(())
    }

    /// Sets what the replacements of the module's imports need: the time that `Date` shows, and the
    /// function that learns of rejected promises.
    pub(super) fn fill_mailbox(&mut self, wall: Time, tracker: Handle) -> Result<(), Trap> {
        let nanoseconds = wall.0.saturating_mul(1_000);
        self.guest.write(WALL_CLOCK_ADDRESS, &nanoseconds.to_le_bytes())?;
        self.guest.write(REJECTION_TRACKER_ADDRESS, &tracker.0.to_le_bytes())
    }

    /// Copies `text` into the guest as a C string, for as long as `use_text` runs.
    fn with_c_string<T>(
        &mut self,
        text: &str,
        use_text: impl FnOnce(&mut Self, i32) -> Result<T, Trap>,
    ) -> Result<T, Trap> {
        let pointer = self.call(Export::Allocate, &[text.len() as i32 + 1])?;
        self.guest.write(address(pointer), text.as_bytes())?;
        self.guest.write(address(pointer).saturating_add(text.len()), &[0])?;
        let result = use_text(self, pointer)?;
        self.call(Export::Free, &[pointer])?;
        Ok(result)
    }

    /// Evaluates a script. The inner error is the exception that it threw.
    pub(super) fn evaluate(
        &mut self,
        source: &str,
        file_name: &str,
    ) -> Result<Result<Handle, Handle>, Trap> {
        let result = self.with_c_string(file_name, |quickjs, file_name| {
            quickjs.with_c_string(source, |quickjs, code| {
                let flags = 0;
                quickjs.call(Export::Evaluate, &[code, source.len() as i32, file_name, flags])
            })
        })?;
        if self.call(Export::IsException, &[result])? == 0 {
            return Ok(Ok(Handle(result)));
        }
        Ok(Err(Handle(self.call(Export::TakeException, &[])?)))
    }

    pub(super) fn property(&mut self, object: Handle, name: &str) -> Result<Handle, Trap> {
        self.with_c_string(name, |quickjs, name| {
            quickjs.call(Export::GetProperty, &[object.0, name]).map(Handle)
        })
    }

    pub(super) fn new_string(&mut self, text: &str) -> Result<Handle, Trap> {
        self.with_c_string(text, |quickjs, pointer| {
            quickjs.call(Export::NewString, &[pointer, text.len() as i32]).map(Handle)
        })
    }

    /// Calls a function of the prelude, and releases its argument. Those functions catch the
    /// program's exceptions, so one that escapes shows that the program has damaged them.
    pub(super) fn invoke(
        &mut self,
        function: Handle,
        argument: Option<Handle>,
    ) -> Result<Handle, Halt> {
        if let Some(argument) = argument {
            self.guest.write(SCRATCH_ADDRESS, &argument.0.to_le_bytes())?;
        }
        // The prelude does not use `this`, so any value will do.
        let (this, count) = (function.0, argument.is_some().into());
        let result = self.call(Export::Call, &[function.0, this, count, SCRATCH_ADDRESS as i32])?;
        if self.call(Export::IsException, &[result])? != 0 {
            return Err(Halt::DamagedRuntime);
        }
        if let Some(argument) = argument {
            self.release(argument)?;
        }
        Ok(Handle(result))
    }

    /// Runs promise callbacks until none is left, as an event loop does after each event.
    pub(super) fn run_pending_jobs(&mut self) -> Result<(), Halt> {
        loop {
            match self.call(Export::RunPendingJob, &[])? {
                0 => return Ok(()),
                1.. => {}
                // A promise turns an exception into a rejection, so this was some other job.
                ..0 => return Err(Halt::ThrewInMicrotask),
            }
        }
    }

    /// Copies a string out of the guest, and releases it.
    pub(super) fn take_string(&mut self, value: Handle) -> Result<String, Halt> {
        let pointer = self.call(Export::GetString, &[value.0, SCRATCH_ADDRESS as i32])?;
        let mut length = [0; 4];
        self.guest.read(SCRATCH_ADDRESS, &mut length)?;
        let length = u32::from_le_bytes(length) as usize;
        if pointer == 0 {
            return Err(Halt::DamagedRuntime);
        }
        if length as u64 > MAX_OUTPUT_BYTES {
            return Err(Halt::TooMuchOutput);
        }
        let mut bytes = vec![0; length];
        self.guest.read(address(pointer), &mut bytes)?;
        self.call(Export::FreeString, &[pointer])?;
        self.release(value)?;
        String::from_utf8(bytes).map_err(|_| Halt::DamagedRuntime)
    }

    pub(super) fn release(&mut self, value: Handle) -> Result<(), Trap> {
        self.call(Export::FreeValue, &[value.0]).map(drop)
    }
}

/// WebAssembly's pointers are unsigned.
fn address(pointer: i32) -> usize {
    pointer.cast_unsigned() as usize
}
