//! Packs that are lost under a running store: what is reported, and what heals it.

use super::*;

impl PackCopy for Vec<u8> {
    fn bytes(&self) -> u64 {
        self.len() as u64
    }

    fn read_at(&self, out: &mut [u8], offset: u64) -> Result<(), String> {
        out.copy_from_slice(&self[offset as usize..][..out.len()]);
        Ok(())
    }
}

/// Gets a pack of three objects and the offset of the second. Returns what is left of the file.
type Harm = fn(Vec<u8>, usize) -> Option<Vec<u8>>;

pub(super) fn flipped(mut pack: Vec<u8>, at: usize) -> Vec<u8> {
    pack[at] ^= 1;
    pack
}

/// With the objects that each takes.
const HARMS: [(Harm, &[usize]); 7] = [
    (|_, _| None, &[0, 1, 2]),
    (|_, _| Some(Vec::new()), &[0, 1, 2]),
    (|pack, second| Some(pack[..second].to_vec()), &[1, 2]),
    (|pack, second| Some(pack[..second + 500].to_vec()), &[1, 2]),
    (|pack, second| Some([&pack[..second], &vec![0; pack.len() - second]].concat()), &[1, 2]),
    (|pack, second| Some(flipped(pack, second + 20)), &[1]),
    (|pack, second| Some(flipped(pack, second + 500)), &[1]),
];

fn object(number: usize) -> Vec<u8> {
    sample(number as u64, 1000)
}

/// Returns the store and the intact pack, after checking that exactly the lost objects are reported.
fn harmed(directory: &Path, engine: &MemoryEngine, (harm, lost): (Harm, &[usize]), restarts: bool) -> (Rig, Vec<u8>) {
    let (mut rig, path) = (Rig::open(directory, engine), pack_path(directory, 1));
    let receipts = [0, 1, 2].map(|number| rig.put(&object(number), b"envelope"));
    assert_eq!(rig.store.read(&receipts[0].hash).unwrap(), object(0));
    let intact = fs::read(&path).unwrap();
    match harm(intact.clone(), receipts[1].place.offset() as usize) {
        Some(left) => fs::write(&path, left).unwrap(),
        None => fs::remove_file(&path).unwrap(),
    }
    if restarts {
        drop(rig);
        rig = Rig::open(directory, engine);
    }
    assert!(is_flawed(directory, engine));
    rig.store.census().unwrap();
    let reported: Vec<ObjectHash> = rig.store.survey(0).unwrap().remove(0).lost.into_values().collect();
    assert_eq!(reported, lost.iter().map(|number| receipts[*number].hash).collect::<Vec<_>>());
    (rig, intact)
}

fn is_flawed(directory: &Path, engine: &MemoryEngine) -> bool {
    Inventory::new(directory, site_key(), engine).check(1, &|_| true).unwrap().iter().any(|flaw| flaw.is_needed)
}

fn assert_healed(mut rig: Rig, directory: &Path, engine: &MemoryEngine) {
    rig.put(&object(3), b"envelope");
    for _ in 0..2 {
        rig.store.census().unwrap();
        assert!(rig.store.survey(0).unwrap().is_empty() && !is_flawed(directory, engine));
        assert_eq!(rig.store.damages(10).unwrap(), []);
        for content in (0..4).map(object) {
            assert!(rig.store.read(&ObjectHash::of(&content)).unwrap() == content);
        }
        drop(rig);
        rig = Rig::open(directory, engine);
    }
}

#[test]
fn only_an_intact_copy_of_the_same_pack_heals_it() {
    let other = TempDir::new().unwrap();
    let rig = Rig::rebuild(other.path());
    for number in 5..8 {
        rig.put(&object(number), b"envelope");
    }
    let foreign = fs::read(pack_path(other.path(), 1)).unwrap();
    for (case, restarts) in HARMS.into_iter().flat_map(|case| [(case, false), (case, true)]) {
        let (directory, engine) = (TempDir::new().unwrap(), new_engine());
        let (rig, intact) = harmed(directory.path(), &engine, case, restarts);
        let mut damaged = rig.store.survey(0).unwrap().remove(0);
        let rotten = flipped(intact.clone(), intact.len() / 2);
        for (copy, lost) in [(foreign.clone(), case.1.len()), (rotten, 1), (intact.clone(), 0)] {
            rig.store.repair(&mut damaged, Box::new(copy)).unwrap();
            assert_eq!(damaged.lost.len(), lost, "{damaged:?}");
        }
        assert!(fs::read(pack_path(directory.path(), 1)).unwrap() == intact);
        assert_healed(rig, directory.path(), &engine);
    }
}

#[test]
fn sending_the_lost_objects_again_ends_the_report() {
    for (case, restarts) in HARMS.into_iter().flat_map(|case| [(case, false), (case, true)]) {
        let (directory, engine) = (TempDir::new().unwrap(), new_engine());
        let (rig, _) = harmed(directory.path(), &engine, case, restarts);
        for number in case.1 {
            assert_ne!(rig.store.damages(1).unwrap(), []);
            assert!(rig.put(&object(*number), b"again").is_new);
        }
        assert_healed(rig, directory.path(), &engine);
    }
}

#[test]
fn putting_the_file_back_ends_the_report() {
    for case in HARMS {
        let (directory, engine) = (TempDir::new().unwrap(), new_engine());
        let (rig, intact) = harmed(directory.path(), &engine, case, false);
        drop(rig);
        fs::write(pack_path(directory.path(), 1), intact).unwrap();
        assert_healed(Rig::open(directory.path(), &engine), directory.path(), &engine);
    }
}

#[test]
fn compaction_does_not_hide_a_truncation() {
    let (directory, engine) = (TempDir::new().unwrap(), new_engine());
    let (rig, _) = harmed(directory.path(), &engine, HARMS[2], true);
    assert!(matches!(rig.store.compact(1, &mut |_| Ok(())), Err(StoreError::Damaged { .. })));
}
