//! The control socket's calls. Paths are part of what users script against.

use std::sync::Arc;

use axum::Router;
use data_encoding::BASE64;
use tessera_archive::Archive;
use tessera_base::accounts_marker;
use tessera_consensus::replica::tiles::Tile;
use tessera_services::Node;
use tessera_services::operations::Operations;
use tessera_site::features::audit::{Action, Concerning};
use tokio::task::spawn_blocking;

use super::server::route;
use crate::portal::Desk;

pub fn router(node: Arc<Node>, desk: Arc<Desk>) -> Router {
    site_routes(node.operations.clone())
        .merge(access_routes(node.operations.clone()))
        .merge(super::clinical_routes::router(&node))
        .merge(super::hl7_routes::router(node.clone()))
        .merge(super::devices::router(node.clone()))
        .merge(super::film::router(node.operations.clone(), desk))
        .merge(super::harvest::router(node.clone()))
        .merge(super::transfers::router(node.operations.clone()))
        .merge(archive_routes(node.archive.clone()))
        .merge(member_routes(node))
}

fn site_routes(operations: Arc<Operations>) -> Router {
    type O = Arc<Operations>;
    Router::new()
        .route("/registered", route(|o: O, (): (), _| async move { o.await_registered().await }))
        .route("/crosswalk", route(|o: O, call, _| async move { o.load_crosswalk(call).await }))
        .route("/identity/list", route(|o: O, call, _| async move { o.list_identities(call).await }))
        .route("/identity/decide", route(|o: O, call, r| async move { o.decide_identity(call, r).await }))
        .route("/history", route(|o: O, call, _| async move { o.history(call).await }))
        .route("/lookups", route(|o: O, call, _| async move { o.lookups(call).await }))
        .route("/fetch", route(|o: O, call, r| async move { o.fetch(call, r, None).await }))
        .route("/erase", route(|o: O, call, _| async move { o.erase(call).await }))
        .route("/consent/code", route(|o: O, call, _| async move { o.issue_code(call).await }))
        .route("/consent/grant", route(|o: O, call, _| async move { o.grant(call).await }))
        .route("/consent/revoke", route(|o: O, call, _| async move { o.revoke(call).await }))
        .route("/consent/list", route(|o: O, call, _| async move { o.consents(call).await }))
        .route("/contract/propose", route(|o: O, call, _| async move { o.propose_contract(call).await }))
        .route("/contract/agree", route(|o: O, call, _| async move { o.agree_to_contract(call).await }))
        .route("/contract/end", route(|o: O, call, _| async move { o.end_contract(call).await }))
        .route("/contract/list", route(|o: O, (): (), _| async move { o.contracts() }))
        .route("/import", route(|o: O, call, r| async move { o.import(call, r).await }))
        .route("/quarantine/show", route(|o: O, call, _| async move { o.show_quarantined(call).await }))
        .route("/quarantine/decide", route(|o: O, call, r| async move { o.decide_quarantined(call, r).await }))
        .route(
            "/user/change",
            route(|o: O, (name, change): (String, _), _| async move { o.change_user(&name, change).await }),
        )
        .route("/user/list", route(|o: O, (): (), _| async move { o.users() }))
        .route("/token/add", route(|o: O, call, _| async move { o.create_token(call).await }))
        .route("/token/list", route(|o: O, (): (), _| async move { o.tokens() }))
        .route("/token/revoke", route(|o: O, id: String, _| async move { o.revoke_token(&id).await }))
        .with_state(operations)
}

