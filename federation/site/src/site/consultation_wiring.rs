//! Builds the services of consultations, each from those before it.

use std::sync::{Arc, Weak};

use super::{Base, DisclosureServices, QualityServices, UserServices};
use crate::features::consultation::findings::DirectFindings;
use crate::features::consultation::findings::doctors::Doctors;
use crate::features::consultation::meetings::Rooms;
use crate::features::consultation::signatures::signings;
use crate::features::consultation::{
    Backlog, CaseExchange, CaseFigures, CaseImages, CaseReports, CaseWriter, Cases, Consultations, Experts, Meetings,
    Monitor, Requests, Routing, Signing, Steps, Triage, Worklists,
};
use crate::features::laboratory::Laboratory;
use crate::features::messages::Messages;
use crate::features::orders::Orders;

/// Binds each service, with the handles that it shares in parentheses and its own state in braces.
macro_rules! services {
    ($($name:ident = $type:ident($($handle:ident),*) $({ $($state:tt)* })?;)*) => {
        $(let $name = Arc::new($type { $($handle: $handle.clone(),)* $($($state)*)? });)*
    };
}

fn setting<T: 'static>(
    all: &Weak<Consultations>,
    read: fn(&Consultations) -> Option<T>,
) -> Box<dyn Fn() -> Option<T> + Send + Sync> {
    let all = all.clone();
    Box::new(move || read(&*all.upgrade()?))
}

pub(super) fn consultations(
    all: &Weak<Consultations>,
    base: &Base,
    disclosure: &DisclosureServices,
    users: &UserServices,
    quality: &QualityServices,
    orders: &Arc<Orders>,
    messages: &Arc<Messages>,
) -> Consultations {
    let Base { consultations: book, config, catalogue, store, ledger, clock, .. } = base;
    let (DisclosureServices { holder, retrieval, .. }, UserServices { accounts, audit, .. }) = (disclosure, users);
    let doctors = Doctors {
        orders: orders.clone(),
        accounts: accounts.clone(),
        catalogue: catalogue.clone(),
        store: store.clone(),
    };
    let (standards, runtime, writer) =
        (&quality.standards, &base.ports.runtime, Arc::new(case_writer(base, quality, messages, doctors)));
    let laboratory = Laboratory::new(orders, &disclosure.validity, &base.store, &base.clock);
    services! {
        cases = Cases(book, writer, laboratory, config, messages, holder, accounts, audit, catalogue, store, ledger) {
            copies: disclosure.copies.clone(),
        };
        experts = Experts(book, config, standards, messages, accounts, ledger, clock);
        routing = Routing(cases, experts, book, writer, config, messages, holder, clock, runtime);
        images = CaseImages(cases, experts, book, config, retrieval, accounts, catalogue, store, clock, runtime) {
            queue: setting(all, |it| it.queue.get()?.upgrade()),
            viewings: Default::default(),
        };
        signing = Signing(cases, book, writer, standards, messages, audit, store, ledger, clock, runtime) {
            signer: setting(all, |it| it.signer.get().cloned()),
            signings: signings(&base.deliveries),
        };
        reports = CaseReports(cases, experts, images, signing, book, writer, config, standards, retrieval, audit,
            catalogue, store, clock);
        steps = Steps(cases, experts, reports, writer, standards, clock);
        findings = DirectFindings(cases, writer, orders, standards, audit, catalogue, store, clock, runtime) {
            updating: Default::default(), changed: Default::default(),
        };
        triage = Triage(book, config, messages, catalogue, runtime) {
            sent: Default::default(),
            received: Default::default(),
            pools: Default::default(),
        };
        worklists = Worklists(cases, experts, routing, signing, steps, triage, book, writer, laboratory, standards,
            findings, messages, audit, store, clock, runtime);
        requests = Requests(cases, experts, routing, steps, worklists, book, writer, laboratory, config, standards,
            messages, holder, retrieval, accounts, audit, catalogue, store, ledger, clock, runtime);
        meetings = Meetings(cases, experts, images, book, writer, config, messages, holder, accounts, audit, store,
            ledger, clock, runtime) {
            rooms: Rooms::new(base.ports.peers.clone()),
        };
        exchange = CaseExchange(cases, experts, signing, book, writer, config, standards, messages, catalogue, store,
            ledger, clock, runtime);
        figures = CaseFigures(cases, book, writer, laboratory, config, store, ledger, clock, runtime) {
            tally_interval_ms: setting(all, |it| it.tally_interval_ms.get().copied()),
        };
        monitor = Monitor(cases, experts, requests, book, writer, config, messages, holder, retrieval, catalogue, store,
            findings, clock, runtime);
    }
    Consultations {
        book: book.clone(),
        writer: CaseWriter::clone(&writer),
        laboratory,
        queue: Default::default(),
        tally_interval_ms: Default::default(),
        signer: Default::default(),
        cases,
        experts,
        routing,
        images,
        signing,
        reports,
        steps,
        findings,
        triage,
        worklists,
        requests,
        meetings,
        exchange,
        figures,
        monitor,
    }
}

fn case_writer(base: &Base, quality: &QualityServices, messages: &Arc<Messages>, doctors: Doctors) -> CaseWriter {
    CaseWriter {
        doctors: Arc::new(doctors),
        standards: quality.standards.clone(),
        ledger: base.ledger.clone(),
        notices: Backlog::webhook(&base.deliveries),
        sms: Backlog::sms(&base.deliveries),
        filings: Backlog::filings(&base.deliveries),
        results: base.results.clone(),
        book: base.consultations.clone(),
        config: base.config.clone(),
        messages: messages.clone(),
        commands: base.commands.clone(),
        changes: base.changes.clone(),
        store: base.store.clone(),
        clock: base.clock.clone(),
        runtime: base.ports.runtime.clone(),
    }
}
