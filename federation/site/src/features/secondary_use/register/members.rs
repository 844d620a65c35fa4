//! Follows the membership, the core, the regulator's scope, the time zone and the prices, as they were at each entry.

use tessera_clinical::catalogue::Catalogue;
use tessera_clinical::settings::Settings;
use tessera_consensus::checkpoint::threshold;
use tessera_consensus::kernel::membership::{self, Change, Proposed};
use tessera_consensus::kernel::{self, NodeRecord, epochs, gates};
use tessera_consensus::wire::v1::{Leaf, Role};
use tessera_consensus::{Epoch, LedgerIndex, NodeId, SiteId, UnixMillis};
use tessera_federation::wire::v2::{self, DocumentPart, DocumentVote};
use tessera_federation::wire::{Format, v4};

use super::NodeState;
use super::fold::Fold;
use crate::Result;
use crate::features::liveness::SIGN_MISSED_AFTER_MS;
use crate::features::policy::PolicyDocument;
use crate::ledger::{Governed, RegulatorScope};

const FOLLOWED: [u8; 4] = [
    Zone::DOCUMENT_TYPE,
    HighestPrice::DOCUMENT_TYPE,
    PolicyDocument::Directory as u8,
    PolicyDocument::RegulatorScopes as u8,
];
const PROPOSALS_MAX: usize = 256;
const SIGN_CHECK_MS: u64 = 300_000;

/// The federation's offset from UTC in hours; `None` if its settings cannot be read.
pub(super) struct Zone(Option<i8>);

impl Governed for Zone {
    const DOCUMENT_TYPE: u8 = PolicyDocument::RecognitionSettings as u8;

    fn read(_: u32, text: Option<&str>) -> Self {
        Self(text.and_then(|it| Settings::parse(it).ok()).map(|it| it.utc_offset_hours))
    }
}

impl Default for Zone {
    fn default() -> Self {
        Self::read(0, Some(&PolicyDocument::RecognitionSettings.default_text()))
    }
}

/// A catalogue's highest price in fen; 0 if it cannot be read.
pub(super) struct HighestPrice(u64);

impl Governed for HighestPrice {
    const DOCUMENT_TYPE: u8 = PolicyDocument::Catalogue as u8;

    fn read(_: u32, text: Option<&str>) -> Self {
        let catalogue = text.and_then(|it| Catalogue::parse_published(it).ok());
        Self(catalogue.iter().flat_map(Catalogue::items).map(|it| it.price_fen).max().unwrap_or(0))
    }
}

impl Default for HighestPrice {
    fn default() -> Self {
        Self::read(0, Some(&PolicyDocument::Catalogue.default_text()))
    }
}

