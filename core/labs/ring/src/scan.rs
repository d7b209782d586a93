//! Who answers a scan under a map, and for which keys. Client and node must go by the same plan.

use super::map::Map;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_placement::Placed;
use shardlab_placement::range::Range;
use shardlab_runtime::client::{Rows, scan};
use shardlab_storage::{CowMap, Item, Key};

/// Who is asked from a key on: the owner of its range, or all that serve. Nobody if so many are away that a key may have no
/// owner that does: an answer without it would be wrong.
pub(super) fn asked(map: &Map, from: &Key) -> Vec<NodeId> {
    if ranges(map, from).is_some() {
        return map.serving(from).as_slice().iter().take(1).copied().collect();
    }
    let serving = map.members().iter().filter(|member| member.serves());
    let serving: Vec<NodeId> = serving.map(|member| member.node).collect();
    if map.members().len() - serving.len() < map.copies() { serving } else { Vec::new() }
}

/// What a node answers: its range, or the keys of which it is the first owner that serves.
pub(super) fn answer(
    map: &Map,
    me: NodeId,
    shelf: &mut CowMap<Item>,
    (from, count): (&Key, u16),
) -> Rc<Rows> {
    let mut next = None;
    if let Some(range) = ranges(map, from) {
        let behind = range.pieces().get(range.find(from.text().as_bytes()) + 1);
        next = behind.map(|piece| Key::new(&String::from_utf8_lossy(&piece.start)));
    }
    let is_own = |key: &Key| {
        map.owners(key).as_slice().iter().find(|it| **it == me || map.serves(**it)) == Some(&me)
    };
    let items = scan::read(shelf, (from, count), next.as_ref(), &is_own);
    Rows::new(from, items, next, [me.0].into())
}

/// The ranges, if the first owner of a key's range serves. Its other copies may lie apart, key by key.
fn ranges<'m>(map: &'m Map, from: &Key) -> Option<&'m Range> {
    let Placed::Range(range) = map.placed() else { return None };
    map.serves(*map.owners(from).as_slice().first()?).then_some(range)
}
