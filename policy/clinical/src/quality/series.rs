//! Groups a study's acquired images into series, and selects the series that a rule applies to.

use std::collections::BTreeMap;

use super::Derivation;
use crate::facts::ImageFacts;

const LABEL_CHARACTERS_MAX: usize = 80;

pub struct Series<'a> {
    /// Its number and description.
    pub label: String,
    /// The first of `images`, which stands for the series' attributes.
    pub first: &'a ImageFacts,
    /// By instance number.
    pub images: Vec<&'a ImageFacts>,
    /// That of the image nearest to the acquired data.
    pub derivation: Derivation,
    /// No series of this modality is nearer to the acquired data.
    pub is_primary: bool,
}

impl<'a> Series<'a> {
    /// The series that have acquired images, by number.
    pub fn group(objects: &'a [ImageFacts]) -> Vec<Self> {
        let mut groups: BTreeMap<(&str, &str), Vec<&ImageFacts>> = BTreeMap::new();
        let mut nearest: BTreeMap<&str, Derivation> = BTreeMap::new();
        for image in objects.iter().filter(|it| it.is_acquired_image) {
            groups.entry((&image.series, &image.modality)).or_default().push(image);
            let derivation = nearest.entry(&image.modality).or_insert(image.derivation);
            *derivation = image.derivation.min(*derivation);
        }
        let series = groups.into_values().filter_map(|mut images| {
            images.sort_by_key(|image| (image.instance_number, &image.sop_instance));
            let (first, derivation) = (*images.first()?, images.iter().map(|image| image.derivation).min()?);
            let is_primary = nearest.get(first.modality.as_str()) == Some(&derivation);
            Some(Self { label: label(first), first, images, derivation, is_primary })
        });
        let mut all: Vec<Self> = series.collect();
        all.sort_by_key(|series| series.first.series_number);
        all
    }

    /// The images without the reformats and projections that some devices add to a series.
    pub fn sources(&self) -> impl Iterator<Item = &'a ImageFacts> {
        self.images.iter().copied().filter(|image| image.derivation == self.derivation)
    }
}

fn label(image: &ImageFacts) -> String {
    let number = image.series_number.map(|number| number.to_string()).unwrap_or_default();
    let name = if image.series_description.is_empty() { &image.modality } else { &image.series_description };
    format!("{number} {name}").trim().chars().take(LABEL_CHARACTERS_MAX).collect()
}

/// Which series a rule applies to. All texts are in upper case, and an empty list does not restrict.
#[derive(Clone, Debug)]
pub struct Filter {
    pub modalities: Vec<String>,
    /// A series must have one of these body parts, or one of `descriptions` in a description.
    pub body_parts: Vec<String>,
    pub descriptions: Vec<String>,
}

impl Filter {
    pub fn matches(&self, series: &Series<'_>) -> bool {
        let image = series.first;
        let is_among = |list: &[String], text: &str| list.iter().any(|it| it.eq_ignore_ascii_case(text));
        let is_described = |text: &String| {
            let text = text.to_uppercase();
            self.descriptions.iter().any(|word| text.contains(word))
        };
        (self.modalities.is_empty() || is_among(&self.modalities, &image.modality))
            && ((self.body_parts.is_empty() && self.descriptions.is_empty())
                || is_among(&self.body_parts, &image.body_part)
                || [&image.study_description, &image.protocol_name, &image.series_description]
                    .into_iter()
                    .any(is_described))
    }
}
