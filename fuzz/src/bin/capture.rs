//! Reads the input as an uploaded JPEG, BMP, PNG, MP4 or PDF file.
#![no_main]

use tessera_clinical::capture::CaptureKind;
use tessera_dicom::wrap::Capture;

/// A small file can stand for a picture of 65 megapixels.
const MEGABYTES_MAX: usize = 1536;

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(seeds), |file: &[u8]| {
    tessera_fuzz::within_memory(MEGABYTES_MAX, || check(file));
});

fn check(file: &[u8]) {
    let kind = if file.starts_with(b"%") { CaptureKind::Report } else { CaptureKind::Photograph };
    let Ok(capture) = Capture::read(file.to_vec(), kind) else { return };
    if !capture.is_picture() {
        assert_eq!(capture.into_preview().expect("a preview").1.len(), file.len(), "offsets have moved");
    }
}

fn seeds() -> Vec<Vec<u8>> {
    let jpeg = Capture::read(bitmap(24, 0), CaptureKind::Photograph).and_then(Capture::into_preview).expect("a JPEG").1;
    let pdf = b"%PDF-1.4\nstream\r\n\xff\xd8\xff\xe0\0\x03J\xff\xe1\0\x05GPS\xff\xda\0\x02endstream\n%%EOF\n";
    vec![bitmap(24, 0), bitmap(8, 0), bitmap(8, 1), bitmap(4, 2), jpeg, video(), pdf.to_vec()]
}

/// Two by two pixels, with a palette of two colours.
fn bitmap(bits: u32, compression: u32) -> Vec<u8> {
    let header = [78, 0, 62, 40, 2, 2, (bits << 16) | 1, compression, 16, 0, 0, 2, 0, 0, 0x00ff_ffff];
    [b"BM".to_vec(), header.map(u32::to_le_bytes).concat(), vec![1; 16]].concat()
}

fn container(name: &str, parts: &[Vec<u8>]) -> Vec<u8> {
    let content = parts.concat();
    [(content.len() as u32 + 8).to_be_bytes().as_slice(), name.as_bytes(), content.as_slice()].concat()
}

fn words(name: &str, values: &[u32]) -> Vec<u8> {
    container(name, &[values.iter().flat_map(|it| it.to_be_bytes()).collect()])
}

fn track(handler: [u8; 4]) -> Vec<u8> {
    let entry = container("avc1", &[vec![1; 78], words("avcC", &[0x0142_001e])]);
    let table = [
        container("stsd", &[vec![0; 8], entry]),
        words("stsz", &[0, 4, 1]),
        words("stsc", &[0, 1, 1, 1, 1]),
        words("stco", &[0, 1, 20]),
    ];
    let media = [
        words("mdhd", &[0, 0, 0, 25, 1]),
        words("hdlr", &[0, 0, u32::from_be_bytes(handler)]),
        container("minf", &[container("stbl", &table)]),
    ];
    container("trak", &[words("tkhd", &[1 << 16, 0, 0, 0, 1 << 16, 0, 0, 0, 0, 0, 0]), container("mdia", &media)])
}

fn video() -> Vec<u8> {
    [words("ftyp", &[0]), words("mdat", &[1]), container("moov", &[track(*b"vide"), track(*b"meta")])].concat()
}
