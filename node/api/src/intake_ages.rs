//! The JSON rows, with the age that tells a newborn from its mother.

use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;

use serde::de::value::MapAccessDeserializer;
use serde::de::{DeserializeSeed, IntoDeserializer, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::openapi::schema::{ObjectBuilder, SchemaType, Type};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

use crate::intake::{IntakeResult, OrderRow, PatientRow, ReportRow, VisitRow};
use crate::operation::operations;

operations! {
    /// The routes of the operations of the same names in `IntakeApi`.
    pub trait IntakeAgeApi {
        /// Link a patient ID to the patient's documents.
        #[http(Post "/intake/patients", Intake)]
        async fn submit_patient_row(body: PatientRowWithAge) -> IntakeResult;

        /// Open, renew or close a visit's encounter.
        #[http(Post "/intake/visits", Intake)]
        async fn submit_visit_row(body: VisitRowWithAge) -> IntakeResult;

        /// Place, change, cancel or complete an imaging order.
        #[http(Post "/intake/orders", Intake)]
        async fn submit_order_row(body: OrderRowWithAge) -> IntakeResult;

        /// Attach, correct or withdraw an examination's report.
        #[http(Post "/intake/reports", Intake)]
        async fn submit_report_row(upload: ReportRowWithAge) -> IntakeResult;
    }
}

// The derived schema of an operation cannot name a generic type whose schema is written by hand.
type PatientRowWithAge = WithAge<PatientRow>;
type VisitRowWithAge = WithAge<VisitRow>;
type OrderRowWithAge = WithAge<OrderRow>;
type ReportRowWithAge = WithAge<ReportRow>;

const AGE: &str = "age";
const AGE_DESCRIPTION: &str =
    "The patient's age, such as `35`, `3天` or `003D`. With a child's age, an adult's document is not linked.";

/// A row with the optional field `age` beside its own.
#[derive(Serialize)]
pub struct WithAge<R> {
    #[serde(flatten)]
    pub row: R,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub age: Option<String>,
}

/// A derived implementation would accept unknown fields, or fail to name a wrong one.
impl<'de, R: Deserialize<'de>> Deserialize<'de> for WithAge<R> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(RowVisitor(PhantomData))
    }
}

struct RowVisitor<R>(PhantomData<R>);

impl<'de, R: Deserialize<'de>> Visitor<'de> for RowVisitor<R> {
    type Value = WithAge<R>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a row")
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Self::Value, A::Error> {
        let mut others = OtherFields { fields, age: None };
        let row = R::deserialize(MapAccessDeserializer::new(&mut others))?;
        Ok(WithAge { row, age: others.age })
    }
}

/// Keeps the age, and passes the other fields on.
struct OtherFields<A> {
    fields: A,
    age: Option<String>,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for OtherFields<A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, A::Error> {
        while let Some(name) = self.fields.next_key::<String>()? {
            if name != AGE {
                return seed.deserialize(name.into_deserializer()).map(Some);
            }
            self.age = self.fields.next_value()?;
        }
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.fields.next_value_seed(seed)
    }
}

impl<R: ToSchema> PartialSchema for WithAge<R> {
    fn schema() -> RefOr<Schema> {
        let mut schema = R::schema();
        if let RefOr::T(Schema::Object(row)) = &mut schema {
            let text = ObjectBuilder::new().schema_type(SchemaType::from_iter([Type::String, Type::Null]));
            row.properties.insert(AGE.to_owned(), text.description(Some(AGE_DESCRIPTION)).into());
        }
        schema
    }
}

impl<R: ToSchema> ToSchema for WithAge<R> {
    fn name() -> Cow<'static, str> {
        R::name()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        R::schemas(schemas);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::value::RawValue;

    use super::*;
    use crate::operation::decode;

    #[test]
    fn a_row_takes_an_age_and_names_a_wrong_field() {
        for (fields, expected) in [
            (r#""age": "3天", "patient": {"id": "P1"}"#, r#"Some("3天")"#),
            (r#""patient": {"id": "P1"}, "age": null"#, "None"),
            (r#""patient": {"id": 1}"#, "patient.id: invalid type"),
            (r#""patient": {"id": "P1"}, "age": 3"#, "age: invalid type"),
            (r#""patient": {"id": "P1"}, "years": "3""#, "unknown field `years`"),
        ] {
            let json = RawValue::from_string(format!(r#"{{"changed": "2026-01-05", {fields}}}"#)).expect("JSON");
            let found = match decode::<PatientRowWithAge>(&json) {
                Ok(read) => format!("{:?}", read.age),
                Err(error) => error.message,
            };
            assert!(found.contains(expected), "{fields}: {found}");
        }
    }
}
