//! Accepts MLLP connections from listed addresses, and answers each one's messages in turn.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tessera_hl7::mllp::{Frame, Framer, frame};
use tessera_hl7::{Answer, acknowledge};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use super::intake::{self, Arrival, MESSAGE_BYTES_MAX};
use crate::archive::ingest::now_ms;
use crate::connections::{ACCEPT_PAUSE, Places, TurnedAway};
use crate::member::{Member, rfc3339};

/// From a message's first byte to its last, and for writing its acknowledgement.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(120);
/// A sender that has lost power gives its slot back after about twice this time.
const KEEPALIVE: Duration = Duration::from_secs(60);
const READ_BYTES: usize = 64 << 10;

pub async fn serve(listener: TcpListener, member: Arc<Member>, stop: CancellationToken) {
    let (gateway, turned_away) = (&member.hl7, TurnedAway::from("hl7"));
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
        let member = member.clone();
        tokio::spawn(async move {
            let (_slot, open) = (slot, &member.hl7.traffic.connections);
            open.fetch_add(1, Ordering::Relaxed);
            if let Err(error) = converse(stream, address, &member).await {
                tracing::info!(%peer, %error, "an HL7 connection ended");
            }
            open.fetch_sub(1, Ordering::Relaxed);
        });
    }
}

async fn converse(mut stream: TcpStream, address: IpAddr, member: &Member) -> io::Result<()> {
    stream.set_nodelay(true)?;
    SockRef::from(&stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE).with_interval(KEEPALIVE / 9))?;
    let idle = Duration::from_secs(member.hl7.config.idle_timeout_seconds);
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
            let answer = answer(found, address, member).await;
            timeout(MESSAGE_TIMEOUT, stream.write_all(&answer)).await??;
            (idle_end, message_end) = (Instant::now() + idle, None);
        }
        if framer.is_inside_frame() {
            message_end.get_or_insert_with(|| Instant::now() + MESSAGE_TIMEOUT);
        }
    }
}

/// The framed acknowledgements. An empty frame is a sender's keepalive, and gets none.
async fn answer(found: Frame, address: IpAddr, member: &Member) -> Vec<u8> {
    let (message, is_cut) = match found {
        Frame::Whole(message) if message.trim_ascii().is_empty() => return Vec::new(),
        Frame::Whole(message) => (message, false),
        Frame::Oversized(head) => (head, true),
    };
    let received =
        intake::receive(member, &Arrival { address, message: Arc::new(message), is_cut, retried: None }).await;
    member.hl7.traffic.messages[received.outcome as usize].fetch_add(1, Ordering::Relaxed);
    let time = rfc3339(now_ms()).replace(|it: char| !it.is_ascii_digit(), "") + "+0000";
    let control_id = hex::encode_upper(rand::random::<[u8; 8]>());
    let answer = Answer {
        faults: &received.faults,
        control_id: &control_id,
        time: &time,
        is_original_forced: received.has_original_acks,
    };
    acknowledge(&received.header, &answer).iter().flat_map(|ack| frame(ack)).collect()
}
