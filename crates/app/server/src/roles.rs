//! All roles at a glance: what each needs, and in which order they start and stop. Each role has a file in `roles/`.

mod compactor;
mod gateway;
mod ingester;
pub(crate) mod querier;
mod receiver;
pub(crate) mod ruler;
pub(crate) mod scraper;

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use futures::future::OptionFuture;
use http_security::WebSecurity;
use transport::Role;

use self::gateway::GatewayRole;
use self::ingester::IngesterRole;
use self::querier::QuerierRole;
use self::receiver::ReceiverRole;
use self::ruler::RulerRole;
use self::scraper::ScraperRole;
use crate::health::Health;
use crate::process::Process;
use crate::reload::{ReloadedRoles, Settings};
use crate::services::{Service, Services};
use crate::{addresses, certificates, monitors, rule_objects};

/// The services that a role needs, apart from those that every process has.
fn needs(role: Role) -> &'static [Service] {
    match role {
        Role::Scraper | Role::Receiver => &[Service::Distributor],
        Role::Querier => &[Service::Catalog, Service::Querier],
        Role::Ruler => &[Service::Catalog, Service::Querier, Service::Distributor],
        Role::Ingester | Role::Compactor | Role::Gateway | Role::Operator => &[],
    }
}

/// The running roles of a process, with what they share. Roles that the process does not have are `None`.
pub(crate) struct Roles {
    pub(crate) ingester: Option<IngesterRole>,
    pub(crate) gateway: Option<GatewayRole>,
    pub(crate) scraper: Option<Arc<ScraperRole>>,
    pub(crate) ruler: Option<Arc<RulerRole>>,
    pub(crate) querier: Option<QuerierRole>,
    pub(crate) receiver: Option<ReceiverRole>,
    pub(crate) services: Services,
    pub(crate) settings: Arc<Settings>,
    /// The TLS settings and users of the HTTP server.
    pub(crate) security: Option<WebSecurity>,
    pub(crate) health: Option<Arc<Health>>,
}

impl Roles {
    /// Starts the roles that the flags name, each after what it depends on.
    ///
    /// # Errors
    /// If one of them can't start.
    pub(crate) async fn start(process: &Process) -> Result<Self> {
        let has = |role| process.flags.has(role);
        let needed = Role::ALL.into_iter().filter(|role| has(*role)).flat_map(needs);
        let needed: Vec<Service> = needed.copied().collect();

        let ingester = if has(Role::Ingester) { Some(IngesterRole::start(process).await?) } else { None };
        // The address that roles announce depends on these settings, so they must be readable first.
        let security = certificates::load_patiently(&process.clock, || addresses::web_security(&process.flags)).await?;
        certificates::watch_web(security.clone(), &process.registry, process.clock.clone(), &process.tasks);
        let services = Services::start(process, &needed, ingester.as_ref().map(|role| &*role.ingester))?;
        certificates::follow_revocations(process.nodes.net().tls(), &services.client, &process.tasks);
        let gateway = if has(Role::Gateway) { Some(GatewayRole::start(process, &services).await?) } else { None };
        if has(Role::Compactor) && !has(Role::Ingester) {
            compactor::start(process, &services)?;
        }
        let scraper = if has(Role::Scraper) { Some(ScraperRole::start(process, &services)?) } else { None };
        let ruler = has(Role::Ruler).then(|| RulerRole::start(process, &services));
        let querier = has(Role::Querier).then(|| QuerierRole::start(process, &services));

        // Scraper, ruler and querier get their work from the configuration, and from objects of Kubernetes.
        let remote = querier.as_ref().map(|role| role.remote.clone());
        let reloaded = ReloadedRoles { scraper: scraper.clone(), ruler: ruler.clone(), remote };
        let settings = Arc::new(Settings::load(process, security.as_ref(), reloaded)?);
        let subquery_step = services.engine.options().subquery_step.clone();
        settings.active.follow(move |loaded| subquery_step.set(loaded.config.global.evaluation_interval));
        let node = ingester.as_ref().map(|role| role.ingester.identity().node);
        let health = Health::start(process, &services, node, settings.clone());
        monitors::follow(process, &settings)?;
        rule_objects::follow(process, &settings)?;
        if let Some(role) = &ruler {
            ruler::ring_rules::follow(process, &services.client, &role.ruler, role.rules.clone());
        }
        querier::autoscaling::serve(process, &services, &settings.active).await?;

        let receiver = has(Role::Receiver).then(|| ReceiverRole::start(process, &services, &settings.active));
        Ok(Self { ingester, gateway, scraper, ruler, querier, receiver, services, settings, security, health })
    }

    /// Stops each role before what it depends on: those that produce and send samples, the distributor, the ingester.
    /// Each of these three steps may take `limit`. A scraper that hands its targets over may take `for_running_scrapes` longer.
    pub(crate) async fn stop(&self, limit: Duration, for_running_scrapes: Duration) {
        let (has_handed_over, ..) = tokio::join!(
            OptionFuture::from(
                self.scraper.as_ref().map(|role| role.scraper.drain_unless_away(limit, for_running_scrapes))
            ),
            OptionFuture::from(self.ruler.as_ref().map(|role| role.ruler.drain(limit))),
            OptionFuture::from(self.receiver.as_ref().map(|role| role.drain(limit))),
            OptionFuture::from(self.querier.as_ref().map(|role| role.drain(limit))),
            OptionFuture::from(self.services.writer.as_ref().map(|writer| writer.drain(limit))),
            OptionFuture::from(self.health.as_deref().map(Health::report_stop)),
        );
        if let Some(distributor) = &self.services.distributor {
            distributor.drain(limit).await;
        }
        if let (Some(role), Some(false)) = (&self.scraper, has_handed_over) {
            role.scraper.stop().await;
        }
        if let Some(role) = &self.ingester {
            role.ingester.drain(limit).await;
        }
    }
}
