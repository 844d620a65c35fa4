//! Restores that are interrupted, follow a node, or meet a gap.

use std::fs;
use std::sync::atomic::Ordering::Relaxed;

use tessera_base::home::Home;
use tessera_base::locked;
use tessera_storage::{Engine, Pairs};

use super::{Bench, DATABASES, DAY_MS, Node, open, rows};
use crate::backup::manifest::pack_path;
use crate::images::mirror;
use crate::off_site::capture::Absence;
use crate::restoration::{Position, Restoration, Source};

struct Machine(tempfile::TempDir);

impl Machine {
    fn new() -> Self {
        Self(tempfile::tempdir().expect("a folder"))
    }

    fn resume(&self) -> Restoration {
        Restoration::open(&Home::new(self.0.path())).expect("opened")
    }

    fn advance(&self, bench: &Bench) -> Position {
        let mut restoration = self.resume();
        restoration.advance(&source(bench)).expect("advanced");
        restoration.position().expect("a position")
    }

    fn rows(&self) -> [Pairs; 2] {
        rows(&DATABASES.map(|name| open(&self.0.path().join(name))))
    }
}

fn source(bench: &Bench) -> Source {
    Source::new("a", bench.repository())
}

fn fail_request(bench: &Bench, number: usize) {
    bench.link.fails_at.store(bench.link.requests.load(Relaxed) + number, Relaxed);
}

/// Since the last call.
fn chunks_read(bench: &Bench) -> usize {
    std::mem::take(&mut *locked(&bench.link.read)).iter().filter(|it| it.starts_with("chunks/")).count()
}

#[test]
fn an_outage_at_any_request_is_an_error_and_the_restore_continues_after_it() {
    let bench = Bench::new();
    let expected = Node::open(&bench, None).run(|node, _| {
        assert!(node.ship(1) < node.ship(2));
        rows(&node.engines)
    });
    for number in 1.. {
        let machine = Machine::new();
        fail_request(&bench, number);
        let was_interrupted = machine.resume().complete(&source(&bench), &[]).is_err();
        bench.link.fails_at.store(0, Relaxed);
        if !was_interrupted {
            assert_eq!(machine.rows(), expected, "request {number}");
            if number > 12 {
                break;
            }
        }
        let (has_base, _) = (machine.resume().position().is_some(), chunks_read(&bench));
        assert_eq!(machine.advance(&bench).gap, None);
        assert!(machine.rows() == expected && !(has_base && chunks_read(&bench) > 0), "request {number}");
    }
}

#[test]
fn the_records_need_no_request_for_a_pack_and_a_large_pack_resumes() {
    let (bench, machine) = (Bench::new(), Machine::new());
    Node::open(&bench, None).run(|_, copier| {
        bench.append(2, 64 << 20);
        assert!(copier.round(2).expect("a round"));
    });
    let manifest = bench.repository().read_manifest(&bench.newest()).expect("a manifest");
    let (mut restoration, _) = (machine.resume(), chunks_read(&bench));
    restoration.complete(&source(&bench), &[]).expect("restored");
    assert!(chunks_read(&bench) <= manifest.files.len());
    // Two pages, the small pack, and 16 chunks of the large one.
    fail_request(&bench, 18);
    assert!(restoration.copy_images(true).is_err() && !machine.0.path().join(pack_path(2)).exists());
    assert!(chunks_read(&bench) >= 18);
    assert!(restoration.copy_images(false).expect("copied").is_empty() && chunks_read(&bench) <= 13);
    assert!(fs::read(machine.0.path().join(pack_path(2))).expect("a pack") == fs::read(bench.path(2)).expect("a pack"));
}

#[test]
fn a_follower_gets_small_files_stops_at_a_gap_and_passes_it_with_the_next_base() {
    let (bench, machine) = (Bench::new(), Machine::new());
    let [old, new] = ["old", "new"].map(|it| bench.home.root().join(it));
    fs::write(&old, "a").expect("written");
    Node::open(&bench, None).run(|node, copier| {
        node.ship(1);
        machine.advance(&bench);
        let (before, lost) = (rows(&node.engines), node.ship(2));
        node.ship(3);
        fs::rename(&old, &new).and_then(|()| fs::write(bench.segment(lost), "damaged")).expect("changed");
        copier.round(2).expect("a round");
        let position = machine.advance(&bench);
        assert_eq!((position.segment, position.gap.map(|it| it.from_ms)), (lost - 1, Some(position.time_ms)));
        assert!(machine.rows()[0].starts_with(&before[0]) && machine.rows()[0].len() < 3);
        assert_eq!(["old", "new"].map(|it| machine.0.path().join(it).exists()), [false, true]);

        node.engines.iter().for_each(|engine| engine.purge().expect("purged"));
        copier.round(1 + DAY_MS).expect("a round");
        node.ship(4);
        assert_eq!((machine.advance(&bench).gap, machine.rows()), (None, rows(&node.engines)));
    });
}

#[test]
fn the_record_of_a_purge_is_replaced_only_together_with_the_databases() {
    let bench = Bench::new();
    let machine = Machine::new();
    let restored = || fs::read_to_string(Home::new(machine.0.path()).purge_state()).expect("a record");
    fs::write(bench.home.purge_state(), "old").expect("written");
    Node::open(&bench, None).run(|node, copier| {
        node.ship(1);
        machine.advance(&bench);
        fs::write(bench.home.purge_state(), "newer").expect("written");
        copier.round(2).expect("a round");
        machine.advance(&bench);
        assert_eq!(restored(), "old");

        copier.round(1 + DAY_MS).expect("a round");
        machine.advance(&bench);
        assert_eq!(restored(), "newer");
    });
}

