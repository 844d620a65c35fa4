//! Tells that a node runs at a path, even after its directory was moved away or emptied.
//!
//! A file lock moves with the directory, but the databases go on creating and deleting files by path. So the node also
//! binds an abstract socket that is named after the path. The kernel releases it when the process ends.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::{fs, io};

use super::{Home, parent};

/// A running node's claim to its path.
pub struct Occupancy {
    _socket: UnixDatagram,
}

impl Home {
    /// The parent's identity separates containers that share a network and use the same path.
    fn occupancy_address(&self) -> io::Result<SocketAddr> {
        // The directory may have been moved away.
        let root = fs::canonicalize(&self.root).unwrap_or_else(|_| self.root.clone());
        let above = parent(&root).metadata()?;
        let name = blake3::hash(root.file_name().unwrap_or_default().as_encoded_bytes()).to_hex();
        SocketAddr::from_abstract_name(format!("tessera/{:x}/{:x}/{}", above.dev(), above.ino(), &name[..32]))
    }

    pub fn occupy(&self) -> io::Result<Occupancy> {
        Ok(Occupancy { _socket: UnixDatagram::bind_addr(&self.occupancy_address()?)? })
    }

    /// Refuses a path at which a node was started that still runs.
    pub fn check_vacant(&self) -> anyhow::Result<()> {
        anyhow::ensure!(
            self.occupancy_address().and_then(|it| UnixDatagram::unbound()?.connect_addr(&it)).is_err(),
            "the node that was started in {} is still running and would damage new files there: stop it first, \
             then move away anything that it has written there",
            self.root.display()
        );
        Ok(())
    }
}
