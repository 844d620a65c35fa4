//! The DICOM parts of exported media: the DICOMDIR, and what a film sheet says of an image's geometry.

mod directory;
mod geometry;

pub use directory::Directory;
pub use geometry::Geometry;
