//! Time-based one-time passwords (RFC 6238) as every authenticator app makes them: SHA-1, six digits, 30 seconds.

use serde::{Deserialize, Serialize};
use tessera_consensus::UnixMillis;
use totp_rs::{Builder, Totp};

use super::redaction::fingerprint;
use crate::store::journal::wire::REDACTED;

const STEP_S: u64 = 30;

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct SecondFactor {
    secret: [u8; 20],
    /// The time step of the last accepted code. No code is accepted twice.
    last_step: u64,
}

/// What a user enters into an authenticator app.
pub struct TotpSetup {
    /// In Base32.
    pub secret: String,
    /// The `otpauth:` URI for a QR code.
    pub uri: String,
}

impl SecondFactor {
    pub fn new(secret: [u8; 20]) -> Self {
        Self { secret, last_step: 0 }
    }

    /// Whether `other` has this secret, or its fingerprint.
    pub fn is_same(&self, other: &Self) -> bool {
        self.secret == other.secret || self.redacted().secret == other.secret
    }

    pub fn is_lost(&self) -> bool {
        self.secret.starts_with(REDACTED.as_bytes())
    }

    /// With a fingerprint in place of the secret, and with every code used up.
    pub fn redacted(&self) -> Self {
        let mut secret = self.secret;
        if !self.is_lost() {
            secret.copy_from_slice(&[REDACTED.as_bytes(), &fingerprint(&self.secret)].concat());
        }
        Self { secret, last_step: u64::MAX }
    }

    /// With the codes up to this time used up.
    pub fn used_until(self, time: UnixMillis) -> Self {
        Self { last_step: self.last_step.max(time.seconds() / STEP_S), ..self }
    }

    fn generator(&self) -> Totp {
        // The defaults also accept the previous and the next code. They and 160 bits of secret comply with the RFC.
        Builder::new().with_secret(self.secret.to_vec()).build_noncompliant()
    }

    pub fn setup(&self, site: &str, user: &str) -> TotpSetup {
        let secret = self.generator().secret().to_base32();
        let encoded =
            |byte: u8| if byte.is_ascii_alphanumeric() { char::from(byte).into() } else { format!("%{byte:02X}") };
        let label: String = format!("{user}@{site}").bytes().map(encoded).collect();
        TotpSetup { uri: format!("otpauth://totp/Tessera:{label}?secret={secret}&issuer=Tessera"), secret }
    }

    /// The factor with this code used up, or `None` if the code is not valid now. Blanks and full-width digits are
    /// accepted, as apps show and Chinese input methods type them.
    pub fn redeem(&self, typed: &str, now: UnixMillis) -> Option<Self> {
        let code: String = typed.chars().filter(|c| !c.is_whitespace()).map(tessera_policy::half_width).collect();
        let step = self.generator().check(&code, now.seconds()).filter(|step| *step > self.last_step)?;
        Some(Self { last_step: step, ..*self })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 6238, appendix B: the last six digits of the code for this secret at 1,111,111,109 s.
    const CODE: &str = "081804";

    #[test]
    fn a_code_is_accepted_once_and_only_near_its_time() {
        let factor = SecondFactor::new(*b"12345678901234567890");
        let at = |offset_s: i64| UnixMillis::from_seconds(1_111_111_109_u64.saturating_add_signed(offset_s));
        for (typed, offset_s, is_valid) in [
            (CODE, 0, true),
            (" 081 804 ", 30, true),
            ("０８１８０４", -30, true),
            (CODE, 61, false),
            (CODE, -90, false),
            ("81804", 0, false),
            ("", 0, false),
        ] {
            assert_eq!(factor.redeem(typed, at(offset_s)).is_some(), is_valid, "{typed} at {offset_s}");
        }
        assert!(factor.redeem(CODE, at(0)).expect("valid").redeem(CODE, at(0)).is_none());
        let setup = factor.setup("county-a", "张三");
        assert_eq!(setup.secret, "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ");
        assert!(setup.uri.starts_with("otpauth://totp/Tessera:%E5%BC%A0%E4%B8%89%40county%2Da?secret=GEZD"));
    }
}
