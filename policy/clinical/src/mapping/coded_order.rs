//! Maps an order with national codes: either among its lines, or after its name as in `胸部CT [BW23ZYZZZ]`.

use super::lines::{Line, Role, lines};
use super::national::{Coded, canonical, is_listed, items_with, may_describe, refines, resolve, words};
use super::order::TEXT_BYTES_MAX;
use super::parts::{Local, Part, by_item, by_name};
use super::phrase::Phrase;
use super::{Doubt, Mapping};
use crate::catalogue::{Catalogue, Item};

/// An order's name and code as one text, so that each is checked against the other.
///
/// `None` if the order has no name, or `code` holds no national code of the catalogue.
pub fn with_national_code(catalogue: &Catalogue, name: &str, code: &str) -> Option<String> {
    let name = has_code(catalogue, code).then(|| name.replace(code, " "))?;
    (!name.trim().is_empty()).then(|| format!("{} [{code}]", name.trim()))
}

fn has_code(catalogue: &Catalogue, text: &str) -> bool {
    text.len() <= TEXT_BYTES_MAX && words(text).any(|it| is_listed(catalogue, it))
}

/// `None` if the order has no national code of the catalogue.
pub(super) fn by_code<E>(catalogue: &Catalogue, text: &str, local: Local<'_, E>) -> Result<Option<Vec<Part>>, E> {
    if !has_code(catalogue, text) {
        return Ok(None);
    }
    let pair = text.strip_suffix(']').and_then(|it| it.rsplit_once('['));
    let (name, list) = pair.filter(|it| has_code(catalogue, it.1)).unwrap_or(("", text));
    let (mut codes, mut others) = (Vec::<String>::new(), Vec::<Line>::new());
    for line in lines(list) {
        let own = Vec::from_iter(line.text.split([' ', '/']).filter(|it| !it.is_empty()).map(canonical));
        if own.iter().all(|it| is_listed(catalogue, it)) && local(&line.text)?.is_none() {
            codes.extend(own);
        } else if line.role != Role::Fee {
            others.push(line);
        }
    }
    if codes.is_empty() {
        return Ok(None);
    }
    let map = |text: &str| if text.is_empty() { Ok(Vec::new()) } else { by_name(catalogue, text, local) };
    let mut comparison = Comparison::of(catalogue, map(name.trim())?, codes);
    // A line such as 取消 or 增强 may be about any of the codes.
    if others.iter().any(|it| it.role == Role::Qualifier) {
        comparison.unnamed.iter_mut().for_each(|it| it.is_certain = false);
    }
    let Comparison { mut parts, uncoded, unnamed } = comparison;
    if uncoded.is_empty() {
        let rest = others.into_iter().map(|it| it.separator.to_string() + &it.text).collect::<String>();
        parts.extend(unnamed.iter().map(part));
        parts.extend(map(rest.trim_start_matches([',', '+', '、']))?);
    } else if unnamed.is_empty() {
        parts.extend(uncoded);
    } else {
        let (text, doubt) = conflict(catalogue, &uncoded, &unnamed);
        let mapping = local(&text)?.map_or(doubt, Mapping::Items);
        parts.extend(by_item(catalogue, (text, mapping)));
    }
    Ok(Some(parts))
}

/// An order's names and codes, matched with each other. If some of both are left over, they contradict each other.
struct Comparison<'a> {
    parts: Vec<Part>,
    uncoded: Vec<Part>,
    unnamed: Vec<Coded<'a>>,
}

impl<'a> Comparison<'a> {
    fn of(catalogue: &'a Catalogue, names: Vec<Part>, mut codes: Vec<String>) -> Self {
        let confirms = |code: &str, name: &Part| match &name.1 {
            // The list is empty if the site has decided that the name is no item.
            Mapping::Items(items) => items
                .iter()
                .filter_map(|it| catalogue.item(it))
                .all(|named| items_with(catalogue, code).iter().any(|coded| refines(catalogue, named, coded))),
            Mapping::Uncertain { .. } => false,
        };
        let is_single = names.len() == 1;
        let (mut parts, open): (Vec<Part>, Vec<Part>) =
            names.into_iter().partition(|name| codes.iter().any(|code| confirms(code, name)));
        codes.retain(|code| !parts.iter().any(|name| confirms(code, name)));
        let (mut uncoded, mut unnamed) = (Vec::new(), resolve(catalogue, codes));
        for name in open {
            // Among several names, only a body part tells which of them a code belongs to.
            let is_open =
                matches!(name.1, Mapping::Uncertain { .. }) && (is_single || Phrase::parse(&name.0).whole.has_part());
            let (own, rest): (Vec<Coded<'a>>, Vec<Coded<'a>>) = unnamed
                .into_iter()
                .partition(|coded| is_open && coded.items.iter().any(|item| may_describe(catalogue, &name.0, item)));
            unnamed = rest;
            if own.is_empty() {
                uncoded.push(name);
            } else if own.iter().any(|it| it.is_certain) {
                parts.extend(own.iter().map(part));
            } else {
                parts.push(name);
            }
        }
        Self { parts, uncoded, unnamed }
    }
}

fn part(coded: &Coded<'_>) -> Part {
    match coded.items[..] {
        [item] if coded.is_certain => (item.name.clone(), Mapping::certain(&[item])),
        _ => (coded.codes.join("+"), Mapping::uncertain(Doubt::Ambiguous, &coded.items)),
    }
}

fn conflict<'a>(catalogue: &'a Catalogue, names: &[Part], coded: &[Coded<'a>]) -> Part {
    let mut suggestions: Vec<&Item> = coded.iter().flat_map(|it| &it.items).copied().collect();
    for (_, Mapping::Items(codes) | Mapping::Uncertain { suggestions: codes, .. }) in names {
        suggestions.extend(codes.iter().filter_map(|it| catalogue.item(it)));
    }
    let name = Vec::from_iter(names.iter().map(|it| it.0.as_str())).join(",");
    let codes = Vec::from_iter(coded.iter().map(|it| it.codes.join("+"))).join(",");
    (format!("{name} [{codes}]"), Mapping::uncertain(Doubt::Conflict, &suggestions))
}
