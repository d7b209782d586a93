//! The names and the parts that a scenario's `# closeup:` comments choose for the picture.
//!
//! A step should show only what it explains, and a lesson about a product should use that product's
//! words. [`Style`] carries these choices to the drawing code, and [`remove_hidden`] drops the data
//! of hidden parts beforehand, so that no message travels to a card that is absent.

use shardlab_lab_shards::view::closeup::{Endpoint, StoreCloseup};
use shardlab_ui::closeup::CloseupOptions;

/// The words for the parts of the store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Vocabulary {
    Shards,
    Ranges,
    /// MongoDB calls a group a shard, and a range a chunk.
    MongoDb,
    /// Vitess calls a group a shard, and knows a range only by its bounds.
    Vitess,
}

impl Vocabulary {
    pub(super) fn shard(self, shard: u16, store: &StoreCloseup) -> String {
        match self {
            Self::Shards => format!("Shard {shard}"),
            Self::Ranges => format!("Range {shard}"),
            Self::MongoDb => format!("Chunk {shard}"),
            Self::Vitess => {
                let entry = store.map.entries.iter().find(|entry| entry.shard == shard);
                // A range that the latest map no longer lists has only its number.
                let bounds = entry.and_then(|entry| entry.bounds.clone());
                bounds.unwrap_or_else(|| format!("Range {shard}"))
            }
        }
    }

    pub(super) fn controller(self) -> &'static str {
        match self {
            Self::Shards | Self::Ranges => "Controller",
            Self::MongoDb => "Config server",
            Self::Vitess => "Topology service",
        }
    }

    /// In a product, the store's client is a router, and a group has a name besides its machines.
    pub(super) fn is_product(self) -> bool {
        matches!(self, Self::MongoDb | Self::Vitess)
    }

    /// The name of the group with this label.
    pub(super) fn group(self, label: &str, store: &StoreCloseup) -> String {
        let index = store.groups.iter().position(|group| group.label == label);
        match (self, index) {
            (Self::MongoDb, Some(index)) => format!("Shard {}", char::from(b'A' + index as u8)),
            (Self::Vitess, Some(index)) => format!("Shard {index}"),
            _ => label.to_owned(),
        }
    }
}

/// The way in which the picture presents the shard map.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MapStyle {
    Hidden,
    Small,
    Large,
    /// The recent versions, one below the other.
    History,
}

/// The arrangement of the lower row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cards {
    Groups,
    Machines,
}

/// The choices that hold for a whole run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Style {
    pub words: Vocabulary,
    pub maps: MapStyle,
    /// The author's choice, which `groups::arrangement` overrides if the machines are too many.
    pub cards: Cards,
    pub has_move_steps: bool,
    /// A group that is behind the controller shows the version of its map.
    pub has_lag: bool,
}

impl Style {
    pub(super) fn new(options: &CloseupOptions<'_>) -> Self {
        let words = match options.shard_name {
            _ if options.gateway_name == Some("VTGate") => Vocabulary::Vitess,
            Some("Chunk") => Vocabulary::MongoDb,
            Some("Range") => Vocabulary::Ranges,
            _ => Vocabulary::Shards,
        };
        let maps = if options.hides("maps") {
            MapStyle::Hidden
        } else if options.shows("versions") {
            MapStyle::History
        } else if options.shows("large-map") {
            MapStyle::Large
        } else {
            MapStyle::Small
        };
        let cards = if options.shows("copies") { Cards::Machines } else { Cards::Groups };
        let (has_move_steps, has_lag) = (!options.hides("move-steps"), !options.hides("lag"));
        Self { words, maps, cards, has_move_steps, has_lag }
    }
}

/// Removes the data that the `hide` options name.
pub(super) fn remove_hidden(store: &mut StoreCloseup, options: &CloseupOptions<'_>) {
    let is_hidden = |endpoint| match endpoint {
        Endpoint::Controller => options.hides("maps"),
        Endpoint::Client(_) => options.hides("clients"),
        Endpoint::Group(_) => false,
    };
    store.messages.retain(|message| !is_hidden(message.from) && !is_hidden(message.to));
    if options.hides("clients") {
        store.clients.clear();
        store.omitted_clients = 0;
    }
    if options.hides("key-line") {
        store.ranges.clear();
    }
    for group in &mut store.groups {
        if options.hides("logs") {
            group.replicas.iter_mut().for_each(|replica| replica.log.clear());
        }
        if options.hides("values") {
            let on_replicas = group.replicas.iter_mut().flat_map(|replica| &mut replica.shards);
            let copies = group.shards.iter_mut().chain(on_replicas);
            copies.flat_map(|copy| &mut copy.rows).for_each(|row| row.value.clear());
        }
    }
}
