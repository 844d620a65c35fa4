//! Finds the studies of a history whose reports are no longer the last word on their region.

use tessera_clinical::catalogue::Catalogue;
use tessera_clinical::priors::{Coverage, share_modality};
use tessera_federation::RecordId;
use tessera_policy::{StudyDate, Uid};

use super::{HistoryEntry, PatientHistory};

struct Examination<'a> {
    record: RecordId,
    uid: &'a Uid,
    date: Option<StudyDate>,
    /// Known only if the images are here.
    time: Option<&'a str>,
    modalities: Vec<&'a str>,
    coverage: Coverage,
}

impl<'a> Examination<'a> {
    fn of(entry: &'a HistoryEntry, catalogue: &Catalogue) -> Option<Self> {
        let (shown, images) = (entry.study.as_ref()?, entry.description.as_ref());
        let items = entry.assessed.as_ref().map_or(&[][..], |it| &it.items);
        let description = images.map_or("", |it| &it.study_description);
        Some(Self {
            record: entry.record,
            uid: &shown.study_uid,
            date: shown.study_date,
            time: images.map(|it| it.study_time.as_str()).filter(|it| !it.is_empty()),
            modalities: shown.modalities.iter().map(|it| it.as_str()).collect(),
            coverage: Coverage::of(catalogue, items, description, shown.body_region.as_str()),
        })
    }

    /// Two studies of one day may each follow the other, unless both times are known.
    fn may_follow(&self, other: &Self) -> bool {
        let is_later_that_day = || self.time.zip(other.time).is_none_or(|(own, other)| own > other);
        self.uid != other.uid
            && self.date.is_some()
            && (self.date > other.date || (self.date == other.date && is_later_that_day()))
    }
}

impl PatientHistory {
    /// For each study, the newest later one of its region. Failing that, one of its modality whose region may be the same.
    pub fn newer_studies(&self, catalogue: &Catalogue) -> Vec<Option<RecordId>> {
        let all = Vec::from_iter(self.studies.iter().map(|it| Examination::of(it, catalogue)));
        let newer = |study: &Examination<'_>| {
            let later = all.iter().flatten().filter(|it| it.may_follow(study));
            let related = later.map(|it| (it.coverage.overlaps(&study.coverage), it));
            let related = related
                .filter(|(overlaps, it)| overlaps.unwrap_or_else(|| share_modality(&it.modalities, &study.modalities)));
            related.max_by_key(|(overlaps, it)| (*overlaps, it.date, it.time)).map(|(_, it)| it.record)
        };
        all.iter().map(|it| newer(it.as_ref()?)).collect()
    }
}
