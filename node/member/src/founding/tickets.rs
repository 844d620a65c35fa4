//! Checks that the nodes of a new federation can connect with the addresses in their tickets.

use std::collections::BTreeMap;

use anyhow::{bail, ensure};
use tessera_base::config::address::Endpoint;
use tessera_consensus::wire::v1::{JoinCommand, Role};

const REMEDY: &str = "set listen and announce under [peer] in tessera.toml, and write the ticket again";

/// Refuses tickets whose nodes would never connect. Returns notes on what the founder should check.
pub fn check(joins: &[&JoinCommand]) -> anyhow::Result<Vec<String>> {
    if joins.len() < 2 {
        return Ok(Vec::new());
    }
    let endpoints = endpoints(joins)?;
    let (listening, hidden): (Vec<&JoinCommand>, Vec<&JoinCommand>) =
        joins.iter().copied().partition(|join| !join.peer_addresses.is_empty());
    let is_core = |join: &&JoinCommand| join.role == Role::Core;
    ensure!(
        !listening.is_empty(),
        "no ticket has a peer address, so the nodes could never connect to each other. On the core nodes, {REMEDY}"
    );
    if let Some(cut_off) = hidden.iter().copied().find(|join| !is_core(join) && !listening.iter().any(is_core)) {
        bail!(
            "neither {} nor any core node has a peer address, so it could never reach the core. On the core nodes, \
             {REMEDY}",
            cut_off.name
        );
    }
    let mut notes = Vec::new();
    let hidden: Vec<&str> = hidden.iter().filter(|join| join.role != Role::Observer).map(|join| &*join.name).collect();
    if hidden.len() > 1 {
        let names = hidden.join(", ");
        notes.push(format!("{names} have no peer address, so they need relays to exchange images with each other."));
    }
    if let Some((endpoint, name)) = endpoints.iter().find(|(endpoint, _)| endpoint.is_loopback()) {
        notes.push(format!("{name} announces {endpoint}, which only nodes on the same machine can reach."));
    }
    Ok(notes)
}

/// Every peer and core address, with the name of its node.
fn endpoints<'a>(joins: &[&'a JoinCommand]) -> anyhow::Result<BTreeMap<Endpoint, &'a str>> {
    let mut endpoints = BTreeMap::new();
    for &join in joins {
        let name = join.name.as_str();
        for address in join.peer_addresses.iter().chain(&join.core_address) {
            let Some(endpoint) = Endpoint::parse(address).ok().filter(Endpoint::is_dialable) else {
                bail!(
                    "no node can connect to {address:?} in the ticket of {name}: its operator must correct announce \
                     in tessera.toml and write the ticket again"
                );
            };
            if let Some(other) = endpoints.insert(endpoint.clone(), name).filter(|other| *other != name) {
                bail!(
                    "the tickets of {other} and {name} both announce {endpoint}: give each node its own address in \
                     tessera.toml, and write the ticket again"
                );
            }
        }
    }
    Ok(endpoints)
}

#[cfg(test)]
mod tests {
    use tessera_consensus::keys::SigningKey;
    use tessera_consensus::wire::v1::{NodeKeys, VERSION};

    use super::*;

    /// From "peer address, core address", where - is none.
    fn join((number, addresses): (usize, &str)) -> JoinCommand {
        let key = SigningKey::from_seed([1; 32]).public();
        let mut addresses = addresses.split(' ').map(|address| (address != "-").then(|| address.to_owned()));
        let (peer, core) = (addresses.next().flatten(), addresses.next().flatten());
        JoinCommand {
            version: VERSION,
            name: format!("n{number}"),
            role: if core.is_some() { Role::Core } else { Role::Member },
            sites: Vec::new(),
            keys: NodeKeys { command: key, checkpoint: key, transport: key, sealing: key },
            peer_addresses: Vec::from_iter(peer),
            core_address: core,
            nonce: [0; 16],
        }
    }

    #[test]
    fn tickets_that_cannot_connect_are_refused() {
        for (tickets, expected) in [
            ("- a:2", "ok: "),
            ("a:1 a:2, - -", "ok: "),
            ("- a:2, b:1 -", "ok: "),
            ("a:1 a:2, - -, - -", "ok: n1, n2 have no peer address"),
            ("127.0.0.1:1 a:2, b:1 -", "ok: n0 announces 127.0.0.1:1, which only"),
            ("- a:2, - b:2, - c:2", "no ticket has a peer address"),
            ("- a:2, b:1 -, - -", "neither n2 nor any core node"),
            ("a:1 a:2, /dns4/a/tcp/1 -", "the tickets of n0 and n1 both announce a:1"),
            ("a:1 a:2, b:1 a:2", "the tickets of n0 and n1 both announce a:2"),
            ("a:1 a:0, b:1 -", "no node can connect to \"a:0\" in the ticket of n0"),
        ] {
            let joins: Vec<JoinCommand> = tickets.split(", ").enumerate().map(join).collect();
            let said = check(&Vec::from_iter(&joins));
            let said = said.map_or_else(|error| error.to_string(), |notes| format!("ok: {}", notes.join(" ")));
            assert!(said.starts_with(expected) && (expected != "ok: " || said == expected), "{tickets}: {said}");
        }
    }
}
