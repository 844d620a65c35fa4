//! Compressed records: their format, every way in, and every way out.

use tessera_codec::{PixelLayout, Raster, SampleFormat, decompress};

use super::*;
use crate::pixels::compression::BlockSealer;
use crate::pixels::record::{HEADER_BYTES, Header, PackKind, encode_pack_header};
use crate::pixels::seal::Keyring;

const PIXELS_START: usize = 300;

pub(super) fn choose(envelope: &[u8], _: &[u8]) -> Packing {
    let raster = Raster { bytes: u32::MAX, columns: 512.try_into().unwrap(), format: SampleFormat::Unsigned16Little };
    match envelope {
        b"jpeg" => Packing::Skip,
        _ => Packing::Compress(Some(PixelLayout { start: PIXELS_START as u64, raster: Some(raster) })),
    }
}

/// Pixels with four bits of noise.
pub(super) fn image(seed: u64, bytes: usize) -> Vec<u8> {
    sample(seed, bytes).into_iter().zip([15, 0].into_iter().cycle()).map(|(byte, mask)| byte & mask).collect()
}

pub(super) fn put_streamed(store: &Arc<PixelStore>, object: &[u8], envelope: &[u8]) -> Receipt {
    let mut writer = store.begin_large(b"").unwrap();
    writer.write(object).unwrap();
    writer.set_envelope(envelope).unwrap();
    writer.finish().inspect(|it| store.settled(it.id)).unwrap()
}

fn compressing() -> (TempDir, Rig) {
    let directory = TempDir::new().unwrap();
    let rig = Rig::rebuild(directory.path());
    rig.store.set_compression(choose, true);
    (directory, rig)
}

fn groups_of(object: &[u8]) -> Vec<[u8; 32]> {
    object.chunks(MIB).zip(0..).map(|(it, index)| group_hash(index, it, object.len() as u64).unwrap()).collect()
}

/// Frozen: a converted pack with an object of two groups, one compressed and one not.
#[test]
fn golden_pack_with_a_record_of_version_2() {
    let golden = "5453527061636b31010305000000000036a4b644a03115e50b5c73bf5eec23e554535272656364310201010108000000\
                  03001000000000002a000000000000000909090909090909090909090909090909090909090909093600000000000000\
                  e6157851e06820a964cc28df519e4fb71498eb34b9457e94a33f0210e02922dd2ed85d08c7fcf9ecb8267b668b4d9d2c\
                  8718c33a5aede9c2f831c9db897c2df02b2c9cd2efdec8f350570587d44a7bf13288a4115c00daa981ae018016c94b95\
                  da01b7455480d4785bb9bdcc1d882312643e9f591c38a11040f4afec4fbf667d91b8f871f58da7d6fffcbb15f78ab3a0\
                  a518ac32663b1a2505fea1483cec10b4b0af74895b91f7aea7cb830c8d245332876432cab117b4c00e0d696b78973876\
                  07c83adf220c38705dd55969fb7c78388c54990904e8a8e84b1480220c3c";
    let (keys, object) = (Keyring::new(site_key()), [&[7; MIB][..], b"end"].concat());
    let block = hex::decode(format!("0128b52ffda000001000{}03001007", "02001007".repeat(7))).unwrap();
    let header = Header {
        kind: RecordKind::Object,
        envelope_bytes: 8,
        body_bytes: object.len() as u64,
        compressed_bytes: None,
        receipt: ReceiptId(42),
        salt: [9; 32],
        hash: ObjectHash::of(&object),
    };
    let (mut sealer, mut data) = (BlockSealer::with_salt(header, &keys), Vec::new());
    sealer.push(&object[..MIB], Some(&block), &mut data);
    sealer.push(&object[MIB..], None, &mut data);
    let header = sealer.finish(&groups_of(&object), b"envelope", &mut data);
    let pack_header = encode_pack_header(PackKind::Converted { source: 5 }, &keys);
    let pack = [&pack_header[..], &header.encode(&keys), &data].concat();

    let (directory, _) = compressing();
    fs::write(pack_path(directory.path(), 6), &pack).unwrap();
    let rig = Rig::rebuild(directory.path());
    assert!(rig.store.read(&header.hash).unwrap() == object && rig.store.verify_pack(6).unwrap());
    assert_eq!((rig.envelopes(), rig.store.converted_from(6)), (vec![&b"envelope"[..]], Ok(Some(5))));
    assert_eq!(hex::encode(pack), golden);
}

