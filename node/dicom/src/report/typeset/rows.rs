//! Breaks blocks into rows, each lower than a page. Lengths are in points, from a row's top left corner.

use std::rc::Rc;

use super::super::picture::{Page, jpeg, stream};
use super::fonts::{Fonts, Glyph};
use super::{Block, Figure, Objects, Style, WIDTH};

const LEADING: f32 = 1.55;
const GAP: f32 = 10.0;
const FIGURES_ACROSS: usize = 3;
/// Of the text on a picture, relative to small text.
const TAG_SCALE: f32 = 0.75;
const TAG_HEIGHT: f32 = 8.0;
const CODE_SIDE: f32 = 100.0;
/// The blank modules around a QR code.
const QUIET_ZONE: usize = 4;
const NEVER_FIRST: &str = "，。、；：！？）】》”’";
const NEVER_LAST: &str = "（【《“‘≤≥";

#[derive(Default)]
pub(super) struct Row {
    pub height: f32,
    pub drawing: String,
    /// It belongs on the next row's page.
    pub is_tied: bool,
    /// Its table's headings, which are repeated if it starts a page.
    pub head: Option<Rc<Row>>,
}

pub(super) struct Setter<'a> {
    pub fonts: Fonts<'a>,
    pub objects: Objects,
    /// The entries of the pages' image dictionary.
    pub images: String,
}

impl Style {
    pub(super) fn size(self) -> f32 {
        match self {
            Self::Letterhead => 19.0,
            Self::Title => 14.0,
            Self::Heading => 11.5,
            Self::Body | Self::Warning => 10.5,
            Self::Small => 8.5,
        }
    }
}

/// How many glyphs go on the next line; at least one. A number or a word is split only if it fills the line.
pub(super) fn line_length(glyphs: &[Glyph], mut room: f32) -> usize {
    let overflows = |it: &Glyph| {
        room -= it.width;
        room < 0.0
    };
    let Some(fitting) = glyphs.iter().position(overflows) else { return glyphs.len() };
    let may_break = |at: &usize| {
        let (last, first) = (glyphs[at - 1].character, glyphs[*at].character);
        let is_word = last.is_ascii_graphic() && first.is_ascii_graphic();
        !(is_word || NEVER_FIRST.contains(first) || NEVER_LAST.contains(last))
    };
    (1..=fitting).rfind(may_break).unwrap_or(fitting.max(1))
}

fn draw_line(glyphs: &[Glyph], style: Style, left: f32) -> String {
    let size = style.size();
    let spare = WIDTH - size * glyphs.iter().map(|it| it.width).sum::<f32>();
    let left = if matches!(style, Style::Letterhead | Style::Title) { spare / 2.0 } else { left };
    // Stroking the outline makes it bold without a second font.
    let ink = match style {
        Style::Body | Style::Small => "",
        Style::Warning => "0.7 0 0 rg 0.7 0 0 RG 0.3 w 2 Tr",
        _ => "0.3 w 2 Tr",
    };
    let runs = String::from_iter(glyphs.chunk_by(|one, other| one.font == other.font).map(|run| {
        let ids = String::from_iter(run.iter().map(|it| format!("{:04X}", it.id)));
        format!("/F{} {size} Tf <{ids}> Tj ", run[0].font)
    }));
    format!("q BT {ink} {left:.2} {:.2} Td {runs}ET Q\n", -1.15 * size)
}

pub(super) fn space(height: f32) -> Row {
    Row { height, is_tied: true, ..Row::default() }
}

fn tied(rows: impl IntoIterator<Item = Row>) -> Vec<Row> {
    rows.into_iter().map(|it| Row { is_tied: true, ..it }).collect()
}

fn together(rows: impl IntoIterator<Item = Row>) -> Vec<Row> {
    tied(rows).into_iter().chain([Row::default()]).collect()
}

