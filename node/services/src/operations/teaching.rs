//! Teaching cases, exercises and courses.

use data_encoding::BASE64;
use tessera_api::Result;
use tessera_api::consultation::KeyImage;
use tessera_api::deidentified::DeidentifiedState;
use tessera_api::marks::ReadingMark;
use tessera_api::teaching::{
    Course, CourseCase, CourseEnrolment, CourseList, CoursePlan, CourseProgress, CourseRecording, CourseSummary,
    LearnerProgress, LearnerReport, NewRecording, NewTeachingCase, RecordingPart, TeachingAnswer, TeachingApi,
    TeachingAudience, TeachingCard, TeachingCase, TeachingCheck, TeachingContent, TeachingEdit, TeachingHeading,
    TeachingId, TeachingList, TeachingSearch, TeachingSource,
};
use tessera_base::time::rfc3339;
use tessera_clinical::Day;
use tessera_consensus::SiteId;
use tessera_policy::Uid;
use tessera_site::SiteError;
use tessera_site::features::consultation::{self, SeenImage};
use tessera_site::features::teaching::wire::{self, Audience, Card, Content, Filter, Heading, Key, Plan, Solution};
use tessera_site::features::teaching::{CourseView, Lesson, Source, Teaching, TeachingError};

use super::Operations;

impl Operations {
    fn teaching(&self) -> &Teaching {
        &self.site.exchange.teaching
    }
}

impl TeachingApi for Operations {
    async fn teaching_form(&self, body: TeachingSource) -> Result<TeachingContent> {
        let it = self.teaching().prefill(&self.caller(), &source(body)).await?;
        Ok(TeachingContent { heading: heading(it.heading), history: it.history, answer: answer(it.solution) })
    }

    async fn add_teaching_case(&self, upload: NewTeachingCase) -> Result<TeachingId> {
        let key = self.teaching().add(&self.caller(), &source(upload.source), content(upload.content)?).await?;
        Ok(TeachingId { id: key.to_string() })
    }

    async fn search_teaching(&self, body: TeachingSearch) -> Result<TeachingList> {
        let TeachingSearch { words, specialty, difficulty, unpublished } = body;
        let filter = Filter { words, specialty, difficulty, is_unpublished: unpublished, among: None };
        let found = self.teaching().search(&self.caller(), &filter).await?;
        let items = found.items.into_iter().map(card).collect();
        Ok(TeachingList { items, missing: ids(&found.missing), truncated: found.is_truncated })
    }

    async fn teaching_case(&self, id: String) -> Result<TeachingCase> {
        Ok(lesson(self.teaching().open(&self.caller(), &Key::parse(&id)?).await?))
    }

    async fn edit_teaching_case(&self, id: String, upload: TeachingEdit) -> Result<()> {
        Ok(self.teaching().edit(&self.caller(), &Key::parse(&id)?, upload.revision, content(upload.content)?).await?)
    }

    async fn withdraw_teaching_case(&self, id: String) -> Result<()> {
        Ok(self.teaching().withdraw(&self.caller(), &Key::parse(&id)?).await?)
    }

    async fn publish_teaching_case(&self, id: String, body: TeachingCheck) -> Result<()> {
        Ok(self.teaching().publish(&self.caller(), &Key::parse(&id)?, body.revision, &body.basis).await?)
    }

    async fn complete_teaching_case(&self, id: String, body: LearnerReport) -> Result<TeachingCase> {
        Ok(lesson(self.teaching().submit(&self.caller(), &Key::parse(&id)?, body.findings, body.diagnosis).await?))
    }

    async fn list_courses(&self) -> Result<CourseList> {
        let found = self.teaching().courses(&self.caller()).await?;
        let items = found.items.into_iter().map(summary).collect();
        Ok(CourseList { items, missing: ids(&found.missing), truncated: found.is_truncated })
    }

