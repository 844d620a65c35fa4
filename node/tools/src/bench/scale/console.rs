//! Times the requests that consoles make of an aged node, one after another, and checks the length of each answer.

use std::time::Instant;

use anyhow::{Context, ensure};
use serde_json::{Value, json};
use tessera_base::home::Home;

use super::figures::Figures;
use super::web::Web;
use crate::bench::aged::catalogue::patient_id;
use crate::bench::aged::county::{County, PHYSICIANS};
use crate::bench::aged::plan::{BUSY_TOWNSHIP, COUNTY, Plan};
use crate::bench::crosswalk::resident;
use crate::demo::account::Session;
use crate::demo::federation::until;

/// Of a list of cases.
const PAGE: usize = 50;
/// The lists of a home page that have nothing for the physician.
const EMPTY_LISTS: [(&str, &str); 3] =
    [("pending prompts", "/recognition/pending"), ("alerts", "/recognition/alerts"), ("recalls", "/recalls")];

pub async fn measure(county: &mut County, figures: &mut Figures) -> anyhow::Result<()> {
    county.start().await?;
    let county = &*county;
    let plan = county.plan;
    let township = county.physician(BUSY_TOWNSHIP).await?;
    let physician = county.physician(COUNTY).await?;
    let reader = county.reader().await?;
    let web = Web::open(county.http, &Home::new(county.directory()).socket()).await?;
    let booked = book_patients(&township, plan).await;
    figures.note("registering today's patients", booked);
    county.settle().await?;

    let mut sampler = Sampler { plan, figures };
    let today = plan.today() as usize;
    for (name, path) in EMPTY_LISTS {
        let list = async |_: u32| anyhow::Ok(township.get::<Vec<Value>>(path).await?.len());
        sampler.sample(&format!("home page: {name}"), 0, list).await;
    }
    let requested = async |_: u32| length(&township.get::<Value>("/consultations?list=requested").await?["items"]);
    sampler.sample("home page: open cases", today.min(PAGE), requested).await;
    let patients = async |_: u32| length(&township.get::<Value>("/patients/today").await?["patients"]);
    sampler.sample("today's patients", today, patients).await;
    let filled = until("today's studies are in the pool", async || {
        let changes: Value = reader.get("/consultations/changes").await?;
        Ok((changes["pool"] == today).then_some(()))
    });
    sampler.figures.note("filling the reading pool", filled.await);
    let search = json!({"list": "pool"});
    let pool = async |_: u32| length(&reader.post::<Value>("/consultations/search", &search).await?["items"]);
    sampler.sample("reading pool", today.min(PAGE), pool).await;

    let history = async |patient: u32| {
        let request = json!({"patient": format!("resident:{}", resident(patient).0)});
        length(&physician.post::<Value>("/patients/history", &request).await?["studies"])
    };
    sampler.sample("a history", 2, history).await;
    let by_id = async |patient: u32| web.studies(&format!("PatientID={}", patient_id(patient))).await;
    sampler.sample("studies by patient ID", 2, by_id).await;
    let by_name = async |patient: u32| web.studies(&format!("PatientName=*ill{patient}T*")).await;
    sampler.sample("studies by part of a name", 2, by_name).await;
    let views = async |patient: u32| web.views(patient).await;
    sampler.sample("a patient's audit search", 2 * plan.records_per_study as usize, views).await;
    let studies = county.status().await?.studies as usize;
    sampler.sample("status", studies, async |_| Ok(county.status().await?.studies as usize)).await;

    sampler.figures.add("peak memory, after a start and these requests", county.peak_megabytes()?, "MB");
    Ok(())
}

pub fn length(list: &Value) -> anyhow::Result<usize> {
    Ok(list.as_array().context("the answer has no list")?.len())
}

/// Registers an examination for each of today's patients.
async fn book_patients(physician: &Session, plan: Plan) -> anyhow::Result<()> {
    const DIGITS: [char; 10] = ['零', '一', '二', '三', '四', '五', '六', '七', '八', '九'];
    for number in 0..plan.today() as usize {
        let name = String::from_iter([100, 10, 1].map(|unit: usize| DIGITS[number / unit % 10]));
        let booking = json!({
            "name": format!("测试{name}"), "sex": "F", "birth_date": "19600301", "history": "咳嗽一周。",
            "item": "CT-CHEST", "clinician": PHYSICIANS[BUSY_TOWNSHIP],
        });
        physician.post::<Value>("/bookings", &booking).await?;
    }
    Ok(())
}

struct Sampler<'a> {
    plan: Plan,
    figures: &'a mut Figures,
}

impl Sampler<'_> {
    /// `request` gets a patient, and returns how many results it has.
    async fn sample(&mut self, name: &str, expected: usize, request: impl AsyncFn(u32) -> anyhow::Result<usize>) {
        match times(self.plan, expected, request).await {
            Ok(sorted) => {
                for percent in [50, 99] {
                    self.figures.add(&format!("{name}: p{percent}"), sorted[sorted.len() * percent / 100], "ms");
                }
            }
            Err(error) => self.figures.note(name, Err(error)),
        }
    }
}

/// Sorted, in milliseconds. Each request concerns another of the county hospital's patients, from across the years, so
/// that the node's caches do not answer it.
async fn times(
    plan: Plan,
    expected: usize,
    request: impl AsyncFn(u32) -> anyhow::Result<usize>,
) -> anyhow::Result<Vec<f64>> {
    let samples = plan.today();
    let mut milliseconds = Vec::new();
    for sample in 0..samples {
        // No multiple of five is a township's patient.
        let patient = 5 * (plan.patients() / 5 * sample / samples);
        let begun = Instant::now();
        let found = request(patient).await?;
        milliseconds.push(begun.elapsed().as_secs_f64() * 1e3);
        ensure!(found == expected, "{found} results instead of {expected}");
    }
    milliseconds.sort_by(f64::total_cmp);
    Ok(milliseconds)
}
