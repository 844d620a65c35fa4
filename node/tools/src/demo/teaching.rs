//! The demo's step on teaching.

use anyhow::{Context, ensure};
use serde_json::{Value, json};
use tessera_api::deidentified::DeidentifiedState;
use tessera_api::teaching::{
    CourseProgress, TeachingAudience, TeachingCase, TeachingContent, TeachingHeading, TeachingId,
};

use super::account::{Account, Session};
use super::federation::{Federation, until};
use super::story::{B, C, Steps, say};

/// `case` is a consultation that Hospital C has requested, and that `teacher` has signed at Hospital A.
pub async fn tell(federation: &Federation, steps: &mut Steps, case: &str, teacher: &Session) -> anyhow::Result<()> {
    steps.title("The signed case becomes a de-identified exercise, which a resident at Hospital B completes");
    let id = propose(teacher, case).await?;
    let path = format!("/teaching/cases/{id}");
    let checker = Account::add(federation, (C, "checker", "physician"), "测试审核医师".into(), None).await?;
    publish(&checker.sign_in(federation).await?, &path).await?;
    say("the expert proposes it; a doctor at Hospital C, which holds the study, checks and publishes it");
    let plan = json!({"title": "胸部CT读片入门", "description": "", "audience": "alliance", "cases": [{"id": id}]});
    let course = format!("/teaching/courses/{}", teacher.post::<TeachingId>("/teaching/courses", &plan).await?.id);

    let learner = Account::add(federation, (B, "learner", "radiologist"), "测试学员".into(), Some("resident")).await?;
    let learner = learner.sign_in(federation).await?;
    learner.post::<()>(&format!("{course}/enrolment"), &json!({"enrolled": true})).await?;
    until("the exercise's images are at Hospital B", async || {
        let exercise: TeachingCase = learner.get(&path).await?;
        ensure!(exercise.answer.is_none(), "the answer came before the report");
        Ok((exercise.images == DeidentifiedState::Ready).then_some(()))
    })
    .await?;
    let done: TeachingCase = learner.post(&format!("{path}/attempt"), &json!({"diagnosis": "右肺结节。"})).await?;
    say(format!("the resident submits a report, and then sees: {}", done.answer.context("no answer came")?.diagnosis));
    until("the teacher sees the progress", async || {
        let progress: CourseProgress = teacher.get(&format!("{course}/progress")).await?;
        Ok(progress.items.into_iter().find(|it| it.completed.iter().all(|time| !time.is_empty())))
    })
    .await?;
    say("the teacher at Hospital A sees that the resident has completed the course");
    Ok(())
}

async fn propose(teacher: &Session, case: &str) -> anyhow::Result<String> {
    let source = json!({"consultation": case});
    let mut content: TeachingContent = teacher.post("/teaching/form", &source).await?;
    content.heading = TeachingHeading {
        title: "胸部CT一例".into(),
        specialty: "chest".into(),
        body_part: "胸部".into(),
        difficulty: 1,
        is_exercise: true,
        audience: TeachingAudience::Alliance,
    };
    content.answer.confirmation = "仅影像诊断".into();
    Ok(teacher.post::<TeachingId>("/teaching/cases", &json!({"source": source, "content": content})).await?.id)
}

async fn publish(checker: &Session, path: &str) -> anyhow::Result<()> {
    let revision = until("the study is de-identified", async || {
        let case: TeachingCase = checker.get(path).await?;
        let held: Value = checker.get("/deidentified/reviews").await?;
        if let Some(series) = held["items"].as_array().and_then(|all| all.iter().find(|it| it["study"] == case.study)) {
            let review = json!({"study": case.study, "group": series["group"], "release": true});
            checker.post::<()>("/deidentified/reviews", &review).await?;
        }
        Ok((case.images == DeidentifiedState::Ready).then_some(case.revision))
    })
    .await?;
    checker
        .post(&format!("{path}/publication"), &json!({"revision": revision, "basis": "教学知情同意书（示例）"}))
        .await
}
