//! What stays in a copy, found by decrypting all of it.

use tessera_base::time::now_ms;

use super::*;
use crate::backup::snapshot::Chunk;
use crate::off_site::{hold, record_restore, thinning};

impl Bench {
    /// The top folders with an object that holds `secret`, whether or not a snapshot names it.
    pub(super) fn folders_with(&self, secret: &[u8]) -> String {
        let (repository, mut folders) = (self.repository(), BTreeSet::new());
        for name in files_below(self.remote.path()).into_keys() {
            let mut content = repository.read_sealed_with(&name, |it| Some(it.to_vec())).unwrap_or_default();
            if let Some(id) = name.split('/').find_map(|it| hex::decode(it).ok()?.try_into().ok()) {
                repository.read_chunk(&Chunk { id, bytes: 1 << 16 }, &mut content).expect("a chunk");
            }
            if content.windows(secret.len()).any(|it| it == secret) {
                folders.extend(name.split('/').next().map(str::to_owned));
            }
        }
        Vec::from_iter(folders).join(" ")
    }
}

#[test]
fn a_compacted_pack_stays_while_a_reader_holds_its_snapshot_and_no_longer() {
    let (bench, now) = (Bench::new(), now_ms());
    let target = bench.target();
    let mut copier = bench.copier(&target);
    (1..=2).for_each(|pack| bench.append(pack, 100));
    let secret = fs::read(bench.path(1)).expect("a pack");
    copier.round(1).expect("a round");
    hold(&bench.repository(), &bench.newest()).expect("held");
    bench.remove(1, Absence::Unneeded);
    copier.round(2).expect("a round");
    for (days, oldest_ms, expected) in [(1, 1, "chunks"), (3, 2, "")] {
        assert_eq!(bench.thin_at(now + days * DAY_MS).expect("thinned"), Some(oldest_ms));
        assert_eq!(bench.folders_with(&secret), expected);
    }
    assert!(bench.repository().store().list("holds").expect("listed").is_empty());
}

#[test]
fn only_the_unfinished_uploads_of_a_dead_machine_are_abandoned() {
    let bench = Bench::new();
    let (dead, repository) = (bench.target(), bench.repository());
    let mut copier = bench.copier(&dead);
    bench.append(1, 100);
    copier.round(1).expect("a round");
    let unfinished = copier.writer.uploader.put(&mut vec![1; 100]).expect("uploaded");
    fs::remove_dir_all(bench.home.root().join("off-site")).expect("removed");
    record_restore(&bench.home, "a", &bench.newest()).expect("recorded");
    let target = bench.target();
    let abandoned = || thinning::abandoned(&repository, target.state().writer).expect("listed");
    assert_eq!(abandoned(), None);
    bench.append(1, 100);
    bench.copier(&target).round(2).expect("a round");
    assert_eq!(abandoned(), Some([unfinished.id].into()));
}
