//! Accepts MLLP connections from listed addresses, and answers each one's messages in turn.

use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tessera_base::config::Config;
use tessera_base::connections::{ACCEPT_PAUSE, Places, TurnedAway};
use tessera_base::time::{now_ms, rfc3339};
use tessera_base::tls::acceptor_of;
use tessera_hl7::mllp::{Frame, Framer, frame};
use tessera_hl7::{Answer, acknowledge_message};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_rustls::TlsAcceptor;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;

use super::Gateway;
use super::intake::{self, Arrival, MESSAGE_BYTES_MAX};

/// From a message's first byte to its last, and for writing its acknowledgement.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(120);
/// A sender that has lost power gives its slot back after about twice this time.
const KEEPALIVE: Duration = Duration::from_secs(60);
const READ_BYTES: usize = 64 << 10;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// `None` if the listener does not use TLS. Relative paths start at the node's directory.
pub fn acceptor(config: &Config, directory: &Path) -> anyhow::Result<Option<TlsAcceptor>> {
    let files = config.hl7.as_ref().and_then(|it| it.tls_certificate.as_ref().zip(it.tls_key.as_ref()));
    files.map(|(chain, key)| acceptor_of("hl7", &directory.join(chain), &directory.join(key))).transpose()
}

pub async fn serve(listener: TcpListener, tls: Option<TlsAcceptor>, gateway: Arc<Gateway>, stop: CancellationToken) {
    let turned_away = TurnedAway::from("hl7");
    let slots: Arc<Places> = Places::new(gateway.config.connections_max, gateway.config.connections_max / 2);
    while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
        let Ok((stream, peer)) = accepted else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let address = peer.ip().to_canonical();
        if !gateway.senders.iter().any(|it| it.config.is_at(address)) {
            gateway.traffic.refuse_unlisted(address);
            continue;
        }
        let slot = match slots.take_for(address) {
            Ok(slot) => slot,
            Err(full) => {
                gateway.traffic.refused.fetch_add(1, Ordering::Relaxed);
                turned_away.tell(peer, &full);
                continue;
            }
        };
        let (gateway, tls) = (gateway.clone(), tls.clone());
        tokio::spawn(async move {
            let (_slot, open) = (slot, &gateway.traffic.connections);
            open.fetch_add(1, Ordering::Relaxed);
            if let Err(error) = converse(stream, tls, address, &gateway).await {
                tracing::info!(%peer, %error, "an HL7 connection ended");
            }
            open.fetch_sub(1, Ordering::Relaxed);
        });
    }
}

async fn converse(stream: TcpStream, tls: Option<TlsAcceptor>, address: IpAddr, gateway: &Gateway) -> io::Result<()> {
    stream.set_nodelay(true)?;
    SockRef::from(&stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE).with_interval(KEEPALIVE / 9))?;
    let mut stream = match tls {
        Some(tls) => Either::Right(timeout(HANDSHAKE_TIMEOUT, tls.accept(stream)).await?.inspect_err(|error| {
            tracing::warn!(%address, %error, "an HL7 sender's TLS handshake failed; check that it uses TLS");
        })?),
        None => Either::Left(stream),
    };
    let idle = Duration::from_secs(gateway.config.idle_timeout_seconds);
    let (mut framer, mut buffer) = (Framer::new(MESSAGE_BYTES_MAX), vec![0; READ_BYTES]);
    // The idle time counts from the last message, so that bytes outside frames do not hold a slot.
    let (mut idle_end, mut message_end) = (Instant::now() + idle, None);
    loop {
        let count = timeout_at(message_end.unwrap_or(idle_end), stream.read(&mut buffer)).await??;
        let mut input = &buffer[..count];
        if count == 0 {
            return Ok(());
        }
        if !framer.is_inside_frame() && input.starts_with(b"MSH") {
            tracing::warn!(%address, "an HL7 message without MLLP framing was ignored; set the sender to MLLP");
        }
        while let Some(found) = framer.next_frame(&mut input) {
            let answer = answer(found, address, gateway).await;
            timeout(MESSAGE_TIMEOUT, stream.write_all(&answer)).await??;
            timeout(MESSAGE_TIMEOUT, stream.flush()).await??;
            (idle_end, message_end) = (Instant::now() + idle, None);
        }
        if framer.is_inside_frame() {
            message_end.get_or_insert_with(|| Instant::now() + MESSAGE_TIMEOUT);
        }
    }
}

/// The framed acknowledgements. An empty frame is a sender's keepalive, and gets none.
async fn answer(found: Frame, address: IpAddr, gateway: &Gateway) -> Vec<u8> {
    let (message, is_cut) = match found {
        Frame::Whole(message) if message.trim_ascii().is_empty() => return Vec::new(),
        Frame::Whole(message) => (message, false),
        Frame::Oversized(head) => (head, true),
    };
    let arrival = Arrival { address, message: Arc::new(message), is_cut, retried: None };
    let (received, _) = gateway.site.base.store.acknowledge(intake::receive(gateway, &arrival)).await;
    if received.outcome == intake::Outcome::Repeated {
        // Its original may still be waiting.
        gateway.site.base.store.copied().await;
    }
    gateway.traffic.messages[received.outcome as usize].fetch_add(1, Ordering::Relaxed);
    let time = rfc3339(now_ms()).replace(|it: char| !it.is_ascii_digit(), "") + "+0000";
    let control_id = hex::encode_upper(rand::random::<[u8; 8]>());
    let answer = Answer {
        faults: &received.faults,
        control_id: &control_id,
        time: &time,
        is_original_forced: received.has_original_acks,
    };
    acknowledge_message(&arrival.message, &received.header, &answer).iter().flat_map(|ack| frame(ack)).collect()
}
