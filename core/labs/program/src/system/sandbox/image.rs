//! Copies of a sandbox's memory, from which it can continue.
//!
//! Between two steps, the whole state of a program is in its linear memory, down to the suspended
//! `async` functions. A run keeps dozens of checkpoints, and a full copy of every node in each
//! would be wasteful, because little changes between them. An [`Image`] is therefore a list of
//! reference-counted pages, and shares each unchanged page with the image before it.
//!
//! For example, a node has 200 pages, of which a hundred steps change 30. The next image then
//! allocates only those 30.

use super::guest::{Guest, Trap, WASM_PAGE_BYTES};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// The memory begins with the C stack, which is empty between steps and so is not copied.
const STACK_BYTES: usize = 1 << 20;
const PAGE_BYTES: usize = 4 << 10;

#[derive(Default)]
pub(super) struct Image {
    pages: Vec<Rc<[u8]>>,
}

impl Image {
    /// Copies the memory of `guest`, sharing the pages that are the same in `previous`.
    pub(super) fn capture(guest: &dyn Guest, previous: &Self) -> Result<Self, Trap> {
        let bytes = read_heap(guest)?;
        let pages = bytes.chunks(PAGE_BYTES).enumerate().map(|(index, page)| {
            let unchanged = previous.pages.get(index).filter(|old| ***old == *page);
            unchanged.map_or_else(|| Rc::from(page), Rc::clone)
        });
        Ok(Self { pages: pages.collect() })
    }

    pub(super) fn memory_bytes(&self) -> usize {
        STACK_BYTES + self.pages.len() * PAGE_BYTES
    }

    /// Overwrites the memory of `guest`. A memory cannot shrink, and its size decides where later
    /// allocations go, so only a new instance is sure to continue exactly as the original would.
    pub(super) fn restore(&self, guest: &mut dyn Guest) -> Result<(), Trap> {
        write_heap(guest, &self.pages.concat())
    }
}

/// The memory without the stack.
pub(super) fn read_heap(guest: &dyn Guest) -> Result<Vec<u8>, Trap> {
    let mut bytes = vec![0; guest.memory_bytes().saturating_sub(STACK_BYTES)];
    guest.read(STACK_BYTES, &mut bytes)?;
    Ok(bytes)
}

pub(super) fn write_heap(guest: &mut dyn Guest, bytes: &[u8]) -> Result<(), Trap> {
    let missing_bytes = (STACK_BYTES + bytes.len()).saturating_sub(guest.memory_bytes());
    if missing_bytes > 0 {
        guest.grow_memory(missing_bytes.div_ceil(WASM_PAGE_BYTES))?;
    }
    guest.write(STACK_BYTES, bytes)
}
