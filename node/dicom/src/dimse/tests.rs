//! Tests of command sets, framing and query data sets.

use dicom_core::header::{Tag, VR};
use dicom_dictionary_std::tags;
use dicom_object::InMemDicomObject;
use proptest::prelude::*;

use super::identifier::{self, TextEncoding, sequence, text_element};
use super::*;
use crate::syntax::{EXPLICIT_LITTLE, IMPLICIT_LITTLE};

fn uid(text: &str) -> Uid {
    Uid::parse(text).expect("a UID")
}

fn implicit(elements: &[(Tag, &[u8])]) -> Vec<u8> {
    let element = |(tag, value): &(Tag, &[u8])| {
        [&tag.0.to_le_bytes()[..], &tag.1.to_le_bytes(), &(value.len() as u32).to_le_bytes(), value].concat()
    };
    elements.iter().flat_map(element).collect()
}

fn messages(bytes: &[u8]) -> Result<Vec<Message>, FramingError> {
    let (mut inbox, mut assembler, mut all) = (Inbox::default(), Assembler::default(), Vec::new());
    for piece in bytes.chunks(7) {
        inbox.push(piece);
        while let Some(Arrival::Fragment(fragment)) = inbox.next()? {
            all.extend(assembler.push(fragment)?);
        }
    }
    Ok(all)
}

#[test]
fn a_response_is_encoded_as_the_standard_says() {
    let request = Command { sop_instance: "1.2.3".into(), ..Command::request(field::C_STORE, 7, "1.2") };
    let response = Command { comment: "full, ask 管理员".into(), ..request.response(status::OUT_OF_RESOURCES) };
    let expected = implicit(&[
        (Tag(0, 0x0000), &[84, 0, 0, 0]),
        (Tag(0, 0x0002), b"1.2\0"),
        (Tag(0, 0x0100), &[1, 0x80]),
        (Tag(0, 0x0120), &[7, 0]),
        (Tag(0, 0x0800), &[1, 1]),
        (Tag(0, 0x0900), &[0, 0xA7]),
        (Tag(0, 0x0902), b"full, ask "),
        (Tag(0, 0x1000), b"1.2.3\0"),
    ]);
    assert_eq!(response.encode(), expected);
}

#[test]
fn messages_survive_any_pdu_size() {
    let request = |field| Command { sop_instance: "1.2 \u{E9}".into(), ..Command::request(field, 9, "1.2") };
    let counts = Some(SubOperations { remaining: Some(1), completed: 2, failed: 3, warning: 4 });
    let table = [
        Command { move_originator: Some(("WS1".into(), 3)), ..request(field::C_STORE) },
        Command { move_destination: "PACS1".into(), ..request(field::C_MOVE) },
        Command { counts, ..request(field::C_GET).response(status::PENDING) },
        Command { type_id: Some(1), ..request(field::N_ACTION) },
        request(field::C_CANCEL),
    ];
    for (command, pdu_bytes) in table.into_iter().zip([0, 33, 64, 4096, usize::MAX]) {
        let (mut bytes, data_set) = (Vec::new(), vec![5; if command.has_data_set { 100 } else { 0 }]);
        frame(&mut bytes, pdu_bytes, 3, true, true, &command.encode());
        if command.has_data_set {
            frame(&mut bytes, pdu_bytes, 3, false, true, &data_set);
        }
        let found: Vec<_> = messages(&bytes).expect("valid").into_iter().map(|it| (it.command, it.data_set)).collect();
        assert_eq!(found, [(command, data_set)]);
    }
}

