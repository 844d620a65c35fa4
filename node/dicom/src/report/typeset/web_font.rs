//! Cuts a small font for browsers out of a large one. Unlike a PDF's subset, it needs the tables `cmap` and `OS/2`.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use subsetter::GlyphRemapper;
use ttf_parser::{Face, RawFace, Tag};

/// One subtable of format 12, from pairs of a character and its glyph.
fn character_map(glyphs: &[[u32; 2]]) -> Vec<u8> {
    let count = glyphs.len() as u32;
    // One table, for Windows and all of Unicode, at offset 12. Then its format, length, language and groups.
    let head = [1, 0x0003_000A, 12, 12 << 16, 16 + 12 * count, 0, count];
    let groups = glyphs.iter().flat_map(|&[character, glyph]| [character, character, glyph]);
    head.into_iter().chain(groups).flat_map(u32::to_be_bytes).collect()
}

fn assemble(tables: &BTreeMap<Tag, &[u8]>) -> Vec<u8> {
    let (count, mut data) = (tables.len() as u16, Vec::new());
    let power = count.ilog2() as u16;
    let mut file = [1, 0, count, 16 << power, power, 16 * count - (16 << power)].map(u16::to_be_bytes).concat();
    for (tag, table) in tables {
        let start = data.len();
        data.extend_from_slice(table);
        data.resize(data.len().next_multiple_of(4), 0);
        let words = data[start..].as_chunks().0.iter().map(|word| u32::from_be_bytes(*word));
        let offset = 12 + 16 * tables.len() + start;
        file.extend(
            [tag.0, words.fold(0, u32::wrapping_add), offset as u32, table.len() as u32].map(u32::to_be_bytes).concat(),
        );
    }
    [file, data].concat()
}

/// A TrueType file with these characters, from the first of the font files that has the most of them.
pub fn web_font(fonts: &[Vec<u8>], characters: RangeInclusive<char>) -> Option<Vec<u8>> {
    let faces = fonts.iter().filter_map(|it| Face::parse(it, 0).ok()).filter(|it| it.tables().glyf.is_some());
    let glyphs = |face: &Face<'_>| {
        Vec::from_iter(characters.clone().filter_map(|it| Some((it, face.glyph_index(it).filter(|it| it.0 != 0)?))))
    };
    let face = faces.rev().max_by_key(|it| glyphs(it).len()).filter(|it| !glyphs(it).is_empty())?;
    let mut kept = GlyphRemapper::new();
    let map = character_map(&Vec::from_iter(glyphs(&face).iter().map(|it| [it.0.into(), kept.remap(it.1.0).into()])));
    let subset = subsetter::subset(face.raw_face().data, 0, &kept).ok()?;
    let (subset, metrics) = (RawFace::parse(&subset, 0).ok()?, Tag::from_bytes(b"OS/2"));
    let tables = subset.table_records.into_iter().filter_map(|it| Some((it.tag, subset.table(it.tag)?)));
    let added = [(Tag::from_bytes(b"cmap"), map.as_slice()), (metrics, face.raw_face().table(metrics)?)];
    Some(assemble(&tables.chain(added).collect()))
}
