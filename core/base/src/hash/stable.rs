//! Platform-independent hashing of simulation traces, to check that two runs were identical.
//!
//! Rust's hashers make no such promise: for example, a `usize` contributes four bytes in
//! WebAssembly and eight natively. [`StableHasher`] therefore widens every integer of up to 64
//! bits to one word, and cuts byte strings into words, before mixing them. Both `5_u8` and
//! `5_usize` become the word 5.
//!
//! **Precondition:** a hashed value contains no slice of `usize` or `isize`. The standard library
//! passes a slice of integers to the hasher as raw bytes, so its elements cannot be widened. All
//! supported platforms are little-endian, so slices of fixed-width integers are safe.
//!
//! The encoding into words (`WordHasher`) is separate from what is done with them (`WordSink`), so
//! that [`Prehashed`] can record the words of a large value once and replay them later.

use super::mix;
use crate::wide::mul_wide;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use core::ops::Deref;

/// A platform-independent hasher: `usize` is always hashed as 64 bits.
pub type StableHasher = WordHasher<Accumulator>;

/// [`Hash`] restricted to [`StableHasher`], so that type-erased values can implement it with one
/// virtual call per value instead of one per word.
pub trait Digest {
    /// Feeds the value to the hasher.
    fn digest(&self, state: &mut StableHasher);
}

impl<T: Hash> Digest for T {
    #[inline]
    fn digest(&self, state: &mut StableHasher) {
        self.hash(state);
    }
}

/// Encodes hasher input as 64-bit words and feeds them to a sink.
#[derive(Clone, Debug, Default)]
pub struct WordHasher<S>(S);

/// Consumes the words that a `WordHasher` produces.
pub trait WordSink {
    fn push_word(&mut self, word: u64);
    /// Words are little-endian.
    fn push_words(&mut self, words: &[[u8; 8]]);
    /// The hash of all the words so far.
    fn finalize(&self) -> u64;
}

/// A sink that mixes the words into a running hash.
#[derive(Clone, Debug, Default)]
pub struct Accumulator(u64);

/// Mixes a word into the state with a folded multiply, which XORs the two halves of a 128-bit
/// product. The constants are those of wyhash.
#[inline(always)]
fn mix_word(state: u64, word: u64) -> u64 {
    let keyed = state ^ (word ^ 0x2d35_8dcc_aa6c_78a5);
    let product = mul_wide(keyed, 0x8bb8_4b93_962e_acc9 ^ word.rotate_left(32));
    state.rotate_left(23) ^ product.low ^ product.high
}

impl WordSink for Accumulator {
    #[inline]
    fn push_word(&mut self, word: u64) {
        self.0 = mix_word(self.0, word);
    }

    fn push_words(&mut self, mut words: &[[u8; 8]]) {
        let mut state = self.0;
        while let [word, rest @ ..] = words {
            state = mix_word(state, u64::from_le_bytes(*word));
            words = rest;
        }
        self.0 = state;
    }

    fn finalize(&self) -> u64 {
        mix(self.0)
    }
}

/// Records the words, so that `Prehashed` can feed them to another hasher later.
impl WordSink for Vec<u8> {
    fn push_word(&mut self, word: u64) {
        self.push_words(&[word.to_le_bytes()]);
    }

    fn push_words(&mut self, words: &[[u8; 8]]) {
        self.extend_from_slice(words.as_flattened());
    }

    fn finalize(&self) -> u64 {
        StableHasher::of(self)
    }
}

impl StableHasher {
    /// The digest of one value.
    #[must_use]
    pub fn of<T: Hash + ?Sized>(value: &T) -> u64 {
        let mut hasher = Self::default();
        value.hash(&mut hasher);
        hasher.finish()
    }
}

