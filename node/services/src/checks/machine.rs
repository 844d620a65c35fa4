//! Checks of the node's keys, disk, clock and ports.

use std::io::ErrorKind;
use std::net::TcpListener;
use std::path::Path;
use std::time::{Duration, SystemTime};

use tessera_base::config::Config;
use tessera_base::home::{Home, Secrets};
use tessera_consensus::wire::v1::SignedJoin;
use tessera_federation::blind::SealingKey;
use tessera_member::backup::growth::used_and_free;
use tessera_member::founding::installed;
use tessera_site::message;
use tessera_storage::rocks::EngineOptions;

use super::{Check, Verdict, found};

const CORE_LISTEN: &str = "[core] listen";
/// Clocks may differ by so much.
const CLOCK_SKEW: Duration = Duration::from_secs(5);

pub fn keys(home: &Home) -> Check {
    let checked = || anyhow::Ok(keys_of(&home.load_secrets()?, &installed(home)?.0));
    checked().unwrap_or_else(|error| found("keys", Verdict::Wrong, message!("{error:#}")))
}

pub fn ports(config: &Config, runs: bool) -> Vec<Check> {
    places(config).into_iter().map(|(key, place)| listens((key, place, runs))).collect()
}

fn keys_of(keys: &Secrets, own: &SignedJoin) -> Check {
    let stated = &own.join.keys;
    let here = [keys.command.public(), keys.checkpoint.public(), keys.transport.public()];
    let is_stated = here.map(|key| [stated.command, stated.checkpoint, stated.transport].contains(&key));
    let has_changed = is_stated == [false; 3] && SealingKey::from_seed(&keys.sealing).public() == stated.sealing;
    match is_stated {
        [true, true, true] => found("keys", Verdict::Good, "the keys match those with which this node joined"),
        _ if has_changed => found("keys", Verdict::Good, "the keys were rotated after this node joined"),
        _ => {
            let says = "the keys do not match those registered in the federation: restore secrets.json, \
                        core/checkpoint.key and federation/join from the same backup, or run `tessera join --anew`";
            found("keys", Verdict::Wrong, says)
        }
    }
}

pub fn room(config: &Config, home: &Home) -> Check {
    let least = config.archive.free_bytes_min.max(EngineOptions::default().reserve_bytes);
    let directory = home.pixels();
    let at = if directory.exists() { directory } else { home.config() };
    match used_and_free(&at) {
        Ok((_, free)) => {
            let says = message!("{:.1} GB free for images", free as f64 / 1e9);
            match free >= least {
                true => found("room", Verdict::Good, says),
                false => {
                    let says = message!(
                        "{says}, below the {:.1} GB required to accept new images: free up space, or lower [archive] \
                         free_bytes_min",
                        least as f64 / 1e9
                    );
                    found("room", Verdict::Wrong, says)
                }
            }
        }
        Err(error) => found("room", Verdict::Wrong, message!("{}: {error}", at.display())),
    }
}

/// A clock that is behind what the node has written was set back. Whether it agrees with the others' the running node knows.
pub fn clock(home: &Home) -> Check {
    let written = |path: &Path| path.metadata().and_then(|found| found.modified()).ok();
    let newest = [home.database(), home.join_command(), home.config()].iter().filter_map(|path| written(path)).max();
    let ahead = newest.and_then(|newest| newest.duration_since(SystemTime::now()).ok());
    match ahead.filter(|ahead| *ahead > CLOCK_SKEW) {
        None => found("clock", Verdict::Good, "not behind the node's last write"),
        Some(ahead) => {
            let says = message!(
                "the system clock is at least {} s behind the node's last write: correct it, and synchronise it with \
                 a time server (chrony). If the clock is right, see `tessera recovery rewind`",
                ahead.as_secs()
            );
            found("clock", Verdict::Wrong, says)
        }
    }
}

/// A host's name or address, and a port.
type Place = (String, u16);

