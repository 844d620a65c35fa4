//! The key images of a report.
//!
//! A report's format is frozen, so each key image is an entry that its author's node writes just before the report.

use serde::{Deserialize, Serialize};

use crate::features::consultation::wire::{Annotation, Entry, Event, KeyImage, Source};
use crate::features::consultation::{Case, IssuedReport};

pub(crate) const KEY_IMAGES_MAX: usize = 6;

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

impl SeenImage {
    fn numbered_count(&self) -> usize {
        self.lines.iter().filter(|it| it.is_empty()).count()
    }

    /// This image with the texts and lines of `parts`, numbered if several are drawn. A part from an earlier version
    /// keeps its numbers.
    pub(crate) fn with_measurements(&self, mut parts: Vec<&Self>) -> Self {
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

    pub(crate) fn event(&self) -> Event {
        Event::Annotated(Annotation::KeyImage(Box::new(self.clone())))
    }
}

impl Case {
    /// The key images that were submitted with a report. There are none once the study has left the case.
    pub fn submitted_images(&self, report: &IssuedReport) -> Vec<SeenImage> {
        self.images_with(report.position)
    }

    /// Those of the newest version or, if it was returned, those that its auditor left.
    pub(crate) fn newest_images(&self) -> Option<Vec<SeenImage>> {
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
            match (&entry.event, entry.annotation().as_deref()) {
                (Event::Reported(_) | Event::Declined { .. }, _) | (_, Some(Annotation::Returned(_))) => images.clear(),
                (_, Some(Annotation::KeyImage(seen))) => images.push((**seen).clone()),
                _ => {}
            }
        }
        images.retain(|it| it.image.study == study.uid && study.source != Source::Withdrawn);
        images.truncate(KEY_IMAGES_MAX);
        images
    }
}
