//! Checks that the keys which the node holds in memory could be read again.

use tessera_base::home::Home;
use tessera_base::say;
use tessera_site::text::Message;
use tessera_site::{in_english, message};

/// Says why the node could neither restart nor be restored with the key files as they are now.
pub fn coded_warning(home: &Home, site_key: &[u8; 32]) -> Option<Message> {
    let why = match home.load_secrets() {
        Ok(secrets) if *secrets.site == *site_key => return None,
        Ok(_) => Message::from("secrets.json is another node's"),
        Err(error) => say::coded(&anyhow::Error::from(error)),
    };
    Some(message!(
        "a key file is missing or has changed: {why}. Restore it before the node stops: without it, the node cannot \
         start and its backups cannot be restored. A continuous copy can, with a sheet that was printed earlier"
    ))
}

in_english!(warning(home: &Home, site_key: &[u8; 32]) -> Option<String> = coded_warning);