/// Where the node listens, by the configuration's keys.
fn places(config: &Config) -> Vec<(&'static str, Place)> {
    let fixed = [
        ("[dicom] listen", config.dicom.listen),
        ("[dicom] tls_listen", config.dicom.tls_listen),
        ("[http] listen", config.http.listen),
        ("[monitoring] listen", config.monitoring.as_ref().and_then(|it| it.listen)),
        ("[hl7] listen", config.hl7.as_ref().and_then(|it| it.listen)),
        ("[portal] listen", config.portal.as_ref().map(|it| it.listen)),
        (CORE_LISTEN, config.core.listen),
    ];
    let fixed = fixed
        .into_iter()
        .filter_map(|(key, at)| Some((key, at?)))
        .map(|(key, at)| (key, (at.ip().to_string(), at.port())));
    let peers = config.peer.sockets().map(|at| ("[peer] listen", (at.ip().to_string(), at.port())));
    fixed.chain(peers).collect()
}

/// A place must be taken while the node runs, and free while it does not.
fn listens((key, (host, port), runs): (&'static str, Place, bool)) -> Check {
    let at = format!("{key} {host}:{port}");
    if port == 0 {
        return found("port", Verdict::Good, message!("{at}: any free port"));
    }
    let taken = TcpListener::bind((host.as_str(), port));
    match (taken.map_err(|error| error.kind()), runs) {
        (Ok(_), false) => found("port", Verdict::Good, message!("{at} is free")),
        (Err(ErrorKind::AddrInUse), true) => found("port", Verdict::Good, message!("{at} is in use, as expected")),
        (Ok(_), true) if key == CORE_LISTEN => {
            found("port", Verdict::Good, message!("{at} is free: the node listens on it only while it is in the core"))
        }
        (Ok(_), true) => found(
            "port",
            Verdict::Wrong,
            message!("{at}: nothing is listening although the node is running; see its log"),
        ),
        (Err(ErrorKind::AddrInUse), false) => {
            let says = message!(
                "{at} is in use by another program: find it with `ss -ltnp 'sport = :{port}'` and stop it, or change \
                 {key}"
            );
            found("port", Verdict::Wrong, says)
        }
        (Err(ErrorKind::PermissionDenied), true) => {
            found("port", Verdict::Good, message!("{at} is a privileged port, which this user cannot check"))
        }
        (Err(ErrorKind::PermissionDenied), false) => {
            let says = message!(
                "{at}: ports below 1024 require privileges: set AmbientCapabilities=CAP_NET_BIND_SERVICE in the \
                 service unit, or use another port"
            );
            found("port", Verdict::Wrong, says)
        }
        (Err(ErrorKind::AddrNotAvailable), _) => {
            found("port", Verdict::Wrong, message!("{at}: this machine does not have that address; change {key}"))
        }
        (Err(kind), _) => found("port", Verdict::Wrong, message!("{at}: {kind}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_is_free_before_the_node_runs_and_taken_afterwards() {
        let listener = TcpListener::bind(tessera_base::ports::reserve().expect("a port")).expect("a listener");
        let port = listener.local_addr().expect("an address").port();
        let look = |runs| listens(("[http] listen", ("127.0.0.1".into(), port), runs));
        let taken = look(false);
        assert_eq!(taken.verdict, Verdict::Wrong);
        assert!(taken.says.as_str().contains(&format!("sport = :{port}")), "{}", taken.says);
        assert_eq!(look(true).verdict, Verdict::Good);
        drop(listener);
        assert_eq!((look(false).verdict, look(true).verdict), (Verdict::Good, Verdict::Wrong));
        let core = listens((CORE_LISTEN, ("127.0.0.1".into(), port), true));
        assert_eq!(core.verdict, Verdict::Good, "who has no seat in the core opens nothing");
        let elsewhere = listens(("[http] listen", ("192.0.2.1".into(), port), false));
        assert!(elsewhere.says.as_str().contains("does not have that address"), "{}", elsewhere.says);
    }
}
