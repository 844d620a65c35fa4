//! Reads a C-FIND match as an object is read, except that valid, declared UTF-8 is never overridden.

use super::{DataSetError, Gathered, Tag, Walker, source};
use crate::charset::CharsetPolicy;
use crate::elements::SPECIFIC_CHARACTER_SET;
use crate::facts::ObjectFacts;
use crate::syntax::TransferSyntax;

/// What an archive states about a study, a series or an instance. An absent count is 0.
pub struct MatchFacts {
    /// Where the match lacks a series or instance UID, the study's stands in for it.
    pub object: ObjectFacts,
    pub modalities_in_study: Vec<String>,
    pub study_series: u32,
    pub study_instances: u32,
    pub series_instances: u32,
    pub image_comments: String,
}

impl MatchFacts {
    pub fn of(bytes: &[u8], syntax: &TransferSyntax, policy: &CharsetPolicy) -> Result<Self, DataSetError> {
        let mut gathered = Gathered::default();
        let walked = gathered.walk(&mut Walker::new(source::in_memory(bytes, syntax), syntax.encoding()));
        walked.map_err(|error| DataSetError::NotADataSet(Some(error)))?;
        // A PACS that takes GBK for UTF-8 lists only the bytes that are valid. Read as GBK, the rest of 王小平 is the
        // plausible name 小平; read as declared, it is recognised as garbled.
        let declared = gathered.values.get(&SPECIFIC_CHARACTER_SET);
        let is_utf8 = declared.is_some_and(|(value, _)| gathered.samples.fit_declared_utf8(value));
        let values = if is_utf8 { gathered.judged(&CharsetPolicy::Detect) } else { gathered.judged(policy) };
        let study = values.uid(Tag(0x0020, 0x000D), "Study Instance UID")?;
        let count = |element| values.integer(0x0020, element).and_then(|it| it.try_into().ok()).unwrap_or(0);
        let modalities = values.text(0x0008, 0x0061);
        Ok(Self {
            modalities_in_study: modalities.split('\\').map(|it| it.trim().chars().take(16).collect()).collect(),
            study_series: count(0x1206),
            study_instances: count(0x1208),
            series_instances: count(0x1209),
            image_comments: values.text(0x0020, 0x4000),
            object: ObjectFacts {
                sop_class: study.clone(),
                sop_instance: values.uid(Tag(0x0008, 0x0018), "").unwrap_or_else(|_| study.clone()),
                series_instance: values.uid(Tag(0x0020, 0x000E), "").unwrap_or_else(|_| study.clone()),
                study_instance: study,
                patient: values.patient(),
                study: values.study(),
                series: values.series(),
                instance: values.instance(),
                pixels: None,
                charset: values.charset.clone(),
                charset_observation: None,
                damage: None,
            },
        })
    }
}
