//! Chooses the key at which to split a region that has grown too large.
//!
//! Keys differ in size, so the split goes by bytes rather than by the number of keys. For example,
//! if `a` has 90 bytes and `b` and `c` have 10 each, the region splits at `b`, which leaves `a`
//! alone in the left half. The split key is never the first key, so neither half is empty.

/// The first key with at least half of the bytes before it, or else the last key. `sizes` is in key
/// order. `None` if the total is within `limit` or there is only one key.
pub fn split_key_by_size<K: Clone>(sizes: &[(K, u64)], limit: u64) -> Option<K> {
    let total_bytes: u64 = sizes.iter().map(|(_, bytes)| bytes).sum();
    if total_bytes <= limit {
        return None;
    }
    let mut bytes_before = 0;
    let mut split_key = None;
    for ((_, previous_key_bytes), (key, _)) in sizes.iter().zip(sizes.iter().skip(1)) {
        bytes_before += previous_key_bytes;
        split_key = Some(key);
        if bytes_before * 2 >= total_bytes {
            break;
        }
    }
    split_key.cloned()
}