#[test]
fn an_older_snapshot_replaces_an_unfinished_restore_of_the_newest() {
    let (bench, machine) = (Bench::new(), Machine::new());
    let older = Node::open(&bench, None).run(|node, copier| {
        let older = bench.newest();
        node.ship(1);
        bench.append(1, 10);
        copier.round(2).expect("a round");
        older
    });
    machine.advance(&bench);
    assert_eq!(machine.rows()[0].len(), 1);
    machine.resume().complete_at(&source(&bench), &older).expect("restored");
    assert_eq!(machine.rows()[0].len(), 0);
}

#[test]
fn a_mirror_resumes_after_any_request_and_drops_a_compacted_pack_last() {
    let bench = Bench::new();
    let (target, repository) = (bench.target(), bench.repository());
    let mut copier = bench.copier(&target);
    let mut copy = |packs: [u64; 2]| {
        packs.iter().for_each(|pack| bench.append(*pack, 1000));
        assert!(copier.round(packs[0]).expect("a round"));
        repository.read_manifest(&bench.newest()).expect("a manifest")
    };
    let before = copy([1, 2]);
    bench.remove(1, Absence::Unneeded);
    let after = copy([2, 3]);
    for number in 1.. {
        let machine = Machine::new();
        let follow = |manifest| mirror(&repository, manifest, &Home::new(machine.0.path()), &|| false).is_ok();
        let mirrored = |pack| fs::read(machine.0.path().join(pack_path(pack))).ok();
        assert!(follow(&before));
        fail_request(&bench, number);
        let is_done = follow(&after);
        bench.link.fails_at.store(0, Relaxed);
        assert_eq!(mirrored(1).is_none(), is_done, "request {number}");
        assert!(follow(&after) && (1..=3).all(|pack| mirrored(pack) == fs::read(bench.path(pack)).ok()));
        chunks_read(&bench);
        assert!(follow(&after) && chunks_read(&bench) == 0);
        if is_done {
            break;
        }
    }
}

#[test]
fn a_blanked_object_leaves_the_copy_and_the_standby_and_only_its_chunk_is_sent() {
    for place in 0..3 {
        let (bench, standby) = (Bench::new(), tempfile::tempdir().expect("a directory"));
        let (target, repository) = (bench.target(), bench.repository());
        let mut copier = bench.copier(&target);
        let mut follow = |now_ms| {
            copier.round(now_ms).expect("a round");
            let manifest = repository.read_manifest(&bench.newest()).expect("a manifest");
            mirror(&repository, &manifest, &Home::new(standby.path()), &|| false).expect("mirrored");
            repository.newest_pack(1).expect("read").expect("the pack").chunks
        };
        for (now_ms, pack) in (1..).zip([1, 1, 1, 2]) {
            bench.append(pack, 100);
            follow(now_ms);
        }
        let (before, mut content, start) = (follow(5), fs::read(bench.path(1)).expect("a pack"), place * 100 + 20);
        let (original, time) =
            (content.clone(), bench.path(1).metadata().and_then(|it| it.modified()).expect("a time"));
        let write = |content: &[u8], later_ms: u64| {
            fs::write(bench.path(1), content).expect("written");
            let time = time + std::time::Duration::from_millis(later_ms);
            fs::File::open(bench.path(1)).and_then(|it| it.set_modified(time)).expect("dated");
        };
        let secret = Vec::from_iter(content.splice(start..start + 50, [0; 50]));
        write(&content, 2_100);
        locked(&bench.blanks).push(start as u64..start as u64 + 50);
        locked(&bench.flaws).push(0..300);
        assert!(follow(6) == before, "local damage must not replace a good chunk");
        locked(&bench.flaws).clear();
        let after = follow(7);
        assert_eq!(Vec::from_iter((0..3).filter(|it| before[*it] != after[*it])), [place]);
        assert!(follow(8) == after);
        assert_eq!(fs::read(standby.path().join(pack_path(1))).expect("a pack"), content);
        assert_eq!(bench.folders_with(&secret), "chunks");
        bench.thin_at(9 * DAY_MS).expect("thinned");
        assert_eq!(bench.folders_with(&secret), "");

        // An older backup brings the object back. In one case, that node blanks another before its first round.
        *locked(&bench.blanks) = Vec::from_iter((place == 1).then_some(0..10));
        write(&original, if place == 1 { 2_400 } else { 0 });
        assert!(follow(9 * DAY_MS) == follow(9 * DAY_MS + 1));
        assert_eq!(bench.restored(&bench.newest())[&pack_path(1)], original);
        assert_eq!(fs::read(standby.path().join(pack_path(1))).expect("a pack"), original);

        // A still older one, from when the pack was growing.
        let (earlier, time) = (&original[..original.len() - 10], time - std::time::Duration::from_secs(60));
        locked(&bench.blanks).clear();
        fs::write(bench.path(1), earlier).expect("written");
        fs::File::open(bench.path(1)).and_then(|it| it.set_modified(time)).expect("dated");
        follow(9 * DAY_MS + 2);
        assert_eq!(bench.restored(&bench.newest())[&pack_path(1)], earlier);
    }
}
