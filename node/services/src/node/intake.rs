//! The JSON intake routes.

use tessera_api::Result;
use tessera_api::intake::{IntakeApi, IntakeResult, OrderRow, PatientRow, ReportRow, VisitRow};
use tessera_api::internal::{IntakeAgeApi, WithAge};

use super::Context;
use crate::hl7::rows::submit;

impl IntakeAgeApi for Context {
    async fn submit_patient_row(&self, body: WithAge<PatientRow>) -> Result<IntakeResult> {
        submit(self.node.hl7.clone(), self.caller.clone(), body).await
    }

    async fn submit_visit_row(&self, body: WithAge<VisitRow>) -> Result<IntakeResult> {
        submit(self.node.hl7.clone(), self.caller.clone(), body).await
    }

    async fn submit_order_row(&self, body: WithAge<OrderRow>) -> Result<IntakeResult> {
        submit(self.node.hl7.clone(), self.caller.clone(), body).await
    }

    async fn submit_report_row(&self, upload: WithAge<ReportRow>) -> Result<IntakeResult> {
        submit(self.node.hl7.clone(), self.caller.clone(), upload).await
    }
}

impl IntakeApi for Context {
    async fn submit_patient_row(&self, body: PatientRow) -> Result<IntakeResult> {
        submit(self.node.hl7.clone(), self.caller.clone(), body).await
    }

    async fn submit_visit_row(&self, body: VisitRow) -> Result<IntakeResult> {
        submit(self.node.hl7.clone(), self.caller.clone(), body).await
    }

    async fn submit_order_row(&self, body: OrderRow) -> Result<IntakeResult> {
        submit(self.node.hl7.clone(), self.caller.clone(), body).await
    }

    async fn submit_report_row(&self, upload: ReportRow) -> Result<IntakeResult> {
        submit(self.node.hl7.clone(), self.caller.clone(), upload).await
    }
}
