//! Rounds against a real directory, with packs that the test appends to, loses and compacts.

mod golden;
mod log;
mod upkeep;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Write;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rand::{Rng, RngCore, SeedableRng};
use tessera_base::config::OffSiteConfig;
use tessera_base::home::Home;
use tessera_base::locked;

use super::capture::{Absence, Captured, Place, Source};
use super::check::{Sample, check};
use super::round::Copier;
use super::sheet::Sheet;
use super::upload::Target;
use super::writer::Writer;
use crate::backup::manifest::pack_path;
use crate::backup::repository::Repository;
use crate::backup::snapshot::ChunkId;
use crate::backup::source::{self, PACKS};
use crate::backup::store::{Directory, Store};

const DAY_MS: u64 = 86_400_000;

/// Counts requests, and fails the one whose number is `fails_at`.
#[derive(Default)]
struct Link {
    requests: AtomicUsize,
    fails_at: AtomicUsize,
    read: Mutex<BTreeSet<String>>,
}

struct Remote(Directory, Arc<Link>);

impl Remote {
    fn reach(&self) -> anyhow::Result<&Directory> {
        anyhow::ensure!(self.1.requests.fetch_add(1, Relaxed) + 1 != self.1.fails_at.load(Relaxed), "the link broke");
        Ok(&self.0)
    }
}

impl Store for Remote {
    fn put(&self, name: &str, content: &[u8]) -> anyhow::Result<()> {
        assert!(self.0.get(name)?.is_none(), "{name} is written twice");
        assert!(tessera_federation::wire::v3::is_object_name(name), "a partner would refuse {name}");
        // The answer is lost, and not the request.
        self.0.put(name, content).and(self.reach().map(drop))
    }

    fn get(&self, name: &str) -> anyhow::Result<Option<Vec<u8>>> {
        locked(&self.1.read).insert(name.into());
        self.reach()?.get(name)
    }

    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        self.reach()?.list(folder)
    }

    fn delete(&self, name: &str) -> anyhow::Result<()> {
        self.reach()?.delete(name)
    }
}

struct Bench {
    home: Home,
    remote: tempfile::TempDir,
    _local: tempfile::TempDir,
    link: Arc<Link>,
    growing: Mutex<Place>,
    absent: Mutex<BTreeMap<u64, Absence>>,
    stubs: Mutex<BTreeMap<u64, Vec<ChunkId>>>,
    flaws: Mutex<Vec<Range<u64>>>,
    blanks: Mutex<Vec<Range<u64>>>,
    originals: Mutex<BTreeMap<u64, u64>>,
}

impl Source for Bench {
    fn durable_end(&self) -> Place {
        *locked(&self.growing)
    }

    fn absence(&self, pack: u64) -> anyhow::Result<Absence> {
        Ok(locked(&self.absent).get(&pack).copied().unwrap_or(Absence::Unneeded))
    }

    fn evicted_chunks(&self, pack: u64) -> anyhow::Result<Vec<ChunkId>> {
        Ok(locked(&self.stubs).get(&pack).cloned().unwrap_or_default())
    }

    fn converted_from(&self, pack: u64) -> anyhow::Result<Option<u64>> {
        Ok(locked(&self.originals).get(&pack).copied())
    }

    fn blank_ranges(&self, _: u64) -> anyhow::Result<Vec<Range<u64>>> {
        Ok(locked(&self.blanks).clone())
    }

    fn flaws(&self, _: u64, _: &[Range<u64>]) -> anyhow::Result<Vec<Range<u64>>> {
        Ok(locked(&self.flaws).clone())
    }

    fn capture(&self, _: &str) -> anyhow::Result<Captured> {
        Ok(Captured { files: source::small_files(&self.home, &[])?, checkpoints: Vec::new() })
    }
}

type Files = BTreeMap<String, Vec<u8>>;

fn files_below(root: &Path) -> Files {
    let files = source::list(root, Path::new(""), &|path| path == Path::new("off-site")).expect("files");
    files.iter().map(|it| (it.path.display().to_string(), fs::read(&it.location).expect("a file"))).collect()
}

impl Bench {
    fn new() -> Self {
        let [local, remote] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
        fs::create_dir_all(local.path().join(PACKS)).expect("created");
        let ((link, absent, flaws), growing) = (Default::default(), Mutex::new(Place { pack: 0, offset: 0 }));
        Self {
            home: Home::new(local.path()),
            remote,
            _local: local,
            link,
            growing,
            absent,
            stubs: Mutex::default(),
            blanks: Mutex::default(),
            originals: Mutex::default(),
            flaws,
        }
    }

