//! PDUs and DIMSE messages on a socket, plain or in TLS, for incoming and outgoing associations.
//!
//! Reads are large and are followed by TCP_QUICKACK, because peers leave Nagle's algorithm on: the last segment of each
//! message waits for an acknowledgement that Linux would otherwise delay by some 40 ms.
//!
//! All state is in the buffers, so a cancelled read loses nothing, and the next write completes a cancelled one.

use std::io::{self, IoSlice};
use std::time::Duration;

use dicom_ul::pdu::{Pdu, UserVariableItem, write_pdu};
use tessera_dicom::dimse::{Arrival, Assembler, Command, FramingError, Inbox, Message, frame, pdus};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};
use tokio_util::either::Either;

/// The longest PDU that peers are asked to send. DCMTK sends at most 128 KiB whatever is allowed.
pub const PDU_BYTES_ADVERTISED: u32 = 256 << 10;
/// The longest PDU for a peer that states no limit.
const PDU_BYTES_DEFAULT: usize = 16 << 10;
/// Room for one read: of an association, and of a connection that has none yet.
const READ_BYTES: usize = 256 << 10;
const REQUEST_READ_BYTES: usize = 16 << 10;
/// A peer that accepts no bytes for this long is dropped.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);

/// Why a connection cannot continue.
#[derive(Debug, thiserror::Error)]
pub enum WireError {
    #[error("the peer closed the connection")]
    Closed,
    #[error("the connection failed: {0}")]
    Io(#[from] io::Error),
    #[error("timed out waiting for the peer")]
    Silent,
    #[error(transparent)]
    Framing(#[from] FramingError),
}

pub enum Received {
    Message(Message),
    Control(Pdu),
}

pub struct Wire {
    stream: Either<TcpStream, Box<TlsStream<TcpStream>>>,
    inbox: Inbox,
    assembler: Assembler,
    /// Framed bytes, and how many of them have been written.
    outbox: Vec<u8>,
    written: usize,
    read_bytes: usize,
    peer_pdu_bytes: usize,
}

impl Wire {
    pub fn new(stream: TcpStream) -> io::Result<Self> {
        stream.set_nodelay(true)?;
        Ok(Self::over(Either::Left(stream)))
    }

    pub async fn accept_tls(stream: TcpStream, acceptor: &TlsAcceptor) -> io::Result<Self> {
        stream.set_nodelay(true)?;
        Ok(Self::over(Either::Right(Box::new(acceptor.accept(stream).await?.into()))))
    }

    pub async fn connect_tls(
        stream: TcpStream,
        connector: &TlsConnector,
        name: ServerName<'static>,
    ) -> io::Result<Self> {
        stream.set_nodelay(true)?;
        Ok(Self::over(Either::Right(Box::new(connector.connect(name, stream).await?.into()))))
    }

    fn over(stream: Either<TcpStream, Box<TlsStream<TcpStream>>>) -> Self {
        Self {
            stream,
            inbox: Inbox::default(),
            assembler: Assembler::default(),
            outbox: Vec::new(),
            written: 0,
            read_bytes: REQUEST_READ_BYTES,
            peer_pdu_bytes: PDU_BYTES_DEFAULT,
        }
    }

    /// Notes that the association is established, and the maximum PDU length among the peer's items.
    pub fn associated(&mut self, peer_items: &[UserVariableItem]) {
        self.read_bytes = READ_BYTES;
        for item in peer_items {
            if let UserVariableItem::MaxLength(bytes) = *item {
                // Zero means no limit.
                self.peer_pdu_bytes = if bytes == 0 { usize::MAX } else { bytes as usize };
            }
        }
    }

    pub fn inbox(&mut self) -> &mut Inbox {
        &mut self.inbox
    }

    pub fn assembler(&mut self) -> &mut Assembler {
        &mut self.assembler
    }

    /// Waits for more bytes.
    pub async fn fill(&mut self, timeout: Duration) -> Result<(), WireError> {
        let buffer = self.inbox.buffer();
        // Less room is not worth a read.
        if buffer.capacity() - buffer.len() < self.read_bytes / 4 {
            buffer.reserve(self.read_bytes);
        }
        let read = tokio::time::timeout(timeout, self.stream.read_buf(buffer));
        let count = read.await.map_err(|_| WireError::Silent)??;
        self.acknowledge_at_once();
        if count == 0 { Err(WireError::Closed) } else { Ok(()) }
    }

    fn acknowledge_at_once(&self) {
        #[cfg(target_os = "linux")]
        {
            let socket = match &self.stream {
                Either::Left(plain) => plain,
                Either::Right(tls) => tls.get_ref().0,
            };
            // A socket that refuses is only slower.
            let _ = socket2::SockRef::from(socket).set_tcp_quickack(true);
        }
    }

    /// The next fragment or control PDU, all of which must arrive within `timeout`.
    pub async fn next(&mut self, timeout: Duration) -> Result<Arrival, WireError> {
        let arrival = async {
            loop {
                if let Some(arrival) = self.inbox.next()? {
                    return Ok(arrival);
                }
                self.fill(timeout).await?;
            }
        };
        tokio::time::timeout(timeout, arrival).await.map_err(|_| WireError::Silent)?
    }

    /// The next whole message or control PDU, all of which must arrive within `timeout`.
    pub async fn receive(&mut self, timeout: Duration) -> Result<Received, WireError> {
        let received = async {
            loop {
                match self.inbox.next()? {
                    None => self.fill(timeout).await?,
                    Some(Arrival::Control(pdu)) => return Ok(Received::Control(pdu)),
                    Some(Arrival::Fragment(fragment)) => {
                        if let Some(message) = self.assembler.push(fragment)? {
                            return Ok(Received::Message(message));
                        }
                    }
                }
            }
        };
        tokio::time::timeout(timeout, received).await.map_err(|_| WireError::Silent)?
    }

    pub async fn send(&mut self, pdu: &Pdu) -> Result<(), WireError> {
        write_pdu(&mut self.outbox, pdu).map_err(|error| io::Error::other(error.to_string()))?;
        self.flush().await
    }

    /// Adds a command to the next write. Its data set, if it has one, must follow.
    pub fn queue_command(&mut self, context: u8, command: &Command) {
        frame(&mut self.outbox, self.peer_pdu_bytes, context, true, true, &command.encode());
    }

    /// Adds a message to the next write.
    pub fn queue_message(&mut self, context: u8, command: &Command, data_set: &[u8]) {
        self.queue_command(context, command);
        if command.has_data_set {
            frame(&mut self.outbox, self.peer_pdu_bytes, context, false, true, data_set);
        }
    }

    pub async fn send_message(&mut self, context: u8, command: &Command, data_set: &[u8]) -> Result<(), WireError> {
        self.queue_command(context, command);
        if command.has_data_set { self.send_data(context, data_set, true).await } else { self.flush().await }
    }

    pub async fn send_command(&mut self, context: u8, command: &Command) -> Result<(), WireError> {
        self.queue_command(context, command);
        self.flush().await
    }

    /// Sends the next piece of a data set. Only what the socket does not take at once is copied.
    pub async fn send_data(&mut self, context: u8, bytes: &[u8], is_last: bool) -> Result<(), WireError> {
        let pdus: Vec<_> = pdus(self.peer_pdu_bytes, context, false, is_last, bytes).collect();
        let parts = || pdus.iter().flat_map(|(headers, piece)| [&headers[..], *piece]);
        let mut sent = 0;
        if let Either::Left(socket) = &self.stream {
            let mut slices = vec![IoSlice::new(&self.outbox[self.written..])];
            for part in parts() {
                slices.push(IoSlice::new(part));
            }
            match socket.try_write_vectored(&slices) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                written => sent = written?,
            }
        }
        let from_queue = sent.min(self.outbox.len() - self.written);
        (self.written, sent) = (self.written + from_queue, sent - from_queue);
        for part in parts() {
            let skipped = sent.min(part.len());
            self.outbox.extend_from_slice(&part[skipped..]);
            sent -= skipped;
        }
        self.flush().await
    }

    pub async fn flush(&mut self) -> Result<(), WireError> {
        while self.written < self.outbox.len() {
            let write = tokio::time::timeout(WRITE_TIMEOUT, self.stream.write(&self.outbox[self.written..]));
            match write.await.map_err(|_| WireError::Silent)?? {
                0 => return Err(WireError::Closed),
                count => self.written += count,
            }
        }
        self.outbox.clear();
        self.written = 0;
        tokio::time::timeout(WRITE_TIMEOUT, self.stream.flush()).await.map_err(|_| WireError::Silent)??;
        // Writing makes Linux delay acknowledgements again.
        self.acknowledge_at_once();
        Ok(())
    }

    /// Ends this side. The peer sees the end after what was sent.
    pub async fn close(&mut self) {
        // The connection is over in any case.
        let _ = tokio::time::timeout(WRITE_TIMEOUT, self.stream.shutdown()).await;
    }
}
