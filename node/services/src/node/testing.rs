//! The members of [`tessera_member::testing`], each with the components of a node.

use std::ops::Deref;
use std::sync::Arc;

use tessera_api::consent::{ConsentApi, ConsentGrantCall};
use tessera_member::testing as members;
use tessera_member::testing::NAMES;
pub use tessera_member::testing::{A, B, C, patient};

use super::Node;

pub struct World {
    pub nodes: Vec<Arc<Node>>,
    federation: members::World,
}

impl Deref for World {
    type Target = members::World;

    fn deref(&self) -> &members::World {
        &self.federation
    }
}

impl World {
    pub async fn found() -> Self {
        let federation = members::World::found().await;
        let nodes = federation.members.iter().map(|member| Node::open(member.clone()).expect("a node")).collect();
        Self { nodes, federation }
    }

    /// Has a grant certified, and returns its consent ID.
    pub async fn grant(&self, recorder: usize, call: ConsentGrantCall) -> String {
        let done = self.while_committing(self.nodes[recorder].operations.grant(call)).await.expect("granted");
        assert!(done.certified, "{done:?}");
        done.consent
    }
}

/// A 30-day grant to hospital B for treatment, without a code.
pub fn grant_call(number: u32) -> ConsentGrantCall {
    let (to_site, purpose) = (NAMES[B].into(), "treatment".into());
    ConsentGrantCall { form: None, id: patient(number), to_site, purpose, study: None, patient_code: None, days: 30 }
}
