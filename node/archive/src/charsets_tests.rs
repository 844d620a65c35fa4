//! Tests that the choice for ambiguous text follows the sender, survives a crash and is bounded.

use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::syntax::{EXPLICIT_LITTLE, Encoding, TransferSyntax};
use tessera_dicom::testing::DataSetBuilder;

use super::*;
use crate::ingest::Origin;
use crate::testing::{Bench, config, engine, open_with};

/// `X线` in GBK, `XÏß` in Latin-1.
const AMBIGUOUS: &[u8] = b"X\xCF\xDF";
const WESTERN: &[u8] = b"Sch\xE4del f\xFCr";

fn data_set(number: u32, description: &[u8]) -> Vec<u8> {
    let mut out = DataSetBuilder::new(Encoding::EXPLICIT_LITTLE);
    out.text(0x0008, 0x0005, "CS", b"ISO_IR 100")
        .text(0x0008, 0x0016, "UI", b"1.2.840.10008.5.1.4.1.1.2")
        .text(0x0008, 0x0018, "UI", format!("1.2.{number}").as_bytes())
        .text(0x0008, 0x1030, "LO", description)
        .text(0x0020, 0x000D, "UI", format!("1.3.{number}").as_bytes())
        .text(0x0020, 0x000E, "UI", format!("1.4.{number}").as_bytes());
    out.into_bytes()
}

fn accepting_anyone() -> Bench {
    let (mut config, folder) = (config(), tempfile::tempdir().expect("a folder"));
    config.dicom.accept_unknown_senders = true;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    Bench { archive: open_with(engine(), folder.path(), config), runtime, folder }
}

fn send(bench: &Bench, calling_ae: &str, data_set: Vec<u8>) {
    let address = [127, 0, 0, 1].into();
    let origin = Origin::Association { calling_ae: calling_ae.into(), called_ae: "TESSERA_A".into(), address };
    let syntax = Uid::parse(EXPLICIT_LITTLE).expect("a UID");
    bench.runtime.block_on(bench.archive.take(origin, syntax, None, data_set.into())).expect("it is stored");
}

fn description(bench: &Bench, number: u32) -> String {
    let object = catalogue::object(bench.view(), &format!("1.2.{number}")).expect("the catalogue");
    object.expect("the object").description.study_description
}

#[test]
fn a_choice_follows_the_sender_and_survives_the_loss_of_the_catalogue() {
    let bench = accepting_anyone();
    send(&bench, "CT1", data_set(1, AMBIGUOUS));
    send(&bench, "CT1", data_set(2, WESTERN));
    send(&bench, "CT1", data_set(3, AMBIGUOUS));
    send(&bench, "CT2", data_set(4, AMBIGUOUS));
    let expected = ["X线", "Schädel für", "XÏß", "X线"];
    assert_eq!([1, 2, 3, 4].map(|number| description(&bench, number)), expected);
    let bench = bench.restart(engine());
    assert_eq!([1, 2, 3, 4].map(|number| description(&bench, number)), expected);
}

#[test]
fn the_oldest_sender_is_evicted() {
    let bench = Bench::default();
    let syntax = Uid::parse(EXPLICIT_LITTLE).expect("a UID");
    let facts = ObjectFacts::of(&data_set(1, WESTERN), &TransferSyntax::of(&syntax), &CharsetPolicy::Detect);
    let observation = facts.expect("facts").charset_observation;
    let receipt = |number: usize| Receipt {
        calling_ae: format!("CT{number}"),
        received_ms: number as u64,
        ..bench.archive.receipt_here(&syntax)
    };
    for number in 0..=SENDERS_MAX {
        bench.archive.learn_charset(&receipt(number), observation.clone()).expect("a working engine");
    }
    let is_known = |number| history(bench.view(), &receipt(number)).expect("readable") != SenderHistory::default();
    assert_eq!([0, 1, SENDERS_MAX].map(is_known), [false, true, true]);
}

#[test]
fn an_assumed_set_is_also_a_valid_setting_for_earlier_versions() {
    for term in ["GB18030", "ISO_IR 100", "ISO_IR 192"] {
        let (sets, marked) = (CharacterSets::parse(term).expect("a set"), format!("{ASSUMED}{term}"));
        assert_eq!(CharacterSets::parse(&marked).as_ref(), Ok(&sets));
        assert_eq!(charset_policy(Some(&marked)), CharsetPolicy::Assume(sets));
    }
}
