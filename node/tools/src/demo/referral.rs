//! The demo's step on referrals.

use anyhow::{Context, ensure};
use serde_json::json;
use tessera_api as api;
use tessera_api::referrals::{PatientReferral, ReferralForm, ReferralList, ReferralState, ReferralStatistics};
use tessera_base::time::now_ms;
use tessera_clinical::Day;

use super::account::{Account, Session};
use super::federation::{Federation, until};
use super::story::{A, C, REGULATOR, Steps, say};

const ADVICE: &str = "回乡镇卫生院随访，6 个月后复查胸部CT。";

/// `case` is a consultation that Hospital C has requested, and `receiver` a doctor at Hospital A.
pub async fn tell(federation: &Federation, steps: &mut Steps, case: &str, receiver: &Session) -> anyhow::Result<()> {
    steps.title("The consultation ends in a referral to Hospital A, and the result goes back to the township");
    let account = Account::add(federation, (C, "referrer", "physician"), "测试乡镇医师".into(), None).await?;
    let (doctor, date) = (account.sign_in(federation).await?, Day::at(now_ms(), 8).plus(2).to_string());
    let form: ReferralForm = doctor.post("/patient-referrals/form", &json!({"consultation": case})).await?;
    let study = form.studies.first().context("the patient has no study to send")?;
    let letter = json!({
        "patient": form.patient, "to": federation.members[A].name, "kind": "treatment", "wanted": "呼吸内科", "date": date,
        "reason": "右肺上叶结节，请进一步诊治。", "agreement": "verbal", "studies": [study.study_uid], "consultation": case,
    });
    let sent: PatientReferral = doctor.post("/patient-referrals", &letter).await?;
    let path = format!("/patient-referrals/{}", sent.summary.id);
    until("the referral is at Hospital A", async || {
        let list: ReferralList = receiver.post("/patient-referrals/search", &json!({})).await?;
        Ok(list.items.iter().any(|it| it.id == sent.summary.id).then_some(()))
    })
    .await?;
    let accept = json!({"action": "accept", "date": date, "time": "09:30", "place": "门诊二楼呼吸内科"});
    receiver.post::<PatientReferral>(&format!("{path}/actions"), &accept).await?;
    let objects = until("the referral's images are prefetched", async || {
        let referral: PatientReferral = receiver.get(&path).await?;
        Ok(referral.studies.first().filter(|it| it.here).map(|it| it.objects))
    })
    .await?;
    say(format!("accepted for {date} at 09:30; the {objects} images are there before the patient"));
    let result = json!({"action": "complete", "result": "考虑良性结节。（示例结果）", "advice": ADVICE});
    receiver.post::<PatientReferral>(&format!("{path}/actions"), &result).await?;
    let returned = until("the result is at Hospital C", async || {
        let referral: PatientReferral = doctor.get(&path).await?;
        Ok(referral.steps.into_iter().find(|it| it.state == ReferralState::Completed))
    })
    .await?;
    ensure!(returned.advice == ADVICE, "the advice has changed");
    say(format!("the township reads: {} {}", returned.text, returned.advice));
    let row = until("the regulator counts the referral", async || {
        let figures: ReferralStatistics =
            federation.call(REGULATOR, api::referrals::referral_statistics().by("demo")).await?;
        Ok(figures.rows.into_iter().find(|it| it.completed == 1))
    })
    .await?;
    say(format!("the regulator counts 1 completed referral from {} to {}", row.from_name, row.to_name));
    Ok(())
}