    async fn save_course(&self, body: CoursePlan) -> Result<TeachingId> {
        let (key, mut cases) = (body.id.as_deref().map(Key::parse).transpose()?, Vec::new());
        for case in body.cases {
            let due = case.due.filter(|it| !it.is_empty()).map(|it| valid(Day::parse(&it))).transpose()?;
            cases.push((Key::parse(&case.id)?, due));
        }
        let plan = Plan { title: body.title, description: body.description, audience: audience(body.audience), cases };
        Ok(TeachingId { id: self.teaching().save_course(&self.caller(), key, plan).await?.to_string() })
    }

    async fn read_course(&self, id: String) -> Result<Course> {
        let CourseView { course, cards, completed, is_enrolled } =
            self.teaching().course(&self.caller(), &Key::parse(&id)?).await?;
        let cases = course.plan.cases.iter().zip(completed).map(|((key, due), completed)| CourseCase {
            id: key.to_string(),
            due: due.map(|it| it.to_string()),
            card: cards.items.iter().find(|it| it.key == *key).cloned().map(card),
            completed: completed.map(|it| rfc3339(it.0)),
        });
        let recordings = course.recordings.iter().map(|it| CourseRecording {
            id: it.number.to_string(),
            name: it.name.clone(),
            parts: it.parts,
            is_complete: it.stored == it.parts,
        });
        let (cases, recordings, is_teacher) =
            (cases.collect(), recordings.collect(), course.is_taught_by(&self.caller()));
        Ok(Course {
            summary: summary(course),
            cases,
            recordings,
            missing: ids(&cards.missing),
            is_teacher,
            is_enrolled,
        })
    }

    async fn delete_course(&self, id: String) -> Result<()> {
        Ok(self.teaching().delete_course(&self.caller(), &Key::parse(&id)?).await?)
    }

    async fn enrol_in_course(&self, id: String, body: CourseEnrolment) -> Result<()> {
        Ok(self.teaching().enrol(&self.caller(), &Key::parse(&id)?, body.enrolled).await?)
    }

    async fn course_progress(&self, id: String) -> Result<CourseProgress> {
        let found = self.teaching().progress(&self.caller(), &Key::parse(&id)?).await?;
        let items = found.items.into_iter().map(|wire::Progress { learner, completed }| LearnerProgress {
            site: learner.site.as_str().to_owned(),
            user: learner.user,
            name: learner.name,
            completed: completed.into_iter().map(|at| at.map(|it| rfc3339(it.0)).unwrap_or_default()).collect(),
        });
        Ok(CourseProgress { items: items.collect(), missing: ids(&found.missing) })
    }

    async fn add_recording(&self, id: String, body: NewRecording) -> Result<TeachingId> {
        let number = self.teaching().add_recording(&self.caller(), &Key::parse(&id)?, body.name, body.parts).await?;
        Ok(TeachingId { id: number.to_string() })
    }

    async fn delete_recording(&self, id: String, recording: String) -> Result<()> {
        Ok(self.teaching().delete_recording(&self.caller(), &Key::parse(&id)?, number(&recording)?).await?)
    }

    async fn add_recording_part(
        &self,
        id: String,
        recording: String,
        part: String,
        upload: RecordingPart,
    ) -> Result<()> {
        let (key, bytes) = (Key::parse(&id)?, valid(BASE64.decode(upload.file.as_bytes()).ok())?);
        Ok(self.teaching().add_part(&self.caller(), &key, number(&recording)?, number(&part)?, bytes).await?)
    }

    async fn recording_part(&self, id: String, recording: String, part: String) -> Result<RecordingPart> {
        let bytes =
            self.teaching().part(&self.caller(), &Key::parse(&id)?, number(&recording)?, number(&part)?).await?;
        Ok(RecordingPart { file: BASE64.encode(&bytes) })
    }
}

fn valid<T>(parsed: Option<T>) -> Result<T> {
    parsed.ok_or_else(|| SiteError::from(TeachingError::Invalid).into())
}

fn number(text: &str) -> Result<u32> {
    valid(text.parse().ok())
}

fn ids(sites: &[SiteId]) -> Vec<String> {
    sites.iter().map(|it| it.as_str().to_owned()).collect()
}

