//! Times the routing function alone, over generated rosters.

use std::hint::black_box;
use std::time::Instant;

use anyhow::Context;
use tessera_base::time::now_ms;
use tessera_clinical::Day;
use tessera_clinical::consultation::roster::Roster;
use tessera_clinical::consultation::routing::{Candidate, Load, Need, route};
use tessera_clinical::consultation::specialty::KNOWN;
use tessera_clinical::consultation::{Duty, HospitalLevel, Service, Urgency};

use super::print_percentiles;
use crate::demo::agreements::ROSTER_HEAD;

const EXPERTS_PER_SITE: usize = 50;
const ROUNDS: usize = 200;
const PLACES: [&str; 3] = ["province,3A", "city,3A", "county,2A"];
const TITLES: [&str; 4] = ["chief", "associate-chief", "attending", "resident"];
const HOURS: [&str; 3] = ["", "Mon-Fri 08:00-17:00; Sat 08:00-12:00", "Mon-Fri 17:00-23:00"];
/// Monday, 10:00.
const MINUTE_OF_WEEK: u16 = 600;

fn row(number: usize) -> String {
    let (place, title) = (PLACES[number / EXPERTS_PER_SITE % PLACES.len()], TITLES[number % TITLES.len()]);
    let specialties = [0, 3, 7].map(|step| KNOWN[(number + step) % KNOWN.len()]).join(";");
    let (ct, hours) = (if number % 17 == 16 { "2020-12-31" } else { "permanent" }, HOURS[number % HOURS.len()]);
    format!("e{number},Expert {number},{title},{place},permanent,{ct},permanent,{specialties},{hours},10\n")
}

pub fn measure(experts: u32) -> anyhow::Result<()> {
    let (rows, mut rosters) = (Vec::from_iter((0..experts as usize).map(row)), Vec::new());
    for (number, rows) in rows.chunks(EXPERTS_PER_SITE).enumerate() {
        rosters.push((format!("site-{number}"), Roster::parse(&format!("{ROSTER_HEAD}{}", rows.concat()))?));
    }
    let listed = rosters.iter().flat_map(|(site, roster)| roster.experts().iter().map(move |expert| (site, expert)));
    let candidates = Vec::from_iter((0..).zip(listed).map(|(number, (site, expert))| {
        let load = Load { ordinary: number % 13, special: 0 };
        Candidate { site, expert, load, is_reachable: true, obstacle: None }
    }));
    println!("\nrouting among {experts} experts on {} rosters   (target: 10 ms)", rosters.len());
    println!("  the pure function alone, in this process; a node also gathers the rosters, contracts and loads first");
    for service in [Service::Hosted, Service::Difficult] {
        let need = Need {
            service,
            urgency: Urgency::Routine,
            duty: Duty::Write,
            modalities: &["CT".into()],
            specialty: KNOWN[0],
            accepts_associate: false,
            floor: HospitalLevel::County,
            preferred_site: None,
            is_named: false,
            today: Day::at(now_ms(), 0),
            minute_of_week: MINUTE_OF_WEEK,
        };
        let (mut times, mut available) = (Vec::new(), 0);
        for _ in 0..ROUNDS {
            let begun = Instant::now();
            let chosen = route(black_box(&need), black_box(&candidates)).chosen;
            times.push(begun.elapsed().as_secs_f64() * 1e3);
            available = chosen.context("routing found no expert")?.1.available;
        }
        print_percentiles(&format!("{service} case, {available} available"), times);
    }
    Ok(())
}
