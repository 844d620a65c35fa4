//! `tessera bench decision`: the time that the rules take for one request, without reading consents from the ledger.

use std::collections::BTreeSet;
use std::hint::black_box;
use std::time::Instant;

use tessera_policy::{
    Action, Circumstances, DurationMs, Duty, FEDERATION_DEFAULT, Freshness, Ground, GroundStanding, Level, Modality,
    Purpose, ReleaseState, Request, Resource, Role, Rules, SiteId, StudyFacts, Uid, UnixMillis, UserAssertion, UserId,
    VisibilityClass,
};

use super::spread::Spread;

const ROUNDS: usize = 11;
const DECISIONS: u32 = 1_000;
const TIGHTENING: &str = "@id(\"rest\") permit (principal, action, resource);\n\
    @id(\"no-nurses\") forbid (principal, action, resource) when { principal.role == Role::\"nurse\" };";

fn request_in_an_encounter() -> anyhow::Result<Request> {
    let requester = SiteId::parse("hospital-b")?;
    let study = StudyFacts {
        study: Uid::parse("2.25.1")?,
        holder: SiteId::parse("hospital-a")?,
        modalities: BTreeSet::from([Modality::parse("CT")?]),
        visibility: VisibilityClass::Open,
        state: ReleaseState::Released,
        marks: BTreeSet::new(),
        rejected: None,
    };
    Ok(Request {
        principal: UserAssertion::new(requester.clone(), UserId::parse("li")?, Role::Physician, None),
        requester,
        action: Action::Fetch,
        resource: Resource::Study(study),
        circumstances: Circumstances {
            purpose: Purpose::Treatment,
            ground: Some(Ground { duty: Duty::Encounter, standing: GroundStanding::Accepted }),
            consents: Vec::new(),
            contract_purposes: BTreeSet::new(),
            break_glass: None,
            freshness: Freshness { age: Some(DurationMs::new(1_000)), limit: DurationMs::new(600_000) },
            now: UnixMillis::new(0),
        },
    })
}

pub fn run() -> anyhow::Result<()> {
    let request = request_in_an_encounter()?;
    let all = [Level::Federation, Level::National, Level::Provincial, Level::Site]
        .map(|level| (level, if level == Level::Federation { FEDERATION_DEFAULT } else { TIGHTENING }));
    for (what, levels) in [("default rules", &all[..1]), ("all four levels", &all[..])] {
        let rules = Rules::parse(levels)?;
        anyhow::ensure!(rules.decide(&request).is_allowed(), "the rules refuse the measured request");
        let round = |_| {
            let started = Instant::now();
            (0..DECISIONS).for_each(|_| drop(black_box(rules.decide(black_box(&request)))));
            started.elapsed().as_secs_f64() * 1e6 / f64::from(DECISIONS)
        };
        println!("{what:<16} {:>6.1} µs a decision", Spread::of(&Vec::from_iter((0..ROUNDS).map(round))));
    }
    Ok(())
}
