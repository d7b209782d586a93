//! Compiles programs, and remembers the results.
//!
//! Starting QuickJS and compiling a program take as long as hundreds of steps. Grading starts the
//! same program on every node, after every crash and for every seed, so the [`Engine`] does this
//! work once and keeps an image of the memory, from which each start continues.
//!
//! The image is taken before the program's first statement runs. A top-level `Math.random()` thus
//! gives each node its own number, as it would in a real process.

use super::guest::{Guest, GuestModule};
use super::image::{self, Image};
use super::quickjs::{Handle, QuickJs};
use crate::system::halt::Halt;
use crate::system::limits::{COMPILATION_FUEL, INSPECTION_FUEL, MAX_INSPECTED_BYTES};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use core::cell::{Cell, RefCell};
use once_cell::race::OnceRef;
use shardlab_base::Time;

const PRELUDE: &str = include_str!("prelude.js");

/// Enough for the clients and services of all tests of an exercise.
const MAX_CACHED_PROGRAMS: usize = 16;

/// Returns the present thread's engine, or a sentence that tells the user why there is none.
pub type EngineProvider = fn() -> Result<Rc<Engine>, String>;

static PROVIDER: OnceRef<'static, EngineProvider> = OnceRef::new();

/// Tells the lab how to get an engine. Only the first call in a process has an effect.
///
/// The lab is reached through a static registry and is `no_std`, so it can neither be handed an
/// engine nor keep one in a thread-local. The application does that for it.
pub fn install(provider: &'static EngineProvider) {
    PROVIDER.get_or_init(|| provider);
}

/// The functions that `prelude.js` returns.
#[derive(Clone, Copy)]
pub(super) struct Prelude {
    pub(super) deliver: Handle,
    pub(super) advance: Handle,
    pub(super) track_rejection: Handle,
    load: Handle,
    inspect: Handle,
    describe_error: Handle,
}

struct CompiledProgram {
    source: Rc<str>,
    result: Result<Rc<Image>, Halt>,
}

/// QuickJS with the node API, on some WebAssembly engine.
pub struct Engine {
    module: Box<dyn GuestModule>,
    pub(super) prelude: Prelude,
    /// The memory once the prelude has run.
    base_image: Image,
    /// The most recently used program comes last.
    programs: RefCell<VecDeque<CompiledProgram>>,
    /// The instance in which copies of nodes are inspected.
    scratch: Cell<Option<Box<dyn Guest>>>,
}

impl Engine {
    /// Starts QuickJS and runs the prelude. Fails if `module` is not the expected build.
    pub fn new(module: Box<dyn GuestModule>) -> Result<Rc<Self>, String> {
        let (prelude, base_image) = run_prelude(&*module)
            .map_err(|halt| format!("the JavaScript engine failed to start: {halt}"))?;
        let (programs, scratch) = (RefCell::default(), Cell::default());
        Ok(Rc::new(Self { module, prelude, base_image, programs, scratch }))
    }

    /// The engine that the application provides.
    pub fn current() -> Result<Rc<Self>, String> {
        let missing = || String::from("this application cannot run JavaScript programs");
        PROVIDER.get().ok_or_else(missing)?()
    }

    /// A new instance that continues from `image`.
    pub(super) fn resume(&self, image: &Image) -> Result<Box<dyn Guest>, Halt> {
        let mut guest = self.module.instantiate()?;
        image.restore(&mut *guest)?;
        Ok(guest)
    }

    /// The memory of a node that is about to run `source`.
    pub(super) fn compile(&self, source: &Rc<str>) -> Result<Rc<Image>, Halt> {
        let mut programs = self.programs.borrow_mut();
        let position = programs.iter().position(|program| program.source == *source);
        let program = match position.and_then(|position| programs.remove(position)) {
            Some(program) => program,
            None => CompiledProgram { source: source.clone(), result: self.compile_anew(source) },
        };
        let result = program.result.clone();
        // The host may have memory to spare at the next attempt.
        if !matches!(result, Err(Halt::HostOutOfMemory)) {
            programs.push_back(program);
        }
        if programs.len() > MAX_CACHED_PROGRAMS {
            programs.pop_front();
        }
        result
    }

    /// The program becomes the body of a function, so that it can be compiled without being run.
    /// That function returns another, through which an inspection reads the top-level variables.
    fn compile_anew(&self, source: &str) -> Result<Rc<Image>, Halt> {
        // Programs for Maelstrom begin with `#!`, which is legal only at the start of a script.
        let comment = if source.starts_with("#!") { "//" } else { "" };
        let script = format!(
            "(function () {{ \"use strict\";\n{comment}{source};return function () {{ \
             return eval(arguments[0]); }}; }})"
        );
        let mut guest = self.resume(&self.base_image)?;
        QuickJs::run(&mut *guest, &mut { COMPILATION_FUEL }, |quickjs| {
            quickjs.fill_mailbox(Time::ZERO, self.prelude.track_rejection)?;
            match quickjs.evaluate(&script, "node.js")? {
                Ok(function) => quickjs.invoke(self.prelude.load, Some(function)).map(drop),
                Err(error) => {
                    let description = quickjs.invoke(self.prelude.describe_error, Some(error))?;
                    let exception =
                        crate::system::protocol::parse(&quickjs.take_string(description)?)?;
                    Err(Halt::syntax_error(exception, source))
                }
            }
        })?;
        Ok(Rc::new(Image::capture(&*guest, &self.base_image)?))
    }

    /// Runs the prelude's `inspect` on a copy of the memory that `fill` writes. Running any code
    /// changes the heap, and merely looking at a node must not change the run.
    pub(super) fn inspect(
        &self,
        wall: Time,
        fill: impl FnOnce(&mut dyn Guest) -> Result<(), Halt>,
    ) -> Result<String, Halt> {
        let mut guest = self.scratch.take().map_or_else(|| self.module.instantiate(), Ok)?;
        fill(&mut *guest)?;
        let text = QuickJs::run(&mut *guest, &mut { INSPECTION_FUEL }, |quickjs| {
            quickjs.fill_mailbox(wall, self.prelude.track_rejection)?;
            let result = quickjs.invoke(self.prelude.inspect, None)?;
            quickjs.take_string(result)
        })?;
        // A memory cannot shrink, and a large one would leave later inspections no room to grow.
        if guest.memory_bytes() <= MAX_INSPECTED_BYTES {
            self.scratch.set(Some(guest));
        }
        Ok(text)
    }
}

fn run_prelude(module: &dyn GuestModule) -> Result<(Prelude, Image), Halt> {
    let mut guest = module.instantiate()?;
    let prelude = QuickJs::run(&mut *guest, &mut { COMPILATION_FUEL }, |quickjs| {
        quickjs.initialize()?;
        let exports = quickjs.evaluate(PRELUDE, "prelude.js")?.map_err(|_| Halt::DamagedRuntime)?;
        Ok(Prelude {
            deliver: quickjs.property(exports, "deliver")?,
            advance: quickjs.property(exports, "advance")?,
            track_rejection: quickjs.property(exports, "trackRejection")?,
            load: quickjs.property(exports, "load")?,
            inspect: quickjs.property(exports, "inspect")?,
            describe_error: quickjs.property(exports, "describeError")?,
        })
    })?;
    Ok((prelude, Image::capture(&*guest, &Image::default())?))
}

/// Copies the memory of one instance into another.
pub(super) fn copy_memory(from: &dyn Guest, to: &mut dyn Guest) -> Result<(), Halt> {
    Ok(image::write_heap(to, &image::read_heap(from)?)?)
}
