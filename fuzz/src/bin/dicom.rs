//! Reads the input as a DICOM file with every reader, and compares what they find.
#![no_main]

use std::cell::RefCell;
use std::io::Cursor;

use tessera_clinical::deidentification::KnownValues;
use tessera_dicom::bulk::{self, BulkPath};
use tessera_dicom::charset::{CharacterSets, CharsetPolicy, CharsetVerdict, TextKind};
use tessera_dicom::correction::{Correction, correct};
use tessera_dicom::deidentify::{Options, Recipe, deidentify_with};
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::frames::{FRAMES_MAX, FrameReadError, FrameTable};
use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::{Part10, file_head};
use tessera_dicom::source::{Source, in_file, in_memory};
use tessera_dicom::syntax::{DEFLATED, EXPLICIT_BIG, EXPLICIT_LITTLE, IMPLICIT_LITTLE, RLE_LOSSLESS, TransferSyntax};
use tessera_dicom::testing::{DataSetBuilder, deflate};
use tessera_dicom::walk::{DEPTH_MAX, Token, Walker};
use tessera_dicom::{dicomdir, inspection, json, report};

/// A deflated input can stand for 16 MiB of elements.
const DEFLATED_MEGABYTES_MAX: usize = 512;
const MEGABYTES_MAX: usize = 32;
/// Frames and bulk values that are read of one input.
const READS_MAX: usize = 4;

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(seeds), |file: &[u8]| {
    let Ok(head) = Part10::locate(file) else { return };
    let syntax = TransferSyntax::of(&head.transfer_syntax);
    let object = Object { bytes: &file[head.data_set_offset as usize..], syntax };
    let limit = if object.syntax.is_deflated() { DEFLATED_MEGABYTES_MAX } else { MEGABYTES_MAX };
    tessera_fuzz::within_memory(limit, || object.check(&head.transfer_syntax));
});

struct Object<'a> {
    bytes: &'a [u8],
    syntax: TransferSyntax,
}

