//! An archive whose records are ahead of its packs, after a restore or through damage.

use std::path::{Path, PathBuf};

use tessera_site::catalogue::copies::{self, CopyState};
use tessera_site::catalogue::deidentified::{self, CopyKey};
use tessera_site::catalogue::quarantine::{self, Justification, Selection};
use tessera_site::catalogue::{self, declared, evidence};
use tessera_storage::engine::Batch;
use tessera_storage::pixels::{Restoring, SiteKey};

use crate::releasing::{Action, Undecided};
use crate::testing::{self, Bench, data_set};

/// Study 1.1 is whole. Study 1.2 lacks one of two objects; study 1.3 and a working copy lack their only one.
fn restored(more: fn(&Bench)) -> Bench {
    let engine = testing::engine();
    let bench = Bench::default().restart(engine.clone());
    send(&bench, &["1.1.1", "1.2.1"]);
    let copied = bench.archive.pixels().durable_end();
    send(&bench, &["1.2.2", "1.3.1"]);
    testing::whole(&bench.archive, &testing::copy_id("county-b", 1, 1), &[data_set("1.4", "1.4.1", "")]);
    more(&bench);
    let Bench { archive, runtime, folder } = bench;
    drop(archive);
    let path = folder.path().join(format!("packs/{:010}.pack", copied.pack()));
    let pack = std::fs::File::options().write(true).open(path);
    pack.and_then(|it| it.set_len(copied.offset())).expect("truncated");
    Restoring::open(folder.path(), SiteKey::new([7; 32]), &*engine)
        .and_then(|it| it.finish(&[copied.pack()].into()))
        .expect("restored");
    let archive = testing::open(engine, folder.path());
    assert!(archive.missing_images().is_searching && archive.lacks_images("1.2").expect("read"));
    archive.find_newest_missing().and_then(|()| archive.find_all_missing()).expect("found");
    Bench { archive, runtime, folder }
}

fn send(bench: &Bench, instances: &[&str]) {
    instances.iter().for_each(|it| bench.device_sends(&data_set(&it[..3], it, "")));
}

/// How many studies are listed, and which are marked as incomplete.
fn state(bench: &Bench) -> (u64, [bool; 3]) {
    bench.archive.review_missing().and_then(|()| bench.archive.find_damaged_studies()).expect("reviewed");
    assert_eq!(bench.archive.damage_sentences().expect("sentences"), [""; 0]);
    let missing = bench.archive.missing_images();
    assert_eq!((missing.other_objects, bench.archive.pixels().has_lacking()), (0, missing.study_count > 0));
    (missing.study_count, ["1.1", "1.2", "1.3"].map(|uid| declared::is_incomplete(bench.view(), uid).expect("read")))
}

#[test]
fn sending_again_heals_and_a_working_copy_needs_no_operator() {
    let bench = restored(|_| {});
    assert_eq!(state(&bench), (2, [false, true, true]));
    assert!(copies::all(bench.view()).expect("copies")[0].state == CopyState::Partial);
    send(&bench, &["1.3.1"]);
    assert_eq!(state(&bench), (1, [false, true, false]));
    let listed = bench.archive.missing_images().studies.remove(0);
    assert_eq!((&*listed.study, &*listed.site, listed.missing_objects, listed.objects), ("1.2", "county-a", 1, 2));
    send(&bench, &["1.2.1", "1.2.2"]);
    assert_eq!(state(&bench), (0, [false; 3]));
}

#[test]
fn a_study_that_is_written_off_stays_incomplete_until_its_images_come() {
    let bench = restored(|_| {});
    let write_off = |study| bench.archive.write_off_missing(study, &|_, _| Ok(Batch::new()));
    assert!(write_off(Some("1.1")).is_err());
    write_off(Some("1.2")).expect("written off");
    assert_eq!(state(&bench), (1, [false, true, true]));
    write_off(None).expect("written off");
    assert_eq!(state(&bench), (0, [false, true, true]));
    let emptied = catalogue::study(bench.view(), "1.3").expect("read").expect("a study");
    assert!(emptied.objects == 0 && !emptied.is_declared());
    send(&bench, &["1.2.2", "1.3.1"]);
    assert_eq!(state(&bench), (0, [false; 3]));
}

#[test]
fn evidence_and_deidentified_copies_are_listed_without_a_working_copy() {
    let bench = restored(|bench| {
        let (copy, mut batch) = (copies::all(bench.view()).expect("copies").remove(0), Batch::new());
        let objects = copies::objects(bench.view(), &copy.id, None).expect("objects");
        deidentified::put(&mut batch, &CopyKey::new("1.4", &copy.id.holder), &objects[0]);
        evidence::keep(bench.view(), &copy, &mut batch).expect("kept");
        bench.archive.submit(batch).expect("written");
        assert_eq!(bench.archive.evict_expired_copies(u64::MAX).expect("evicted").len(), 1);
    });
    assert_eq!(state(&bench).0, 4);
    let copies = bench.archive.missing_images().studies.into_iter().filter(|it| it.study == "1.4");
    assert_eq!(Vec::from_iter(copies.map(|it| (it.is_deidentified, it.missing_objects))), [(false, 1), (true, 1)]);
}

