//! Audit events in the lookup log's chain.

use super::harness::{A, HOUR_MS, Node, World, image, ok, patient, site_id};
use crate::Caller;
use crate::features::audit::{Action, AuditFilter, Concerning};

fn user(node: &Node, name: &str, site: &str) -> Caller {
    Caller { user: name.into(), site: site_id(site), is_confined: true, ..node.caller() }
}

fn view(node: &Node, caller: &Caller) {
    ok(node.users.audit.record_access(caller, Action::View, Concerning::Study("1.2.3".into()), String::new()));
}

/// All pages, one record at a time.
fn found(node: &Node, caller: &Caller, filter: &AuditFilter) -> Vec<(String, Action)> {
    let (mut found, mut before) = (Vec::new(), Some(u64::MAX));
    while before.is_some() {
        let page = ok(node.users.audit.search(caller, AuditFilter { before, limit: 1, ..filter.clone() }));
        found.extend(page.records.into_iter().map(|record| (record.user, record.event.action)));
        before = page.next;
    }
    found
}

#[test]
fn events_are_found_by_patient_user_and_site() {
    let world = World::with_sites_at_a(&["hospital-a", "hospital-x"]);
    let node = &world[A];
    node.load_rows(&["TRIAL,1,resident,110101199003070003"]);
    node.store_quiet(image("1.2.3", 1));
    let (li, wang) = (user(node, "li", "hospital-a"), user(node, "wang", "hospital-x"));
    for caller in [&li, &li, &wang] {
        view(node, caller);
    }
    node.history_of(&patient(2), "zhao");
    world.executor.advance(HOUR_MS);
    view(node, &li);

    let by = |name: &str, action| (name.to_owned(), action);
    let of_patient = AuditFilter { patient: Some("110101199003070003".into()), ..AuditFilter::default() };
    let of_user = AuditFilter { user: Some(" ZHAO".into()), ..AuditFilter::default() };
    assert_eq!(found(node, &node.caller(), &of_patient), ["li", "wang", "li"].map(|name| by(name, Action::View)));
    assert_eq!(found(node, &li, &of_user), [by("zhao", Action::HistoryLookup)]);
    assert_eq!(found(node, &wang, &AuditFilter::default()), [by("wang", Action::View)]);
    let chain = ok(node.lookups.log.report(&node.caller(), None)).chain;
    assert_eq!((chain.records, chain.events), (1, 3));
}
