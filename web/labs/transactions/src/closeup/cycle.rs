//! Finds a cycle in a precedence graph.
//!
//! A history is serializable only if its transactions can be lined up so that every dependency
//! points forward, which a cycle makes impossible. A depth-first search has found one when it
//! reaches a vertex on the path that it is following.
//!
//! For example, with edges from Ann to Bob, from Ann to Cyd and from Cyd to Ann, the search meets a
//! dead end at Bob, backs up, and returns to Ann through Cyd.

use std::collections::BTreeSet;

/// The vertices along a cycle, with the first repeated at the end. `None` if there is no cycle.
pub(super) fn find(edges: &[[usize; 2]]) -> Option<Vec<usize>> {
    let mut visited = BTreeSet::new();
    edges.iter().find_map(|[from, _]| search(edges, *from, &mut Vec::new(), &mut visited))
}

/// A depth-first search from `vertex`, which was reached through `ancestors`.
fn search(
    edges: &[[usize; 2]],
    vertex: usize,
    ancestors: &mut Vec<usize>,
    visited: &mut BTreeSet<usize>,
) -> Option<Vec<usize>> {
    if let Some(start) = ancestors.iter().position(|ancestor| *ancestor == vertex) {
        return Some([&ancestors[start..], &[vertex]].concat());
    }
    if !visited.insert(vertex) {
        return None;
    }
    ancestors.push(vertex);
    let mut outgoing = edges.iter().filter(|[from, _]| *from == vertex);
    let cycle = outgoing.find_map(|[_, to]| search(edges, *to, ancestors, visited));
    ancestors.pop();
    cycle
}

#[cfg(test)]
mod tests {
    use wasm_bindgen_test::wasm_bindgen_test;
    #[wasm_bindgen_test]
    fn a_chain_is_not_a_cycle() {
        assert_eq!(super::find(&[[1, 2], [0, 1]]), None);
    }

    #[wasm_bindgen_test]
    fn a_cycle_behind_a_dead_end_is_found() {
        assert_eq!(super::find(&[[0, 1], [0, 2], [2, 0]]), Some(vec![0, 2, 0]));
    }
}
