//! Searches the lists of cases, and takes cases from the pool.

use tessera_api::consultation::CaseList;
use tessera_api::internal::CaseListView;
use tessera_api::pool::{CaseFilter, CaseSearch, NextCase, NextCaseRequest, PoolApi};
use tessera_api::{Error, Result};
use tessera_site::features::consultation::{self as service, Case, List};
use tessera_site::{Caller, Site, message};

use super::super::Operations;

const FILTER_CHARS_MAX: usize = 64;

fn parse_filter(filter: CaseFilter) -> Result<service::CaseFilter> {
    let CaseFilter { patient, site, modality, specialty, urgency, duty } = filter;
    if [&patient, &site, &modality, &specialty].iter().any(|it| it.chars().count() > FILTER_CHARS_MAX) {
        return Err(Error::invalid("filter", message!("write at most {FILTER_CHARS_MAX} characters")));
    }
    let urgency = urgency.and_then(|it| <&str>::from(it).parse().ok());
    let duty = duty.and_then(|it| <&str>::from(it).parse().ok());
    Ok(service::CaseFilter { patient, site, modality, specialty, urgency, duty })
}

fn next_shown(site: &Site, caller: &Caller, case: &Case) -> NextCase {
    let is_held = case.assignment_to(caller).is_some_and(|it| it.is_open());
    let is_viewable = is_held && site.exchange.consultations.is_here(caller, case.state.study()).unwrap_or(false);
    let studies = Vec::from_iter(is_viewable.then(|| case.state.study().uid.to_string()));
    let (prior, awaits_prior) = site.priors.comparison(caller, case).ok().filter(|_| is_held).unwrap_or_default();
    NextCase { id: Some(case.id().to_string()), studies, prior: prior.map(|it| it.uid.to_string()), awaits_prior }
}

impl Operations {
    pub(crate) async fn case_rows(&self, call: CaseSearch) -> Result<CaseListView> {
        let list = call.list.map_or(Ok(List::Requested), |text| text.parse());
        let list = list.map_err(|_| Error::invalid("list", "list must be requested, worklist or pool"))?;
        let filter = parse_filter(call.filter)?;
        self.case_list(list, call.all, call.cursor, filter).await
    }
}

impl PoolApi for Operations {
    async fn search_cases(&self, call: CaseSearch) -> Result<CaseList> {
        Ok(self.case_rows(call).await?.cases)
    }

    async fn take_case(&self, id: String) -> Result<NextCase> {
        let caller = self.caller();
        let case = self.answer(self.consultations().take(&caller, &id).await)?;
        Ok(next_shown(&self.site, &caller, &case))
    }

    async fn next_case(&self, call: NextCaseRequest) -> Result<NextCase> {
        let (caller, filter) = (self.caller(), parse_filter(call.filter)?);
        let next = self.consultations().next_case(&caller, call.after.as_deref(), &filter, call.ahead).await;
        Ok(self.answer(next)?.map(|it| next_shown(&self.site, &caller, &it)).unwrap_or_default())
    }
}