/// Strokes lines on a picture whose top left corner is the origin. Yellow on black also shows in a grey print.
pub(super) fn overlay(lines: &[Vec<[i16; 2]>], across: f32, down: f32) -> String {
    let mut path = String::new();
    for line in lines {
        for (at, [x, y]) in line.iter().enumerate() {
            let (x, y) = (f32::from(*x) * across / 1000.0, f32::from(*y) * -down / 1000.0);
            path += &format!("{x:.2} {y:.2} {} ", if at == 0 { 'm' } else { 'l' });
            if line.len() == 1 {
                for (right, up) in [(-1.5_f32, 0.0_f32), (1.5, 0.0), (0.0, 0.0), (0.0, -1.5), (0.0, 1.5)] {
                    path += &format!("{:.2} {:.2} l ", x + right, y + up);
                }
            }
        }
    }
    if path.is_empty() {
        return path;
    }
    format!("0 -{down:.2} {across:.2} {down:.2} re W n 1 J 1 j 1 w {path}S 1 1 0 RG 0.5 w {path}S ")
}

/// The texts on a picture, with their centres: each group's number above its highest point, and the directions.
pub(super) fn labels(figure: &Figure, across: f32, down: f32) -> Vec<(String, [f32; 2])> {
    let mut labels = Vec::new();
    let groups = figure.lines.split_inclusive(Vec::is_empty).filter(|it| it.last().is_some_and(Vec::is_empty));
    for (at, group) in groups.enumerate() {
        let Some(&[x, y]) = group.iter().flatten().min_by_key(|it| it[1]) else { continue };
        let centre = [f32::from(x) * across / 1000.0, f32::from(y) * down / 1000.0 - 0.75 * TAG_HEIGHT];
        labels.push(((at + 1).to_string(), centre));
    }
    let middles = [[0.0, down / 2.0], [across / 2.0, 0.0], [across, down / 2.0], [across / 2.0, down]];
    labels.extend(figure.edges.iter().flatten().cloned().zip(middles));
    labels
}

