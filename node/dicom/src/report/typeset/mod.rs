//! Sets Chinese text and pictures on A4 pages, as a PDF file with embedded fonts. The same input gives the same bytes.

mod film;
mod fonts;
mod rows;
mod table;
#[cfg(test)]
mod tests;
mod web_font;

use std::io::Write;

use flate2::Compression;
use flate2::write::ZlibEncoder;

pub use self::film::Tile;
use self::fonts::Fonts;
use self::rows::{Row, Setter};
pub use self::web_font::web_font;
use super::picture::{document, stream};

/// The text area, in points from the page's bottom left corner.
const LEFT: f32 = 50.0;
const WIDTH: f32 = 495.0;
const TOP: f32 = 800.0;
const BOTTOM: f32 = 62.0;
const FOOTER_LINES_MAX: usize = 3;
const SUBSTITUTION_NOTE: &str = "注：[U+编码] 表示字库中没有的生僻字或符号，原字请查看电子报告。";

#[derive(Debug, thiserror::Error)]
pub enum TypesetError {
    #[error("no Chinese TrueType font is installed")]
    NoFont,
    #[error("cannot embed a font: {0}")]
    Font(subsetter::Error),
    #[error("cannot compress the document: {0}")]
    Compression(#[from] std::io::Error),
}

#[derive(Clone, Copy)]
pub enum Style {
    Letterhead,
    Title,
    Heading,
    Body,
    Warning,
    Small,
}

#[derive(Default)]
pub struct Figure {
    /// Without it, the caption says that the picture is missing.
    pub jpeg: Option<Vec<u8>>,
    pub caption: String,
    /// Drawn over the picture, in thousandths of its width and height from the top left. A lone point is a cross.
    /// An empty line ends a group, and the groups are numbered from 1.
    pub lines: Vec<Vec<[i16; 2]>>,
    /// The patient's directions at the left, top, right and bottom edge.
    pub edges: Option<[String; 4]>,
}

pub enum Block {
    /// Tables in a body or a warning are drawn as grids.
    Text(Style, String),
    Columns(Vec<String>),
    Rule,
    Figures(Vec<Figure>),
    /// Images side by side on black, and how many fill the width.
    Film(Vec<Tile>, usize),
    /// A QR code beside a text. Its modules come row by row, and the dark ones are `true`.
    Code {
        modules: Vec<bool>,
        text: String,
    },
    /// On one page with the line or the pictures before them, if they fit.
    Closing(Vec<Block>),
    /// A grid in small type across the page, whose first row is the header, and whether each column is set flush right.
    Table(Vec<Vec<String>>, Vec<bool>),
}

struct Objects(Vec<Vec<u8>>);

impl Objects {
    /// Returns the object's number.
    fn add(&mut self, object: impl Into<Vec<u8>>) -> usize {
        self.0.push(object.into());
        self.0.len()
    }

    fn deflated(&mut self, entries: &str, data: &[u8]) -> std::io::Result<usize> {
        let mut encoder = ZlibEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(data)?;
        Ok(self.add(stream(&format!("{entries}/Filter/FlateDecode"), &encoder.finish()?)))
    }
}

fn paginate(rows: &[Row]) -> Vec<Vec<&Row>> {
    let (mut pages, mut page, mut room) = (Vec::new(), Vec::new(), TOP - BOTTOM);
    for group in rows.split_inclusive(|it| !it.is_tied) {
        let whole: f32 = group.iter().map(|it| it.height).sum();
        for (at, row) in group.iter().enumerate() {
            let needed = if at == 0 && whole <= TOP - BOTTOM { whole } else { row.height };
            if needed > room {
                pages.push(std::mem::take(&mut page));
                page.extend(row.head.as_deref());
                room = TOP - BOTTOM - row.head.as_ref().map_or(0.0, |it| it.height);
            }
            room -= row.height;
            page.push(row);
        }
    }
    pages.push(page);
    pages
}

fn stacked<'a>(rows: impl Iterator<Item = &'a Row>, mut top: f32) -> String {
    let mut drawing = String::new();
    for row in rows {
        drawing += &format!("q 1 0 0 1 {LEFT} {top:.2} cm\n{}Q\n", row.drawing);
        top -= row.height;
    }
    drawing
}

/// Each character is taken from the first of the font files that has it. Every page has its number and the footer.
pub fn typeset(fonts: &[Vec<u8>], blocks: &[Block], footer: &str) -> Result<Vec<u8>, TypesetError> {
    let objects = Objects(vec![b"<</Type/Catalog/Pages 2 0 R/Lang(zh-CN)>>".to_vec(), Vec::new()]);
    let mut setter = Setter { fonts: Fonts::new(fonts)?, objects, images: String::new() };
    let mut rows = setter.all_rows(blocks);
    if setter.fonts.has_substituted {
        rows.extend(setter.text(Style::Small, SUBSTITUTION_NOTE));
    }
    let (pages, mut kids) = (paginate(&rows), String::new());
    let count = pages.len();
    for (at, page) in pages.into_iter().enumerate() {
        let footer = setter.text(Style::Small, &format!("第 {} 页，共 {count} 页 · {footer}", at + 1));
        let drawing = stacked(page.into_iter(), TOP) + &stacked(footer.iter().take(FOOTER_LINES_MAX), BOTTOM - 8.0);
        let contents = setter.objects.deflated("", drawing.as_bytes())?;
        let kid = setter.objects.add(format!("<</Type/Page/Parent 2 0 R/Contents {contents} 0 R>>"));
        kids += &format!("{kid} 0 R ");
    }
    let Setter { fonts, mut objects, images } = setter;
    let resources = format!("/Font<<{}>>/XObject<<{images}>>", fonts.embed(&mut objects)?);
    let tree = format!("<</Type/Pages/Count {count}/Kids[{kids}]/MediaBox[0 0 595 842]/Resources<<{resources}>>>>");
    objects.0[1] = tree.into_bytes();
    Ok(document(&objects.0))
}