#[test]
fn broken_framing_is_named() {
    let table: [(&[u8], &str); 7] = [
        (&[4, 0, 0xFF, 0, 0, 0], "PduTooLarge"),
        (&[4, 0, 0, 0, 0, 0], "Malformed"),
        (&[4, 0, 0, 0, 0, 6, 0, 0, 0, 1, 1, 3], "Malformed"),
        (&[4, 0, 0, 0, 0, 6, 0, 0, 0, 9, 1, 3], "Malformed"),
        (&[1, 0, 0, 0, 0, 1, 0], "Malformed"),
        (&[4, 0, 0, 0, 0, 6, 0, 0, 0, 2, 1, 2], "Interleaved"),
        (&[4, 0, 0, 0, 0, 6, 0, 0, 0, 2, 1, 3], "Command"),
    ];
    for (bytes, expected) in table {
        let error = messages(bytes).err();
        assert!(format!("{error:?}").starts_with(&format!("Some({expected}")), "{error:?}");
    }
}

#[test]
fn requests_are_decoded_by_their_character_set() {
    let table: [(&str, &[u8], &str, TextEncoding); 8] = [
        ("", b"Wang* ", "Wang*", TextEncoding::Utf8),
        ("", b"\xCD\xF5*", "王*", TextEncoding::Gb18030),
        ("ISO_IR 100", b"\xD5\xC5\xC8\xFD", "张三", TextEncoding::Gb18030),
        ("ISO_IR 100", b"M\xFCller", "Müller", TextEncoding::Latin1),
        ("ISO_IR 192", "王喆".as_bytes(), "王喆", TextEncoding::Utf8),
        ("GBK ", b"\xCD\xF5\x86\xB4", "王喆", TextEncoding::Gbk),
        ("ISO 2022 IR 58", b"\xCD\xF5", "王", TextEncoding::Gb2312),
        ("\\ISO 2022 IR 58 ", b"\x1B$)A\xCD\xF5^\x1B$)A\xD0\xA1 ", "王^小", TextEncoding::Iso2022Gb2312),
    ];
    for (declared, name, text, charset) in table {
        let bytes = implicit(&[(tags::SPECIFIC_CHARACTER_SET, declared.as_bytes()), (tags::PATIENT_NAME, name)]);
        let found = identifier::decode(&bytes, &uid(IMPLICIT_LITTLE)).expect("valid");
        assert_eq!((found.text(tags::PATIENT_NAME).as_str(), found.charset), (text, charset), "{declared}");
    }
}

#[test]
fn responses_fall_back_to_utf8() {
    let table: [(&str, TextEncoding, &str, &[u8]); 6] = [
        ("Wang", TextEncoding::Gbk, "", b"Wang"),
        ("王^小", TextEncoding::Iso2022Gb2312, "\\ISO 2022 IR 58 ", b"\x1B$)A\xCD\xF5^\x1B$)A\xD0\xA1 "),
        ("王喆", TextEncoding::Gbk, "GBK ", b"\xCD\xF5\x86\xB4"),
        ("王喆", TextEncoding::Iso2022Gb2312, "ISO_IR 192", "王喆".as_bytes()),
        ("王𠮷 ", TextEncoding::Gbk, "ISO_IR 192", "王𠮷 ".as_bytes()),
        ("王喆", TextEncoding::Latin1, "ISO_IR 192", "王喆".as_bytes()),
    ];
    for (name, wanted, declared, bytes) in table {
        let data = InMemDicomObject::from_element_iter([text_element(tags::PATIENT_NAME, name)]);
        let expected = [(tags::SPECIFIC_CHARACTER_SET, declared.as_bytes()), (tags::PATIENT_NAME, bytes)];
        let found = identifier::encode(&data, &uid(IMPLICIT_LITTLE), wanted).expect("written");
        assert_eq!(found, implicit(&expected[usize::from(declared.is_empty())..]), "{name} {wanted:?}");
    }
}

fn sample() -> InMemDicomObject {
    let step = InMemDicomObject::from_element_iter([text_element(tags::MODALITY, "CT")]);
    InMemDicomObject::from_element_iter([
        text_element(tags::PATIENT_NAME, "王^小东"),
        text_element(tags::SERIES_NUMBER, "1"),
        text_element(tags::INSTANCE_NUMBER, ""),
        text_element(tags::ROWS, "512"),
        sequence(tags::SCHEDULED_PROCEDURE_STEP_SEQUENCE, vec![step]),
    ])
}

