//! Rewrites the QuickJS module so that it can run untrusted programs deterministically.
//!
//! QuickJS can be interrupted between JavaScript instructions, but not within a built-in function.
//! A single `new Array(1e9).fill(0)` would therefore still freeze the page. The limits are instead
//! added to the WebAssembly itself, where nothing escapes them, and where they take effect at the
//! same instruction in every browser and in the CLI.
//!
//! - **Computation.** A global counts *fuel*. Code can run for long only by looping, by calling or
//!   by copying memory, so each loop iteration, each function that calls another, and each 64 bytes
//!   of a bulk copy spend one unit. The module traps when none is left.
//! - **Recursion.** Another global counts the calls in progress, and the module traps at a depth that
//!   every host's stack can hold. QuickJS limits only its own stack, of which some recursive
//!   functions use so little that the host would overflow first, each at a different depth.
//! - **Memory.** The memory gets a maximum size, and the module traps when it cannot grow. QuickJS
//!   would otherwise throw an exception that the program could catch.
//! - **Isolation.** Each import is replaced by a function within the module. The result imports
//!   nothing, so a program can reach nothing, even through a bug in QuickJS.
//!
//! Imports come first in a module's numbering of functions. Their replacements go in front of the
//! other functions, and the new helpers behind them, so no existing number changes.
//!
//! `core/labs/program/src/system/sandbox/guest.rs` describes the result from its user's side.

use std::collections::VecDeque;

use anyhow::{Context, Result, bail, ensure};
use wasm_encoder::reencode::{Error, Reencode, utils};
use wasm_encoder::{
    BlockType, CodeSection, ConstExpr, ExportKind, ExportSection, Function, FunctionSection,
    GlobalSection, GlobalType, ImportSection, InstructionSink, MemArg, MemArgTarget, MemoryType,
    Module, TypeSection, ValType,
};
use wasmparser::{Export, Import, Operator, Parser, Payload, TypeRef};

/// 16 MB, in pages of 64 kB.
const MAX_MEMORY_PAGES: u64 = 256;
/// A bulk copy spends one unit of fuel for every 2⁶ bytes.
const BYTES_PER_FUEL_LOG2: i32 = 6;
/// V8 and Wasmtime can hold at least five times as many of QuickJS's smallest frames.
const MAX_CALL_DEPTH: i32 = 2_000;

// After a trap, the fuel counter says which limit was reached.
const OUT_OF_FUEL: i32 = 0;
const OUT_OF_MEMORY: i32 = -1;
const TOO_DEEP: i32 = -2;

// The *mailbox* is the lowest part of the module's stack, which QuickJS's own limit on recursion
// leaves unused. The host writes its fields before each step.
const WALL_CLOCK_ADDRESS: i32 = 16;
const REJECTION_TRACKER_ADDRESS: i32 = 24;
/// Room for the two arguments of the rejection tracker.
const ARGUMENTS_ADDRESS: i32 = 28;
const STACK_BYTES: i32 = 1 << 20;

/// WASI's error number for a function that is not implemented.
const NOT_IMPLEMENTED: i32 = 52;

const WORD: MemArg =
    MemArg { offset: 0, align: 2, target: MemArgTarget::Memory(0), ordering: None };
const DOUBLE_WORD: MemArg = MemArg { align: 3, ..WORD };

/// Returns `module` with the limits, and without imports.
pub fn add_limits(module: &[u8]) -> Result<Vec<u8>> {
    let mut rewriter = Rewriter::survey(module)?;
    let mut output = Module::new();
    rewriter.parse_core_module(&mut output, Parser::new(0), module)?;
    Ok(output.finish())
}

/// A function that is added to the module. Each takes and returns one `i32`.
#[derive(Clone, Copy)]
enum Helper {
    /// Sets the fuel, and returns what was left. It also resets the depth, which a trap leaves high.
    SwapFuel,
    /// Spends the fuel for copying this many bytes, and returns its argument.
    ChargeBytes,
    /// Takes the place of `memory.grow`.
    GrowMemory,
}

const HELPERS: [Helper; 3] = [Helper::SwapFuel, Helper::ChargeBytes, Helper::GrowMemory];

/// An imported function, as the type and the code of its replacement.
struct Stub {
    type_index: u32,
    body: Function,
}

