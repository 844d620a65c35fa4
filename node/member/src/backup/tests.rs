//! Repositories on a real file system: increments, pruning, passphrases and damage.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use indicatif::ProgressBar;
use rand::{RngCore, SeedableRng};
use tessera_storage::memory::MemoryEngine;
use tessera_storage::pixels::{Inventory, OBJECTS, ObjectHash, PixelStore, SiteKey, StoreOptions};

use super::repository::{Passphrase, Repository};
use super::restore::Backup;
use super::snapshot::Snapshot;
use super::{create, source};

const PACK: &str = "archive/pixels/packs/0000000001.pack";
const SITE_KEY: [u8; 32] = [7; 32];

struct Bench(tempfile::TempDir);

impl Bench {
    fn new() -> Self {
        let bench = Self(tempfile::tempdir().expect("a directory"));
        fs::create_dir_all(bench.path("node").join(source::PACKS)).expect("created");
        bench
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn append(&self, seed: u64, bytes: usize) {
        let mut content = vec![0; bytes];
        rand_chacha::ChaCha8Rng::seed_from_u64(seed).fill_bytes(&mut content);
        let file = fs::File::options().append(true).create(true).open(self.path("node").join(PACK));
        file.expect("a pack").write_all(&content).expect("written");
    }

    fn passphrase(&self, content: &[u8]) -> anyhow::Result<Passphrase> {
        fs::write(self.path("passphrase"), content).expect("written");
        Passphrase::read(&self.path("passphrase"))
    }

    fn open(&self, passphrase: Option<&Passphrase>) -> anyhow::Result<Repository> {
        Repository::open_for_backup(&self.path("backup"), &SITE_KEY, passphrase)
    }

    /// Returns the bytes read and written, after checking that the backup holds the pack.
    fn back_up(&self, repository: &Repository) -> (u64, u64) {
        self.back_up_with(repository, None)
    }

    fn back_up_with(&self, repository: &Repository, inventory: Option<&Inventory>) -> (u64, u64) {
        let (sources, progress) = (source::list(&self.path("node"), Path::new(""), &|_| false), ProgressBar::hidden());
        let create::Copied { files, written_bytes: written, .. } =
            create::copy(repository, &sources.expect("files"), inventory, 0, &progress).expect("copied");
        let name =
            repository.write_snapshot(&Snapshot { node_name: "a".into(), created_ms: 0, files }).expect("written");
        let (mut restored, mut content) = (Vec::new(), Vec::new());
        let files = repository.read_snapshot(&name).expect("a snapshot").files;
        for chunk in &files.iter().find(|it| it.path == PACK).expect("the pack").chunks {
            repository.read_chunk(chunk, &mut content).expect("a chunk");
            restored.extend_from_slice(&content);
        }
        assert!(restored == fs::read(self.path("node").join(PACK)).expect("the pack"));
        (progress.position(), written)
    }

    fn stored(&self) -> Vec<PathBuf> {
        let files = source::list(&self.path("backup"), Path::new(""), &|path| path == Path::new("lock"));
        files.expect("files").into_iter().map(|file| file.location).collect()
    }
}

fn message<T>(result: anyhow::Result<T>) -> String {
    result.err().map(|error| format!("{error:#}")).unwrap_or_default()
}

#[test]
fn an_increment_reads_only_what_was_appended() {
    let bench = Bench::new();
    let repository = bench.open(None).expect("a repository");
    bench.append(1, 100_000);
    assert_eq!(bench.back_up(&repository), (100_000, 100_000));
    assert_eq!(bench.back_up(&repository), (0, 0));
    bench.append(2, 5_000);
    assert_eq!(bench.back_up(&repository), (5_000, 5_000));
    // After a restore of the first backup, the same pack grows differently.
    let pack = fs::File::options().write(true).open(bench.path("node").join(PACK));
    pack.expect("the pack").set_len(100_000).expect("truncated");
    bench.append(3, 8_000);
    assert_eq!(bench.back_up(&repository), (108_000, 8_000));
    let third = bench.path("backup/snapshots").join(&repository.snapshots().expect("names")[2]);
    fs::write(&third, b"damaged").expect("written");
    assert_eq!(repository.prune(2, &[].into()).expect("pruned"), 2, "the second takes the damaged one's place");
    assert_eq!(repository.prune(1, &[].into()).expect("pruned"), 1);
    let chunks = || bench.stored().into_iter().filter(|path| path.to_string_lossy().contains("/chunks/"));
    assert_eq!(chunks().count(), 3);
    chunks().for_each(|chunk| fs::remove_file(chunk).expect("removed"));
    assert_eq!(bench.back_up(&repository), (108_000, 108_000), "deleted chunks are copied again");
}

#[test]
fn backups_go_on_during_an_export_and_spare_its_snapshot() {
    let bench = Bench::new();
    let replace_and_prune = |seed: u64| {
        fs::write(bench.path("node").join(PACK), b"").expect("emptied");
        bench.append(seed, 1_000 - seed as usize);
        let repository = bench.open(None).expect("not in use");
        bench.back_up(&repository);
        super::pruning::prune(&repository, 1, [].into()).expect("pruned")
    };
    replace_and_prune(1);
    let reader = Repository::open(&bench.path("backup"), None).expect("a repository");
    let name = reader.snapshots().expect("names").remove(0);
    let reader = reader.holding_only(&name).expect("held");
    assert_eq!([replace_and_prune(2), replace_and_prune(3)], [0, 1]);
    let chunks = reader.read_snapshot(&name).expect("spared").files.remove(0).chunks;
    reader.read_chunk(&chunks[0], &mut Vec::new()).expect("spared");
    drop(reader);
    assert_eq!(replace_and_prune(4), 2);
}

#[test]
fn an_increment_drops_what_was_blanked_in_a_pack_that_has_also_grown() {
    let (bench, engine) = (Bench::new(), MemoryEngine::open(&[OBJECTS]).expect("an engine").auto_flush(true));
    let (repository, pixels) = (bench.open(None).expect("a repository"), bench.path("node/archive/pixels"));
    let options = StoreOptions { free_bytes_min: 0, pack_bytes_max: 150_000, ..StoreOptions::default() };
    let opened = PixelStore::open(&pixels, SiteKey::new(SITE_KEY), Arc::new(engine.clone()), options, &mut |_| Ok(()));
    let (store, inventory) = (opened.expect("a store").0, Inventory::new(&pixels, SiteKey::new(SITE_KEY), &engine));
    let add = |bytes: usize| store.settled(store.store_and_wait(&vec![1; bytes], b"").expect("stored").id);
    [1_000, 100_000].into_iter().for_each(add);
    bench.back_up_with(&repository, Some(&inventory));
    [2_000, 60_000, 3_000].into_iter().for_each(add);
    store.settled(store.forget_and_wait(&ObjectHash::of(&[1; 1_000]), b"").expect("removed").id);
    store.blank(1, 0).expect("blanked");
    assert_eq!(inventory.blank_ranges(1).expect("the index").len(), 1);
    bench.back_up_with(&repository, Some(&inventory));
}

#[test]
fn damage_to_any_file_is_found_and_the_file_is_named() {
    for is_encrypted in [false, true] {
        let bench = Bench::new();
        let passphrase = is_encrypted.then(|| bench.passphrase(b"a long passphrase").expect("valid"));
        bench.append(1, 1_000);
        bench.back_up(&bench.open(passphrase.as_ref()).expect("a repository"));
        let check = || {
            let repository = Repository::open(&bench.path("backup"), passphrase.as_ref())?;
            let snapshot = repository.read_snapshot(&repository.snapshots()?[0])?;
            let damaged = Backup { repository: &repository, snapshot, progress: ProgressBar::hidden() }.verify()?;
            anyhow::ensure!(damaged.is_empty(), damaged.concat());
            Ok(())
        };
        assert_eq!((bench.stored().len(), message(check())), (3, String::new()));
        for path in bench.stored() {
            let intact = fs::read(&path).expect("a file");
            let mut flipped = intact.clone();
            flipped[intact.len() / 2] ^= 1;
            for damaged in [flipped, intact[..10].to_vec()] {
                fs::write(&path, damaged).expect("written");
                assert!(message(check()).contains(&path.display().to_string()), "{}", path.display());
            }
            fs::write(&path, intact).expect("written");
        }
    }
}

#[test]
fn a_repository_accepts_only_its_own_node_and_passphrase() {
    let bench = Bench::new();
    let held = bench.open(Some(&bench.passphrase("测试 a long passphrase".as_bytes()).expect("valid")));
    assert!(message(bench.open(None)).contains("in use"));
    drop(held.expect("created"));
    for (file, expected) in [
        ("\u{feff}测试 a long passphrase \r\n".as_bytes(), ""),
        (b"another long passphrase", "wrong passphrase"),
        (b"short\n", "at least 12 characters"),
        (b"a long passphrase\nand a comment", "one line"),
        (b"\xb2\xe2\xca\xd4 a long passphrase", "as UTF-8"),
    ] {
        let said = message(bench.passphrase(file).and_then(|passphrase| bench.open(Some(&passphrase))));
        assert!(said.contains(expected) && said.is_empty() == expected.is_empty(), "{expected}: {said}");
    }
    assert!(message(bench.open(None)).contains("--passphrase-file"));
    let open = |name: &str, key: u8| message(Repository::open_for_backup(&bench.path(name), &[key; 32], None));
    assert_eq!(open("plain", 1), "");
    assert!(open("plain", 2).contains("another node's"));
    assert!(open("node", 1).contains("not empty"));
}

/// The bytes were computed independently, with Python's `argon2-cffi`, `blake3` and `cryptography`.
#[test]
fn the_stored_format_is_frozen() {
    let header = r#"{"version": 1, "owner": "f7deb5cbd1a2aca27ce1314c81e59ed5fb80e22d0a11cfb1705be787c5e7e304",
        "encryption": {"salt": "000102030405060708090a0b0c0d0e0f",
            "passphrase_check": "fd174aa309fc865969b359f4a7de85e9f1fbadf0767b7f2a289fc8cad18f8d8a"},
        "checksum": "02011002d6498b9ca61be633f4e7a6aea113ebb834cc462e03296cff64f1abe9"}"#;
    let chunk = "9a041fcf490fce2e841c8aa7bd9c21dbf80ee537bc45f6";
    let snapshot = "57a7655dfc6e5805ecbd327d1103c93db2662bb62bf05f8df09c68553d7712af3cf7463dd5e1ed9c6316ad5df4802858\
        6c733c61d5a190abe71ea687ebfe0a5f3bd3afbf1d52058f76eb343e7207963b017cbcad06be106639eb58b1e9ac386b1d6fcc2dce9e34";
    let (bench, name, bytes) = (Bench::new(), "000001-19700101T000000Z", |text| hex::decode(text).expect("hex"));
    for (path, content) in [
        ("tessera-backup.json", header.into()),
        ("chunks/0d/0d5d827561134e42e104c6057563c48eb79093cd64e301c7afd9232cd2602755", bytes(chunk)),
        (&format!("snapshots/{name}"), bytes(snapshot)),
    ] {
        let path = bench.path("backup").join(path);
        fs::create_dir_all(path.parent().expect("a parent")).expect("created");
        fs::write::<_, Vec<u8>>(path, content).expect("written");
    }
    let passphrase = bench.passphrase(b"a generated passphrase").expect("a passphrase");
    let repository = bench.open(Some(&passphrase)).expect("a repository");
    assert_eq!(repository.snapshots().expect("names"), [name]);
    let Snapshot { node_name, created_ms, files } = repository.read_snapshot(name).expect("a snapshot");
    let (file, mut content) = (&files[0], Vec::new());
    assert_eq!((&*node_name, created_ms, &*file.path, file.mode, file.modified_ns), ("a", 5, "tessera.toml", 0o600, 6));
    repository.read_chunk(&file.chunks[0], &mut content).expect("a chunk");
    assert_eq!(content, b"content");
}

#[test]
fn a_restored_node_remembers_its_backup() {
    let bench = Bench::new();
    let (root, directory) = (bench.path("node"), bench.path("backup"));
    let home = tessera_base::home::Home::new(&root);
    for (is_complete, expected) in [(true, Some(7)), (false, None)] {
        super::schedule::record_restored(&home, &directory, 7_000, is_complete);
        let state = super::schedule::state(&home);
        assert_eq!((state.last_success, state.directory.as_ref()), (expected, Some(&directory)));
    }
}
