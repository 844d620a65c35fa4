//! The DICOM devices that this node knows, for deciding whose objects are indexed.

mod device;
mod directory;

pub use self::device::Device;
pub use self::directory::Devices;
