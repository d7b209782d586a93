//! What the lab needs from a WebAssembly engine. The page implements these traits with the
//! browser's engine, and the CLI with an interpreter.
//!
//! Both run the same module, which is QuickJS as `xtask/src/quickjs/meter.rs` has rewritten it. The
//! module imports nothing, so an implementation only has to call functions and to copy memory.

use alloc::boxed::Box;

/// The size of a WebAssembly page, which is the unit in which a memory grows.
pub const WASM_PAGE_BYTES: usize = 64 << 10;

/// The compiled module.
pub trait GuestModule {
    fn instantiate(&self) -> Result<Box<dyn Guest>, Trap>;
}

/// An instance of the module, with a memory of its own.
pub trait Guest {
    /// All parameters and results are `i32`. A function without a result gives zero.
    fn call(&mut self, function: Export, arguments: &[i32]) -> Result<i32, Trap>;
    fn memory_bytes(&self) -> usize;
    fn grow_memory(&mut self, wasm_pages: usize) -> Result<(), Trap>;
    /// Fills `buffer` from the memory. Fails if the range is out of bounds.
    fn read(&self, address: usize, buffer: &mut [u8]) -> Result<(), Trap>;
    /// Copies `bytes` into the memory. Fails if the range is out of bounds.
    fn write(&mut self, address: usize, bytes: &[u8]) -> Result<(), Trap>;
}

/// The reason why the WebAssembly engine abandoned an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trap {
    /// The engine's own call stack is full.
    StackOverflow,
    /// The host could not allocate a memory.
    OutOfMemory,
    /// Any other trap, which includes those by which the module enforces its limits.
    Other,
}

macro_rules! exports {
    ($($variant:ident = $name:literal,)*) => {
        /// A function that the module exports. Apart from `SwapFuel`, these are the C functions of
        /// the `quickjs-wasi` package.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Export {
            $($variant,)*
        }

        impl Export {
            /// Every function, at the index `function as usize`.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

exports! {
    SwapFuel = "swap_fuel",
    InitializeLibc = "_initialize",
    Initialize = "qjs_init",
    SetMaxStackSize = "qjs_set_max_stack_size",
    TrackRejections = "qjs_set_promise_rejection_handler",
    Allocate = "wasm_malloc",
    Free = "wasm_free",
    Evaluate = "qjs_eval",
    Call = "qjs_call",
    RunPendingJob = "qjs_execute_pending_job",
    GetProperty = "qjs_get_prop_string",
    IsException = "qjs_is_exception",
    TakeException = "qjs_get_exception",
    NewString = "qjs_new_string",
    GetString = "qjs_get_string_len",
    FreeString = "qjs_free_cstring",
    FreeValue = "qjs_free_value",
}