struct Rewriter {
    stubs: Vec<Stub>,
    /// The indexes of the new items, which follow the existing ones of their kind.
    helper_type: u32,
    first_helper: u32,
    fuel: u32,
    depth: u32,
    /// The result type of each function whose body has yet to be rewritten, in order.
    result_types: VecDeque<BlockType>,
}

impl Rewriter {
    /// Counts the items of `module`, and confirms the assumptions that the rewrite makes.
    fn survey(module: &[u8]) -> Result<Self> {
        let (mut imports, mut exports) = (Vec::new(), Vec::new());
        let (mut results_by_type, mut result_types) = (Vec::new(), VecDeque::new());
        let mut global_count = 0;
        for payload in Parser::new(0).parse_all(module) {
            match payload? {
                Payload::TypeSection(section) => {
                    for signature in section.into_iter_err_on_gc_types() {
                        results_by_type.push(result_type(&signature?)?);
                    }
                }
                Payload::ImportSection(section) => {
                    imports = section.into_imports().collect::<Result<_, _>>()?;
                }
                Payload::FunctionSection(section) => {
                    for type_index in section {
                        let result = results_by_type.get(type_index? as usize);
                        result_types.push_back(*result.context("a function has no type")?);
                    }
                }
                Payload::GlobalSection(section) => {
                    global_count = section.count();
                    check_globals(section)?;
                }
                Payload::ExportSection(section) => {
                    exports = section.into_iter().collect::<Result<_, _>>()?;
                }
                _ => {}
            }
        }
        let stubs = imports.iter().map(|import| stub(import, &exports));
        Ok(Self {
            stubs: stubs.collect::<Result<_>>()?,
            helper_type: results_by_type.len() as u32,
            first_helper: (imports.len() + result_types.len()) as u32,
            fuel: global_count,
            depth: global_count + 1,
            result_types,
        })
    }

    fn index_of(&self, helper: Helper) -> u32 {
        self.first_helper + helper as u32
    }

    fn spend_one_unit(&self, code: &mut InstructionSink<'_>) {
        code.global_get(self.fuel).i32_eqz().if_(BlockType::Empty).unreachable().end();
        code.global_get(self.fuel).i32_const(1).i32_sub().global_set(self.fuel);
    }

    fn change_depth(&self, code: &mut InstructionSink<'_>, change: i32) {
        code.global_get(self.depth).i32_const(change).i32_add().global_set(self.depth);
    }

    /// Wraps a function's code in a block, so that every branch out of it reaches `leave_function`.
    fn enter_function(&self, code: &mut InstructionSink<'_>, result_type: BlockType) {
        self.spend_one_unit(code);
        self.change_depth(code, 1);
        code.global_get(self.depth).i32_const(MAX_CALL_DEPTH).i32_gt_s();
        self.trap_if(code, TOO_DEEP);
        code.block(result_type);
    }

    /// Follows the function's own `end`, which now closes the block of `enter_function`.
    fn leave_function(&self, code: &mut InstructionSink<'_>) {
        self.change_depth(code, -1);
        code.end();
    }

    /// Traps if the condition on the stack is true, and leaves `reason` in the fuel counter.
    fn trap_if(&self, code: &mut InstructionSink<'_>, reason: i32) {
        code.if_(BlockType::Empty).i32_const(reason).global_set(self.fuel).unreachable().end();
    }

    fn helper_body(&self, helper: Helper) -> Function {
        let mut function = Function::new([]);
        let code = &mut function.instructions();
        match helper {
            Helper::SwapFuel => {
                code.i32_const(0).global_set(self.depth);
                code.global_get(self.fuel).local_get(0).global_set(self.fuel);
            }
            Helper::ChargeBytes => {
                code.global_get(self.fuel).local_get(0).i32_const(BYTES_PER_FUEL_LOG2).i32_shr_u();
                code.i32_sub().global_set(self.fuel).global_get(self.fuel).i32_const(0).i32_lt_s();
                self.trap_if(code, OUT_OF_FUEL);
                code.local_get(0);
            }
            Helper::GrowMemory => {
                code.local_get(0).memory_grow(0).local_tee(0).i32_const(0).i32_lt_s();
                self.trap_if(code, OUT_OF_MEMORY);
                code.local_get(0);
            }
        }
        code.end();
        function
    }
}

