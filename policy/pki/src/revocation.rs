//! Certificate revocation lists.

use crate::ber::{FIELD, GENERALIZED_TIME, INTEGER, SEQUENCE, UTC_TIME, Value};
use crate::certificate::{Certificate, Extensions, SIGNS_LISTS};
use crate::{Fault, Result, require};

const PARTITION: &str = "2.5.29.28";
const DISTRIBUTION_POINTS: &str = "2.5.29.31";
const LISTS_MAX: usize = 8;

/// Refuses a chain with a listed certificate. Returns whether a list that is current `at` a time covers the first one.
pub fn check(lists: &[&[u8]], chain: &[Certificate<'_>], at: i64) -> Result<bool> {
    require(lists.len() <= LISTS_MAX, Fault::Unsupported)?;
    let mut is_checked = false;
    for list in lists {
        for (position, (subject, issuer)) in chain.iter().zip(chain.iter().skip(1)).enumerate() {
            is_checked |= covers(list, subject, issuer, at)? && position == 0;
        }
    }
    Ok(is_checked)
}

fn covers(list: &[u8], subject: &Certificate<'_>, issuer: &Certificate<'_>, at: i64) -> Result<bool> {
    let mut fields = Value::parse(list)?.first::<3>()?[0].fields();
    let (_version, [_algorithm, name, _issued]) = (fields.optional(INTEGER)?, fields.read()?);
    if name.encoded != issuer.subject || issuer.require_usage(SIGNS_LISTS).and(issuer.verify_issued(list)).is_err() {
        return Ok(false);
    }
    let next = fields.optional(UTC_TIME)?.or(fields.optional(GENERALIZED_TIME)?).map(Value::time).transpose()?;
    for entry in fields.optional(SEQUENCE)?.into_iter().flat_map(Value::fields) {
        require(entry?.first::<1>()?[0].content != subject.serial, Fault::Revoked)?;
    }
    let extensions = Extensions::parse(fields.optional(FIELD)?)?;
    let mut points = subject.extensions.get(DISTRIBUTION_POINTS)?.into_iter().flat_map(Value::fields).flatten();
    let is_its_own = extensions.get(PARTITION)?.is_none_or(|part| points.any(|it| it.content == part.content));
    Ok(is_its_own && extensions.are_understood(&[PARTITION]) && next.is_some_and(|it| at <= it))
}
