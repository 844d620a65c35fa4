//! Tests imports of directories, DICOMDIRs and ZIP archives, sound and hostile.

use std::io::{Cursor, Write};

use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::file_head;
use tessera_dicom::syntax::{EXPLICIT_LITTLE, Encoding};
use tessera_dicom::testing::DataSetBuilder;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use super::unzip::Limits;
use super::*;
use crate::testing::{Bench, data_set};

fn file(class: &str, data_set: &[u8]) -> Vec<u8> {
    let syntax = Uid::parse(EXPLICIT_LITTLE).expect("a UID");
    [&file_head(&class, &"1.2", &syntax, None), data_set].concat()
}

fn image_of(number: u32, pixel_bytes: usize) -> Vec<u8> {
    let mut pixels = DataSetBuilder::new(Encoding::EXPLICIT_LITTLE);
    pixels.text(0x7FE0, 0x0010, "OB", &vec![7; pixel_bytes]);
    let attributes = data_set("1.2.3", &format!("1.2.3.1.{number}"), "import");
    file("1.2.840.10008.5.1.4.1.1.2", &[attributes, pixels.into_bytes()].concat())
}

fn image(number: u32) -> Vec<u8> {
    image_of(number, 16)
}

fn dicomdir(ids: &[&str]) -> Vec<u8> {
    let mut out = DataSetBuilder::new(Encoding::EXPLICIT_LITTLE);
    for id in ids {
        out.sequence(0x0004, 0x1220, |record| {
            record.text(0x0004, 0x1500, "CS", id.as_bytes());
        });
    }
    file("1.2.840.10008.1.3.10", &out.into_bytes())
}

fn zipped(method: CompressionMethod, entries: &[(&str, Vec<u8>)]) -> Vec<u8> {
    let mut writer = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in entries {
        writer.start_file(*name, SimpleFileOptions::default().compression_method(method)).expect("an entry");
        writer.write_all(content).expect("written");
    }
    writer.finish().expect("an archive").into_inner()
}

/// Overwrites bytes of the first record in an archive's directory.
fn patched(mut zip: Vec<u8>, offset: usize, bytes: &[u8]) -> Vec<u8> {
    let record = zip.windows(4).position(|window| window == b"PK\x01\x02").expect("a directory");
    zip[record + offset..][..bytes.len()].copy_from_slice(bytes);
    zip
}

fn folder_of(files: &[(&str, Vec<u8>)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, content) in files {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
        std::fs::write(path, content).expect("a file");
    }
    folder
}

/// Imports `name` into a new archive and checks the number stored and the refusals, as paths and parts of reasons.
#[track_caller]
fn check(folder: &tempfile::TempDir, name: &str, stored: u64, refused: &[(&str, &str)]) {
    let bench = Bench::default();
    let call = ImportCall { paths: vec![folder.path().join(name)] };
    let done = bench.runtime.block_on(bench.archive.import(call, Reporter::silent())).expect("an import");
    assert_eq!((done.stored, done.known_already, done.quarantined), (stored, 0, 0), "{name}: {done:?}");
    assert_eq!(done.refused.len(), refused.len(), "{name}: {done:?}");
    for (path, why) in refused {
        let is_it = |(found, told): &(PathBuf, String)| *found == folder.path().join(path) && told.contains(why);
        assert!(done.refused.iter().any(is_it), "{path}: {why}: {done:?}");
    }
}

#[test]
fn a_directory_that_cannot_be_read_stops_nothing() {
    let folder = folder_of(&[("a/1.dcm", vec![]), ("c/1.dcm", vec![])]);
    let path = |name: &str| folder.path().join(name);
    // Missing, and so unreadable even to the superuser.
    let (files, unread) = listing::list(&[path("a"), path("b"), path("c")]).expect("a list");
    assert_eq!(files, [path("a/1.dcm"), path("c/1.dcm")]);
    assert_eq!(unread.iter().map(|(path, _)| path.clone()).collect::<Vec<_>>(), [path("b")]);
}