    fn config(&self) -> OffSiteConfig {
        OffSiteConfig { name: "a".into(), directory: Some("/mnt/异地".into()), ..OffSiteConfig::default() }
    }

    fn target(&self) -> Target {
        Target::new(&self.home, &self.config())
    }

    fn repository(&self) -> Repository {
        Repository::off_site(Box::new(Remote(Directory::new(self.remote.path()), self.link.clone())), "a", &[7; 32])
    }

    fn copier<'t>(&'t self, target: &'t Target) -> Copier<'t> {
        Copier::new(Writer::open(target, self.repository(), true).expect("opened"), self, self.home.root())
    }

    fn path(&self, pack: u64) -> PathBuf {
        self.home.root().join(pack_path(pack))
    }

    fn append(&self, pack: u64, bytes: usize) {
        let mut content = vec![0; bytes];
        tessera_base::rng().fill_bytes(&mut content);
        let mut file = fs::File::options().append(true).create(true).open(self.path(pack)).expect("a pack");
        file.write_all(&content).expect("written");
        *locked(&self.growing) = Place { pack, offset: file.metadata().expect("a size").len() };
    }

    fn remove(&self, pack: u64, absence: Absence) {
        locked(&self.absent).insert(pack, absence);
        fs::remove_file(self.path(pack)).expect("removed");
    }

    fn newest(&self) -> String {
        self.repository().snapshots().expect("names").pop().expect("a snapshot")
    }

    fn restored(&self, name: &str) -> Files {
        let (repository, mut files, mut content) = (self.repository(), Files::new(), Vec::new());
        let manifest = repository.read_manifest(name).expect("a manifest");
        for file in repository.expand(&manifest, true, Err).expect("pages").files {
            for chunk in &file.chunks {
                repository.read_chunk(chunk, &mut content).expect("a chunk");
                files.entry(file.path.clone()).or_default().extend_from_slice(&content);
            }
        }
        files
    }

    fn thin(&self) {
        let newest = self.repository().read_manifest(&self.newest()).expect("a manifest");
        self.thin_at(newest.created_ms).expect("thinned").expect("its own");
    }

    fn thin_at(&self, now_ms: u64) -> anyhow::Result<Option<u64>> {
        let expiry = super::expiry::Expiry { wall_ms: now_ms, certain_ms: now_ms, days: 2 };
        super::thinning::thin(&self.repository(), self, |_| true, expiry)
    }
}

#[test]
fn broken_links_compaction_and_thinning_leave_every_snapshot_whole_and_nothing_else() {
    let (bench, mut rng) = (Bench::new(), rand_chacha::ChaCha8Rng::seed_from_u64(1));
    let (target, mut packs, mut expected) = (bench.target(), vec![1020], BTreeMap::new());
    let mut copier = bench.copier(&target);
    for day in 1..=40 {
        let growing = packs[packs.len() - 1];
        bench.append(growing, rng.random_range(1..500));
        if rng.random_bool(0.3) {
            packs.push(growing + 1);
            bench.append(growing + 1, 100);
        }
        if packs.len() > 2 && rng.random_bool(0.3) {
            bench.remove(packs.remove(rng.random_range(0..packs.len() - 1)), Absence::Unneeded);
        }
        fs::write(bench.home.root().join("log"), vec![day as u8 / 5; day as usize]).expect("written");
        bench.link.fails_at.store(bench.link.requests.load(Relaxed) + rng.random_range(1..20), Relaxed);
        if copier.round(day * DAY_MS).is_err() {
            copier = bench.copier(&target);
            assert!(copier.round(day * DAY_MS).expect("a round"));
        }
        bench.link.fails_at.store(0, Relaxed);
        expected.insert(day * DAY_MS, files_below(bench.home.root()));
    }
    bench.thin();
    locked(&bench.link.read).clear();
    let (repository, mut days) = (bench.repository(), BTreeSet::new());
    for name in repository.snapshots().expect("names") {
        let manifest = repository.read_manifest(&name).expect("a manifest");
        assert!(manifest.preserved.is_empty() && bench.restored(&name) == expected[&manifest.created_ms], "{name}");
        days.insert(manifest.created_ms / DAY_MS);
    }
    assert_eq!(days, (38..=40).collect());
    assert_eq!(*locked(&bench.link.read), files_below(bench.remote.path()).into_keys().collect());
}

