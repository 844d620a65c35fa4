//! Counts a study's images without its reports, key-object notes and presentation states.

use tessera_clinical::facts::is_report;
use tessera_storage::engine::View;

use super::{CatalogueError, SeriesRecord, series_of};

/// Objects of these modalities are not read as images.
pub(crate) const NOT_IMAGES: [&str; 4] = ["SR", "DOC", "KO", "PR"];

impl SeriesRecord {
    pub fn has_images(&self) -> bool {
        !is_report(&self.description.sop_class) && !NOT_IMAGES.contains(&self.description.modality.as_str())
    }
}

fn sum(series: &[SeriesRecord]) -> u32 {
    series.iter().filter(|it| it.has_images()).fold(0, |sum, it| sum.saturating_add(it.objects))
}

/// The images of one of this node's studies. `None` if a PACS holds it and has not counted every series.
pub fn image_count(view: &dyn View, study: &str) -> Result<Option<u32>, CatalogueError> {
    let series = series_of(view, study)?;
    Ok((!series.is_empty() && series.iter().all(|it| it.objects > 0)).then(|| sum(&series)))
}

/// The images of a study that is known only by its totals. `None` if some of its objects are not images.
pub fn published_image_count(objects: u32, modalities: &[String], has_report: bool) -> Option<u32> {
    let is_mixed = has_report || modalities.iter().any(|it| NOT_IMAGES.contains(&it.as_str()));
    (objects > 0 && !is_mixed).then_some(objects)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalogue::Description;

    #[test]
    fn documents_are_not_counted_as_images() {
        let all = [("CT", "2", 40), ("CT", "7", 2), ("SR", "88.67", 1), ("KO", "88.59", 1), ("PR", "11.1", 3)];
        let series = all.into_iter().chain([("OT", "104.1", 1)]).map(|(modality, class, objects)| {
            let sop_class = format!("1.2.840.10008.5.1.4.1.1.{class}");
            let description = Description { modality: modality.into(), sop_class, ..Description::default() };
            SeriesRecord { description, objects }
        });
        assert_eq!(sum(&Vec::from_iter(series)), 42);
    }

    #[test]
    fn a_total_that_includes_documents_gives_no_image_count() {
        for (objects, modalities, has_report, expected) in [
            (40, "CT PT", false, Some(40)),
            (41, "CT KO", false, None),
            (41, "CT OT", true, None),
            (0, "CT", false, None),
        ] {
            let modalities = Vec::from_iter(modalities.split(' ').map(String::from));
            assert_eq!(published_image_count(objects, &modalities, has_report), expected, "{modalities:?}");
        }
    }
}