fn result_type(signature: &wasmparser::FuncType) -> Result<BlockType> {
    match signature.results() {
        [] => Ok(BlockType::Empty),
        [result] => Ok(BlockType::Result(ValType::try_from(*result)?)),
        _ => bail!("QuickJS has a function with several results"),
    }
}

/// A copy of a node consists of its memory alone, without the stack. That is enough only if the
/// stack comes first in the memory, and if its pointer is the only global that changes.
fn check_globals(section: wasmparser::GlobalSectionReader<'_>) -> Result<()> {
    for (index, global) in section.into_iter().enumerate() {
        let global = global?;
        let initial_value = global.init_expr.get_operators_reader().read()?;
        let is_stack_pointer = matches!(initial_value, Operator::I32Const { value: STACK_BYTES });
        let is_expected = if index == 0 { is_stack_pointer } else { !global.ty.mutable };
        ensure!(is_expected, "QuickJS has a new memory layout: global {index} is unexpected");
    }
    Ok(())
}

/// The replacement of an import. An unknown one is an error, because it needs a decision.
fn stub(import: &Import<'_>, exports: &[Export<'_>]) -> Result<Stub> {
    let TypeRef::Func(type_index) = import.ty else { bail!("{} is not a function", import.name) };
    let mut body = Function::new([]);
    let code = &mut body.instructions();
    match import.name {
        // The third parameter points to the result.
        "clock_time_get" => {
            code.local_get(2).i32_const(WALL_CLOCK_ADDRESS).i64_load(DOUBLE_WORD);
            code.i64_store(DOUBLE_WORD).i32_const(0);
        }
        "host_promise_rejection" => call_rejection_tracker(code, exports)?,
        // Zero means UTC, no interruption, no module, and success with unchanged bytes.
        "host_get_timezone_offset"
        | "host_interrupt"
        | "host_module_normalize"
        | "host_module_load"
        | "random_get" => {
            code.i32_const(0);
        }
        "fd_close" | "fd_fdstat_get" | "fd_seek" | "fd_write" => {
            code.i32_const(NOT_IMPLEMENTED);
        }
        // No host function is ever registered.
        "host_call" => {
            code.unreachable();
        }
        name => bail!("QuickJS has the new import `{name}`, which needs a replacement"),
    }
    code.end();
    Ok(Stub { type_index, body })
}

/// QuickJS reports `(promise, reason, is_handled)` when a promise without a handler is rejected, or
/// gets a handler afterwards. This passes the report on to `trackRejection` in `prelude.js`, so that
/// an exception in an `async` function that nobody awaits is not lost.
fn call_rejection_tracker(code: &mut InstructionSink<'_>, exports: &[Export<'_>]) -> Result<()> {
    let exported = |name: &str| {
        let export = exports.iter().find(|export| export.name == name);
        export.map(|export| export.index).with_context(|| format!("QuickJS does not export {name}"))
    };
    let (call, free) = (exported("qjs_call")?, exported("qjs_free_value")?);
    let [promise, reason, is_handled] = [0, 1, 2];
    code.i32_const(ARGUMENTS_ADDRESS).local_get(promise).i32_store(WORD);
    code.i32_const(ARGUMENTS_ADDRESS + 4).local_get(reason).i32_store(WORD);
    // `qjs_call(function, this, argument_count, arguments)`, without the reason if it is handled.
    code.i32_const(REJECTION_TRACKER_ADDRESS).i32_load(WORD).local_get(promise);
    code.i32_const(1).i32_const(2).local_get(is_handled).select();
    code.i32_const(ARGUMENTS_ADDRESS).call(call).call(free);
    code.local_get(promise).call(free).local_get(reason).call(free);
    Ok(())
}

fn makes_calls(body: &wasmparser::FunctionBody<'_>) -> wasmparser::Result<bool> {
    for operator in body.get_operators_reader()? {
        if let Operator::Call { .. }
        | Operator::CallIndirect { .. }
        | Operator::ReturnCall { .. }
        | Operator::ReturnCallIndirect { .. } = operator?
        {
            return Ok(true);
        }
    }
    Ok(false)
}