#[test]
fn a_round_costs_the_same_whatever_the_archive_holds() {
    let requests = [1, 120].map(|packs| {
        let bench = Bench::new();
        (1..=packs).for_each(|pack| bench.append(pack * 100, 10));
        let target = bench.target();
        let mut copier = bench.copier(&target);
        copier.round(1).expect("a round");
        [0, 10].map(|bytes| {
            bench.append(packs * 100, bytes);
            bench.link.requests.store(0, Relaxed);
            copier.round(2).expect("a round");
            bench.link.requests.load(Relaxed)
        })
    });
    assert_eq!(requests, [[1, 5], [1, 5]]);
}

#[test]
fn damage_on_one_side_does_not_spread_to_the_other() {
    let bench = Bench::new();
    (1..=5).for_each(|pack| bench.append(pack, if pack == 5 { 9 << 20 } else { 100 }));
    let (target, intact) = (bench.target(), files_below(bench.home.root()));
    let mut copier = bench.copier(&target);
    // Damaged before the first upload, and then repaired.
    fs::write(bench.path(1), [0; 100]).expect("written");
    locked(&bench.flaws).push(10..20);
    copier.round(1).expect("a round");
    assert_eq!(target.state().missing_packs, 5);
    fs::write(bench.path(1), &intact[&pack_path(1)]).expect("written");
    locked(&bench.flaws).clear();
    copier.round(2).expect("a round");
    assert!(target.state().missing_packs == 0 && bench.restored(&bench.newest()) == intact);

    let chunks = files_below(bench.remote.path()).into_keys().filter(|name| name.starts_with("chunks"));
    chunks.for_each(|name| fs::write(bench.remote.path().join(name), b"damaged").expect("written"));
    // The shelf's page hides the damage below it.
    for damaged in [1, 5, 0] {
        assert_eq!(check(&bench.repository(), &target.folder, Sample::ALL).expect("checked"), damaged);
        copier.round(3).expect("a round");
        assert!(target.folder.resends().is_empty());
    }

    bench.remove(1, Absence::Lost);
    bench.remove(2, Absence::Evicted);
    fs::write(bench.path(3), b"truncated").expect("written");
    fs::write(bench.path(4), [0; 100]).expect("written");
    assert!(copier.round(4).expect("a round") && bench.copier(&target).round(5).expect("a round"));
    assert!(bench.restored(&bench.newest()) == intact);
    let restored = bench.repository().read_snapshot(&bench.newest()).expect("a snapshot").files;
    assert_eq!(restored.into_iter().map(|file| file.path).collect::<Vec<_>>(), [1, 3, 4, 5].map(pack_path));
}

#[test]
fn a_node_restored_from_an_older_state_keeps_the_newer_images_until_they_are_released() {
    let bench = Bench::new();
    [1, 2].into_iter().for_each(|pack| bench.append(pack, 200));
    let (old_target, newer) = (bench.target(), files_below(bench.home.root()));
    let mut old_machine = bench.copier(&old_target);
    old_machine.round(1).expect("a round");
    let name = bench.newest();
    fs::remove_dir_all(bench.home.root().join("off-site")).expect("removed");
    bench.remove(2, Absence::Unneeded);
    fs::write(bench.path(1), &newer[&pack_path(1)][..100]).expect("written");
    let target = bench.target();
    let mut copier = bench.copier(&target);
    for day in 1..30 {
        bench.append(1, 100);
        copier.round(day * DAY_MS).expect("a round");
    }
    assert!(old_machine.round(2).is_err() && Writer::open(&old_target, bench.repository(), false).is_err());
    bench.thin();
    assert!(bench.restored(&name) == newer);
    super::release(&bench.home, "a", &name).expect("released");
    copier.round(30 * DAY_MS).expect("a round");
    bench.thin();
    assert!(!bench.repository().snapshots().expect("names").contains(&name));
    assert!(bench.restored(&bench.newest()) == files_below(bench.home.root()));
}

#[test]
fn uploads_are_spaced_by_the_bandwidth_limit() {
    let bench = Bench::new();
    let target = Target::new(&bench.home, &OffSiteConfig { bytes_per_second: Some(16_000), ..bench.config() });
    let start = Instant::now();
    let begins =
        [0, 0, 1, 60, 60].map(|at| (target.reserve(32_000, start + Duration::from_secs(at)) - start).as_secs());
    assert_eq!(begins, [0, 2, 4, 60, 62]);
}

