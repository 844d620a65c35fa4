//! Tells acquired images from localizers, screenshots and other objects, and originals from derived images.

use tessera_clinical::quality::Derivation;

const STORAGE: &str = "1.2.840.10008.5.1.4.1.1.";

/// Values of Image Type, and phrases in a series description, that mark something other than a diagnostic image.
const AUXILIARY_TYPES: [&str; 8] =
    ["LOCALIZER", "SCREEN SAVE", "SCREEN_SAVE", "SCREENSHOT", "DOSE_INFO", "DOSE REPORT", "CT_SOM5 PROT", "CSA REPORT"];
const AUXILIARY_PHRASES: [&str; 8] =
    ["DOSE REPORT", "DOSE INFO", "DOSE RECORD", "PATIENT PROTOCOL", "SCREEN SAVE", "剂量报告", "定位像", "定位片"];
/// MR localizers have an ordinary Image Type, so only their description tells.
const MR_LOCALIZER_WORDS: [&str; 6] = ["LOCALIZER", "LOCALISER", "LOC", "SCOUT", "SURVEY", "AAHSCOUT"];
const PROJECTION_WORDS: [&str; 8] = ["MIP", "MINIP", "VR", "VRT", "SSD", "PROJECTION", "PJN", "CPR"];

/// An object's attributes that decide its kind, in upper case.
pub struct Kind<'a> {
    pub sop_class: &'a str,
    pub modality: &'a str,
    pub image_type: &'a str,
    pub description: &'a str,
}

fn has_word(text: &str, words: &[&str]) -> bool {
    text.split(|it: char| !it.is_ascii_alphabetic()).any(|word| words.contains(&word))
}

impl Kind<'_> {
    pub fn is_acquired_image(&self) -> bool {
        let is_auxiliary = self.image_type.split('\\').any(|value| AUXILIARY_TYPES.contains(&value.trim()))
            || AUXILIARY_PHRASES.iter().any(|phrase| self.description.contains(phrase))
            || (self.modality == "MR" && has_word(self.description, &MR_LOCALIZER_WORDS));
        self.has_image_class() && !is_auxiliary
    }

    /// By the SOP classes of PS3.4 table B.5-1.
    fn has_image_class(&self) -> bool {
        let class = self.sop_class.strip_prefix(STORAGE).unwrap_or_default();
        match class.split('.').next().unwrap_or_default() {
            // Spectroscopy, and stereometric relationships.
            _ if matches!(class, "4.2" | "77.1.5.3") => false,
            "1" | "2" | "3" | "4" | "5" | "6" | "12" | "13" | "14" | "20" | "77" | "128" | "130" => true,
            // Video capture cards and film digitisers store a study's only images as secondary captures.
            "7" => matches!(self.modality, "US" | "ES" | "CR" | "DX" | "MG"),
            _ => false,
        }
    }

    /// Radiographs and ultrasound images are often marked as derived after routine processing, and count as originals.
    pub fn derivation(&self) -> Derivation {
        if !matches!(self.modality, "CT" | "MR" | "PT" | "NM") {
            return Derivation::Original;
        }
        let is_derived = self.image_type.starts_with("DERIVED");
        if has_word(self.image_type, &PROJECTION_WORDS) || (is_derived && has_word(self.description, &PROJECTION_WORDS))
        {
            Derivation::Projection
        } else if is_derived {
            Derivation::Derived
        } else {
            Derivation::Original
        }
    }
}
