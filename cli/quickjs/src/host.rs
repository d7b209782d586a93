//! Implements the sandbox's traits with Wasmtime.
//!
//! An interpreter would be a smaller dependency, but runs QuickJS about fifteen times more slowly,
//! so grading one exercise would take a minute. Of Wasmtime's two compilers, this uses Winch. Its
//! code is as fast as a browser's, and it is ready several times sooner than Cranelift's.

use shardlab_lab_program::system::sandbox::{Export, Guest, GuestModule, Trap};
use wasmtime::{Config, Engine, Func, Instance, Memory, Store, Strategy, TypedFunc};

/// The module's own limits on recursion have to be reached first, as in a browser. This much still
/// fits on the stack of any Rust thread.
const MAX_HOST_STACK_BYTES: usize = 1 << 20;

#[derive(Clone)]
pub(crate) struct Module(wasmtime::Module);

impl Module {
    pub(crate) fn compile(bytes: &[u8]) -> wasmtime::Result<Self> {
        let mut config = Config::new();
        // A trap's backtrace would show only the inside of QuickJS.
        config
            .strategy(Strategy::Winch)
            .max_wasm_stack(MAX_HOST_STACK_BYTES)
            .wasm_backtrace_max_frames(None);
        wasmtime::Module::new(&Engine::new(&config)?, bytes).map(Self)
    }
}

impl GuestModule for Module {
    fn instantiate(&self) -> Result<Box<dyn Guest>, Trap> {
        let mut store = Store::new(self.0.engine(), ());
        let instance =
            Instance::new(&mut store, &self.0, /* imports */ &[]).map_err(|_| Trap::Other)?;
        let memory = instance.get_memory(&mut store, "memory").ok_or(Trap::Other)?;
        let function =
            |export: &Export| Function::new(instance.get_func(&mut store, export.name())?, &store);
        let functions =
            Export::ALL.iter().map(function).collect::<Option<_>>().ok_or(Trap::Other)?;
        Ok(Box::new(NativeGuest { store, memory, functions }))
    }
}

/// An export with its signature, which Wasmtime would otherwise check again in every call.
enum Function {
    Procedure0(TypedFunc<(), ()>),
    Procedure1(TypedFunc<i32, ()>),
    Function0(TypedFunc<(), i32>),
    Function1(TypedFunc<i32, i32>),
    Function2(TypedFunc<(i32, i32), i32>),
    Function4(TypedFunc<(i32, i32, i32, i32), i32>),
}

impl Function {
    fn new(func: Func, store: &Store<()>) -> Option<Self> {
        let signature = func.ty(store);
        let typed = match (signature.params().len(), signature.results().len()) {
            (0, 0) => func.typed(store).map(Self::Procedure0),
            (1, 0) => func.typed(store).map(Self::Procedure1),
            (0, _) => func.typed(store).map(Self::Function0),
            (1, _) => func.typed(store).map(Self::Function1),
            (2, _) => func.typed(store).map(Self::Function2),
            _ => func.typed(store).map(Self::Function4),
        };
        typed.ok()
    }
}

struct NativeGuest {
    store: Store<()>,
    memory: Memory,
    /// In the order of [`Export::ALL`].
    functions: Vec<Function>,
}

impl Guest for NativeGuest {
    fn call(&mut self, function: Export, arguments: &[i32]) -> Result<i32, Trap> {
        let store = &mut self.store;
        let result = match (&self.functions[function as usize], arguments) {
            (Function::Procedure0(func), []) => func.call(store, ()).map(|()| 0),
            (Function::Procedure1(func), &[a]) => func.call(store, a).map(|()| 0),
            (Function::Function0(func), []) => func.call(store, ()),
            (Function::Function1(func), &[a]) => func.call(store, a),
            (Function::Function2(func), &[a, b]) => func.call(store, (a, b)),
            (Function::Function4(func), &[a, b, c, d]) => func.call(store, (a, b, c, d)),
            _ => return Err(Trap::Other),
        };
        result.map_err(|error| match error.downcast_ref() {
            Some(wasmtime::Trap::StackOverflow) => Trap::StackOverflow,
            _ => Trap::Other,
        })
    }

    fn memory_bytes(&self) -> usize {
        self.memory.data_size(&self.store)
    }

    fn grow_memory(&mut self, wasm_pages: usize) -> Result<(), Trap> {
        self.memory
            .grow(&mut self.store, wasm_pages as u64)
            .map(drop)
            .map_err(|_| Trap::OutOfMemory)
    }

    fn read(&self, address: usize, buffer: &mut [u8]) -> Result<(), Trap> {
        self.memory.read(&self.store, address, buffer).map_err(|_| Trap::Other)
    }

    fn write(&mut self, address: usize, bytes: &[u8]) -> Result<(), Trap> {
        self.memory.write(&mut self.store, address, bytes).map_err(|_| Trap::Other)
    }
}
