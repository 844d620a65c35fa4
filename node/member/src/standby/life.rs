//! Looks for signs that a node still runs, before another machine takes its place. It compares no clocks.

use std::collections::BTreeSet;
use std::net::TcpStream;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use tessera_base::config::Config;
use tessera_base::config::address::Endpoint;
use tessera_site::message;
use tessera_site::text::Message;

use super::mailbox::{ANSWER, CHALLENGE, Mailbox};
use crate::restoration::Source;

/// How long the node, or a copy, has to answer.
pub(super) const ANSWER_TIME: Duration = Duration::from_secs(8);
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// No standby can have this name.
const MAILBOX: &str = "Restore";

/// The names and addresses under which users and other nodes know a node.
pub fn public_hosts(config: &Config) -> BTreeSet<String> {
    let announced = config.peer.announced().into_iter().chain(config.core_address());
    let announced =
        announced.filter_map(|it| Endpoint::parse(&it).ok()).filter(Endpoint::is_dialable).map(|it| it.host);
    announced.chain(config.http.hosts.iter().map(|it| it.trim_matches(['[', ']']).to_owned())).collect()
}

/// Where the node receives images and serves its console.
fn ports(config: &Config) -> Vec<(String, u16)> {
    let listeners = [config.dicom.listen, config.dicom.tls_listen, config.http.listen].into_iter().flatten();
    let places = listeners.flat_map(|at| {
        let hosts = if at.ip().is_unspecified() { public_hosts(config) } else { [at.ip().to_string()].into() };
        hosts.into_iter().map(move |host| (host, at.port()))
    });
    places.collect()
}

fn answers_in(copy: &Source) -> anyhow::Result<bool> {
    let began = Instant::now();
    let challenge = rand::random::<u64>();
    let mailbox = Mailbox { repository: &copy.repository, standby: MAILBOX };
    mailbox.put(CHALLENGE, &challenge)?;
    let mut has_answered = false;
    while !has_answered && began.elapsed() + 2 * POLL_INTERVAL < ANSWER_TIME {
        std::thread::park_timeout(POLL_INTERVAL);
        has_answered = mailbox.get::<u64>(ANSWER)? == Some(challenge);
    }
    // What stays behind is overwritten by the next challenge.
    drop(mailbox.clear());
    Ok(has_answered)
}

/// How the node with this configuration and these copies shows that it runs. Blocks for some seconds.
pub fn sign_of_life(config: Option<&Config>, copies: Vec<Source>) -> Option<Message> {
    let (sender, signs) = mpsc::channel();
    for (host, port) in config.into_iter().flat_map(ports) {
        let sender = sender.clone();
        let sign = message!("{host} accepts connections on port {port}");
        std::thread::spawn(move || TcpStream::connect((host, port)).is_ok() && sender.send(sign).is_ok());
    }
    // A partner approves no restore while the node is connected, and passes no challenge on.
    let is_at_partner = |copy: &Source| {
        config.is_some_and(|config| {
            config.off_site.iter().any(|named| named.name == copy.name && named.partner.is_some())
        })
    };
    for copy in copies.into_iter().filter(|copy| !is_at_partner(copy)) {
        let sender = sender.clone();
        let sign = message!("it answers through the copy");
        std::thread::spawn(move || answers_in(&copy).unwrap_or(false) && sender.send(sign).is_ok());
    }
    drop(sender);
    signs.recv_timeout(ANSWER_TIME).ok()
}
