//! Decides which certificates must be renewed, and words them for the list of end dates.

use std::path::Path;

use tessera_api::expiries::ExpiryShown;
use tessera_base::config::Config;
use tessera_base::time::{now_ms, rfc3339};
use tessera_base::trust::{self, EndDate, Inventory, Kind as Use};
use tessera_consensus::UnixMillis;
use tessera_site::expiry::{Expiry, Kind};
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::text::Message;

use super::Probe;

/// A file with more is a public bundle, most of whose authorities this node never meets.
const TRUSTED_MAX: usize = 100;

fn consequence() -> Message {
    message!("without it, the connections that use it fail")
}

fn expiry(it: &EndDate) -> Expiry {
    let EndDate { name, setting, source, .. } = it;
    let what = message!("the certificate for {name} in {setting}");
    let texts = match it.kind {
        Use::RevocationList => [
            message!("the revocation list of {name}"),
            message!("without it, newer revocations are unknown"),
            message!("it is refreshed automatically from {source}"),
        ],
        Use::SignatureRoot => [
            what,
            message!("without it, new signatures under it are not valid"),
            message!("add the new root with `tessera policy propose signature-trust FILE`, and keep the old one"),
        ],
        Use::Presented => [what, consequence(), message!("renew it on the proxy that serves {source}")],
        Use::Own => {
            [what, consequence(), message!("overwrite {source} and its key with new ones; no restart is needed")]
        }
        _ => [what, consequence(), message!("add its successor to {source}, and remove it once it is unused")],
    };
    let kind = if it.kind == Use::RevocationList { Kind::RevocationList } else { Kind::Certificate };
    Expiry::new(kind, setting.clone(), UnixMillis(it.ends_ms), texts).since(UnixMillis(it.begins_ms))
}

/// Every link of a chain is needed, but a trusted certificate may have its successor beside it.
fn is_replaced(it: &EndDate, all: &[EndDate], now: u64) -> bool {
    let beside =
        || all.iter().filter(|other| (other.kind, &other.setting, &other.source) == (it.kind, &it.setting, &it.source));
    let any_will_do = match it.kind {
        Use::Trusted => beside().count() > TRUSTED_MAX,
        // An expired root stays for the old signatures.
        Use::SignatureRoot => it.ends_ms < now,
        _ => return false,
    };
    let mut later = beside().filter(|next| it.ends_ms < next.ends_ms && next.begins_ms <= it.ends_ms.max(now));
    later.any(|next| any_will_do || next.name == it.name)
}

pub fn expiries(all: &[EndDate]) -> Vec<Expiry> {
    let now = now_ms();
    all.iter().filter(|it| !is_replaced(it, all, now)).map(expiry).collect()
}

/// The certificates at the public URLs other than the node's own, and the URLs that did not answer. It blocks.
pub fn of_proxies(config: &Config, directory: &Path) -> (Vec<Expiry>, Vec<ExpiryShown>) {
    let (chains, files) = (trust::presented(config), Inventory::of(config, directory).end_dates());
    let is_own =
        |it: &EndDate| files.iter().any(|own| (own.kind, &own.name, own.ends_ms) == (Use::Own, &it.name, it.ends_ms));
    let unknown = chains.iter().filter(|(_, chain)| chain.is_empty()).map(|(origin, _)| {
        let remedy = message!("this machine cannot reach it, so look up its end date in a browser");
        ExpiryShown::unknown(
            Kind::Certificate,
            origin.clone(),
            [message!("the certificate presented at {origin}"), consequence(), remedy],
        )
    });
    (chains.values().flatten().filter(|it| !is_own(it)).map(expiry).collect(), unknown.collect())
}

pub fn findings(all: &[Expiry], now: UnixMillis) -> Vec<Finding> {
    all.iter().filter_map(|it| it.finding(now, &rfc3339(it.ends.0))).collect()
}

/// `in_use` reads the node's certificates. The second probe asks the public URLs.
pub fn probes(
    config: &Config,
    directory: &Path,
    in_use: impl Fn() -> Vec<EndDate> + Send + Sync + 'static,
) -> [Probe; 2] {
    let (config, directory) = (config.clone(), directory.to_owned());
    [probe(move || expiries(&in_use())), probe(move || of_proxies(&config, &directory).0).dialling(2)]
}

fn probe(list: impl Fn() -> Vec<Expiry> + Send + Sync + 'static) -> Probe {
    Probe::new("certificate", move |all| all.check("certificate", || Ok(findings(&list(), UnixMillis(now_ms())))))
}