impl Fold<'_> {
    /// Starts a new book from the genesis.
    pub fn found(&mut self) -> Result<()> {
        let genesis = self.ledger.replica().genesis();
        for join in &genesis.joins {
            self.admit(&NodeRecord::new(join.clone()), genesis.created);
        }
        self.follow_standards()?;
        self.book.head.month = self.book.head.month_of(LedgerIndex(0), genesis.created);
        self.book.head.period.protocol = gates::PROTOCOL_VERSION_AT_FOUNDING;
        self.follow_core()
    }

    /// Passes over a hospital's pruned entries, and takes from the state what they may have said about it.
    pub fn skip_to(&mut self, index: LedgerIndex, time: UnixMillis) -> Result<()> {
        self.book.head.size.0 = index.0;
        self.follow_standards()?;
        self.book.advance_to(self.book.head.month_of(index, time), true);
        self.book.head.period.protocol = gates::protocol(self.ledger.state())?;
        if let Some(own) = kernel::node(self.ledger.state(), &self.ledger.node())? {
            self.admit(&own, time);
        }
        self.follow_core()
    }

    /// Whether a site is or was a member. A hospital knows only the sites of the nodes that represent it.
    pub fn knows(&self, site: &SiteId) -> bool {
        let head = &self.book.head;
        head.period.nodes.values().any(|it| it.sites.contains(site)) || head.added.keys().any(|it| it.1 == *site)
    }

    /// Whether a node represented a site when it wrote an entry.
    pub fn represented(&self, node: &NodeId, site: &SiteId, index: LedgerIndex) -> Result<bool> {
        let head = &self.book.head;
        let Some(added) = head.added.get(&(*node, site.clone())) else {
            return Ok(head.period.nodes.get(node).is_some_and(|it| it.sites.contains(site)));
        };
        Ok(*added <= index && kernel::node(self.ledger.state(), node)?.is_some_and(|it| it.represented_at(site, index)))
    }

    /// Any entry shows that its author is alive, and that the core would have taken the others' signs of life.
    pub fn note_entry(&mut self, leaf: &Leaf) {
        let head = &mut self.book.head;
        if let Some(author) = head.period.nodes.get_mut(&leaf.command.body.stream.node) {
            (author.last_entry, author.missed_sign) = (Some(leaf.time), None);
        }
        if leaf.time.since(head.checked) < SIGN_CHECK_MS {
            return;
        }
        head.checked = leaf.time;
        for node in head.period.nodes.values_mut().filter(|it| it.writes_signs) {
            if node.last_entry.is_some_and(|last| leaf.time.since(last) >= SIGN_MISSED_AFTER_MS) {
                node.missed_sign.get_or_insert(leaf.time);
            }
        }
    }

    pub fn known_protocol(&mut self, leaf: &Leaf) -> Result<()> {
        let body = &leaf.command.body;
        let writes_signs = gates::Knows::from_bytes(&body.public)?.protocol >= v4::PROTOCOL;
        self.book.head.period.nodes.entry(body.stream.node).and_modify(|it| it.writes_signs = writes_signs);
        Ok(())
    }

    pub fn membership(&mut self, index: LedgerIndex, leaf: &Leaf) -> Result<()> {
        let proposed = Proposed::from_bytes(&leaf.command.body.public)?;
        if matches!(proposed.change, Change::Core(_)) {
            return self.follow_core();
        }
        if !self.has_taken_effect(index, &proposed)? {
            return Ok(());
        }
        let head = &mut self.book.head;
        match proposed.change {
            Change::Admit(join) => self.admit(&NodeRecord::new(*join), leaf.time),
            Change::Suspend(node) | Change::Remove(node) => {
                head.period.nodes.entry(node).and_modify(|it| it.left = it.left.or(Some(leaf.time)));
            }
            Change::Resume(node) => {
                _ = head.period.nodes.entry(node).and_modify(|it| (it.left, it.missed_sign) = (None, None))
            }
            Change::AddSites { node, sites } => {
                let Some(known) = head.period.nodes.get_mut(&node) else { return Ok(()) };
                let new = Vec::from_iter(sites.into_iter().map(|it| it.id).filter(|it| !known.sites.contains(it)));
                new.iter().for_each(|site| _ = head.added.entry((node, site.clone())).or_insert(index));
                known.sites.extend(new);
            }
            Change::MoveSite { site, from, to, custodian } => {
                for node in [from, to] {
                    let Some(known) = head.period.nodes.get_mut(&node) else { continue };
                    let since = if known.sites.contains(&site) { LedgerIndex(0) } else { index };
                    head.added.entry((node, site.clone())).or_insert(since);
                    // A retired site is not expected to report.
                    if node != to || custodian.is_some() {
                        known.sites.retain(|it| *it != site);
                    } else if !known.sites.contains(&site) {
                        known.sites.push(site.clone());
                    }
                }
            }
            Change::Protocol(version) => head.period.protocol = head.period.protocol.max(version),
            Change::Core(_) | Change::Quota { .. } | Change::ShareKeys | Change::Custodian { .. } => {}
        }
        self.follow_scope()
    }

    /// Whether the proposal is settled, and had all the approvals that it needed with this entry.
    fn has_taken_effect(&self, index: LedgerIndex, proposed: &Proposed) -> Result<bool> {
        let (moment, head) = (self.ledger.replica().moment(), &self.book.head);
        let approval = |node: &NodeId| membership::approved_at(moment.view(), node, proposed);
        let of_core = head.core.iter().map(approval).collect::<Result<Vec<_>, _>>()?;
        if of_core.iter().flatten().filter(|at| **at <= index).count() < threshold(head.core.len()) {
            return Ok(false);
        }
        if let Change::MoveSite { from, to, .. } = &proposed.change
            && approval(from)?.max(approval(to)?) > Some(index)
        {
            return Ok(false);
        }
        // A site's present node must agree to another.
        if let Change::Admit(join) = &proposed.change {
            let has_site = |node: &&NodeState| join.join.sites.iter().any(|it| node.sites.contains(&it.id));
            for node in head.period.nodes.values().filter(has_site) {
                if approval(&node.id)? > Some(index) {
                    return Ok(false);
                }
            }
        }
        Ok(of_core.iter().all(|at| *at <= Some(index))
            && membership::proposals(moment.view())?.iter().all(|open| open.proposed.id != proposed.id))
    }

    fn admit(&mut self, record: &NodeRecord, time: UnixMillis) {
        let (id, head) = (record.join.node_id(), &mut self.book.head);
        let sites = Vec::from_iter(record.sites().map(|it| it.id.clone()));
        if id == self.ledger.node() {
            head.period.admitted.get_or_insert(head.month);
        }
        let is_followed = self.ledger.is_observer() || sites.iter().any(|it| self.config.is_own(it));
        if is_followed && record.role != Role::Observer {
            let new = NodeState::new(id, record.join.join.name.clone(), Vec::new(), time);
            head.period.nodes.entry(id).or_insert(new).sites = sites;
        }
    }

    pub fn follow_core(&mut self) -> Result<()> {
        let (moment, head, mut epoch) = (self.ledger.replica().moment(), &mut self.book.head, Epoch(0));
        while let Some(end) = epochs::end(moment.view(), epoch)?.filter(|it| head.size.contains(it.entry)) {
            epoch = end.next;
        }
        head.core = epochs::record(moment.view(), epoch)?.iter().flat_map(|it| &it.seats).map(|it| it.node).collect();
        head.period.core.extend(&head.core);
        Ok(())
    }

    /// Old versions are costly to read, so this skips the entries that cannot enact a followed document.
    pub fn document(&mut self, leaf: &Leaf) -> Result<()> {
        let (body, proposals) = (&leaf.command.body, &mut self.book.head.proposals);
        if body.kind == v2::DOCUMENT {
            let DocumentPart { header, part, .. } = DocumentPart::from_bytes(&body.public)?;
            if !FOLLOWED.contains(&header.subject.document_type) || part + 1 < header.parts {
                return Ok(());
            }
            proposals.push_front(header.id(&body.stream.node));
            proposals.truncate(PROPOSALS_MAX);
        } else if !proposals.contains(&DocumentVote::from_bytes(&body.public)?.proposal) {
            return Ok(());
        }
        self.follow_standards()?;
        self.book.return_to(self.book.head.month_of(LedgerIndex(self.book.head.size.0), leaf.time))?;
        self.follow_scope()
    }

    fn follow_scope(&mut self) -> Result<()> {
        if !self.ledger.is_observer() {
            return Ok(());
        }
        let head = &mut self.book.head;
        let scope = self.ledger.regulator_scope_at(&self.ledger.node(), head.size)?;
        head.outside.clear();
        if scope != RegulatorScope::All {
            let (directory, sites) = (self.ledger.directory_at(head.size)?, head.period.nodes.values());
            head.outside.extend(sites.flat_map(|it| &it.sites).filter(|it| !scope.covers(&directory, it)).cloned());
        }
        head.period.outside.extend(head.outside.iter().cloned());
        Ok(())
    }

    /// Settings that cannot be read leave the zone as it was.
    fn follow_standards(&mut self) -> Result<()> {
        let head = &mut self.book.head;
        // A hospital may have pruned the entries of old versions.
        let has_all = self.ledger.is_observer() || !self.ledger.is_pruned();
        let size = if has_all { head.size } else { self.ledger.replica().certified_size() };
        head.highest_price_fen = head.highest_price_fen.max(self.prices.at(self.ledger, size)?.0);
        let next = LedgerIndex(head.size.0);
        if let Some(hours) = self.zones.at(self.ledger, size)?.0.filter(|it| *it != head.zone(next)) {
            head.zones.insert(next, hours);
        }
        Ok(())
    }
}
