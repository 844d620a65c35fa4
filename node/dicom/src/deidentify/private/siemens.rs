//! Rebuilds Siemens's CSA headers and protocols from their listed values.
//!
//! The originals hold dates, UIDs and typed names, and their padding is whatever the scanner's memory held.

use std::collections::BTreeSet;

use dicom_core::header::VR;
use memchr::memmem;
use tessera_clinical::deidentification::KnownValues;

use super::checks::{is_valid_text, trimmed};
use super::list::{Kind, Rule, section};

const NAME_BYTES: usize = 64;
const ITEMS_MAX: usize = 4_096;
const PROTOCOL_LINES_MAX: usize = 8_192;
/// The format's marks of what has a value, and of what has none.
const USED: usize = 77;
const UNUSED: usize = 205;

fn word(bytes: &[u8], at: usize) -> Option<usize> {
    bytes.get(at..)?.first_chunk().map(|it| u32::from_le_bytes(*it) as usize)
}

fn write_words(out: &mut Vec<u8>, words: &[usize]) {
    out.extend(words.iter().flat_map(|it| (*it as u32).to_le_bytes()));
}

fn before_nul(bytes: &[u8]) -> &[u8] {
    &bytes[..memchr::memchr(0, bytes).unwrap_or(bytes.len())]
}

/// Takes the next entry's name and items.
fn entry<'a>(rest: &mut &'a [u8]) -> Option<(&'a str, Vec<&'a [u8]>)> {
    let (head, mut items) = (rest.split_off(..NAME_BYTES + 20)?, Vec::new());
    for _ in 0..word(head, NAME_BYTES + 12).filter(|it| *it <= ITEMS_MAX)? {
        let length = word(rest.split_off(..16)?, 4)?;
        items.push(before_nul(rest.split_off(..length)?));
        *rest = rest.get(length.next_multiple_of(4) - length..).unwrap_or_default();
    }
    Some((trimmed(before_nul(&head[..NAME_BYTES])).unwrap_or_default(), items))
}

fn values(rule: Rule, items: &[&[u8]], known: &KnownValues) -> Option<Vec<String>> {
    if rule.kind == Kind::Protocol {
        return Some(vec![protocol(items.first()?, known)?]);
    }
    let last = items.iter().rposition(|it| !it.trim_ascii().is_empty()).filter(|it| *it < rule.values_max)?;
    items[..=last].iter().map(|it| trimmed(it).filter(|it| is_valid_text(rule, it, known)).map(str::to_owned)).collect()
}

fn write_entry(out: &mut Vec<u8>, name: &str, vr: VR, values: &[String]) {
    let data_type = match vr {
        VR::DS => 3,
        VR::FD => 4,
        VR::IS => 6,
        VR::US => 10,
        VR::CS => 16,
        VR::LO => 19,
        VR::SH => 22,
        _ => 0,
    };
    // Readers expect items in sixes, as scanners write them.
    let items = values.len().next_multiple_of(6);
    out.extend(name.bytes().chain([0; NAME_BYTES]).take(NAME_BYTES));
    write_words(out, &[values.len(), u16::from_le_bytes(vr.to_bytes()).into(), data_type, items, USED]);
    for value in values {
        let length = value.len() + 1;
        write_words(out, &[length, length, USED, length]);
        out.extend(value.bytes().chain([0; 4]).take(length.next_multiple_of(4)));
    }
    (values.len()..items).for_each(|_| write_words(out, &[0, 0, UNUSED, 0]));
}

/// A truncated header gives its whole entries.
pub fn csa_header(bytes: &[u8], known: &KnownValues) -> Option<Vec<u8>> {
    let (listed, mut rest) = (section(None, "csa")?, bytes.strip_prefix(b"SV10")?.get(12..)?);
    let (mut names, mut entries) = (BTreeSet::new(), Vec::new());
    for (name, items) in (0..word(bytes, 8)?).map_while(|_| entry(&mut rest)) {
        if let Some(rule) = listed.named(name)
            && let Some(values) = values(rule, &items, known)
            && names.insert(name)
        {
            write_entry(&mut entries, name, rule.vr, &values);
        }
    }
    let mut out = b"SV10\x04\x03\x02\x01".to_vec();
    write_words(&mut out, &[names.len(), USED]);
    out.extend(entries);
    write_words(&mut out, &[0]);
    (!names.is_empty()).then_some(out)
}

/// The name of one of the maker's own sequences, or any other value as it is.
fn without_folder(value: &str) -> &str {
    value.trim_matches('"').strip_prefix("%SiemensSeq%").map_or(value, |it| it.trim_start_matches('\\'))
}

/// The listed lines of the protocol's `ASCCONV` part.
pub fn protocol(bytes: &[u8], known: &KnownValues) -> Option<String> {
    let (listed, rest) = (section(None, "protocol")?, &bytes[memmem::find(bytes, b"### ASCCONV BEGIN")?..]);
    let lines = rest[..memmem::find(rest, b"### ASCCONV END")?].split(|it| *it == b'\n').filter_map(|line| {
        let (name, value) = trimmed(line)?.split_once('=')?;
        let (name, value) = (name.trim(), value.split('#').next()?.trim());
        let rule = listed.named(name)?;
        let is_valid = match value.strip_prefix("0x") {
            Some(digits) => u16::from_str_radix(digits, 16).is_ok(),
            None => is_valid_text(rule, without_folder(value), known),
        };
        is_valid.then(|| format!("{name} = {value}\n"))
    });
    let lines = String::from_iter(lines.take(PROTOCOL_LINES_MAX));
    // dcm2niix skips the first byte.
    Some(format!("\n### ASCCONV BEGIN ###\n{lines}### ASCCONV END ###\n"))
}
