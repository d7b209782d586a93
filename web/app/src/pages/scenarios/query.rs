//! Parses the gallery's search text into terms, and expands their synonyms.
//!
//! Users type questions and the jargon of other systems, which the scenarios may not contain. So
//! the query is normalized, its stop words are dropped, and each known phrase gains the words that
//! the scenarios use for it. A word such as "vs" divides the query into the *sides* of a
//! comparison.
//!
//! For example, "2PC vs sagas" has two sides. The first has the term `2pc`, with the synonym
//! `two phase`, and the second has the term `saga`.

/// Comma-separated phrases that a user may type, and the phrases that the scenarios use for them.
const SYNONYMS: &[(&str, &str)] = &[
    ("sharding, horizontal partitioning", "sharding, resharding, shard key"),
    ("partition key, distribution key, sharding key", "shard key"),
    ("consistent hashing, consistent hash, virtual node", "vnode, hash ring"),
    ("reshard, resharding, rebalance, rebalancing, scaling", "growth, resharding"),
    ("hotspot, hot spot, hot partition, celebrity", "hot"),
    ("2pc, xa, two phase commit", "two phase"),
    ("2pl, two phase locking, pessimistic", "locking, deadlock"),
    (
        "occ, optimistic concurrency control, optimistic concurrency, optimistic locking",
        "optimistic",
    ),
    ("isolation level", "isolation, anomaly"),
    ("snapshot isolation", "repeatable read, write skew"),
    ("serializability, ssi", "serializable"),
    ("acid", "atomicity, isolation, durability"),
    ("dynamo, cassandra, riak, scylladb, leaderless, eventual consistency", "quorum"),
    ("dynamodb", "quorum, hot key, load based splitting"),
    ("postgres, postgresql", "postgres, postgresql, isolation, citus"),
    ("spanner, truetime", "commit wait"),
    ("tikv", "percolator, tidb, load based splitting"),
    ("consensus, paxos, etcd, zookeeper", "raft"),
    ("failover, election", "leader"),
    ("netsplit, split brain, cap theorem, cap", "network partition, isolated"),
    ("linearizability, strong consistency", "linearizable"),
    ("vector clock, version vector", "sibling"),
    ("lww, last write wins", "later write"),
    ("staleness, replication lag", "stale"),
    ("drift, ntp", "clock"),
    ("outage, failure", "crash"),
    ("jepsen, chaos", "nemesis"),
    ("cdc, change data capture", "change feed, outbox"),
    ("secondary index, gsi", "global index"),
    ("csv, excel", "column"),
    ("rocksdb, leveldb, sstable", "lsm"),
    ("btree", "b tree"),
    ("wal", "write ahead log"),
    ("p50, p95, p99, p99.9, percentile", "latency"),
    ("straggler, limping", "slow"),
    ("coordinated omission", "closed loop"),
];

/// Words that are ignored in a query, because they say nothing about its subject.
const STOP_WORDS: &str = "a an and are data do does from happens how i in is it many much my of on \
                          should the there to what when which why with";

/// Words that separate the sides of a comparison, as in "2pc vs saga".
const SEPARATORS: &str = "vs versus or";

const NUMBERS: [&str; 11] =
    ["zero", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine", "ten"];

/// A word or phrase of the query. Its patterns are substrings to find in normalized text.
pub(super) struct Term {
    pub literal: String,
    pub synonyms: Vec<String>,
}

/// Lowercase singular words with a space on both sides, so that patterns can match word boundaries.
pub(super) fn normalize(text: &str) -> String {
    // Without the abbreviation, a search for two-phase commit would find two-phase locking.
    let text = text.to_lowercase().replace("two-phase locking", "2pl locking");
    let words =
        text.split(|character: char| !character.is_alphanumeric()).filter(|word| !word.is_empty());
    words.fold(" ".to_owned(), |normalized, word| normalized + singular(word) + " ")
}

/// Strips a plural ending. Short words such as "is" and "has" are left alone.
fn singular(word: &str) -> &str {
    let has_es_plural = ["xes", "shes"].iter().any(|ending| word.ends_with(ending));
    word.strip_suffix(if has_es_plural { "es" } else { "s" })
        .filter(|stem| stem.len() > 2)
        .unwrap_or(word)
}

/// The terms on each side of a comparison. An ordinary query has one side.
pub(super) fn parse(query: &str) -> Vec<Vec<Term>> {
    let [query, stop_words, separators] = [query, STOP_WORDS, SEPARATORS].map(normalize);
    let mut sides = Vec::new();
    let mut terms = Vec::new();
    let mut rest = query.as_str();
    while let Some(word) = rest.split_whitespace().next() {
        let term = known_phrase(rest).unwrap_or_else(|| plain_word(word));
        // A literal begins with the space before its first word, just as `rest` does.
        rest = &rest[term.literal.trim_end().len()..];
        let whole_word = format!(" {word} ");
        if separators.contains(&whole_word) {
            sides.push(std::mem::take(&mut terms));
        } else if !stop_words.contains(&whole_word) {
            terms.push(term);
        }
    }
    sides.push(terms);
    sides.retain(|terms| !terms.is_empty());
    sides
}

/// The longest phrase of `SYNONYMS` at the start of `text`. Only whole words match it, so that
/// "OCC" does not find "occurs".
fn known_phrase(text: &str) -> Option<Term> {
    let known_phrases = SYNONYMS.iter().flat_map(|(phrases, synonyms)| {
        phrases.split(',').map(move |phrase| (normalize(phrase), synonyms))
    });
    let (literal, synonyms) = known_phrases
        .filter(|(phrase, _)| text.starts_with(phrase))
        .max_by_key(|(phrase, _)| phrase.len())?;
    Some(Term { literal, synonyms: synonyms.split(',').map(normalize).collect() })
}

/// A word matches as a prefix, because the user may still be typing it. A number matches exactly,
/// in digits or spelled out.
fn plain_word(word: &str) -> Term {
    let Ok(number) = word.parse::<usize>() else {
        return Term { literal: format!(" {word}"), synonyms: Vec::new() };
    };
    let spelled = NUMBERS.get(number).copied().map(normalize);
    Term { literal: format!(" {word} "), synonyms: spelled.into_iter().collect() }
}
