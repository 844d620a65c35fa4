//! Free ports on loopback, for tests that run side by side.
//!
//! They lie below the system's ephemeral range (32768 to 60999 by default), so the port of a stopped node stays free
//! for it. A test process reserves a TCP port by holding the UDP port of the same number until it exits.

use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;
use std::process;
use std::sync::{Mutex, PoisonError};

const PORTS: Range<u16> = 20_000..32_000;

static RESERVED: Mutex<Vec<UdpSocket>> = Mutex::new(Vec::new());

pub fn free_port() -> u16 {
    // Consecutive test processes start at different ports, away from connections that are still closing.
    let start = process::id() as usize * 101 % PORTS.len();
    let free = PORTS.cycle().skip(start).take(PORTS.len()).find_map(|port| {
        let reservation = UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).ok()?;
        TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok()?;
        RESERVED.lock().unwrap_or_else(PoisonError::into_inner).push(reservation);
        Some(port)
    });
    free.expect("a free port on loopback")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn gives_each_port_once_and_free() {
        let ports: Vec<u16> = (0..50).map(|_| free_port()).collect();
        let different: BTreeSet<u16> = ports.iter().copied().collect();
        assert_eq!(different.len(), ports.len());
        assert!(ports.iter().all(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok()));
    }
}
