//! The links between the nodes: web proxies that delay traffic and can be cut. Unlike [`crate::Network`], they need
//! no namespaces, so clients in this process reach every node. They lead only to the nodes' peer ports on loopback.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use super::{Connection, connect};
use crate::rehearsal::lock;
use crate::{free_port, let_pass};

const READS_IN_FLIGHT_MAX: usize = 1024;

pub struct Links {
    /// Each node's proxy.
    ports: Vec<u16>,
    state: Arc<State>,
}

struct State {
    peers: Mutex<Vec<u16>>,
    delay: Duration,
    cut: Mutex<Option<usize>>,
    changed: Condvar,
    has_ended: AtomicBool,
}

impl Links {
    pub fn new(round_trip: Duration) -> Links {
        let (peers, cut, changed, has_ended) = Default::default();
        Links { ports: Vec::new(), state: Arc::new(State { peers, delay: round_trip / 2, cut, changed, has_ended }) }
    }

    /// Links the next node, given its peer port. Returns its proxy's port.
    pub fn add(&mut self, peer: u16) -> u16 {
        let (node, port, state) = (self.ports.len(), free_port(), self.state.clone());
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).expect("our port");
        lock(&state.peers).push(peer);
        self.ports.push(port);
        thread::spawn(move || {
            for client in listener.incoming().take_while(|_| !state.has_ended.load(Ordering::SeqCst)).flatten() {
                let state = state.clone();
                thread::spawn(move || state.tunnel(node, client));
            }
        });
        port
    }

    /// Stops all traffic to and from a node without telling either side, or with `None` restores it.
    pub fn cut(&self, node: Option<usize>) {
        *lock(&self.state.cut) = node;
        self.state.changed.notify_all();
    }
}

impl Drop for Links {
    fn drop(&mut self) {
        self.cut(None);
        self.state.has_ended.store(true, Ordering::SeqCst);
        // Wakes the listeners.
        self.ports.iter().for_each(|port| drop(connect(*port)));
    }
}

impl State {
    fn tunnel(&self, from: usize, mut to_client: TcpStream) -> io::Result<()> {
        to_client.set_nodelay(true)?;
        let mut client = BufReader::new(to_client.try_clone()?);
        let head = String::from_iter(client.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()));
        let peers = lock(&self.peers).clone();
        let to = peers.iter().position(|port| head.starts_with(&format!("CONNECT 127.0.0.1:{port} ")));
        let to = to.ok_or(io::ErrorKind::PermissionDenied)?;
        let server = connect(peers[to])?;
        let to_server = server.get_ref().try_clone()?;
        to_client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
        thread::scope(|scope| {
            scope.spawn(|| self.carry([from, to], client, to_server));
            self.carry([from, to], server, to_client)
        })
    }

    fn carry(&self, ends: [usize; 2], mut from: Connection, mut to: TcpStream) -> io::Result<()> {
        let (sender, receiver) = mpsc::sync_channel(READS_IN_FLIGHT_MAX);
        thread::spawn(move || {
            let mut buffer = vec![0; 65_536];
            while let Ok(count @ 1..) = from.read(&mut buffer) {
                if sender.send((Instant::now(), buffer[..count].to_vec())).is_err() {
                    break;
                }
            }
        });
        let carried = receiver.iter().try_for_each(|(sent, bytes)| {
            let_pass(self.delay.saturating_sub(sent.elapsed()));
            drop(self.changed.wait_while(lock(&self.cut), |cut| cut.is_some_and(|node| ends.contains(&node))));
            to.write_all(&bytes)
        });
        carried.and(to.shutdown(Shutdown::Both))
    }
}
