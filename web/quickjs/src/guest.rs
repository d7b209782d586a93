//! The lab's [`Guest`] on the host's own WebAssembly engine.
//!
//! One step of a node makes about a dozen calls into QuickJS, and grading an exercise takes a
//! hundred thousand steps. The bindings of `js_sys` would box every argument in a `JsValue`, so
//! this module declares its own, which pass plain numbers. An instance also keeps its functions and
//! the view of its memory, instead of looking them up for each call.

use std::cell::RefCell;

use js_sys::WebAssembly::{Instance, Memory, Module};
use js_sys::{Object, RangeError, Reflect, Uint8Array};
use shardlab_lab_program::system::sandbox::{Export, Guest, GuestModule, Trap};
use wasm_bindgen::prelude::*;

/// No exported function has more parameters.
const MAX_ARGUMENTS: usize = 4;

#[wasm_bindgen]
extern "C" {
    type ExportedFunction;

    /// A WebAssembly function ignores its receiver and any surplus arguments.
    #[wasm_bindgen(method, catch)]
    fn call(
        this: &ExportedFunction,
        receiver: i32,
        first: i32,
        second: i32,
        third: i32,
        fourth: i32,
    ) -> Result<Option<i32>, JsValue>;

    /// Unlike `Memory`, this reports a refusal to grow instead of throwing it through Rust's frames.
    type GrowableMemory;

    #[wasm_bindgen(method, catch)]
    fn grow(this: &GrowableMemory, wasm_pages: usize) -> Result<usize, JsValue>;

    /// A `Uint8Array` that is written straight from a slice.
    type WritableBytes;

    #[wasm_bindgen(method)]
    fn set(this: &WritableBytes, bytes: &[u8], offset: usize);
}

pub(crate) struct HostModule(pub(crate) Module);

impl GuestModule for HostModule {
    fn instantiate(&self) -> Result<Box<dyn Guest>, Trap> {
        let instance = Instance::new(&self.0, &Object::new()).map_err(|error| {
            // Firefox reports a lack of memory with a plain string.
            let lacks_memory = error.is_instance_of::<RangeError>() || error.is_string();
            if lacks_memory { Trap::OutOfMemory } else { Trap::Other }
        })?;
        let exports = instance.exports();
        let export = |name: &str| Reflect::get(&exports, &name.into()).unwrap_or_default();
        let function = |function: &Export| {
            let value = export(function.name());
            if value.is_function() { Ok(value.unchecked_into()) } else { Err(Trap::Other) }
        };
        let functions = Export::ALL.iter().map(function).collect::<Result<_, _>>()?;
        let memory: Memory = export("memory").dyn_into().map_err(|_| Trap::Other)?;
        let bytes = RefCell::new(Uint8Array::new(&memory.buffer()));
        Ok(Box::new(HostGuest { functions, memory, bytes }))
    }
}

struct HostGuest {
    /// In the order of `Export::ALL`.
    functions: Vec<ExportedFunction>,
    memory: Memory,
    /// A view of `memory`. It becomes empty whenever the memory grows.
    bytes: RefCell<Uint8Array>,
}

impl HostGuest {
    /// Makes `bytes` cover the whole memory, and fails unless that includes the given range.
    fn require_range(&self, address: usize, length: usize) -> Result<(), Trap> {
        let end = address.checked_add(length).ok_or(Trap::Other)?;
        if end <= self.memory_bytes() { Ok(()) } else { Err(Trap::Other) }
    }
}

impl Guest for HostGuest {
    fn call(&mut self, function: Export, arguments: &[i32]) -> Result<i32, Trap> {
        let mut padded = [0; MAX_ARGUMENTS];
        padded.get_mut(..arguments.len()).ok_or(Trap::Other)?.copy_from_slice(arguments);
        let [first, second, third, fourth] = padded;
        let result = self.functions[function as usize].call(0, first, second, third, fourth);
        result.map(Option::unwrap_or_default).map_err(|error| trap_of_call(&error))
    }

    fn memory_bytes(&self) -> usize {
        let mut bytes = self.bytes.borrow_mut();
        match bytes.length() {
            0 => {
                *bytes = Uint8Array::new(&self.memory.buffer());
                bytes.length() as usize
            }
            length => length as usize,
        }
    }

    fn grow_memory(&mut self, wasm_pages: usize) -> Result<(), Trap> {
        let memory = self.memory.unchecked_ref::<GrowableMemory>();
        memory.grow(wasm_pages).map(drop).map_err(|_| Trap::OutOfMemory)
    }

    fn read(&self, address: usize, buffer: &mut [u8]) -> Result<(), Trap> {
        self.require_range(address, buffer.len())?;
        let end = address + buffer.len();
        self.bytes.borrow().subarray(address as u32, end as u32).copy_to(buffer);
        Ok(())
    }

    fn write(&mut self, address: usize, bytes: &[u8]) -> Result<(), Trap> {
        self.require_range(address, bytes.len())?;
        self.bytes.get_mut().unchecked_ref::<WritableBytes>().set(bytes, address);
        Ok(())
    }
}

/// A full call stack is a `RangeError` in Chromium and Safari, and an `InternalError` in Firefox.
fn trap_of_call(error: &JsValue) -> Trap {
    let name = error.dyn_ref::<js_sys::Error>().map(|error| String::from(error.name()));
    match name.as_deref() {
        Some("RangeError" | "InternalError") => Trap::StackOverflow,
        _ => Trap::Other,
    }
}