#[test]
fn a_variant_without_its_bytes_cannot_replace_a_whole_image() {
    let bench = restored(|bench| bench.device_sends(&data_set("1.1", "1.1.1", "changed")));
    let (items, count) = quarantine::selected(bench.view(), &Selection::All, 10).expect("a list");
    assert_eq!(count, 1);
    let why = Justification::new("operator-1", "a test").expect("a justification");
    let release = || bench.archive.decide_one(&items[0], Action::Release, &why);
    assert!(matches!(release(), Err(Undecided::Unreadable(_))));
    bench.archive.write_off_missing(None, &|_, _| Ok(Batch::new())).expect("written off");
    assert!(matches!(release(), Err(Undecided::Unreadable(_))));
    bench.device_sends(&data_set("1.1", "1.1.1", "changed"));
    assert!(release().is_ok());
}

/// Study 1.1 is whole. The disk has lost one of the two objects of study 1.2, and the only one of study 1.3.
/// Returns the pack's path and its bytes before the damage.
fn damaged(damage: fn(&Path, u64)) -> (Bench, PathBuf, Vec<u8>) {
    let engine = testing::engine();
    let bench = Bench::default().restart(engine.clone());
    send(&bench, &["1.1.1", "1.2.1"]);
    let intact = bench.archive.pixels().durable_end();
    send(&bench, &["1.2.2", "1.3.1"]);
    let Bench { archive, runtime, folder } = bench;
    drop(archive);
    let path = folder.path().join(format!("packs/{:010}.pack", intact.pack()));
    let bytes = std::fs::read(&path).expect("a pack");
    damage(&path, intact.offset());
    let archive = testing::open(engine, folder.path());
    archive.find_newest_missing().and_then(|()| archive.find_damaged_studies()).expect("found");
    (Bench { archive, runtime, folder }, path, bytes)
}

fn shorten(pack: &Path, bytes: u64) {
    std::fs::File::options().write(true).open(pack).and_then(|file| file.set_len(bytes)).expect("truncated");
}

fn delete(pack: &Path, _: u64) {
    std::fs::remove_file(pack).expect("deleted");
}

fn to_resend(bench: &Bench) -> Vec<String> {
    let mut studies = bench.archive.images_to_resend().expect("a list").studies;
    studies.sort_by(|one, other| one.study.cmp(&other.study));
    studies
        .iter()
        .map(|study| format!("{} lacks {} of {}", study.study, study.missing_objects, study.objects))
        .collect()
}

fn write_off(bench: &Bench, study: Option<&str>) -> anyhow::Result<()> {
    bench.archive.write_off_missing(study, &|_, _| Ok(Batch::new()))
}

#[test]
fn a_damaged_study_is_listed_and_shown_as_incomplete_until_it_is_written_off() {
    let (bench, ..) = damaged(shorten);
    let viewed = || ["1.1", "1.2", "1.3"].map(|uid| bench.archive.lacks_images(uid).expect("read"));
    assert_eq!(to_resend(&bench), ["1.2 lacks 1 of 2", "1.3 lacks 1 of 1"]);
    assert_eq!(viewed(), [false, true, true]);
    assert!(write_off(&bench, Some("1.1")).is_err());
    write_off(&bench, Some("1.2")).expect("written off");
    assert_eq!(to_resend(&bench), ["1.3 lacks 1 of 1"]);
    write_off(&bench, None).expect("written off");
    assert_eq!(state(&bench), (0, [false, true, true]));
    assert_eq!(viewed(), [false, true, true]);
    assert!(bench.has(&data_set("1.2", "1.2.1", "")));
    send(&bench, &["1.2.2", "1.3.1"]);
    assert_eq!(state(&bench), (0, [false; 3]));
}

#[test]
fn writing_off_a_deleted_pack_ends_its_warning() {
    let (bench, ..) = damaged(delete);
    assert_eq!(to_resend(&bench), ["1.1 lacks 1 of 1", "1.2 lacks 2 of 2", "1.3 lacks 1 of 1"]);
    write_off(&bench, None).expect("written off");
    assert_eq!(state(&bench), (0, [true; 3]));
}

#[test]
fn images_that_are_back_are_not_written_off() {
    for damage in [shorten, delete] {
        let (bench, pack, bytes) = damaged(damage);
        std::fs::write(pack, bytes).expect("put back");
        write_off(&bench, None).expect("nothing to write off");
        assert_eq!(state(&bench), (0, [false; 3]));
        assert!(bench.has(&data_set("1.3", "1.3.1", "")));
    }
}
