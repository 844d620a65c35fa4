//! Reads the input as the bytes of an association: PDUs, command sets and query identifiers.
#![no_main]

use dicom_ul::pdu::{AssociationRQ, Pdu, PresentationContextProposed, UserVariableItem, write_pdu};
use tessera_dicom::dimse::{Arrival, Assembler, Command, Inbox, commitment, field, frame, identifier};
use tessera_dicom::identifiers::Uid;
use tessera_dicom::syntax::{EXPLICIT_BIG, EXPLICIT_LITTLE, IMPLICIT_LITTLE, TransferSyntax};
use tessera_dicom::testing::DataSetBuilder;

const MEGABYTES_MAX: usize = 16;
/// A presentation context's number selects one.
const SYNTAXES: [&str; 3] = [IMPLICIT_LITTLE, EXPLICIT_LITTLE, EXPLICIT_BIG];

#[derive(Debug, PartialEq)]
enum Received {
    Control(Pdu),
    Message(u8, Command, Vec<u8>),
    Refused(String),
}

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(seeds), |stream: &[u8]| {
    tessera_fuzz::within_memory(MEGABYTES_MAX, || check(stream));
});

fn check(stream: &[u8]) {
    let whole = receive(stream, usize::MAX);
    assert_eq!(whole, receive(stream, 1 + stream.len() % 61), "the result depends on how the bytes arrive");
    for received in &whole {
        if let Received::Message(context, command, data_set) = received {
            check_message(*context, command, data_set);
        }
    }
    // Without framing, whose lengths most mutations break.
    if let Some((context, data_set)) = stream.split_first() {
        check_identifier(*context, data_set);
    }
}

fn receive(stream: &[u8], chunk_bytes: usize) -> Vec<Received> {
    let (mut inbox, mut assembler, mut all) = (Inbox::default(), Assembler::default(), Vec::new());
    let read = stream.chunks(chunk_bytes).try_for_each(|chunk| {
        inbox.push(chunk);
        while let Some(arrival) = inbox.next()? {
            all.extend(match arrival {
                Arrival::Control(pdu) => Some(Received::Control(pdu)),
                Arrival::Fragment(fragment) => {
                    assembler.push(fragment)?.map(|it| Received::Message(it.context, it.command, it.data_set))
                }
            });
        }
        Ok::<_, tessera_dicom::dimse::FramingError>(())
    });
    all.extend(read.err().map(|error| Received::Refused(error.to_string())));
    all
}

/// A message survives being sent again, and its response can be read.
fn check_message(context: u8, command: &Command, data_set: &[u8]) {
    let response = Command::parse(&command.response(0).encode()).expect("our own response");
    assert!(response.is_response() && response.message_id == command.message_id);
    let again = receive(&framed(context, command, data_set), usize::MAX);
    // The elements that a writer adds can take a command over the limit.
    if command.encode().len() <= tessera_dicom::dimse::COMMAND_BYTES_MAX {
        assert_eq!(again, [Received::Message(context, command.clone(), data_set.to_vec())]);
    }
    check_identifier(context, data_set);
}

/// Whatever is accepted as a query can be written as a response, and read again with the same attributes.
fn check_identifier(context: u8, bytes: &[u8]) {
    let syntax = syntax_of(context);
    let Ok(query) = identifier::decode(bytes, &syntax) else { return };
    let written = identifier::encode(&query.data, &syntax, query.charset).expect("an accepted query is writable");
    let again = identifier::decode(&written, &syntax).expect("our own identifier");
    assert!(query.data.tags().eq(again.data.tags()), "attributes were lost or added");
    if let Ok(request) = commitment::Request::of(&query) {
        let (_, report) = request.report(&vec![None; request.references.len()], "TESSERA");
        identifier::encode(&report, &syntax, query.charset).expect("a commitment report is writable");
    }
}

fn syntax_of(context: u8) -> Uid {
    Uid::parse(SYNTAXES[usize::from(context) % SYNTAXES.len()]).expect("a UID")
}

fn framed(context: u8, command: &Command, data_set: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    frame(&mut out, 256, context, true, true, &command.encode());
    if command.has_data_set {
        frame(&mut out, 256, context, false, true, data_set);
    }
    out
}

fn seeds() -> Vec<Vec<u8>> {
    let (abstract_syntax, transfer_syntaxes) = ("1.2.840.10008.1.1".into(), SYNTAXES.map(String::from).into());
    let request = AssociationRQ {
        protocol_version: 1,
        calling_ae_title: "CT".into(),
        called_ae_title: "TESSERA".into(),
        application_context_name: "1.2.840.10008.3.1.1.1".into(),
        presentation_contexts: vec![PresentationContextProposed { id: 1, abstract_syntax, transfer_syntaxes }],
        user_variables: vec![UserVariableItem::MaxLength(16_384), UserVariableItem::ImplementationClassUID("1".into())],
    };
    let mut control = Vec::new();
    for pdu in [Pdu::AssociationRQ(request), Pdu::ReleaseRQ] {
        write_pdu(&mut control, &pdu).expect("writing to memory");
    }
    let mut seeds = vec![control];
    let names: [(&[u8], &[u8]); 3] =
        [(b"ISO_IR 192", "王*".as_bytes()), (b"", b"\xcd\xf5*"), (b"\\ISO 2022 IR 58", b"=\x1b$)A\xd5\xc5")];
    for (context, (charset, name)) in (0..3).flat_map(|context| names.map(|name| (context, name))) {
        let mut query = DataSetBuilder::new(TransferSyntax::of(&syntax_of(context)).encoding());
        query.text(0x0008, 0x0005, "CS", charset).text(0x0008, 0x0052, "CS", b"STUDY");
        query.text(0x0008, 0x1195, "UI", b"1.2").sequence(0x0008, 0x1199, |item| {
            item.text(0x0008, 0x1150, "UI", b"1.3").text(0x0008, 0x1155, "UI", b"1.4");
        });
        query.text(0x0010, 0x0010, "PN", name).text(0x0020, 0x0013, "IS", b"1").number(0x0028, 0x0010, 2);
        let query = query.into_bytes();
        for field in [field::C_ECHO, field::C_MOVE, field::N_ACTION] {
            let command = Command { move_destination: "PACS".into(), ..Command::request(field, 1, "1.2") };
            seeds.push(framed(context, &command, &query));
        }
        seeds.push([&[context], &query[..]].concat());
    }
    seeds
}
