//! Line and page breaks, and missing fonts and characters.

use super::fonts::Glyph;
use super::*;

fn installed() -> Vec<Vec<u8>> {
    vec![std::fs::read("/usr/share/fonts/truetype/wqy/wqy-microhei.ttc").expect("the package fonts-wqy-microhei")]
}

#[test]
fn lines_keep_numbers_and_punctuation_together() {
    for (text, expected) in [
        ("右肺结节", 4),
        ("右肺上叶结节", 5),
        ("直径约12.5", 3),
        ("右肺见结节。", 4),
        ("右肺结节（新）", 4),
        ("1234567", 5),
    ] {
        let glyphs = Vec::from_iter(text.chars().map(|character| Glyph { character, font: 0, id: 0, width: 1.0 }));
        assert_eq!(rows::line_length(&glyphs, 5.0), expected, "{text}");
    }
}

#[test]
fn every_row_is_on_a_page() {
    for (ties, expected) in [("...", &[3][..]), ("....", &[3, 1]), ("..+.", &[2, 2]), (".+++++.", &[3, 3, 1])] {
        let rows = Vec::from_iter(ties.chars().map(|it| Row { height: 200.0, is_tied: it == '+', ..Row::default() }));
        assert_eq!(Vec::from_iter(paginate(&rows).iter().map(Vec::len)), expected, "{ties}");
    }
}

#[test]
fn a_character_without_a_glyph_is_spelled_out() {
    let files = installed();
    for (text, expected) in [("张喆 ≤5 cm³", "张喆 ≤5 cm³"), ("王𠮷", "王[U+20BB7]")] {
        let mut fonts = Fonts::new(&files).expect("a font");
        assert_eq!(String::from_iter(fonts.shape(text).iter().map(|it| it.character)), expected);
        assert_eq!(fonts.has_substituted, text != expected);
    }
}

#[test]
fn a_document_needs_a_font_and_embeds_only_a_subset() {
    let blocks = [Block::Text(Style::Body, "右肺结节。".repeat(1200))];
    for files in [Vec::new(), vec![b"damaged".to_vec()]] {
        assert!(matches!(typeset(&files, &blocks, ""), Err(TypesetError::NoFont)));
    }
    let file = typeset(&installed(), &blocks, "").expect("a document");
    assert!(file.len() < 30_000 && String::from_utf8_lossy(&file).contains("/FontFile2"));
}

#[test]
fn the_code_shares_its_page_with_the_signers_and_the_end_of_the_text() {
    let files = installed();
    let fonts = Fonts::new(&files).expect("a font");
    let mut setter = Setter { fonts, objects: Objects(Vec::new()), images: String::new() };
    for count in 30..50 {
        let code = Block::Code { modules: vec![true], text: "访问码".into() };
        let closing = Block::Closing(vec![Block::Text(Style::Body, "医师".into()), code]);
        let rows = setter.all_rows(&[Block::Text(Style::Body, "结节\n".repeat(count)), closing]);
        let last = paginate(&rows).pop().expect("a page");
        assert!(last.iter().filter(|it| !it.drawing.is_empty()).count() >= 3, "{count} lines");
    }
}

#[test]
fn lines_are_scaled_and_clipped_to_their_picture() {
    let drawing = rows::overlay(&[vec![[250, 100], [1200, 500]]], 200.0, 100.0);
    assert!(drawing.starts_with("0 -100.00 200.00 100.00 re W n"), "{drawing}");
    assert!(drawing.contains("50.00 -10.00 m 240.00 -50.00 l S"), "{drawing}");
    assert_eq!(rows::overlay(&[Vec::new()], 200.0, 100.0), "");
}

#[test]
fn a_picture_is_labelled_with_its_directions_and_the_numbers_of_its_measurements() {
    let shown = |figure: Figure| {
        Vec::from_iter(rows::labels(&figure, 200.0, 100.0).iter().map(|(text, [x, y])| format!("{text} {x} {y}")))
    };
    let lines = vec![vec![[500, 500]], vec![[250, 300]], Vec::new(), vec![[750, 800]], Vec::new()];
    assert!(shown(Figure { lines: lines[..2].to_vec(), ..Figure::default() }).is_empty());
    let figure = Figure { lines, edges: Some(["R", "A", "L", "P"].map(String::from)), ..Figure::default() };
    assert_eq!(shown(figure), ["1 50 24", "2 150 74", "R 0 50", "A 100 0", "L 200 50", "P 100 100"]);
}

#[test]
fn rare_characters_of_names_have_glyphs_for_documents_and_browsers() {
    let read =
        |it| std::fs::read(format!("/usr/share/fonts/truetype/hanazono/HanaMin{it}.ttf")).expect("fonts-hanazono");
    let files = Vec::from_iter(installed().into_iter().chain(["A", "B"].map(read)));
    let glyphs = Fonts::new(&files).expect("a font").shape("岑𬱖𠮷\u{E0100}䶮㛃·•・‧\u{F200}");
    assert_eq!(String::from_iter(glyphs.iter().map(|it| it.character)), "岑𬱖𠮷䶮㛃·•・‧[U+F200]");
    let file = web_font(&files, '\u{2CC00}'..='\u{2CCFF}').expect("a font");
    let [part, whole] = [&file, &files[2]].map(|file| {
        let face = ttf_parser::Face::parse(file, 0).expect("a face");
        face.glyph_bounding_box(face.glyph_index('𬱖').expect("a glyph"))
    });
    assert!(part == whole && file.len() < 300_000);
    assert!(web_font(&installed(), '𬱖'..='𬱖').is_none());
}

#[test]
fn every_page_of_a_table_has_its_headings_above_their_values() {
    let text = format!("item\tleft\tright\n{}", "size\t\t29\n".repeat(60));
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, typeset(&installed(), &[Block::Text(Style::Body, text)], "").expect("a PDF"))
        .expect("written");
    let read =
        std::process::Command::new("pdftotext").arg("-bbox").arg(file.path()).arg("-").output().expect("Poppler");
    let read = String::from_utf8_lossy(&read.stdout);
    let lefts = |word| Vec::from_iter(read.lines().filter(|it| it.contains(word)).map(|it| it.split('"').nth(1)));
    assert_eq!((lefts(">right<").len(), lefts(">29<")), (2, vec![lefts(">right<")[0]; 60]));
}

#[test]
fn a_wide_table_wraps_long_names_and_repeats_its_header() {
    let files = installed();
    let fonts = Fonts::new(&files).expect("a font");
    let mut setter = Setter { fonts, objects: Objects(Vec::new()), images: String::new() };
    let mut table = vec![vec!["人民医院".repeat(20), "12".to_owned()]; 40];
    table[0] = vec!["机构".into(), "例数".into()];
    let rows = setter.wide_table(&table, &[false, true]);
    let pages = paginate(&rows);
    assert_eq!((rows.iter().filter(|it| !it.drawing.is_empty()).count(), pages.len()), (1 + 2 * 39, 2));
    assert!(pages[1][0].drawing.contains(&rows[1].drawing));
}