fn source(it: TeachingSource) -> Source {
    it.consultation.map_or(Source::Study(it.study), Source::Consultation)
}

const fn audience(it: TeachingAudience) -> Audience {
    match it {
        TeachingAudience::Private => Audience::Private,
        TeachingAudience::Hospital => Audience::Hospital,
        TeachingAudience::Alliance => Audience::Alliance,
    }
}

fn content(it: TeachingContent) -> Result<Content> {
    let TeachingHeading { title, specialty, body_part, difficulty, is_exercise, audience: chosen } = it.heading;
    let TeachingAnswer { findings, diagnosis, confirmation, discussion, key_images } = it.answer;
    let key_images = key_images.into_iter().map(seen).collect::<Result<_>>()?;
    Ok(Content {
        heading: Heading { title, specialty, body_part, difficulty, is_exercise, audience: audience(chosen) },
        history: it.history,
        solution: Solution { findings, diagnosis, confirmation, discussion, key_images },
    })
}

fn seen(it: ReadingMark) -> Result<SeenImage> {
    let uid = |text: &str| valid(Uid::parse(text).ok());
    let image = consultation::wire::KeyImage {
        study: uid(&it.image.study_uid)?,
        series: uid(&it.image.series_uid)?,
        instance: uid(&it.image.sop_instance_uid)?,
    };
    Ok(SeenImage {
        image,
        frame: it.frame,
        window: it.window_width.zip(it.window_centre),
        text: it.text,
        lines: it.lines,
    })
}

fn mark((position, SeenImage { image, frame, window, text, lines }): (usize, SeenImage)) -> ReadingMark {
    let [study_uid, series_uid, sop_instance_uid] =
        [image.study, image.series, image.instance].map(|it| it.as_str().to_owned());
    let (image, (window_width, window_centre)) = (KeyImage { study_uid, series_uid, sop_instance_uid }, window.unzip());
    ReadingMark { id: position.to_string(), image, frame, window_width, window_centre, text, drawing: None, lines }
}

fn heading(Heading { title, specialty, body_part, difficulty, is_exercise, audience }: Heading) -> TeachingHeading {
    TeachingHeading { title, specialty, body_part, difficulty, is_exercise, audience: audience.into() }
}

fn answer(Solution { findings, diagnosis, confirmation, discussion, key_images }: Solution) -> TeachingAnswer {
    let key_images = key_images.into_iter().enumerate().map(mark).collect();
    TeachingAnswer { findings, diagnosis, confirmation, discussion, key_images }
}

fn card(it: Card) -> TeachingCard {
    TeachingCard {
        id: it.key.to_string(),
        site: it.key.site.as_str().to_owned(),
        heading: heading(it.heading),
        modalities: it.modalities,
        diagnosis: it.diagnosis,
        author: it.author,
        stage: it.stage.into(),
        added: rfc3339(it.added.0),
        is_outdated: it.is_outdated,
    }
}

fn lesson(Lesson { case, images: copy, attempt }: Lesson) -> TeachingCase {
    let (images, closure) = DeidentifiedState::of(copy.state);
    TeachingCase {
        card: card(case.card),
        revision: case.revision,
        history: case.history,
        answer: case.solution.map(answer),
        study: case.study,
        images,
        closure,
        left_out: copy.left_out,
        completed: attempt.as_ref().map(|it| rfc3339(it.at.0)),
        report: attempt.and_then(|it| it.report).map(|(findings, diagnosis)| LearnerReport { findings, diagnosis }),
        may_edit: case.may_edit,
        may_publish: case.may_publish,
        may_withdraw: case.may_withdraw,
    }
}

fn summary(wire::Course { key, teacher, plan, .. }: wire::Course) -> CourseSummary {
    CourseSummary {
        id: key.to_string(),
        site: key.site.as_str().to_owned(),
        title: plan.title,
        description: plan.description,
        audience: plan.audience.into(),
        teacher: teacher.name,
    }
}
