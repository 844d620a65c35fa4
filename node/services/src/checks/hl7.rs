//! Checks for `[hl7]` settings with which the node runs but gets no messages.

use tessera_base::config::Config;
use tessera_site::message;

use super::{Check, Verdict, found};

pub fn check(config: &Config) -> Option<Check> {
    let hl7 = config.hl7.as_ref()?;
    let remote = hl7.sender.iter().find(|it| it.token.is_none() && !it.address.to_canonical().is_loopback());
    let (verdict, says) = match (hl7.listen, remote) {
        _ if !hl7.sender.is_empty() && hl7.sender.iter().all(|it| it.token.is_some()) => {
            (Verdict::Good, message!("listed JSON senders: {}", hl7.sender.len()))
        }
        (None, _) => (Verdict::Attention, "[hl7] has no listen address, so no message arrives: set listen".into()),
        _ if hl7.sender.is_empty() => {
            (Verdict::Attention, "no sender is listed, so every connection is refused: add [[hl7.sender]]".into())
        }
        (Some(listen), Some(sender)) if listen.ip().is_loopback() => {
            let says =
                message!("the sender at {} cannot reach [hl7] listen {listen}: listen on 0.0.0.0", sender.address);
            (Verdict::Wrong, says)
        }
        _ => (Verdict::Good, message!("listed senders: {}", hl7.sender.len())),
    };
    Some(found("hl7", verdict, says))
}