#[test]
fn a_sheet_is_read_as_people_type_it_and_a_mistake_is_named() {
    let bench = Bench::new();
    let sheet = |key| Sheet::of(&bench.home, &[key; 32], &bench.config()).expect("a sheet");
    let [code, other] = [1, 2].map(|key| sheet(key).code().expect("a code"));
    let read = |text: &str| Sheet::parse(text).and_then(|it| it.code()).unwrap_or_else(|error| error.to_string());
    let wide = |it: char| if it.is_ascii_graphic() { char::from_u32(it as u32 + 0xfee0).expect("wide") } else { it };
    for typed in [
        sheet(1).text("a", "县医院").expect("a page"),
        format!("\u{feff}{}", code.to_lowercase().replace(' ', "").replace('\n', "\r\n\r\n")),
        code.chars().map(wide).collect::<String>().replace(' ', "\u{3000}"),
        code.replace("    0", "").replace('0', "O").replace('1', "l").replace(' ', "-"),
    ] {
        assert_eq!(read(&typed), code, "{typed}");
    }
    for (at, old) in code.char_indices().filter(|(_, it)| it.is_ascii_alphanumeric()) {
        let said = read(&format!("{}{}{}", &code[..at], if old == '7' { 'X' } else { '7' }, &code[at + 1..]));
        assert!(said.starts_with(&format!("line {:02} ", code[..=at].lines().count())), "{at}: {said}");
    }
    assert!(read(&format!("{code}\n{}", other.lines().nth(1).expect("a line"))).contains("same sheet"));
    assert!(read("").starts_with("line 01"));
}

#[test]
fn a_secret_key_file_without_a_key_is_refused() {
    let bench = Bench::new();
    for (content, expected) in [("\u{feff}a/B+1\r\n", Some("a/B+1")), ("\n", None), ("id\nsecret", None)] {
        fs::write(bench.path(1), content).expect("written");
        assert_eq!(super::read_secret_key(&bench.path(1)).ok().as_deref(), expected);
    }
}

#[test]
fn the_loss_of_the_growing_pack_is_a_gap_only_if_the_copy_lacks_some_of_it() {
    for (unsent, missing) in [(0, 0), (10, 1)] {
        let bench = Bench::new();
        let target = bench.target();
        let mut copier = bench.copier(&target);
        bench.append(1, 100);
        copier.round(1).expect("a round");
        bench.append(1, unsent);
        bench.remove(1, Absence::Lost);
        copier.round(2).expect("a round");
        assert_eq!(target.state().missing_packs, missing);
    }
}

#[test]
fn a_drill_finds_that_an_evicted_pack_is_absent() {
    let bench = Bench::new();
    let (target, repository) = (bench.target(), bench.repository());
    let mut copier = bench.copier(&target);
    (1..=2).for_each(|pack| bench.append(pack, 100));
    copier.round(1).expect("a round");
    bench.remove(1, Absence::Evicted);
    copier.round(2).expect("a round");
    let sample = || super::sample_evicted(&repository, &repository.read_manifest(&bench.newest())?);
    assert_eq!(sample().expect("intact"), 1);
    let pack = repository.newest_pack(1).expect("read").expect("a pack");
    repository.delete_chunk(&pack.chunks[0].id).expect("deleted");
    assert!(sample().is_err_and(|error| error.to_string().contains("evicted image pack 1")));
}

#[test]
fn a_redaction_that_breaks_at_any_request_loses_nothing_of_an_older_snapshot() {
    for fails_at in 1..=6 {
        let bench = Bench::new();
        let (target, repository) = (bench.target(), bench.repository());
        bench.append(1, 20_000);
        bench.copier(&target).round(1).expect("a round");
        let chunk = repository.newest_pack(1).expect("read").expect("a pack").chunks[0];
        let read = || bench.restored(&bench.newest()).remove(&pack_path(1)).expect("a pack");
        let stored = || {
            let mut files = files_below(bench.remote.path());
            files.retain(|name, _| name.contains(&hex::encode(chunk.id)));
            Vec::from_iter(files.values().map(Vec::len))
        };
        for ranges in [[10..20, 5000..6000], [30..40, 4000..20_000]] {
            let (before, mut after) = (read(), read());
            ranges.iter().for_each(|range| after[range.clone()].fill(0));
            bench.link.fails_at.store(bench.link.requests.load(Relaxed) + fails_at, Relaxed);
            assert!(repository.redact(&chunk, &ranges).is_err() || fails_at == 6);
            bench.link.fails_at.store(0, Relaxed);
            assert!(read() == before || read() == after);
            repository.redact(&chunk, &ranges).expect("redacted");
            assert!(read() == after && stored().len() == 1);
        }
        assert_eq!(stored(), [4096 + 16]);
        assert_eq!(check(&repository, &target.folder, Sample::ALL).expect("checked"), 0);
        repository.delete_chunk(&chunk.id).expect("deleted");
        assert!(stored().is_empty());
    }
}