#[test]
fn a_long_uid_list_survives_explicit_vr() {
    let (mut data, list) = (sample(), ["1.2.3.4.5"; 10_000].join("\\"));
    data.put(text_element(tags::FAILED_SOP_INSTANCE_UID_LIST, &list));
    let bytes = identifier::encode(&data, &uid(EXPLICIT_LITTLE), TextEncoding::Gb18030).expect("written");
    let found = identifier::decode(&bytes, &uid(EXPLICIT_LITTLE)).expect("valid");
    assert_eq!(found.data.get(tags::FAILED_SOP_INSTANCE_UID_LIST).map(|it| it.vr()), Some(VR::UI));
    assert_eq!([found.text(tags::FAILED_SOP_INSTANCE_UID_LIST), found.text(tags::ROWS)], [list, "512".into()]);
    let steps = identifier::items(&found.data, tags::SCHEDULED_PROCEDURE_STEP_SEQUENCE);
    assert_eq!(steps.iter().map(|step| identifier::text(step, tags::MODALITY)).collect::<Vec<_>>(), ["CT"]);
}

#[test]
fn keys_with_the_wrong_kind_of_value_give_a_readable_response() {
    let mut query = crate::testing::DataSetBuilder::new(crate::syntax::Encoding::EXPLICIT_LITTLE);
    query.text(0x0008, 0x1110, "LO", b"not a sequence").sequence(0x0010, 0x0010, |_| {});
    let query = identifier::decode(&query.into_bytes(), &uid(EXPLICIT_LITTLE)).expect("read");
    let response = identifier::encode(&query.data, &uid(IMPLICIT_LITTLE), query.charset).expect("written");
    let keys = identifier::decode(&response, &uid(IMPLICIT_LITTLE)).expect("readable").data;
    assert_eq!(keys.tags().collect::<Vec<_>>(), [tags::REFERENCED_STUDY_SEQUENCE, tags::PATIENT_NAME]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(36), ..Default::default() })]

    #[test]
    fn mutated_messages_never_panic(edits in proptest::collection::vec((any::<usize>(), any::<u8>()), 1..4)) {
        let (syntax, mut bytes) = (uid(EXPLICIT_LITTLE), Vec::new());
        frame(&mut bytes, 4096, 1, true, true, &Command::request(field::C_FIND, 1, "1.2").encode());
        let data_set = identifier::encode(&sample(), &syntax, TextEncoding::Gbk).expect("written");
        frame(&mut bytes, 4096, 1, false, true, &data_set);
        for (at, with) in edits {
            let at = at % bytes.len();
            bytes[at] = with;
        }
        for message in messages(&bytes).unwrap_or_default() {
            prop_assert!(Command::parse(&message.command.encode()).is_ok());
            if let Ok(found) = identifier::decode(&message.data_set, &syntax) {
                prop_assert!(identifier::encode(&found.data, &syntax, found.charset).is_ok());
            }
        }
    }
}

#[test]
fn a_devices_setting_spares_a_query_that_is_rightly_declared() {
    for (name, answer) in [("张三".as_bytes(), TextEncoding::Utf8), (b"\xd5\xc5\xc8\xfd".as_slice(), TextEncoding::Gbk)]
    {
        let bytes = implicit(&[(tags::SPECIFIC_CHARACTER_SET, b"ISO_IR 192".as_slice()), (tags::PATIENT_NAME, name)]);
        let setting = crate::charset::CharacterSets::parse("GBK").ok();
        let query = identifier::decode_as(&bytes, &uid(IMPLICIT_LITTLE), setting).expect("a query");
        assert_eq!((query.text(tags::PATIENT_NAME).as_str(), query.charset), ("张三", answer));
    }
}