#[test]
fn a_dicomdir_is_followed_within_its_directory() {
    let ids = ["ST1\\IM1", "ST1\\IM2", "ST1\\IM1", "DICOMDIR", "ST1\\GONE", "..\\OUTSIDE", "LINK\\OUTSIDE", "ST1"];
    let folder = folder_of(&[
        ("cd/dicomdir", dicomdir(&ids)),
        ("cd/st1/im1", image(1)),
        ("cd/st1/IM2.;1", image(2)),
        ("cd/unlisted", image(3)),
        ("OUTSIDE", image(4)),
    ]);
    std::os::unix::fs::symlink(folder.path(), folder.path().join("cd/LINK")).expect("a link");
    let refused = [
        ("cd/ST1/GONE", "missing"),
        ("cd/../OUTSIDE", "outside"),
        ("cd/LINK/OUTSIDE", "missing"),
        ("cd/ST1", "missing"),
    ];
    check(&folder, "cd/dicomdir", 2, &refused);
    check(&folder, "cd", 3, &refused);
}

#[test]
fn a_damaged_dicomdir_is_followed_as_far_as_it_goes() {
    let whole = dicomdir(&["IM1", "IM2"]);
    let folder = folder_of(&[("DICOMDIR", whole[..whole.len() - 18].to_vec()), ("IM1", image(1)), ("IM2", image(2))]);
    check(&folder, "DICOMDIR", 1, &[("DICOMDIR", "cannot read all of the DICOMDIR")]);
}

#[test]
fn a_zip_is_opened_by_name_and_inside_a_directory() {
    let entries = [
        ("检查/DICOMDIR", dicomdir(&["A\\IM1", "A\\GONE"])),
        ("检查/a/im1", image(1)),
        ("../escape.dcm", image(2)),
        ("large.dcm", image_of(3, 9 << 20)),
        ("__MACOSX/._large.dcm", b"metadata".to_vec()),
        ("readme.txt", b"some words".to_vec()),
        ("inner.zip", zipped(CompressionMethod::Stored, &[("1", image(4))])),
    ];
    let folder = folder_of(&[("in/upload", zipped(CompressionMethod::Deflated, &entries))]);
    let refused = [
        ("in/upload/检查/A/GONE", "missing"),
        ("in/upload/readme.txt", "not a DICOM file"),
        ("in/upload/inner.zip", "inside another"),
    ];
    check(&folder, "in/upload", 3, &refused);
    check(&folder, "in", 3, &refused);
}

#[test]
fn a_bad_zip_is_refused_with_its_cause() {
    const FLAGS: usize = 8;
    const METHOD: usize = 10;
    const CHECKSUM: usize = 16;
    const SIZE: usize = 24;
    let two = |first| zipped(CompressionMethod::Deflated, &[("1", first), ("2", image(2))]);
    let table = [
        (patched(two(image_of(1, 9 << 20)), SIZE, &1000u32.to_le_bytes()), 1, "a.zip/1", "damaged"),
        (patched(two(image_of(1, 9 << 20)), CHECKSUM, &[1, 2, 3, 4]), 1, "a.zip/1", "damaged"),
        (patched(two(image(1)), CHECKSUM, &[1, 2, 3, 4]), 1, "a.zip/1", "damaged"),
        (patched(two(image(1)), METHOD, &[12]), 1, "a.zip/1", "only Deflate"),
        (patched(two(image(1)), FLAGS, &[1]), 0, "a.zip", "password"),
        (two(image(1))[..300].to_vec(), 0, "a.zip", "cannot open the ZIP archive"),
        (zipped(CompressionMethod::Stored, &[("a.txt", b"words".to_vec())]), 0, "a.zip", "no DICOM files"),
        (zipped(CompressionMethod::Stored, &[]), 0, "a.zip", "no DICOM files"),
    ];
    for (bytes, stored, path, why) in table {
        check(&folder_of(&[("a.zip", bytes)]), "a.zip", stored, &[(path, why)]);
    }
}

#[test]
fn a_zip_beyond_the_limits_is_refused_before_it_is_read() {
    let zip = zipped(CompressionMethod::Stored, &[("1", image(1)), ("2", image(2))]);
    let folder = folder_of(&[("a.zip", patched(zip, 24, &(2u32 << 30).to_le_bytes()))]);
    let open = |entries, unpacked_gib| {
        Zip::open(folder.path().join("a.zip"), Limits { entries, unpacked_gib }).err().map(|error| error.to_string())
    };
    assert_eq!(open(2, 3), None);
    assert!(open(1, 3).is_some_and(|why| why.contains("has 2 entries and the limit is 1")));
    assert!(open(2, 2).is_some_and(|why| why.contains("limit of 2 GiB")));
}
