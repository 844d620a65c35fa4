//! Reserves loopback ports for servers that must be told their address before they start.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Mutex;

use tokio::net::TcpSocket;

static RESERVED: Mutex<Vec<TcpSocket>> = Mutex::new(Vec::new());

/// Binds a port until this process ends, without listening. Linux then assigns it to nobody else, but a server that
/// sets `SO_REUSEADDR` can listen on it, also after a restart.
pub fn reserve() -> io::Result<SocketAddr> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    let address = socket.local_addr()?;
    crate::locked(&RESERVED).push(socket);
    Ok(address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_stays_reserved_between_its_listeners() {
        let address = reserve().expect("a port");
        for _ in 0..2 {
            drop(std::net::TcpListener::bind(address).expect("a server can listen"));
            TcpSocket::new_v4().expect("a socket").bind(address).expect_err("the port is still bound");
        }
    }
}
