//! Gives its handles to the signer of exported media.

use zeroize::Zeroizing;

use super::Site;
use crate::features::media::MediaSigner;

impl Site {
    /// `site_key` is the key that encrypts the archive.
    pub fn media_signer(&self, site_key: &[u8; 32]) -> MediaSigner {
        MediaSigner {
            secret: Zeroizing::new(blake3::derive_key("tessera 2026-12 media signing keys", site_key)),
            validity: self.disclosure.validity.clone(),
            images: self.base.ports.images.clone(),
        }
    }
}
