//! `tessera recognition statistics`, and its tables.

use std::collections::{BTreeMap, BTreeSet};

use tessera_api::Result;
use tessera_api::recognition::{
    ClinicianCounts, IndicatorApi, NewDepartment, QualityCounts, RecognitionCounts, RecognitionStatistics,
    StatisticsScope,
};
use tessera_site::features::indicators::{ClinicianGroup, PromptCounts, PromptGroup};

use super::Operations;
use super::catalogue::reasons_shown;

/// The column names and the rows.
type Table = (Vec<String>, Vec<Vec<String>>);

pub(super) fn month_text(month: u32) -> String {
    format!("{:04}-{:02}", month / 100, month % 100)
}

fn columns(names: &str) -> impl Iterator<Item = String> {
    names.split_whitespace().map(str::to_owned)
}

/// The acceptance rate is `accepted` over `decided_not_exempt`.
pub fn recognition_table(statistics: &RecognitionStatistics) -> Table {
    let counted = statistics.recognition.iter().flat_map(|it| it.reasons.keys());
    let reasons: BTreeSet<&String> = statistics.reasons.iter().map(|it| &it.code).chain(counted).collect();
    let head = columns(
        "month site site_name modality prompted viewed accepted repeated exempt decided_not_exempt unanswered cost_avoided_yuan",
    );
    let row = |it: &RecognitionCounts| {
        let name = statistics.site_names.get(&it.site).unwrap_or(&it.site);
        let decided = it.accepted + it.repeated;
        let counts = [
            it.prompted,
            it.viewed,
            it.accepted,
            it.repeated,
            it.exempt,
            decided - it.exempt,
            it.prompted.saturating_sub(decided),
        ];
        let cost = format!("{}.{:02}", it.cost_avoided_fen / 100, it.cost_avoided_fen % 100);
        let by_reason = reasons.iter().map(|code| it.reasons.get(*code).unwrap_or(&0).to_string());
        let labels = [&it.month, &it.site, name, &it.modality].map(String::clone).into_iter();
        labels.chain(counts.map(|count| count.to_string())).chain([cost]).chain(by_reason).collect()
    };
    (
        head.chain(reasons.iter().map(|code| format!("reason_{code}"))).collect(),
        statistics.recognition.iter().map(row).collect(),
    )
}

/// Like [`recognition_table`], with a row of zeros for each hospital that has no prompt.
pub fn recognition_table_of_all_sites(mut statistics: RecognitionStatistics) -> Table {
    for site in &statistics.sites {
        if statistics.recognition.iter().all(|it| it.site != *site) {
            statistics.recognition.push(RecognitionCounts { site: site.clone(), ..RecognitionCounts::default() });
        }
    }
    recognition_table(&statistics)
}

pub fn quality_table(statistics: &RecognitionStatistics) -> Table {
    let head = columns(
        "month site site_name modality device technologist checked pass warning fail graded grade_a grade_b grade_c grade_d",
    );
    let row = |it: &QualityCounts| {
        let (name, technologist) =
            (statistics.site_names.get(&it.site).unwrap_or(&it.site), it.technologist.clone().unwrap_or_default());
        let counts =
            [it.checked, it.pass, it.warning, it.fail, it.graded, it.grade_a, it.grade_b, it.grade_c, it.grade_d];
        let labels = [&it.month, &it.site, name, &it.modality, &it.device, &technologist].map(String::clone);
        labels.into_iter().chain(counts.map(|count| count.to_string())).collect()
    };
    (head.collect(), statistics.quality.iter().map(row).collect())
}

fn counts_shown(group: PromptGroup, it: PromptCounts) -> RecognitionCounts {
    RecognitionCounts {
        month: month_text(group.month),
        site: group.site.to_string(),
        modality: group.modality,
        prompted: it.prompted,
        viewed: it.viewed,
        accepted: it.accepted,
        repeated: it.repeated,
        exempt: it.exempt,
        reasons: it.reasons,
        cost_avoided_fen: it.cost_avoided_fen,
    }
}

impl Operations {
    fn clinician_counts(&self, void: &BTreeMap<ClinicianGroup, u64>) -> tessera_site::Result<Vec<ClinicianCounts>> {
        let (accounts, mut rows) = (&self.site.users.accounts, Vec::new());
        for (group, mut it) in self.site.quality.counts.by_clinician(&self.caller())? {
            it.cost_avoided_fen = it.cost_avoided_fen.saturating_sub(void.get(&group).copied().unwrap_or(0));
            rows.push(ClinicianCounts {
                name: accounts.shown_name(&group.user)?,
                department: if group.department.is_empty() {
                    accounts.department(&group.user)?
                } else {
                    group.department
                },
                user: group.user,
                counts: counts_shown(group.within, it),
            });
        }
        Ok(rows)
    }
}

impl IndicatorApi for Operations {
    async fn set_department(&self, call: NewDepartment) -> Result<()> {
        self.answer(self.site.users.accounts.set_department(&self.caller(), &call.user, &call.department).await)
    }

    fn recognition_statistics(&self) -> Result<RecognitionStatistics> {
        let (scope, mut indicators) = match self.site.base.ledger.is_observer() {
            true => (StatisticsScope::Federation, self.answer(self.site.statistics.try_indicators())?),
            false => (StatisticsScope::Hospital, self.answer(self.site.quality.counts.indicators(&self.caller()))?),
        };
        let void = self.answer(self.site.examinations.void_savings())?;
        for (group, fen) in &void {
            if let Some(it) = indicators.prompts.get_mut(&group.within) {
                it.cost_avoided_fen = it.cost_avoided_fen.saturating_sub(*fen);
            }
        }
        let recognition = indicators.prompts.into_iter().map(|(group, it)| counts_shown(group, it));
        let quality = indicators.quality.into_iter().map(|(group, it)| {
            let ([pass, warning, fail], [grade_a, grade_b, grade_c, grade_d]) = (it.results, it.grades);
            QualityCounts {
                month: month_text(group.month),
                site: group.site.to_string(),
                modality: group.modality,
                device: group.device,
                technologist: group.technologist,
                checked: pass + warning + fail,
                pass,
                warning,
                fail,
                graded: it.grades.iter().sum(),
                grade_a,
                grade_b,
                grade_c,
                grade_d,
            }
        });
        let (base, caller) = (&self.site.base, self.caller());
        let (hospitals, directory) = (base.ledger.hospitals()?, base.ledger.directory()?);
        // A hospital that has left still has figures.
        let listed = directory.sites().map(|(id, it)| (id.to_string(), it.name.clone()));
        let covered = hospitals.iter().map(|it| &it.id).filter(|id| {
            base.ledger.oversees(id).unwrap_or_default() || (base.config.is_own(id) && caller.may_see(id.as_str()))
        });
        Ok(RecognitionStatistics {
            scope,
            recognition: recognition.collect(),
            quality: quality.collect(),
            reasons: reasons_shown(&self.answer(self.site.quality.standards.settings())?.value),
            sites: covered.map(|id| id.to_string()).collect(),
            site_names: listed.chain(hospitals.iter().map(|it| (it.id.to_string(), it.legal_name.clone()))).collect(),
            clinicians: self.answer(self.clinician_counts(&void))?,
        })
    }
}
