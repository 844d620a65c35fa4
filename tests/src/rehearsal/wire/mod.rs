//! Minimal clients and links on loopback. A process for each request would cost more than the nodes' own work.

pub mod dicom;
pub mod hl7;
pub mod http;
pub mod links;

use std::io::{self, BufReader};
use std::net::{Ipv4Addr, TcpStream};

use crate::WORK_DEADLINE;

pub type Connection = BufReader<TcpStream>;

pub fn connect(port: u16) -> io::Result<Connection> {
    let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(WORK_DEADLINE))?;
    Ok(BufReader::new(stream))
}

fn read_bytes(from: &mut impl io::Read, count: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; count];
    from.read_exact(&mut bytes)?;
    Ok(bytes)
}
