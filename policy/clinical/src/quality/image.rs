//! The geometry and pixel statistics of one object, as the checks need them.

/// How far an image is from the acquired data, nearest first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Derivation {
    #[default]
    Original,
    /// A reformat, subtraction or parameter map of cross-sectional images.
    Derived,
    /// A MIP or volume rendering, whose thickness and position describe no slice.
    Projection,
}

/// Where one frame lies in the patient.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Slice {
    /// Image Position (Patient), in mm.
    pub position: [f32; 3],
    /// Image Orientation (Patient): the directions of rows and columns.
    pub orientation: [f32; 6],
    /// A hash of Stack ID.
    pub stack: u32,
    /// A hash of what distinguishes images at one position: acquisition, phase, echo, b-value and image type.
    pub variant: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Pixels {
    /// Evenly spaced frames, in order, and a hash of their samples.
    Sampled {
        frames: Vec<FrameSample>,
        digest: u64,
    },
    Unexamined(Unexamined),
    /// The pixel data is absent, too short or corrupt, or its dimensions are missing.
    Damaged,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unexamined {
    NotRequested,
    /// The name of a compression that is not decoded.
    Compressed(&'static str),
    /// Single bits, floating-point values, or an unknown encapsulation.
    Format,
    /// An RLE frame beyond the decoder's limit.
    TooLarge,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FrameSample {
    /// All pixels apart from padding have one value.
    pub is_blank: bool,
    /// The share of the frame's centre that has the greatest value that can be stored.
    pub saturated_percent: u8,
}

impl Default for Pixels {
    fn default() -> Self {
        Self::Unexamined(Unexamined::NotRequested)
    }
}