impl Object<'_> {
    fn source(&self) -> Box<dyn Source + '_> {
        in_memory(self.bytes, &self.syntax)
    }

    fn check(&self, syntax_uid: &Uid) {
        let (policy, size) = (CharsetPolicy::Detect, self.bytes.len() as u64);
        let walked = self.walk(self.source());
        let from_file = self.walk(in_file(Cursor::new(self.bytes), size, &self.syntax));
        assert_eq!(walked, from_file, "a file and memory give different tokens");
        self.check_frames();
        dicomdir::referenced_files(self.source(), &self.syntax);
        let _ = report::read(self.bytes, &self.syntax, &policy);
        let _ = report::read_findings(self.bytes, &self.syntax, &policy);
        let _ = (report::appraise(self.source(), &self.syntax), report::coded_values(self.bytes, &self.syntax));
        // A node runs these codecs in child processes, which may crash.
        let with_pixels = !syntax_uid.as_str().starts_with("1.2.840.10008.1.2.4.");
        if let Err(error) = inspection::inspect(Cursor::new(self.bytes), size, &self.syntax, &policy, with_pixels) {
            assert!(error.is_of_the_bytes(), "the disk is blamed: {error}");
        }
        let Ok(facts) = ObjectFacts::of(self.bytes, &self.syntax, &policy) else { return };
        let head = file_head(&facts.sop_class, &facts.sop_instance, syntax_uid, None);
        let served = Part10::locate(&[&head, self.bytes].concat());
        let served = served.map(|file| (file.transfer_syntax, file.data_set_offset)).ok();
        assert_eq!(served, Some((syntax_uid.clone(), head.len() as u64)), "the served file is read differently");
        self.check_text(facts.charset.used());
        self.check_json(&facts.charset, walked.1);
        self.check_correction(&facts);
        // Any other syntax is transcoded to this one first. A truncated value may reserve up to 96 MiB.
        if walked.1 && syntax_uid.as_str() == EXPLICIT_LITTLE {
            self.deidentify(syntax_uid, facts.charset.used());
        }
    }

    /// Reads the descriptions and the makers' private headers.
    fn deidentify(&self, syntax_uid: &Uid, sets: &CharacterSets) {
        let (known, mut options) = (KnownValues::default(), Options::default());
        options.retain_safe_private = true;
        let new_uid = |_: &str| "2.25.1".to_owned();
        let recipe = Recipe { new_uid: &new_uid, pseudonym: "S1", shift_days: -30, known: &known, masks: &[] };
        let _ = deidentify_with(&|| Ok(self.source()), syntax_uid, sets, &recipe, &options, &mut std::io::sink());
    }

    /// The tokens, and whether they reach the end. They must nest, and the position must never move back.
    fn walk(&self, source: Box<dyn Source + '_>) -> (Vec<Token>, bool) {
        let mut walker = Walker::new(source, self.syntax.encoding());
        let (mut tokens, mut open, mut position) = (Vec::new(), Vec::new(), 0);
        loop {
            let token = match walker.next() {
                Ok(Some(token)) => token,
                Ok(None) => break,
                Err(_) => return (tokens, false),
            };
            match token {
                Token::SequenceStart(_) => open.push(Token::SequenceEnd),
                Token::ItemStart => open.push(Token::ItemEnd),
                Token::FragmentsStart(_) => open.push(Token::FragmentsEnd),
                Token::SequenceEnd | Token::ItemEnd | Token::FragmentsEnd => {
                    assert_eq!(open.pop(), Some(token.clone()))
                }
                Token::Fragment { .. } => assert_eq!(open.last(), Some(&Token::FragmentsEnd)),
                Token::Element(_) => assert!(matches!(open.last(), None | Some(Token::ItemEnd))),
            }
            assert!(open.len() <= 2 * DEPTH_MAX + 1 && walker.position() >= position);
            position = walker.position();
            tokens.push(token);
        }
        assert!(open.is_empty(), "the walk ended inside a sequence");
        (tokens, true)
    }

    /// A frame has the length that its response announces.
    fn check_frames(&self) {
        let Ok(table) = FrameTable::locate(self.source(), &self.syntax) else { return };
        assert!(table.len() <= FRAMES_MAX && table.bytes(0).is_err() && table.bytes(table.len() + 1).is_err());
        for number in (1..=table.len()).rev().take(READS_MAX) {
            let mut length = 0;
            let read = table.read(self.source().as_mut(), number, |piece| {
                length += piece.len() as u64;
                Ok::<_, FrameReadError>(())
            });
            assert!(read.is_err() || table.bytes(number).ok() == Some(length), "frame {number} has another length");
        }
    }

    /// Any bytes decode, to at most one character each.
    fn check_text(&self, sets: &CharacterSets) {
        let bytes = &self.bytes[self.bytes.len().saturating_sub(256)..];
        for kind in [TextKind::Values, TextKind::Name, TextKind::Lines] {
            assert!(sets.decode(bytes, kind).text.chars().count() <= bytes.len());
        }
    }

    /// Keys are tags, every attribute has a VR, and every bulk data URI of a whole object leads to a value.
    fn check_json(&self, verdict: &CharsetVerdict, is_whole: bool) {
        let paths = RefCell::new(Vec::new());
        let uri = |path: &BulkPath| {
            paths.borrow_mut().push(path.to_string());
            path.to_string()
        };
        let (context, mut text) =
            (json::Context { syntax: &self.syntax, verdict, bulk: &uri, defaults: &[] }, Vec::new());
        if json::write(self.source(), &context, &mut text).is_err() {
            return;
        }
        assert!(is_whole, "a truncated object's metadata passes for complete");
        let metadata: serde_json::Map<String, serde_json::Value> = serde_json::from_slice(&text).expect("JSON");
        for (key, attribute) in &metadata {
            assert!(key.len() == 8 && key.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'A'..=b'F')));
            assert_eq!(attribute["vr"].as_str().map(str::len), Some(2));
        }
        for path in paths.into_inner().iter().take(READS_MAX) {
            let found = bulk::find(self.source(), &self.syntax, &BulkPath::parse(path).expect("our own path"));
            assert!(matches!(found, Ok(Some(_))), "{path} is announced and not found");
        }
    }

    /// A corrected copy has the new patient ID and the same instance UID.
    fn check_correction(&self, before: &ObjectFacts) {
        let correction = Correction { patient_id: Some("P2".into()), ..Correction::default() };
        let mut copy = Vec::new();
        if correct(self.bytes, &self.syntax, before.charset.used(), &correction, &mut copy).is_ok() {
            let after = ObjectFacts::of(&copy, &self.syntax, &CharsetPolicy::Detect).expect("a readable copy");
            assert!(after.patient.id == "P2" && after.sop_instance == before.sop_instance, "the copy is wrong");
        }
    }
}

