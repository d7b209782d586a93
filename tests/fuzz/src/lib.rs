//! Connects the targets of `shardlab_untrusted` to libFuzzer, and adds mutations that suit text.
//!
//! libFuzzer changes single bytes, which in a scenario or a SQL script nearly always gives a syntax
//! error. Most bugs lie behind the parser, so half of the mutations here keep the syntax intact.
//! They replace a number with an extreme one, or copy a word or a line from any input.
//!
//! For example, `at 1s crash n3` may become `at 4294967296s crash n3` or `at 1s restart n3`.

use std::ops::Range;
use std::ptr::null_mut;

pub use libfuzzer_sys;
use shardlab::base::Rng;
pub use shardlab_untrusted;

const SIGNAL_STACK_BYTES: usize = 1 << 20;

/// Numbers near the limits of common types. Some overflow only after a unit has scaled them.
const EXTREME_NUMBERS: [&str; 16] = [
    "0",
    "1",
    "-1",
    "256",
    "65535",
    "1000000",
    "2147483647",
    "4294967295",
    "4294967296",
    "18446744073709",
    "9223372036854775807",
    "-9223372036854775808",
    "18446744073709551615",
    "0.000001",
    "1e308",
    "1e-308",
];

/// Defines the entry points that libFuzzer calls, for the target of this name.
#[macro_export]
macro_rules! target {
    ($name:ident) => {
        use $crate::libfuzzer_sys::{self, fuzz_crossover, fuzz_mutator, fuzz_target};

        fuzz_target!(init: $crate::install_signal_stack(), |input: &[u8]| {
            $crate::shardlab_untrusted::$name(input);
        });
        fuzz_mutator!(|buffer: &mut [u8], length: usize, max_length: usize, seed: u32| {
            $crate::mutate(buffer, length, max_length, seed)
        });
        fuzz_crossover!(|input: &[u8], donor: &[u8], buffer: &mut [u8], seed: u32| {
            $crate::cross_over(input, donor, buffer, seed)
        });
    };
}

/// Gives libFuzzer's signal handler a stack of its own, which is otherwise a sanitizer's job. After
/// a stack overflow the handler could not run without one, and the input would not be saved.
pub fn install_signal_stack() {
    let memory = vec![0_u8; SIGNAL_STACK_BYTES].leak();
    let stack =
        libc::stack_t { ss_sp: memory.as_mut_ptr().cast(), ss_flags: 0, ss_size: memory.len() };
    // SAFETY: The memory of `stack` is never freed, and a zeroed `sigaction` is the default action.
    unsafe {
        assert_eq!(libc::sigaltstack(&stack, null_mut()), 0);
        // libFuzzer keeps this flag when it installs its handler.
        let action = libc::sigaction { sa_flags: libc::SA_ONSTACK, ..std::mem::zeroed() };
        assert_eq!(libc::sigaction(libc::SIGSEGV, &action, null_mut()), 0);
    }
}

/// Changes the input in the first `length` bytes of `buffer`, and returns its new length.
pub fn mutate(buffer: &mut [u8], length: usize, max_length: usize, seed: u32) -> usize {
    let mut rng = Rng::derive(seed.into(), /* stream */ 0);
    let input = buffer[..length].to_vec();
    match rng.below(6) {
        0 => cross_over(&input, &input, buffer, seed),
        1 | 2 => {
            let number = EXTREME_NUMBERS[rng.below(EXTREME_NUMBERS.len() as u64) as usize];
            let replaced = random_run(&input, u8::is_ascii_digit, &mut rng);
            splice(&input, replaced, number.as_bytes(), buffer)
        }
        _ => libfuzzer_sys::fuzzer_mutate(buffer, length, max_length),
    }
}

/// Writes `input` with a word or a line of `donor` to `buffer`, and returns the length.
pub fn cross_over(input: &[u8], donor: &[u8], buffer: &mut [u8], seed: u32) -> usize {
    let mut rng = Rng::derive(seed.into(), /* stream */ 1);
    if rng.below(2) == 0 {
        let is_in_word = |byte: &u8| byte.is_ascii_alphabetic() || *byte == b'_';
        let word = &donor[random_run(donor, is_in_word, &mut rng)];
        return splice(input, random_run(input, is_in_word, &mut rng), word, buffer);
    }
    let is_in_line = |byte: &u8| *byte != b'\n';
    let line = [b"\n", &donor[random_run(donor, is_in_line, &mut rng)]].concat();
    let line_end = random_run(input, is_in_line, &mut rng).end;
    splice(input, line_end..line_end, &line, buffer)
}

/// One of the maximal runs of bytes that satisfy `is_member`, or an empty range if there is none.
fn random_run(bytes: &[u8], is_member: impl Fn(&u8) -> bool, rng: &mut Rng) -> Range<usize> {
    let (mut runs, mut start) = (Vec::new(), 0);
    for run in bytes.split(|byte| !is_member(byte)) {
        if !run.is_empty() {
            runs.push(start..start + run.len());
        }
        start += run.len() + 1;
    }
    if runs.is_empty() { 0..0 } else { runs.swap_remove(rng.below(runs.len() as u64) as usize) }
}

/// Writes as much as fits of `input` with one range replaced, and returns the length.
fn splice(input: &[u8], replaced: Range<usize>, replacement: &[u8], buffer: &mut [u8]) -> usize {
    let output = [&input[..replaced.start], replacement, &input[replaced.end..]].concat();
    let length = output.len().min(buffer.len());
    buffer[..length].copy_from_slice(&output[..length]);
    length
}
