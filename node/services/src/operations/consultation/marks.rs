//! A reader's measurements and key images.

use tessera_api::Result;
use tessera_api::consultation::KeyImage;
use tessera_api::marks::{ReadingMark, ReadingMarkApi, ReadingMarkChange};
use tessera_site::features::consultation::{Mark, SeenImage};

use super::parse_key_image;
use crate::operations::Operations;

pub(super) fn parse_mark(it: ReadingMark) -> Result<Mark> {
    let (image, window) = (parse_key_image(&it.image)?, it.window_width.zip(it.window_centre));
    Ok(Mark {
        id: it.id,
        seen: SeenImage { image, frame: it.frame, window, text: it.text, lines: it.lines },
        drawing: it.drawing,
    })
}

pub(super) fn shown(Mark { id, seen, drawing }: Mark) -> ReadingMark {
    let (window_width, window_centre) = seen.window.unzip();
    let image = KeyImage {
        study_uid: seen.image.study.to_string(),
        series_uid: seen.image.series.to_string(),
        sop_instance_uid: seen.image.instance.to_string(),
    };
    ReadingMark {
        id,
        image,
        frame: seen.frame,
        window_width,
        window_centre,
        text: seen.text,
        drawing,
        lines: seen.lines,
    }
}

impl ReadingMarkApi for Operations {
    async fn reading_marks(&self, id: String) -> Result<Vec<ReadingMark>> {
        let (service, caller) = (self.consultations(), self.caller());
        let case = self.answer(service.read(&caller, &id).await)?;
        Ok(self.answer(service.marks(&caller, &case))?.into_iter().map(shown).collect())
    }

    async fn change_reading_marks(&self, id: String, change: ReadingMarkChange) -> Result<Vec<ReadingMark>> {
        let (caller, saved) = (self.caller(), change.save.map(parse_mark).transpose()?);
        let marks = self.consultations().change_marks(&caller, &id, saved, change.remove.as_deref()).await;
        Ok(self.answer(marks)?.into_iter().map(shown).collect())
    }
}