fn seeds() -> Vec<Vec<u8>> {
    let names: [(&[u8], &[u8]); 5] = [
        (b"ISO_IR 192", "Wang^XiaoDong=王^小东".as_bytes()),
        (b"GB18030", b"Wang^XiaoDong=\xcd\xf5^\xd0\xa1\xb6\xab"),
        (b"", b"\xcd\xf5\xd0\xa1\xb6\xab"),
        (b"\\ISO 2022 IR 58", b"A^B=\x1b$)A\xd5\xc5^\x1b$)A\xd0\xa1"),
        (b"\\ISO 2022 IR 87", b"A^B=\x1b$B;3ED\x1b(B"),
    ];
    let syntaxes = [IMPLICIT_LITTLE, EXPLICIT_LITTLE, EXPLICIT_BIG, DEFLATED, RLE_LOSSLESS, "1.2.840.10008.1.2.4.50"];
    syntaxes.iter().flat_map(|syntax| names.map(|(charset, name)| seed(syntax, charset, name))).collect()
}

fn seed(syntax_uid: &str, charset: &[u8], name: &[u8]) -> Vec<u8> {
    const CT_IMAGE: &str = "1.2.840.10008.5.1.4.1.1.2";
    let uid = Uid::parse(syntax_uid).expect("a UID");
    let syntax = TransferSyntax::of(&uid);
    let mut out = DataSetBuilder::new(syntax.encoding());
    out.text(0x0008, 0x0005, "CS", charset).text(0x0008, 0x0016, "UI", CT_IMAGE.as_bytes());
    out.text(0x0008, 0x0018, "UI", b"1.2.3.4").text(0x0008, 0x0020, "DA", b"20260101");
    out.text(0x0008, 0x103E, "LO", b"Chest 1.0 B30f");
    out.sequence(0x0008, 0x1140, |item| {
        item.text(0x0008, 0x0104, "LO", name).text(0x0008, 0x1155, "UI", b"1.2");
    });
    out.text(0x0010, 0x0010, "PN", name).text(0x0010, 0x0020, "LO", b"P1");
    out.text(0x0020, 0x000D, "UI", b"1.2").text(0x0020, 0x000E, "UI", b"1.2.3");
    out.text(0x0020, 0x0032, "DS", b"1.5\\-2\\3e1").number(0x0028, 0x0002, 1);
    out.text(0x0028, 0x0004, "CS", b"MONOCHROME2").text(0x0028, 0x0008, "IS", b"2");
    out.number(0x0028, 0x0010, 2).number(0x0028, 0x0011, 2).number(0x0028, 0x0100, 16).number(0x0028, 0x0101, 12);
    out.text(0x0029, 0x0010, "LO", b"SIEMENS CSA HEADER").text(0x0029, 0x1010, "OB", &csa_header());
    match syntax.is_encapsulated() {
        true => out.fragments(&[0, 0, 0, 0, 12, 0, 0, 0], &[b"\xff\xd8\xff\xd9", b"\xff\xd8", b"\xff\xd9"]),
        false => out.text(0x7FE0, 0x0010, "OW", b"0123456789abcdef"),
    };
    let data_set = if syntax.is_deflated() { deflate(&out.into_bytes()) } else { out.into_bytes() };
    [file_head(&CT_IMAGE, &"1.2.3.4", &uid, None), data_set].concat()
}

fn csa_header() -> Vec<u8> {
    let entry = |name: &str, value: &str| {
        let words = [1, 0, 0, 1, 77, 64, 64, 77, 64].map(u32::to_le_bytes).concat();
        [format!("{name:\0<64}").into_bytes(), words, format!("{value:\0<64}").into_bytes()].concat()
    };
    let protocol = entry("MrPhoenixProtocol", "### ASCCONV BEGIN\nsSliceArray.lSize = 0x2\n### ASCCONV END");
    [b"SV10\x04\x03\x02\x01\x02\0\0\0M\0\0\0".to_vec(), entry("B_value", "1000"), protocol].concat()
}
