//! The DICOM parts of exported media: the DICOMDIR, character sets, and what a film sheet says of an image's geometry.

mod declaration;
mod directory;
mod geometry;
mod records;

pub use declaration::needs_redeclaring;
pub use directory::Directory;
pub use geometry::Geometry;
