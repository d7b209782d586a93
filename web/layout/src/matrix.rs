//! A matrix of how much moved from each source node (row) to each destination node (column).

/// The number of keys that moved from one node to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransferCount<'a> {
    pub source: &'a str,
    pub destination: &'a str,
    pub count: u32,
}

/// Transfer counts arranged as a table. Only nodes that sent or received keys appear in it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransferMatrix {
    pub sources: Vec<String>,
    pub destinations: Vec<String>,
    /// `rows[i][j]` is the count from `sources[i]` to `destinations[j]`.
    pub rows: Vec<Vec<u32>>,
    /// Sum of the counts whose row or column was cut off by the size limit.
    pub omitted: u32,
}

impl TransferMatrix {
    /// Keeps at most `limit` rows and columns, sorted like the node names in `order`.
    #[must_use]
    pub fn new(transfers: &[TransferCount<'_>], order: &[&str], limit: usize) -> Self {
        let nonzero = || transfers.iter().filter(|transfer| transfer.count > 0);
        let senders: Vec<&str> = nonzero().map(|transfer| transfer.source).collect();
        let receivers: Vec<&str> = nonzero().map(|transfer| transfer.destination).collect();
        let sources = headers(&senders, order, limit);
        let destinations = headers(&receivers, order, limit);
        let mut rows = vec![vec![0; destinations.len()]; sources.len()];
        let mut omitted = 0;
        for &TransferCount { source, destination, count } in nonzero() {
            let row = sources.iter().position(|name| name == source);
            let column = destinations.iter().position(|name| name == destination);
            match row.zip(column) {
                Some((row, column)) => rows[row][column] += count,
                None => omitted += count,
            }
        }
        Self { sources, destinations, rows, omitted }
    }

    #[must_use]
    pub fn max_count(&self) -> u32 {
        self.rows.iter().flatten().copied().max().unwrap_or_default()
    }
}

/// The first `limit` distinct names in `nodes`, sorted like `order`.
fn headers(nodes: &[&str], order: &[&str], limit: usize) -> Vec<String> {
    let known = order.iter().filter(|name| nodes.contains(name));
    let mut names: Vec<String> = known.take(limit).map(|name| (*name).to_owned()).collect();
    // Nodes that have left the cluster are not in `order`, and come last.
    for &node in nodes {
        let is_new = !order.contains(&node) && !names.iter().any(|name| name == node);
        if is_new && names.len() < limit {
            names.push(node.to_owned());
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::{TransferCount, TransferMatrix};

    #[test]
    fn builds_rows_and_columns() {
        let pair = |source, destination, count| TransferCount { source, destination, count };
        let pairs = [pair("n10", "n11", 3), pair("n2", "n11", 5), pair("n2", "n1", 1)];
        let order = ["n1", "n2", "n10", "n11"];
        let matrix = TransferMatrix::new(&pairs, &order, 9);
        assert_eq!(matrix.sources, ["n2", "n10"]);
        assert_eq!(matrix.destinations, ["n1", "n11"]);
        assert_eq!(
            (matrix.rows.as_slice(), matrix.omitted),
            ([vec![1, 5], vec![0, 3]].as_slice(), 0)
        );
        assert_eq!(matrix.max_count(), 5);
        let small = TransferMatrix::new(&pairs, &order, 1);
        assert_eq!((small.rows.as_slice(), small.omitted), ([vec![1]].as_slice(), 8));
        assert_eq!(TransferMatrix::new(&[], &order, 9), TransferMatrix::default());
    }
}
