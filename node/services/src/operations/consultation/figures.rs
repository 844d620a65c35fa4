//! The figures of consultations, and the settlement table.

use tessera_api::Result;
use tessera_api::consultation::{ConsultationFigureApi, ConsultationFigures, ConsultationStatistics};

use super::super::indicators::month_text;
use super::super::{InvalidField, Operations};

/// What each requester owes each provider, by month, service and expert. `month` is YYYY-MM.
pub fn settlement_table(
    statistics: &ConsultationStatistics,
    month: Option<&str>,
) -> Result<(Vec<String>, Vec<Vec<String>>), InvalidField> {
    let first_day = |month: &str| tessera_clinical::Day::parse(&format!("{}-1", month.trim()));
    let parse = |month| first_day(month).ok_or_else(|| InvalidField::new("month", "write a month as YYYY-MM"));
    let month = month.filter(|it| !it.trim().is_empty()).map(parse).transpose()?.map(|day| month_text(day.month()));
    let name = |site: &String| statistics.site_names.get(site).unwrap_or(site).clone();
    let row = |it: &ConsultationFigures| {
        let provider = it.provider.as_ref().filter(|provider| **provider != it.requester && it.readings > 0)?;
        let parties = [it.requester.clone(), name(&it.requester), provider.clone(), name(provider)];
        let work = [it.service.to_string(), it.expert.clone().unwrap_or_default(), it.readings.to_string()];
        let fee = format!("{}.{:02}", it.fee_fen / 100, it.fee_fen % 100);
        Some([it.month.clone()].into_iter().chain(parties).chain(work).chain([fee]).collect())
    };
    let rows =
        statistics.rows.iter().filter(|it| month.as_ref().is_none_or(|month| it.month == *month)).filter_map(row);
    let head = "month requester requester_name provider provider_name service expert readings fee_yuan";
    Ok((head.split(' ').map(Into::into).collect(), rows.collect()))
}

impl ConsultationFigureApi for Operations {
    fn consultation_statistics(&self) -> Result<ConsultationStatistics> {
        let federation = self.site.base.ledger.is_observer();
        let mut figures = match federation {
            true => self.site.activity.totals().consultations,
            false => self.answer(self.consultations().figures(&self.caller()))?,
        };
        figures.retain(|_, counts| *counts != Default::default());
        let sites: std::collections::BTreeSet<_> =
            figures.keys().flat_map(|it| it.provider.iter().chain([&it.requester])).collect();
        let site_names = sites.into_iter().map(|site| (site.to_string(), self.site_name(site))).collect();
        let rows = figures.into_iter().map(|(group, it)| ConsultationFigures {
            month: month_text(group.month),
            requester: group.requester.to_string(),
            provider: group.provider.map(|site| site.to_string()),
            service: group.service.into(),
            expert: group.expert,
            requested: it.requested,
            reported: it.reported,
            reported_in_time: it.reported_in_time,
            turnaround_seconds: it.turnaround_seconds,
            overdue: it.overdue,
            reassigned: it.reassigned,
            declined: it.declined,
            cancelled: it.cancelled,
            corrected: it.corrected,
            readings: it.readings,
            fee_fen: it.fee_fen,
            critical: it.critical,
            critical_told: it.critical_told,
            critical_in_time: it.critical_in_time,
        });
        Ok(ConsultationStatistics { federation, site_names, rows: rows.collect() })
    }
}
