//! The key images of a report.
//!
//! A report's format is frozen, so each key image is a note that its author's node writes just before the report. Earlier
//! releases show it in the discussion. The note's heading and its lines are part of the wire format.

use serde::{Deserialize, Serialize};

use super::wire::{Entry, Event, KeyImage, Source};
use super::{Case, IssuedReport, PART_SEPARATOR};

pub(super) const KEY_IMAGES_MAX: usize = 6;
const LINES_HEADING: &str = "标注线坐标：";

/// An image as its reader saw it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeenImage {
    pub image: KeyImage,
    /// From 1. It is 0 for a plane that was reconstructed from the image's series.
    pub frame: u32,
    /// The width and the centre.
    pub window: Option<(i32, i32)>,
    /// What was measured in it.
    pub text: String,
    /// The measurements' lines, in thousandths of the image's width and height from its top left corner. If the
    /// text numbers the measurements, an empty line ends each.
    pub lines: Vec<Vec<[i16; 2]>>,
}

fn write_lines(lines: &[Vec<[i16; 2]>]) -> String {
    let lines = lines.iter().map(|line| Vec::from_iter(line.iter().map(|[x, y]| format!("{x},{y}"))).join(" "));
    format!("{LINES_HEADING}{}", Vec::from_iter(lines).join(";"))
}

fn read_lines(text: &str) -> Option<Vec<Vec<[i16; 2]>>> {
    let point = |text: &str| -> Option<[i16; 2]> {
        let (x, y) = text.split_once(',')?;
        Some([x.parse().ok()?, y.parse().ok()?])
    };
    text.strip_prefix(LINES_HEADING)?
        .split(';')
        .map(|line| line.split_whitespace().map(point).collect::<Option<Vec<_>>>())
        .collect()
}

impl SeenImage {
    fn numbered_count(&self) -> usize {
        self.lines.iter().filter(|it| it.is_empty()).count()
    }

    /// This image with the texts and lines of `parts`, numbered if several are drawn. A part from an earlier version
    /// keeps its numbers.
    pub(super) fn with_measurements(&self, mut parts: Vec<&Self>) -> Self {
        parts.sort_by_key(|it| it.numbered_count() == 0);
        let has_several = parts.iter().filter(|it| !it.lines.is_empty()).count() > 1;
        let (mut whole, mut texts) = (Self { lines: Vec::new(), ..self.clone() }, Vec::new());
        for part in parts {
            whole.lines.extend_from_slice(&part.lines);
            if has_several && !part.lines.is_empty() && part.numbered_count() == 0 {
                whole.lines.push(Vec::new());
                texts.push(format!("[{}] {}", whole.numbered_count(), part.text).trim_end().to_owned());
            } else if !part.text.is_empty() {
                texts.push(part.text.clone());
            }
        }
        Self { text: texts.join("；"), ..whole }
    }

    pub(super) fn event(&self) -> Event {
        let window = self.window.map(|(width, centre)| format!(" 窗宽{width} 窗位{centre}")).unwrap_or_default();
        let mut text = format!("【关键图像 第{}帧{window}】{}", self.frame, self.text);
        if !self.lines.is_empty() {
            text = [text, write_lines(&self.lines)].join(PART_SEPARATOR);
        }
        Event::Note { text, key_image: Some(self.image.clone()) }
    }

    fn of(entry: &Entry) -> Option<Self> {
        let Event::Note { text, key_image: Some(image) } = &entry.event else { return None };
        let (heading, text) = text.strip_prefix("【关键图像 第")?.split_once('】')?;
        let (frame, window) = heading.split_once('帧')?;
        let window = window.strip_prefix(" 窗宽").and_then(|it| it.split_once(" 窗位"));
        let window = window.and_then(|(width, centre)| width.parse().ok().zip(centre.parse().ok()));
        let (text, lines) = text.split_once(PART_SEPARATOR).unwrap_or((text, ""));
        let lines = read_lines(lines).unwrap_or_default();
        Some(Self { image: image.clone(), frame: frame.parse().ok()?, window, text: text.into(), lines })
    }
}

impl Case {
    /// The key images that were submitted with a report. There are none once the study has left the case.
    pub fn submitted_images(&self, report: &IssuedReport) -> Vec<SeenImage> {
        self.images_with(report.position)
    }

    /// Those of the newest version or, if it was returned, those that its auditor left.
    pub(super) fn newest_images(&self) -> Option<Vec<SeenImage>> {
        let newest = self.state.reports.iter().rfind(|it| it.version.is_some())?.position;
        let returns = self.entries().enumerate().filter(|(_, it)| self.state.return_comment(&it.event).is_some());
        Some(self.images_with(returns.map(|(position, _)| position).fold(newest, usize::max)))
    }

    /// The key images of the report or the return at a position of the log.
    fn images_with(&self, position: usize) -> Vec<SeenImage> {
        let (study, mut images) = (self.state.study(), Vec::new());
        let Some(by) = self.entries().nth(position).and_then(|it| it.by.as_ref()) else { return images };
        let is_own = |it: &&Entry| it.by.as_ref().is_some_and(|it| it.is(&by.site, &by.user));
        for entry in self.entries().take(position).filter(is_own) {
            if matches!(entry.event, Event::Reported(_) | Event::Declined { .. }) {
                images.clear();
            }
            images.extend(SeenImage::of(entry));
        }
        images.retain(|it| it.image.study == study.uid && study.source != Source::Withdrawn);
        images.truncate(KEY_IMAGES_MAX);
        images
    }
}
