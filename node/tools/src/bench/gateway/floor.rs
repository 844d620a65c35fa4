//! What the machine itself needs for a row's bytes: bare writes and syncs, or a bare connection over loopback.

use std::fmt;
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::time::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(60);
/// About a query's answer, and its audit records.
const QUERY_BYTES: usize = 1 << 10;

#[derive(Clone, Copy)]
pub enum Floor {
    Disk {
        items: usize,
        bytes: usize,
        per_sync: usize,
    },
    Loopback {
        items: usize,
        bytes: usize,
        per_request: usize,
    },
    /// A round trip and a sync for each.
    Queries(usize),
}

impl Floor {
    /// Blocks.
    pub fn measure(self, directory: &Path) -> io::Result<Duration> {
        match self {
            Self::Disk { items, bytes, per_sync } => append(directory, items, &random(bytes), per_sync),
            Self::Loopback { items, bytes, per_request } => exchange(items, &random(bytes), per_request),
            Self::Queries(count) => {
                let item = random(QUERY_BYTES);
                Ok(exchange(count, &item, 1)? + append(directory, count, &item, 1)?)
            }
        }
    }
}

impl fmt::Display for Floor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Disk { bytes, per_sync, .. } => write!(formatter, "disk, {per_sync} x {} kB a sync", bytes / 1000),
            Self::Loopback { bytes, per_request, .. } => {
                write!(formatter, "loopback, {per_request} x {} kB a round trip", bytes / 1000)
            }
            Self::Queries(_) => write!(formatter, "a round trip and a sync of 1 kB"),
        }
    }
}

/// Like encrypted bytes, they are of no use to a file system that compresses.
fn random(bytes: usize) -> Vec<u8> {
    std::iter::repeat_with(rand::random::<u128>).flat_map(u128::to_le_bytes).take(bytes).collect()
}

fn append(directory: &Path, items: usize, item: &[u8], per_sync: usize) -> io::Result<Duration> {
    // It stays until the benchmark ends, because freeing its blocks would slow the next pass.
    let (mut file, _) = tempfile::NamedTempFile::new_in(directory)?.keep()?;
    let begun = Instant::now();
    for number in 1..=items {
        file.write_all(item)?;
        if number.is_multiple_of(per_sync) || number == items {
            file.sync_data()?;
        }
    }
    Ok(begun.elapsed())
}

fn exchange(items: usize, item: &[u8], per_request: usize) -> io::Result<Duration> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let (mut client, mut server) = (TcpStream::connect(listener.local_addr()?)?, listener.accept()?.0);
    for stream in [&client, &server] {
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
    }
    std::thread::scope(move |scope| {
        // A failure closes the connection, which the client reports.
        scope.spawn(move || {
            (0..items).try_for_each(|index| {
                if index.is_multiple_of(per_request) {
                    server.read_exact(&mut [0])?;
                }
                server.write_all(item)
            })
        });
        let (mut received, begun) = (item.to_vec(), Instant::now());
        for index in 0..items {
            if index.is_multiple_of(per_request) {
                client.write_all(&[0])?;
            }
            client.read_exact(&mut received)?;
        }
        Ok(begun.elapsed())
    })
}
