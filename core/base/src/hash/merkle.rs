//! Merkle tree hashing, as specified by RFC 6962.
//!
//! A Merkle tree hashes each leaf, and then each pair of hashes, up to a single root. Two lists are
//! equal if their roots are, and otherwise the unequal subtrees lead to the difference. If the
//! number of leaves is not a power of two, the left subtree takes the largest power of two below
//! it. For example, the root of three leaves is `node(node(leaf(a), leaf(b)), leaf(c))`.

use alloc::vec::Vec;
use sha2::{Digest, Sha256};

/// A SHA-256 digest.
pub type MerkleHash = [u8; 32];

// The prefixes keep a leaf whose bytes are two hashes from being mistaken for an inner node.
const LEAF_PREFIX: u8 = 0;
const NODE_PREFIX: u8 = 1;

/// The root of a perfect subtree with 2^`height` leaves.
struct Subtree {
    height: u32,
    hash: MerkleHash,
}

/// The hash of a leaf.
#[must_use]
pub fn leaf(bytes: &[u8]) -> MerkleHash {
    Sha256::new().chain_update([LEAF_PREFIX]).chain_update(bytes).finalize().into()
}

/// The hash of an inner node.
#[must_use]
pub fn node(left: &MerkleHash, right: &MerkleHash) -> MerkleHash {
    Sha256::new()
        .chain_update([NODE_PREFIX])
        .chain_update(left)
        .chain_update(right)
        .finalize()
        .into()
}

/// Root hash of the leaves; an empty tree hashes as the empty string.
#[must_use]
pub fn root<B: AsRef<[u8]>>(leaves: impl IntoIterator<Item = B>) -> MerkleHash {
    // The subtrees that await a sibling of equal height, largest first. Adding a leaf merges them
    // as incrementing a binary counter carries its bits.
    let mut subtrees: Vec<Subtree> = Vec::new();
    for bytes in leaves {
        let (mut height, mut hash) = (0, leaf(bytes.as_ref()));
        while let Some(left) = subtrees.pop_if(|left| left.height == height) {
            hash = node(&left.hash, &hash);
            height += 1;
        }
        subtrees.push(Subtree { height, hash });
    }
    // The subtrees that remain have different heights, and are joined from the right.
    let mut trees = subtrees.into_iter().rev().map(|subtree| subtree.hash);
    match trees.next() {
        Some(last) => trees.fold(last, |right, left| node(&left, &right)),
        None => Sha256::digest([]).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hex(root: &MerkleHash) -> alloc::string::String {
        root.iter().map(|byte| alloc::format!("{byte:02x}")).collect()
    }

    #[test]
    fn roots_match_reference() {
        let leaves: [&[u8]; 8] = [
            b"",
            b"\x00",
            b"\x10",
            b"\x20\x21",
            b"\x30\x31",
            b"\x40\x41\x42\x43",
            b"\x50\x51\x52\x53\x54\x55\x56\x57",
            b"\x60\x61\x62\x63\x64\x65\x66\x67\x68\x69\x6a\x6b\x6c\x6d\x6e\x6f",
        ];
        for (count, expected) in [
            (0, "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"),
            (1, "6e340b9cffb37a989ca544e6bb780a2c78901d3fb33738768511a30617afa01d"),
            (2, "fac54203e7cc696cf0dfcb42c92a1d9dbaf70ad9e621f4bd8d98662f00e3c125"),
            (6, "76e67dadbcdf1e10e1b74ddc608abd2f98dfb16fbce75277b5232a127f2087ef"),
            (8, "5dc9da79a70659a9ad559cb701ded9a2ab9d823aad2f4960cfe370eff4604328"),
        ] {
            assert_eq!(hex(&root(&leaves[..count])), expected, "{count} leaves");
        }
    }
}
