//! The demo's research project, which stays approved for the visitor.

use std::path::Path;

use anyhow::ensure;
use serde_json::{Value, json};
use tessera_api as api;
use tessera_api::consent::ConsentGrantCall;
use tessera_api::research::{ResearchProject, ResearchStudy};

use super::account::{Account, Session};
use super::agreements::contract;
use super::consultation::examine;
use super::federation::{Federation, until};
use super::story::{B, C, Steps, say};

const SEED: u64 = 32;

/// Waits until a list has an item at this JSON pointer.
async fn first(session: &Session, path: &str, pointer: &str) -> anyhow::Result<Value> {
    until(&format!("{path} lists something"), async || Ok(session.get::<Value>(path).await?.pointer(pointer).cloned()))
        .await
}

/// Returns the accounts of the researcher and the privacy officer.
pub async fn tell(federation: &mut Federation, root: &Path, steps: &mut Steps) -> anyhow::Result<[Account; 2]> {
    steps.title(
        "A researcher at Hospital B applies for Hospital C's chest CTs; one patient has signed a research consent",
    );
    contract(federation, [C, B], "research").await?;
    let (id, to_site) = (examine(federation, root, SEED).await?.identifier(), federation.members[B].name.to_owned());
    let form = Some("KY-1".to_owned());
    let call =
        ConsentGrantCall { id, to_site, purpose: "research".into(), study: None, patient_code: None, days: 30, form };
    federation.call(C, api::consent::grant(call)).await?;
    let accounts = [
        Account::add(federation, (B, "researcher", "researcher"), "示例研究员".into(), None).await?,
        Account::add(federation, (C, "privacy", "privacy-officer"), "示例隐私专员".into(), None).await?,
    ];
    let (researcher, officer) = (accounts[0].sign_in(federation).await?, accounts[1].sign_in(federation).await?);
    let new = json!({
        "title": "肺结节随访研究（示例）", "aim": "比较各院胸部CT的扫描参数。", "ethics_approval": "示例伦理委员会第1号",
        "criteria": {"modality": "CT", "region": "chest"}, "holders": [federation.members[C].name], "days": 30,
    });
    let ResearchProject { id, .. } = researcher.post("/research/projects", &new).await?;

    steps.title(
        "Hospital C's privacy officer approves the project and the scanner's images; a de-identified copy arrives",
    );
    first(&officer, "/research/applications", "/0").await?;
    officer.post::<()>(&format!("/research/applications/{id}/decision"), &json!({"approve": true})).await?;
    let held = first(&officer, "/deidentified/reviews", "/items/0").await?;
    let review = json!({"study": held["study"], "group": held["group"], "release": true});
    officer.post::<()>("/deidentified/reviews", &review).await?;
    let path = format!("/research/projects/{id}/studies");
    let arrived =
        async || anyhow::Ok(Some(first(&researcher, &path, "/items/0").await?).filter(|it| it["state"] == "ready"));
    let study: ResearchStudy = serde_json::from_value(until("the copy has arrived", arrived).await?)?;
    ensure!(study.left_out == 0, "{} images were left out", study.left_out);
    say(format!(
        "{} images under the pseudonym {}, with the shifted date {}",
        study.images, study.pseudonym, study.date
    ));
    Ok(accounts)
}
