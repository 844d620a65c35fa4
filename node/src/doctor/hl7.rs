//! Checks for `[hl7]` settings with which the node runs but gets no messages.

use tessera_base::config::Config;
use tessera_site::message;

use super::{Check, Finding, found};

pub fn check(config: &Config) -> Option<Check> {
    let hl7 = config.hl7.as_ref()?;
    let remote = hl7.sender.iter().find(|it| it.token.is_none() && !it.address.to_canonical().is_loopback());
    let (finding, says) = match (hl7.listen, remote) {
        _ if !hl7.sender.is_empty() && hl7.sender.iter().all(|it| it.token.is_some()) => {
            (Finding::Good, message!("listed JSON senders: {}", hl7.sender.len()))
        }
        (None, _) => (Finding::Attention, "[hl7] has no listen address, so no message arrives: set listen".into()),
        _ if hl7.sender.is_empty() => {
            (Finding::Attention, "no sender is listed, so every connection is refused: add [[hl7.sender]]".into())
        }
        (Some(listen), Some(sender)) if listen.ip().is_loopback() => {
            let says =
                message!("the sender at {} cannot reach [hl7] listen {listen}: listen on 0.0.0.0", sender.address);
            (Finding::Wrong, says)
        }
        _ => (Finding::Good, message!("listed senders: {}", hl7.sender.len())),
    };
    Some(found("hl7", finding, says))
}
