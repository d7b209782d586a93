//! Chooses the key at which to split a region that has grown too large.
//!
//! Keys differ in size, so the split goes by bytes rather than by the number of keys. For example,
//! if `a` has 90 bytes and `b` and `c` have 10 each, the region splits at `b`, which leaves `a`
//! alone in the left half. The split key is never the first key, so neither half is empty.

/// A key and the total size of its versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeySize<K> {
    pub key: K,
    pub bytes: u64,
}

/// The first key with at least half of the bytes before it, or else the last key. `sizes` is in key
/// order. `None` if the total is within `limit` or there is only one key.
pub fn split_key_by_size<K: Clone>(sizes: &[KeySize<K>], limit: u64) -> Option<K> {
    let total_bytes: u64 = sizes.iter().map(|size| size.bytes).sum();
    if total_bytes <= limit {
        return None;
    }
    let mut bytes_before = 0;
    let mut split_key = None;
    for (previous, candidate) in sizes.iter().zip(sizes.iter().skip(1)) {
        bytes_before += previous.bytes;
        split_key = Some(&candidate.key);
        if bytes_before * 2 >= total_bytes {
            break;
        }
    }
    split_key.cloned()
}