#[test]
fn thinning_keeps_only_those_chunks_of_an_evicted_pack_that_its_stub_names() {
    for has_entry in [true, false] {
        let bench = Bench::new();
        let (target, repository) = (bench.target(), bench.repository());
        let mut copier = bench.copier(&target);
        let newest = || repository.newest_pack(1).expect("read").expect("a pack").chunks[0];
        (1..=2).for_each(|pack| bench.append(pack, 100));
        copier.round(1).expect("a round");
        let superseded = newest();
        super::resend(&bench.home, "a", 1, &superseded);
        copier.round(2).expect("a round");
        let named = newest();
        locked(&bench.stubs).insert(1, vec![named.id]);
        bench.remove(1, Absence::Evicted);
        if !has_entry {
            copier.writer.set_pack(1, None).expect("dropped");
        }
        for day in 1..=25 {
            bench.append(2, 1);
            copier.round(day * DAY_MS).expect("a round");
        }
        let stored = || [superseded, named].map(|it| repository.read_chunk(&it, &mut Vec::new()).is_ok());
        assert_eq!(stored(), [true, true]);
        bench.thin();
        assert_eq!(stored(), [false, true]);
    }
}

#[test]
fn the_next_thinning_finishes_one_that_broke_at_any_request() {
    let bench = Bench::new();
    let (target, repository) = (bench.target(), bench.repository());
    let mut copier = bench.copier(&target);
    // The first day keeps only its first and last snapshots, which lack pack 2.
    for (pack, at_ms) in [(1, 1), (2, 1_000), (2, 2_000), (3, 3_000), (3, 2 * DAY_MS)] {
        bench.append(pack, 100);
        if at_ms == 3_000 {
            bench.remove(2, Absence::Unneeded);
        }
        copier.round(at_ms).expect("a round");
    }
    let (root, link) = (bench.remote.path(), &bench.link);
    let (before, first) = (files_below(root), link.requests.load(Relaxed));
    bench.thin();
    let (after, requests) = (files_below(root), link.requests.load(Relaxed) - first);
    assert!(before.keys().any(|name| name.starts_with("chunks/") && !after.contains_key(name)));
    for fails_at in 1..=requests {
        before.iter().for_each(|(name, content)| fs::write(root.join(name), content).expect("written"));
        link.fails_at.store(link.requests.load(Relaxed) + fails_at, Relaxed);
        drop(bench.thin_at(2 * DAY_MS));
        link.fails_at.store(0, Relaxed);
        assert!(repository.snapshots().expect("names").iter().all(|name| !bench.restored(name).is_empty()));
        bench.thin();
        assert!(files_below(root) == after, "request {fails_at}");
    }
}

#[test]
fn a_converted_pack_goes_up_in_slices_across_restarts_and_its_original_stays_until_then() {
    let bench = Bench::new();
    (1..=2).for_each(|pack| bench.append(pack, 100));
    let mut target = bench.target();
    bench.copier(&target).round(1).expect("a round");
    target.progress.set(|it| it.replaced.extend([1]));
    fs::write(bench.path(3), vec![3; 3 << 20]).expect("written");
    locked(&bench.originals).insert(3, 1);
    bench.remove(1, Absence::Unneeded);
    for expected in [[100, 1 << 20], [100, 2 << 20], [100, 3 << 20], [0, 3 << 20]] {
        assert!(bench.copier(&target).round(2).expect("a round"));
        let files = bench.restored(&bench.newest());
        assert_eq!([1, 3].map(|pack| files.get(&pack_path(pack)).map_or(0, Vec::len)), expected);
        target = bench.target().resume(&bench.home, Arc::default());
    }
}
