//! Name and policy constraints (RFC 5280, sections 4.2.1.10 and 4.2.1.11). One that cannot be evaluated refuses the path.

use std::collections::BTreeSet;

use rasn::prelude::*;
use rasn_pkix::{AttributeTypeAndValue, Name, PolicyConstraints};

use crate::asn1::{Arcs, decode, field};
use crate::certificate::{ALTERNATIVE_NAMES, Certificate, POLICIES, text_of};
use crate::{Fault, Result, require};

const NAME_CONSTRAINTS: Arcs = &[2, 5, 29, 30];
const ANY_POLICY: Arcs = &[2, 5, 29, 32, 0];
const POLICY_MAPPINGS: Arcs = &[2, 5, 29, 33];
const POLICY_CONSTRAINTS: Arcs = &[2, 5, 29, 36];
const INHIBIT_ANY_POLICY: Arcs = &[2, 5, 29, 54];
const EMAIL_ADDRESS: Arcs = &[1, 2, 840, 113_549, 1, 9, 1];
const OCTET_STRING: u8 = 4;
const SEQUENCE: u8 = 0x30;
/// Of one certificate, and of each list in a constraint.
const NAMES_MAX: usize = 256;

/// [`rasn_pkix::NameConstraints`], with the names left encoded, because only some forms are read.
#[derive(AsnType, Decode)]
struct Subtrees {
    #[rasn(tag(0), default)]
    permitted: Vec<Any>,
    #[rasn(tag(1), default)]
    excluded: Vec<Any>,
}

/// A `GeneralName` in lower case.
enum Named {
    Email(String),
    Host(String),
    Directory(Vec<BTreeSet<(Vec<u32>, String)>>),
    /// With the number of its tag.
    Other(u8),
}

fn folded(value: &[u8]) -> Result<String> {
    let text = text_of(value).ok_or(Fault::Unsupported)?.to_lowercase();
    require(!text.contains(char::REPLACEMENT_CHARACTER), Fault::Unsupported)?;
    Ok(Vec::from_iter(text.split_whitespace()).join(" "))
}

impl Named {
    fn parse(encoded: &[u8]) -> Result<Self> {
        let (tag, rest) = encoded.split_first().ok_or(Fault::Malformed)?;
        let tagged = |tag: u8| [&[tag][..], rest].concat();
        match tag & 0x1f {
            1 => folded(&tagged(OCTET_STRING)).map(Self::Email),
            2 => folded(&tagged(OCTET_STRING)).map(Self::Host),
            4 => Self::directory(&decode::<Name>(&field(&tagged(SEQUENCE), 0)?)?),
            form => Ok(Self::Other(form)),
        }
    }

    fn directory(Name::RdnSequence(parts): &Name) -> Result<Self> {
        let pair = |it: &AttributeTypeAndValue| folded(it.value.as_bytes()).map(|text| (it.r#type[..].to_vec(), text));
        let parts = parts.iter().map(|it| it.iter().map(pair).collect::<Result<BTreeSet<_>>>());
        parts.collect::<Result<Vec<_>>>().map(Self::Directory)
    }

    /// Whether it lies in one of the subtrees. `None` if none of them has its form.
    fn is_within(&self, bases: &[Self]) -> Result<Option<bool>> {
        let mut found = None;
        for base in bases {
            found = found.max(Some(match (self, base) {
                (Self::Directory(name), Self::Directory(base)) => name.starts_with(base),
                (Self::Email(name), Self::Email(base)) | (Self::Host(name), Self::Host(base))
                    if base.is_empty() || base.starts_with('.') =>
                {
                    name.ends_with(base.as_str())
                }
                (Self::Email(name), Self::Email(base)) => name == base || name.ends_with(&format!("@{base}")),
                (Self::Host(name), Self::Host(base)) => name == base || name.ends_with(&format!(".{base}")),
                (Self::Other(form), Self::Other(base)) if form == base => return Err(Fault::Unsupported),
                _ => continue,
            }));
        }
        Ok(found)
    }
}

fn names(it: &Certificate) -> Result<Vec<Named>> {
    let alternatives = it.extensions.get::<Vec<Any>>(ALTERNATIVE_NAMES)?.unwrap_or_default();
    let mut all = alternatives.iter().map(|it| Named::parse(it.as_bytes())).collect::<Result<Vec<_>>>()?;
    let Name::RdnSequence(parts) = &it.body.subject;
    for address in parts.iter().flat_map(|it| it.iter()).filter(|it| it.r#type == *EMAIL_ADDRESS) {
        all.push(Named::Email(folded(address.value.as_bytes())?));
    }
    if !parts.is_empty() {
        all.push(Named::directory(&it.body.subject)?);
    }
    require(all.len() <= NAMES_MAX, Fault::Unsupported).map(|()| all)
}

fn bases(subtrees: &[Any]) -> Result<Vec<Named>> {
    require(subtrees.len() <= NAMES_MAX, Fault::Unsupported)?;
    subtrees.iter().map(|it| Named::parse(&field(it.as_bytes(), 0)?)).collect()
}

/// Checks that one policy, whichever it is, runs through all the certificates.
fn require_policy(issued: &[Certificate]) -> Result<()> {
    let mut lists = Vec::new();
    for it in issued {
        for oid in [POLICY_MAPPINGS, INHIBIT_ANY_POLICY] {
            require(it.extensions.get::<Any>(oid)?.is_none(), Fault::Unsupported)?;
        }
        let mut list = BTreeSet::new();
        for policy in it.extensions.get::<Vec<Any>>(POLICIES)?.unwrap_or_default() {
            list.insert(decode::<ObjectIdentifier>(&field(policy.as_bytes(), 0)?)?[..].to_vec());
        }
        lists.push(list);
    }
    let mut all = lists.iter().flatten();
    require(all.any(|policy| lists.iter().all(|it| it.contains(policy) || it.contains(ANY_POLICY))), Fault::WrongUsage)
}

/// `chain` leads from the signer to the root.
pub fn check(chain: &[Certificate]) -> Result<()> {
    let mut below = Vec::<&Certificate>::new();
    for it in chain {
        if let Some(subtrees) = it.extensions.get::<Subtrees>(NAME_CONSTRAINTS)? {
            let (permitted, excluded) = (bases(&subtrees.permitted)?, bases(&subtrees.excluded)?);
            for issued in &below {
                for name in names(issued)? {
                    require(name.is_within(&permitted)? != Some(false), Fault::WrongUsage)?;
                    require(name.is_within(&excluded)? != Some(true), Fault::WrongUsage)?;
                }
            }
        }
        let limits = it.extensions.get::<PolicyConstraints>(POLICY_CONSTRAINTS)?;
        let skipped = limits.and_then(|it| it.require_explicit_policy);
        if skipped.is_some_and(|it| usize::try_from(it).unwrap_or(0) <= below.len()) {
            require_policy(&chain[..chain.len() - 1])?;
        }
        // An authority's certificate for its own new key does not count.
        if below.is_empty() || it.body.subject != it.body.issuer {
            below.push(it);
        }
    }
    Ok(())
}
