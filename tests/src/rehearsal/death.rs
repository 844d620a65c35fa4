//! A death of the county's server: its last work, what must survive, and what its operator sends again.

use std::thread;

use super::alliance::Alliance;
use super::driver::{Driver, Host, office};
use super::journal::Kind;
use super::population::{Death, Events, Successor};
use super::questions::{self, Backlog};
use super::truth::Truth;
use super::{Attempt, calendar, list, lock, text};
use crate::Node;

/// What the driver has seen of the old server's end.
struct LastWork {
    revoked_token: String,
    /// The restored records must be complete until a time between these two.
    began: String,
    copy_lost: String,
}

/// Returns the old machine, once its successor is confirmed.
pub fn rehearse(driver: &Driver, alliance: &mut Alliance, truth: &mut Truth, death: &Death) -> Attempt<Node> {
    let journal = &driver.journal;
    let work = work_to_the_end(driver, alliance, truth, death)?;
    let (old, began) = alliance.replace_county(driver, death.successor)?;
    let how = if death.successor == Successor::Standby { "the promotion" } else { "the restore from S3" };
    let report = |what: &str| {
        journal
            .figure(&format!("From {how} until the county {what}"), format!("{:.1} s", began.elapsed().as_secs_f64()));
    };
    questions::modality_worklist(truth, death.township).await_answer(driver)?;
    driver.retry(|| driver.status(Host::County))?;
    report("serves");
    alliance.await_new_keys(driver)?;
    journal.end_outage();

    thread::scope(|scope| {
        let reconciling = scope.spawn(|| await_neighbours(driver).map(|()| report("has its neighbours' records")));
        fill_the_gap(driver, alliance, truth, death, &work, &old)?;
        report("shares again");
        reconciling.join().expect("the wait does not panic")
    })?;
    Ok(old)
}

/// Every other hospital returns the records that it shares with the county (docs/reference/restores.md).
fn await_neighbours(driver: &Driver) -> Attempt {
    driver.retry(|| {
        let deliveries = driver.user(office(Host::County)).get("/deliveries")?;
        match deliveries["awaited"].as_array() {
            Some(awaited) if awaited.is_empty() => Ok(()),
            _ => Err(format!("the county still awaits the records of {}", deliveries["awaited"])),
        }
    })
}

/// The operator's steps up to the confirmation.
fn fill_the_gap(
    driver: &Driver,
    alliance: &Alliance,
    truth: &mut Truth,
    death: &Death,
    work: &LastWork,
    old: &Node,
) -> Attempt {
    compare_acknowledged(driver, truth, death, work)?;
    death.tail.iter().for_each(|event| event.record(truth));
    if death.successor == Successor::EmptyMachine {
        let mut deleted = 0;
        for event in &death.tail {
            deleted += lock(&driver.sent).delete_images(event.person(), &work.copy_lost) as u64;
        }
        let imported = alliance.import_from(old)?;
        if imported < deleted {
            return Err(format!("{imported} of the {deleted} images that only the old machine has were imported"));
        }
    }
    send_again(driver, alliance, work)?;
    alliance.confirm_restore(driver)
}

fn work_to_the_end(driver: &Driver, alliance: &mut Alliance, truth: &mut Truth, death: &Death) -> Attempt<LastWork> {
    driver.journal.note("the county's server acknowledges its last reports, findings and restrictions");
    alliance.await_protection(driver)?;
    let name = format!("leaked{}", death.after_round);
    let revoked_token = alliance.add_token(&name)?;
    questions::token_status(&revoked_token, 200).await_answer(driver)?;
    alliance.revoke_token(&name)?;
    let began = calendar::utc_now();
    perform(driver, truth, &death.acknowledged)?;
    // On a busy machine the copy may take too long. The node then warns, and promises nothing.
    alliance.await_uncopied(driver, false)?;
    death.acknowledged.iter().for_each(|event| event.record(truth));
    let copy_lost = match death.successor {
        Successor::Standby => {
            driver.journal.begin_outage("the county's server dies, and its standby is promoted");
            truth.before_promotion.extend(death.events().map(|event| event.person()));
            perform(driver, truth, &death.tail)?;
            alliance.stop(driver, Host::County);
            calendar::utc_now()
        }
        Successor::EmptyMachine => {
            driver.journal.begin_outage("the county's server loses S3 and its peers, works on, and dies");
            alliance.isolate_county(driver)?;
            let isolated = calendar::utc_now();
            perform(driver, truth, &death.tail)?;
            alliance.await_uncopied(driver, true)?;
            alliance.stop(driver, Host::County);
            isolated
        }
    };
    Ok(LastWork { revoked_token, began, copy_lost })
}

fn perform(driver: &Driver, truth: &Truth, events: &Events) -> Attempt {
    events.iter().try_for_each(|event| event.perform(driver, truth).map_err(|problem| format!("{event:?}: {problem}")))
}

/// Before anything is imported or sent again. A restriction must hold in the first answer.
fn compare_acknowledged(driver: &Driver, truth: &Truth, death: &Death, work: &LastWork) -> Attempt {
    questions::token_status(&work.revoked_token, 401).await_answer(driver)?;
    for event in &death.acknowledged {
        questions::opt_out(truth, event.person()).await_answer(driver)?;
    }
    let reports = [questions::reported_cases(truth, death.township), questions::case_alerts(truth, death.township)];
    questions::settle(driver, &reports, Backlog::MayWait);
    Ok(())
}

fn send_again(driver: &Driver, alliance: &Alliance, work: &LastWork) -> Attempt {
    let (status, missing) = alliance.losses(driver)?;
    let [until, from, end] = ["complete_until", "resend_from", "log_end"].map(|name| text(&status["tail"][name]));
    let is_true = (&work.began..=&work.copy_lost).contains(&&until) && from <= until && end == "open";
    if !is_true || status["awaits_confirmation"] != true || list(&status["tail"]["summary"]).is_empty() {
        let expected = format!("the log ends between {} and {}", work.began, work.copy_lost);
        driver.journal.differ(Kind::Alert, "the report of the lost tail", vec![expected, status.to_string()]);
    }
    let studies = Vec::from_iter(list(&missing["studies"]).iter().map(|it| text(&it["study"])));
    let items = lock(&driver.sent).named(&from, &studies);
    driver.journal.note(&format!(
        "the records end at {until}, and {} studies lack images; {} messages and images are sent again",
        studies.len(),
        items.len()
    ));
    items.iter().try_for_each(|item| driver.send("Message or image sent again", Host::County, item))
}