impl Setter<'_> {
    pub fn all_rows(&mut self, blocks: &[Block]) -> Vec<Row> {
        let mut rows = Vec::<Row>::new();
        for block in blocks {
            if let (Block::Closing(_), Some(last)) = (block, rows.last_mut()) {
                last.is_tied = true;
            }
            rows.extend(self.rows(block));
        }
        rows
    }

    fn rows(&mut self, block: &Block) -> Vec<Row> {
        match block {
            Block::Text(Style::Heading, text) => tied([space(5.0)].into_iter().chain(self.text(Style::Heading, text))),
            Block::Text(style @ (Style::Body | Style::Warning), text) => self.text_with_tables(*style, text),
            Block::Text(style, text) => self.text(*style, text),
            Block::Columns(cells) => self.columns(Style::Body, cells, (WIDTH + GAP) / cells.len().max(1) as f32),
            Block::Rule => vec![Row { drawing: format!("0.6 w 0 -5 m {WIDTH} -5 l S\n"), ..space(10.0) }],
            Block::Figures(all) => all.chunks(FIGURES_ACROSS).flat_map(|it| self.figures(it)).collect(),
            Block::Film(tiles, across) => vec![self.film(tiles, *across)],
            Block::Code { modules, text } => self.code(modules, text),
            Block::Table(table, flush_right) => self.wide_table(table, flush_right),
            Block::Closing(blocks) => together(self.all_rows(blocks)),
        }
    }

    pub fn text(&mut self, style: Style, text: &str) -> Vec<Row> {
        self.lines(style, text, 0.0, WIDTH)
    }

    pub fn lines(&mut self, style: Style, text: &str, left: f32, width: f32) -> Vec<Row> {
        let (mut rows, height) = (Vec::new(), LEADING * style.size());
        for paragraph in text.lines() {
            let glyphs = self.fonts.shape(if paragraph.is_empty() { " " } else { paragraph });
            let mut rest = glyphs.as_slice();
            while !rest.is_empty() {
                let (line, after) = rest.split_at(line_length(rest, width / style.size()));
                rows.push(Row { height, drawing: draw_line(line, style, left), ..Row::default() });
                rest = after;
            }
        }
        rows
    }

    fn columns(&mut self, style: Style, cells: &[String], pitch: f32) -> Vec<Row> {
        let mut rows = Vec::<Row>::new();
        for (column, cell) in cells.iter().enumerate() {
            for (at, line) in self.lines(style, cell, column as f32 * pitch, pitch - GAP).into_iter().enumerate() {
                match rows.get_mut(at) {
                    Some(row) => row.drawing.push_str(&line.drawing),
                    None => rows.push(line),
                }
            }
        }
        rows
    }

    /// Adds a JPEG picture to the document, and returns its number.
    pub fn embed(&mut self, it: &Page) -> usize {
        let entries = format!(
            "/Type/XObject/Subtype/Image/Width {}/Height {}/ColorSpace/Device{}/BitsPerComponent 8/Filter/DCTDecode",
            it.width, it.height, it.colours
        );
        let image = self.objects.add(stream(&entries, &it.data));
        self.images += &format!("/I{image} {image} 0 R");
        image
    }

    /// Yellow on a black patch, centred on a point but moved inside the picture.
    fn tag(&mut self, text: &str, [x, y]: [f32; 2], [across, down]: [f32; 2]) -> String {
        let glyphs = self.fonts.shape(text);
        let width = TAG_SCALE * Style::Small.size() * glyphs.iter().map(|it| it.width).sum::<f32>();
        let left = (x - width / 2.0).clamp(0.0, (across - width).max(0.0));
        let top = (y - TAG_HEIGHT / 2.0).clamp(0.0, (down - TAG_HEIGHT).max(0.0));
        let (patch, line) = (format!("0 0 {width:.2} -{TAG_HEIGHT} re f"), draw_line(&glyphs, Style::Small, 0.0));
        format!("q 1 0 0 1 {left:.2} {:.2} cm {patch} 1 1 0 rg {TAG_SCALE} 0 0 {TAG_SCALE} 0 1 cm {line}Q\n", -top)
    }

    fn figures(&mut self, figures: &[Figure]) -> Vec<Row> {
        let (pitch, mut row, mut captions) = ((WIDTH + GAP) / FIGURES_ACROSS as f32, Row::default(), Vec::new());
        for (column, figure) in figures.iter().enumerate() {
            let Some(it) = figure.jpeg.as_deref().and_then(jpeg) else {
                captions.push(format!("{}\n（本件未附此图，请调阅原始影像）", figure.caption));
                continue;
            };
            let (image, left) = (self.embed(&it), column as f32 * pitch);
            let scale = (pitch - GAP) / it.width.max(it.height) as f32;
            let [across, down] = [it.width, it.height].map(|side| side as f32 * scale);
            row.drawing += &format!("q {across:.2} 0 0 {down:.2} {left:.2} -{down:.2} cm /I{image} Do Q\n");
            let mut tags = String::new();
            for (text, centre) in labels(figure, across, down) {
                tags += &self.tag(&text, centre, [across, down]);
            }
            row.drawing += &format!("q 1 0 0 1 {left:.2} 0 cm {tags}{}Q\n", overlay(&figure.lines, across, down));
            row.height = row.height.max(down);
            captions.push(figure.caption.clone());
        }
        together([space(3.0), row].into_iter().chain(self.columns(Style::Small, &captions, pitch)))
    }

    fn code(&mut self, modules: &[bool], text: &str) -> Vec<Row> {
        let side = modules.len().isqrt();
        let square = |at: usize| format!("{} {} 1 1 re\n", QUIET_ZONE + at % side, QUIET_ZONE + at / side);
        let squares = String::from_iter((0..modules.len()).filter(|at| modules[*at]).map(square));
        let scale = CODE_SIDE / (side + 2 * QUIET_ZONE) as f32;
        // One row, so that no page break cuts through the code.
        let mut row = Row { drawing: format!("q {scale} 0 0 -{scale} 0 0 cm {squares}f Q\n"), ..space(GAP) };
        for line in self.lines(Style::Body, text, CODE_SIDE + GAP, WIDTH - CODE_SIDE - GAP) {
            row.drawing += &format!("q 1 0 0 1 0 -{:.2} cm {}Q\n", row.height, line.drawing);
            row.height += line.height;
        }
        together([Row { height: row.height.max(CODE_SIDE), ..row }])
    }
}