impl Reencode for Rewriter {
    type Error = !;

    fn parse_type_section(
        &mut self,
        types: &mut TypeSection,
        section: wasmparser::TypeSectionReader<'_>,
    ) -> Result<(), Error> {
        utils::parse_type_section(self, types, section)?;
        types.ty().function([ValType::I32], [ValType::I32]);
        Ok(())
    }

    fn parse_import_section(
        &mut self,
        _: &mut ImportSection,
        _: wasmparser::ImportSectionReader<'_>,
    ) -> Result<(), Error> {
        Ok(())
    }

    fn parse_function_section(
        &mut self,
        functions: &mut FunctionSection,
        section: wasmparser::FunctionSectionReader<'_>,
    ) -> Result<(), Error> {
        for stub in &self.stubs {
            functions.function(stub.type_index);
        }
        utils::parse_function_section(self, functions, section)?;
        for _ in HELPERS {
            functions.function(self.helper_type);
        }
        Ok(())
    }

    fn memory_type(&mut self, memory: wasmparser::MemoryType) -> Result<MemoryType, Error> {
        Ok(MemoryType { maximum: Some(MAX_MEMORY_PAGES), ..utils::memory_type(self, memory) })
    }

    fn parse_global_section(
        &mut self,
        globals: &mut GlobalSection,
        section: wasmparser::GlobalSectionReader<'_>,
    ) -> Result<(), Error> {
        utils::parse_global_section(self, globals, section)?;
        let counter = GlobalType { val_type: ValType::I32, mutable: true, shared: false };
        for _ in [self.fuel, self.depth] {
            globals.global(counter, &ConstExpr::i32_const(0));
        }
        Ok(())
    }

    fn parse_export_section(
        &mut self,
        exports: &mut ExportSection,
        section: wasmparser::ExportSectionReader<'_>,
    ) -> Result<(), Error> {
        utils::parse_export_section(self, exports, section)?;
        exports.export("swap_fuel", ExportKind::Func, self.index_of(Helper::SwapFuel));
        Ok(())
    }

    fn parse_code_section(
        &mut self,
        code: &mut CodeSection,
        section: wasmparser::CodeSectionReader<'_>,
    ) -> Result<(), Error> {
        for stub in &self.stubs {
            code.function(&stub.body);
        }
        utils::parse_code_section(self, code, section)?;
        for helper in HELPERS {
            code.function(&self.helper_body(helper));
        }
        Ok(())
    }

    fn parse_function_body(
        &mut self,
        code: &mut CodeSection,
        body: wasmparser::FunctionBody<'_>,
    ) -> Result<(), Error> {
        let mut function = self.new_function_with_parsed_locals(&body)?;
        let result_type = self.result_types.pop_front().unwrap_or(BlockType::Empty);
        // A function that calls no other cannot recurse, and is too frequent to slow down.
        let is_counted = makes_calls(&body)?;
        if is_counted {
            self.enter_function(&mut function.instructions(), result_type);
        }
        for operator in body.get_operators_reader()? {
            let operator = operator?;
            let begins_loop = matches!(operator, Operator::Loop { .. });
            match operator {
                Operator::MemoryGrow { .. } => {
                    function.instructions().call(self.index_of(Helper::GrowMemory));
                    continue;
                }
                // The length is the last operand of each, and so is on top of the stack.
                Operator::MemoryCopy { .. } | Operator::MemoryFill { .. } => {
                    function.instructions().call(self.index_of(Helper::ChargeBytes));
                }
                Operator::Return
                | Operator::ReturnCall { .. }
                | Operator::ReturnCallIndirect { .. }
                    if is_counted =>
                {
                    self.change_depth(&mut function.instructions(), -1);
                }
                _ => {}
            }
            function.instruction(&self.instruction(operator)?);
            if begins_loop {
                self.spend_one_unit(&mut function.instructions());
            }
        }
        if is_counted {
            self.leave_function(&mut function.instructions());
        }
        code.function(&function);
        Ok(())
    }

    /// Names and other custom sections would only enlarge the download.
    fn parse_custom_section(
        &mut self,
        _: &mut Module,
        _: wasmparser::CustomSectionReader<'_>,
    ) -> Result<(), Error> {
        Ok(())
    }
}