impl<S: WordSink> Hasher for WordHasher<S> {
    fn finish(&self) -> u64 {
        self.0.finalize()
    }

    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        self.0.push_words(words);
        if !rest.is_empty() {
            let mut word = [0; 8];
            word[..rest.len()].copy_from_slice(rest);
            // The length goes in the top byte, to tell trailing zeros from padding.
            self.0.push_word(u64::from_le_bytes(word) ^ (rest.len() as u64) << 56);
        }
    }

    fn write_u8(&mut self, number: u8) {
        self.0.push_word(u64::from(number));
    }
    fn write_u16(&mut self, number: u16) {
        self.0.push_word(u64::from(number));
    }
    fn write_u32(&mut self, number: u32) {
        self.0.push_word(u64::from(number));
    }
    fn write_u64(&mut self, number: u64) {
        self.0.push_word(number);
    }
    fn write_usize(&mut self, number: usize) {
        self.0.push_word(number as u64);
    }
    fn write_i8(&mut self, number: i8) {
        self.0.push_word(number as u64);
    }
    fn write_i16(&mut self, number: i16) {
        self.0.push_word(number as u64);
    }
    fn write_i32(&mut self, number: i32) {
        self.0.push_word(number as u64);
    }
    fn write_i64(&mut self, number: i64) {
        self.0.push_word(number as u64);
    }
    fn write_isize(&mut self, number: isize) {
        self.0.push_word(number as u64);
    }
}

/// A shared immutable value with cached hasher input. The trace hashes every message, so a value
/// broadcast to many nodes would otherwise be traversed once per recipient.
#[derive(Debug)]
pub struct Prehashed<T>(Rc<PrehashedInner<T>>);

#[derive(Debug)]
struct PrehashedInner<T> {
    value: T,
    hasher_input: Vec<u8>,
}

/// Above this size only the digest is cached. Hashing the cached input takes linear time, so
/// sending a description of n nodes to all n of them would otherwise take quadratic time.
const MAX_CACHED_BYTES: usize = 1 << 16;

impl<T: Hash> Prehashed<T> {
    #[must_use]
    pub fn new(value: T) -> Self {
        let mut recorder = WordHasher(Vec::new());
        value.hash(&mut recorder);
        let hasher_input: Vec<u8> = if recorder.0.len() > MAX_CACHED_BYTES {
            recorder.finish().to_le_bytes().into()
        } else {
            recorder.0
        };
        Self(Rc::new(PrehashedInner { value, hasher_input }))
    }
}

impl<T> Clone for Prehashed<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> Deref for Prehashed<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.value
    }
}

/// Hashes like the inner value, or as its digest above `MAX_CACHED_BYTES`.
impl<T> Hash for Prehashed<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write(&self.0.hasher_input);
    }
}

#[cfg(test)]
mod tests {
    use super::super::ring_position;
    use super::*;

    #[test]
    fn prehashed_hashes_like_inner_value() {
        let value = (1_u8, "a name of some length", [7_i64, -7], Some(3_usize), ());
        let prehashed = Prehashed::new(value);
        assert_eq!(StableHasher::of(&prehashed), StableHasher::of(&value));
        assert_eq!(
            StableHasher::of(&(9_u32, &prehashed, "b")),
            StableHasher::of(&(9_u32, value, "b"))
        );
        assert_eq!(prehashed.1, value.1);
    }

    #[test]
    fn large_value_is_cached_as_digest() {
        let large = |last: u32| Prehashed::new((alloc::vec![Some(1_u32); MAX_CACHED_BYTES], last));
        assert_eq!(large(1).0.hasher_input.len(), 8);
        assert_ne!(StableHasher::of(&large(1)), StableHasher::of(&large(2)));
    }

    #[test]
    fn the_digest_is_pinned() {
        // Shared links and golden files depend on these values; they must never change.
        assert_eq!(StableHasher::of(&(1_u32, "n1", 7_u64)), 15_717_688_703_185_704_811);
        // `ring_position` is the hash that places a key on the consistent-hashing ring.
        assert_eq!(ring_position("user:1"), 4_276_021_600_403_166_465);
        assert_ne!(StableHasher::of("ab"), StableHasher::of("ba"));
        assert_ne!(StableHasher::of(&[0_u8; 3]), StableHasher::of(&[0_u8; 4]));
    }

    #[test]
    fn usize_hashes_like_u64() {
        let mut from_usize = StableHasher::default();
        5_usize.hash(&mut from_usize);
        let mut from_u64 = StableHasher::default();
        5_u64.hash(&mut from_u64);
        assert_eq!(from_usize.finish(), from_u64.finish());
    }
}
