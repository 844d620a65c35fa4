//! The ledger as tiles, read by somebody else's reader of transparency logs: every entry and every earlier ledger is
//! proved from the files alone, and the tiles that are new are those that the other one expects.
//! What a node does with them is tried in the black-box test of recoveries.

use std::collections::BTreeMap;

use proptest::prelude::*;
use tessera_consensus::checkpoint::{SignedCheckpoint, cosign};
use tessera_consensus::replica::Replica;
use tessera_consensus::replica::tiles::{self, Tile};
use tessera_consensus::wire::v1::{Batch, VERSION};
use tessera_consensus::{LedgerSize, UnixMillis};
use tlog_tiles::{Hash, TileHashReader, TileReader};

use crate::world::{World, ledger_engine};

const ENTRIES: u64 = 600;

/// Tiles by the path under which the other reader looks for them.
struct Files(BTreeMap<String, Vec<u8>>);

impl Files {
    fn of(replica: &Replica, size: LedgerSize) -> Self {
        let bytes = |tile: &Tile| replica.tile(tile).expect("the ledger has it");
        // That reader also knows tiles of other heights, and names the height first.
        let path = |tile: &Tile| tile.path().replacen("tile/", "tile/8/", 1);
        Self(tiles::tiles(LedgerSize(0), size).map(|tile| (path(&tile), bytes(&tile))).collect())
    }
}

impl TileReader for Files {
    fn height(&self) -> u8 {
        8
    }
    fn read_tiles(&self, tiles: &[tlog_tiles::Tile]) -> Result<Vec<Vec<u8>>, tlog_tiles::Error> {
        Ok(tiles.iter().map(|tile| self.0[&tile.path()].clone()).collect())
    }
    fn save_tiles(&self, _: &[tlog_tiles::Tile], _: &[Vec<u8>]) {}
}

fn filled() -> (World, std::sync::Arc<Replica>) {
    let world = World::new(&["127.0.0.1:1".into()], UnixMillis::from_seconds(1));
    let replica = world.replica(ledger_engine());
    let command = |sequence: u64| world.command(world.member(), sequence, &vec![7; sequence as usize]);
    let batch = Batch {
        version: VERSION,
        previous: replica.genesis_hash(),
        time: UnixMillis::from_seconds(2),
        proposer: world.nodes[0].id(),
        submissions: (0..ENTRIES).map(command).collect(),
    };
    replica.apply_batch(&batch, Default::default()).expect("applied");
    (world, replica)
}

#[test]
fn another_reader_finds_every_entry_and_every_earlier_ledger() {
    let (world, replica) = filled();
    let checkpoint = replica.checkpoint().expect("checkpoint");
    let core = &world.nodes[0];
    let name = core.join.join.name.parse().expect("name");
    let signature = cosign(&checkpoint, &name, &core.checkpoint, 3);
    let note = SignedCheckpoint::new(checkpoint, vec![signature]).expect("note").to_note();
    let read = tlog_tiles::Checkpoint::from_reader(&mut note.as_bytes(), false).expect("a checkpoint");
    assert_eq!(read.size(), ENTRIES);

    let files = Files::of(&replica, LedgerSize(ENTRIES));
    let hashes = TileHashReader::new(ENTRIES, *read.hash(), &files);
    let of_entries = |(path, _): &(&String, &Vec<u8>)| path.starts_with("tile/8/entries/");
    let leaves = files.0.iter().filter(of_entries).flat_map(|(_, tile)| tiles::entries(tile).expect("entries"));
    let mut count = 0;
    for (index, entry) in (0..).zip(leaves) {
        let proof = tlog_tiles::prove_record(ENTRIES, index, &hashes).expect("proof");
        let leaf = tlog_tiles::record_hash(&entry.leaf);
        tlog_tiles::check_record(&proof, ENTRIES, *read.hash(), index, leaf).expect("the entry is in the ledger");
        count += 1;
    }
    assert_eq!(count, ENTRIES);
    for size in [1, 255, 256, 257, 512, ENTRIES] {
        let proof = tlog_tiles::prove_tree(ENTRIES, size, &hashes).expect("proof");
        let root = Hash(*replica.root_at(LedgerSize(size)).expect("root").as_bytes());
        tlog_tiles::check_tree(&proof, ENTRIES, *read.hash(), size, root).expect("the earlier ledger begins this one");
    }
}

#[test]
fn what_the_ledger_has_not_and_what_is_no_tile_is_refused() {
    let (_, replica) = filled();
    let absent: [(Option<u8>, u64, u16); 8] = [
        (None, 2, 256),
        (None, 0, 0),
        (None, 0, 257),
        (Some(0), 3, 1),
        (Some(1), 0, 3),
        (Some(8), 0, 1),
        (Some(255), u64::MAX, 256),
        (None, u64::MAX / 256, 256),
    ];
    for (level, number, width) in absent {
        let tile = Tile { level, number, width };
        let refused = replica.tile(&tile).expect_err("there is no such tile").to_string();
        assert!(refused.contains(&tile.path()), "{refused}");
    }
    for broken in [&[0][..], &[0, 1], &[0, 1, 7, 0], &[255, 255, 1]] {
        assert!(tiles::entries(broken).is_none(), "{broken:?}");
    }
}

proptest! {
    #[test]
    fn new_tiles_are_those_that_others_expect(sizes in (0..1_u64 << 40, 0..100_000_u64)) {
        let (from, to) = (sizes.0, sizes.0 + sizes.1);
        let ours = tiles::tiles(LedgerSize(from), LedgerSize(to)).filter(|tile| tile.level.is_some());
        let ours: Vec<String> = ours.map(|tile| tile.path().replacen("tile/", "tile/8/", 1)).collect();
        let theirs: Vec<String> = tlog_tiles::Tile::new_tiles(8, from, to).iter().map(tlog_tiles::Tile::path).collect();
        prop_assert_eq!(ours, theirs);
    }
}
