//! The code on a recovery sheet, in Crockford's base 32. Each line carries its number and its own checksum, so that a
//! typing mistake is named with its line.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use anyhow::{Context, ensure};
use data_encoding::{Encoding, Specification};

const VERSION: u8 = 1;
const LINE_BYTES: usize = 18;
/// The version, the length and a checksum of the whole.
const HEADER_BYTES: usize = 7;
const LINES_MAX: usize = 99;

static BASE32: LazyLock<Encoding> = LazyLock::new(|| {
    let mut specification = Specification::new();
    specification.symbols.push_str("0123456789ABCDEFGHJKMNPQRSTVWXYZ");
    specification.encoding().expect("32 different symbols")
});

fn checksum(number: usize, bytes: &[u8]) -> [u8; 32] {
    blake3::Hasher::new().update(&[number as u8]).update(bytes).finalize().into()
}

/// The letters and digits of a line, in the code's alphabet.
fn normalise(line: &str) -> String {
    let kept: String = line.chars().map(tessera_policy::half_width).filter(char::is_ascii_alphanumeric).collect();
    kept.to_ascii_uppercase().replace('O', "0").replace(['I', 'L'], "1")
}

pub(super) fn write(body: &[u8]) -> anyhow::Result<String> {
    numbered_lines([&[VERSION][..], &(body.len() as u16).to_be_bytes(), &checksum(0, body)[..4], body].concat())
}

pub(super) fn numbered_lines(mut bytes: Vec<u8>) -> anyhow::Result<String> {
    ensure!(bytes.len() <= LINES_MAX * LINE_BYTES, "the copy's location is too long for a recovery sheet");
    bytes.resize(bytes.len().next_multiple_of(LINE_BYTES), 0);
    let lines = bytes.chunks(LINE_BYTES).zip(1..).map(|(bytes, number)| {
        let text = BASE32.encode(&[bytes, &checksum(number, bytes)[..2]].concat());
        let groups: Vec<&str> = (0..text.len()).step_by(4).map(|at| &text[at..at + 4]).collect();
        format!("    {number:02}: {}", groups.join(" "))
    });
    Ok(lines.collect::<Vec<_>>().join("\n"))
}

/// Ignores the lines that are not part of a code.
pub(super) fn read(text: &str) -> anyhow::Result<Vec<u8>> {
    let read = |line: String| {
        let (number, code) = line.split_at(line.len().checked_sub(32)?);
        let (number, mut bytes) = (number.parse::<usize>().ok()?, BASE32.decode(code.as_bytes()).ok()?);
        let typed = bytes.split_off(LINE_BYTES);
        checksum(number, &bytes).starts_with(&typed).then_some((number, bytes))
    };
    let lines: BTreeMap<usize, Vec<u8>> = text.split(['\n', '\r']).map(normalise).filter_map(read).collect();
    let line = |number: usize| {
        lines.get(&number).cloned().with_context(|| {
            format!(
                "line {number:02} of the recovery code is missing or mistyped: type its number and all 8 groups \
                 (恢复码第 {number:02} 行缺失或有误，请输入行号和全部 8 组字符)"
            )
        })
    };
    let first = line(1)?;
    ensure!(first[0] == VERSION, "the sheet was printed by a newer release: upgrade Tessera");
    let end = HEADER_BYTES + usize::from(u16::from_be_bytes([first[1], first[2]]));
    let bytes = (1..=end.div_ceil(LINE_BYTES)).map(line).collect::<anyhow::Result<Vec<_>>>()?.concat();
    let body = &bytes[HEADER_BYTES..end];
    let is_whole = checksum(0, body).starts_with(&first[3..HEADER_BYTES]);
    ensure!(is_whole, "the lines are not all from the same sheet (这些行不属于同一张恢复单)");
    Ok(body.to_vec())
}
