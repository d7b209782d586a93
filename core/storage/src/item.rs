//! The keys, values and versions that the replicated key-value stores hold and exchange.
//!
//! Most of those stores place data by consistent hashing, so a key carries its hash, its *position*
//! on the ring, and sorts by it. The keys of one ring segment are then adjacent in a store.

use super::map::Keyed;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use core::cmp::Ordering;
use core::fmt;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use shardlab_base::hash::ring_position;
use shardlab_base::hash::tagged;

/// A key with its hash-ring position. The position is inline because comparisons rarely need the
/// text; the text is behind a thin pointer to keep events small.
#[derive(Clone)]
pub struct Key {
    position: u64,
    text: Rc<Box<str>>,
}

impl Key {
    #[must_use]
    pub fn new(text: &str) -> Self {
        Self { position: ring_position(text), text: Rc::new(text.into()) }
    }

    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    #[must_use]
    pub fn position(&self) -> u64 {
        self.position
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        self.position == other.position && self.text == other.text
    }
}
impl Eq for Key {}
impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Orders by ring position, then by text.
impl Ord for Key {
    fn cmp(&self, other: &Self) -> Ordering {
        // Equal keys usually share one allocation, so comparing pointers avoids loading the text.
        let compare_texts = || {
            if Rc::ptr_eq(&self.text, &other.text) {
                Ordering::Equal
            } else {
                self.text.cmp(&other.text)
            }
        };
        self.position.cmp(&other.position).then_with(compare_texts)
    }
}
impl Hash for Key {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.position());
    }
}
impl fmt::Debug for Key {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.text())
    }
}

/// A last-write-wins timestamp from the writer's clock, and thus sensitive to skew.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Version(pub u64);

/// The number of low bits of a `Version` that hold the writer's node ID.
const NODE_BITS: u32 = 8;

impl Version {
    /// The clock reading `now`, followed by the low bits of the node ID, which break ties.
    ///
    /// If that does not exceed `previous`, the result is `previous + 1`, which no longer contains
    /// the node ID. To keep the tie-breaker, pass a `now` above `previous.timestamp()`.
    #[must_use]
    pub fn next(now: u64, node: u32, previous: Self) -> Self {
        let tie_breaker = u64::from(node) % (1 << NODE_BITS);
        Self(((now << NODE_BITS) | tie_breaker).max(previous.0 + 1))
    }

    /// The clock reading with which this version begins.
    #[must_use]
    pub fn timestamp(self) -> u64 {
        self.0 >> NODE_BITS
    }

    /// The smallest version for a clock reading.
    #[must_use]
    pub fn min_at(now: u64) -> Self {
        Self(now << NODE_BITS)
    }
}

impl Serialize for Key {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.text())
    }
}

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Rc::<str>::deserialize(deserializer).map(|text| Self::new(&text))
    }
}

/// The contents of one version of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Value {
    Text(Rc<str>),
    /// A synthetic payload that counts as `bytes` long but is never allocated. The number `stamp`
    /// stands in for its contents, so that values can be told apart.
    Filler {
        stamp: u32,
        bytes: u32,
    },
    /// Records a delete, so that an older version cannot bring the key back.
    Tombstone,
}

// Implements `Hash` with fixed variant tags, which keeps trace hashes stable.
tagged!(Value {
    0 Text(payload),
    1 Filler { stamp, bytes },
    2 Tombstone,
});

impl Value {
    /// The simulated size of the contents.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Text(text) => text.len() as u64,
            Self::Filler { bytes, .. } => u64::from(*bytes),
            Self::Tombstone => 0,
        }
    }

    /// The value as views and messages show it.
    #[must_use]
    pub fn format(&self) -> String {
        match self {
            Self::Text(text) => String::from(&**text),
            Self::Filler { stamp, bytes } => alloc::format!("#{stamp} ({bytes} B)"),
            Self::Tombstone => String::from("null"),
        }
    }

    /// A label that is short enough to draw. A generated value has no contents, so its stamp stands
    /// for it, as in `#17`. Appends make a text grow throughout a run, so only its end is shown.
    #[must_use]
    pub fn short_label(&self) -> String {
        const MAX_CHARS: usize = 24;
        match self {
            Self::Filler { stamp, .. } => alloc::format!("#{stamp}"),
            Self::Text(text) => match text.char_indices().nth_back(MAX_CHARS - 1) {
                Some((start, _)) if start > 0 => alloc::format!("…{}", &text[start..]),
                _ => self.format(),
            },
            Self::Tombstone => self.format(),
        }
    }
}

/// One version of one key.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Item {
    pub key: Key,
    pub version: Version,
    pub value: Value,
}

/// The simulated size of an item's metadata.
const OVERHEAD_BYTES: u64 = 16;

impl Item {
    /// An item that exists before the run starts.
    #[must_use]
    pub fn preloaded(key: &str, value: Value) -> Self {
        Self { key: Key::new(key), version: Version(1), value }
    }

    /// Simulated size on disk or on the wire.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.key.text().len() as u64 + self.value.bytes() + OVERHEAD_BYTES
    }
}

impl Keyed for Item {
    fn key(&self) -> &Key {
        &self.key
    }
}