/// A call that changes something or reads patient data is a pair: the operator's name, and the argument.
fn access_routes(operations: Arc<Operations>) -> Router {
    type O = Arc<Operations>;
    type By<T> = (String, T);
    type AtSite<T> = By<(Option<String>, T)>;
    Router::new()
        .route("/policy/list", route(|o: O, (): (), _| async { spawn_blocking(move || o.policies()).await? }))
        .route("/policy/text", route(|o: O, query, _| async move { o.policy_text(&query) }))
        .route("/policy/propose", route(|o: O, (by, it): By<_>, _| async move { o.propose_policy(&by, it).await }))
        .route(
            "/policy/approve",
            route(|o: O, (by, id): By<String>, _| async move { o.approve_policy(&by, &id).await }),
        )
        .route(
            "/policy/withdraw",
            route(|o: O, (by, id): By<String>, _| async move { o.withdraw_policy(&by, &id).await }),
        )
        .route("/policy/explain", route(|o: O, (by, it): By<_>, _| async move { o.explain(&by, it).await }))
        .route(
            "/sensitive/list",
            route(|o: O, (by, id): By<String>, _| async move { o.classified_studies(&by, &id).await }),
        )
        .route("/sensitive/set", route(|o: O, (by, it): By<_>, _| async move { o.classify(&by, it).await }))
        .route(
            "/sensitive/rules",
            route(|o: O, site: Option<String>, _| async move { o.sensitivity_rules(site.as_deref()) }),
        )
        .route(
            "/sensitive/add-rule",
            route(|o: O, (by, (site, rule)): AtSite<_>, _| async move {
                o.put_sensitivity_rule(&by, site.as_deref(), rule).await
            }),
        )
        .route(
            "/sensitive/remove-rule",
            route(|o: O, (by, (site, name)): AtSite<String>, _| async move {
                o.remove_sensitivity_rule(&by, site.as_deref(), &name).await
            }),
        )
        .route("/encounter/open", route(|o: O, (by, it): By<_>, _| async move { o.open_encounter(&by, it).await }))
        .route("/encounter/list", route(|o: O, (by, it): By<_>, _| async move { o.encounters(&by, it).await }))
        .route(
            "/encounter/close",
            route(|o: O, (by, id): By<String>, _| async move { o.close_encounter(&by, &id).await }),
        )
        .route("/consent/opt-out", route(|o: O, (by, it): By<_>, _| async move { o.opt_out(&by, it).await }))
        .route(
            "/break-glass/list",
            route(|o: O, (by, all): By<bool>, _| async move { o.break_glass_cases(&by, all).await }),
        )
        .route(
            "/break-glass/review",
            route(|o: O, (by, (id, it)): By<(String, _)>, _| async move { o.review_break_glass(&by, &id, it).await }),
        )
        .with_state(operations)
}

fn archive_routes(archive: Arc<Archive>) -> Router {
    type A = Arc<Archive>;
    Router::new()
        .route("/quarantine/list", route(|a: A, call, _| async move { a.aside(call).await }))
        .route("/quarantine/decisions", route(|a: A, call, _| async move { a.decided(call).await }))
        .with_state(archive)
}

fn member_routes(node: Arc<Node>) -> Router {
    type M = Arc<Node>;
    Router::new()
        .route(
            "/status",
            route(|m: M, (): (), _| async move { tokio::task::spawn_blocking(move || m.status()).await? }),
        )
        .route(
            "/user/add",
            route(|m: M, call, _| async move {
                m.operations.add_user(call).await.inspect(|_| accounts_marker::update(&m.home, &m.site))
            }),
        )
        .route(
            "/backup/checkpoints",
            route(|m: M, (): (), _| async {
                spawn_blocking(move || tessera_member::backup::source::write_checkpoints(&m.member)).await?
            }),
        )
        .route(
            "/recovery/survey",
            route(|m: M, it, _| async move { tessera_member::recovery::survey::ask_peers(&m.member, it).await }),
        )
        .route("/certified", route(|m: M, beyond, _| async move { m.member.await_certified(beyond).await }))
        .route("/checkpoint", route(|m: M, (): (), _| async move { m.member.certified_note() }))
        .route("/tile", route(|m: M, tile: Tile, _| async move { Ok(BASE64.encode(&m.member.replica.tile(&tile)?)) }))
        .route("/witnesses", route(|m: M, note, _| async move { m.member.clone().gather_witnesses(note).await }))
        .route("/members", route(|m: M, (): (), _| async move { m.member.members_shown() }))
        .route(
            "/rotate-keys",
            route(|m: M, (): (), _| async move {
                let done = m.member.rotate_keys().await?;
                m.operations.record("", Action::MembershipChanged, Concerning::Nobody, "key rotation".into()).await;
                Ok(done)
            }),
        )
        .route(
            "/membership",
            route(|m: M, call, _| async move {
                let done = m.member.change_membership(call).await?;
                m.operations.record("", Action::MembershipChanged, Concerning::Nobody, done.what.clone()).await;
                Ok(done)
            }),
        )
        .with_state(node)
}