#[test]
fn compressed_objects_come_back_whole_in_ranges_and_as_blocks() {
    let (directory, rig) = compressing();
    let mut objects = [2000, 200_001, MIB, MIB + 1, 2 * MIB, 9 * MIB + 7].map(|bytes| image(1, bytes)).to_vec();
    objects.push([sample(2, MIB), image(2, MIB), sample(3, 70_000)].concat());
    let hashes = Vec::from_iter(objects.iter().map(|it| put_streamed(&rig.store, it, b"envelope").hash));
    let savings = rig.store.savings();
    assert!(savings.stored_bytes * 2 < savings.original_bytes && savings.recent_bytes == 0, "{savings:?}");
    drop(rig);
    let store = Rig::rebuild(directory.path()).store;
    assert_eq!(store.savings(), savings);
    for (object, hash) in objects.iter().zip(&hashes) {
        assert_eq!((store.is_compressed(hash), store.chunk_group_hashes(hash)), (Ok(true), Ok(groups_of(object))));
        let (length, mut streamed) = (object.len(), Vec::new());
        store.reader(hash).unwrap().read_to_end(&mut streamed).unwrap();
        assert!(streamed == *object);
        let ends = [0, 1, PIXELS_START, PIXELS_START + 1, MIB - 1, MIB, MIB + 1, length - 1, length, length + 1];
        for (from, to) in ends.iter().flat_map(|from| ends.map(|to| (*from, to))).filter(|(from, to)| from <= to) {
            let read = store.read_range(hash, from as u64, (to - from) as u64);
            assert!(read.ok().as_deref() == object.get(from..to), "{from}..{to} of {length}");
        }
        for (group, index) in object.chunks(MIB).zip(0..) {
            let (bytes, block) = store.read_group_with_block(hash, index).unwrap();
            assert_eq!(block.is_some(), group.len() > 100 && group.iter().all(|byte| *byte < 16));
            assert!(bytes == group && block.is_none_or(|it| decompress(&it, group.len()).unwrap() == group));
        }
        assert!(matches!(store.read_group_with_block(hash, u64::MAX), Err(StoreError::OutOfRange { .. })));
    }
    let (records, mut salvaged) = (Salvage::new(directory.path(), site_key()).records(1).unwrap().0, Vec::new());
    records[3].reader().read_to_end(&mut salvaged).unwrap();
    assert!(salvaged == objects[3]);
}

#[test]
fn a_header_or_a_group_is_read_without_the_other_pixels() {
    let ((directory, rig), object) = (compressing(), image(1, 3 * MIB));
    let Receipt { hash, place, .. } = rig.put(&object, b"");
    let (path, mut header) = (pack_path(directory.path(), 1), [0; PIXELS_START]);
    let mut pack = fs::read(&path).unwrap();
    pack[place.offset as usize + HEADER_BYTES + 100_000] ^= 1;
    fs::write(&path, pack).unwrap();
    rig.store.reader(&hash).unwrap().read_exact(&mut header).unwrap();
    assert_eq!(header, object[..PIXELS_START]);
    assert_eq!(rig.store.read_some(&hash, 5, 65_536), Ok((0, header.to_vec())));
    assert!(rig.store.read_some(&hash, MIB as u64 + 5, 1) == Ok((MIB as u64, object[MIB..2 * MIB].to_vec())));
    assert!(matches!(rig.store.read_range(&hash, 0, PIXELS_START as u64 + 1), Err(StoreError::Damaged { .. })));
}

#[test]
fn what_does_not_shrink_on_arrival_stays_plain_and_is_not_tried_again() {
    let (directory, rig) = compressing();
    for bytes in [0, 1, 5000, 9 * MIB] {
        for (object, envelope) in [(sample(1, bytes), &b""[..]), (image(1, bytes), b"jpeg")] {
            let hash = put_streamed(&rig.store, &object, envelope).hash;
            assert!(rig.store.is_compressed(&hash) == Ok(false) && rig.store.read(&hash).unwrap() == object);
        }
    }
    assert_eq!((rig.store.close_for_conversion(), rig.store.savings().recent_bytes), (Ok(false), 0));
    assert!(files_below(&directory.path().join("incoming")).is_empty());
}

#[test]
fn a_download_is_compressed_when_it_is_complete() {
    let (directory, rig) = compressing();
    for object in [2 * MIB, 9 * MIB].map(|bytes| image(1, bytes)) {
        let hash = ObjectHash::of(&object);
        let partial = rig.store.partial(&hash, object.len() as u64, &groups_of(&object)).unwrap();
        object.chunks(MIB).zip(0..).for_each(|(group, index)| partial.write_group(index, group).unwrap());
        partial.finish(b"").unwrap();
        assert!(rig.store.is_compressed(&hash) == Ok(true) && rig.store.read(&hash).unwrap() == object);
    }
    assert!(files_below(&directory.path().join("partial")).is_empty());
}
