//! Decides which process is the leader: the holder of a Lease or, without an election, this process.

use std::future::Future;
use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use kube::Client;
use prometheus::{IntGauge, Registry};
use tokio::sync::watch;

use super::step::{Contender, Timing};
use super::{Election, Leadership, identity};
use crate::clock;
use crate::error::ApiError;
use crate::gate::Gate;
use crate::writer::Writer;

/// How long current writes may take after the process was asked to end.
const DRAIN: Duration = Duration::from_secs(1);
/// How long releasing the lease may take.
const RELEASE: Duration = Duration::from_millis(700);

/// The name of this process in the election, and whether it holds the lease on the server.
#[derive(Clone)]
pub struct Seat {
    identity: String,
    /// None without an election.
    lease: Option<(Writer, String)>,
}

impl Seat {
    /// A name that no other process has, not even this one after a restart.
    #[must_use]
    pub fn identity(&self) -> &str {
        &self.identity
    }

    /// Whether there is an election. Without one, it is impossible to distinguish another copy of this hub from
    /// another process of it, such as the one that a rolling update replaces.
    #[must_use]
    pub const fn is_elected(&self) -> bool {
        self.lease.is_some()
    }

    /// Whether the lease on the server names this process. A process that was paused, or whose lease was deleted, may
    /// learn later than others that it has lost the lease.
    ///
    /// # Errors
    /// The server did not answer.
    pub async fn is_held(&self) -> Result<bool, ApiError> {
        let Some((reader, namespace)) = &self.lease else {
            return Ok(true);
        };
        let name = reader.field_manager();
        let lease: Option<Lease> = reader.get(Some(namespace), name).await?;
        let holder = lease.and_then(|lease| lease.spec?.holder_identity);
        Ok(holder.as_deref() == Some(&self.identity))
    }
}

/// Decides whether this process is the leader, with or without an election.
pub struct Lead {
    seat: Seat,
    election: Option<Election>,
    leadership: watch::Receiver<Leadership>,
    /// Keeps the channel open if there is no election.
    _own: Option<watch::Sender<Leadership>>,
}

impl Lead {
    /// Takes part in the election for a lease after `ready` is done. Without `timing` there is no election, and this
    /// process is the leader. The name of the lease is `field_manager`, which is also used to write it. Exposes the
    /// metric `windlass_leader`.
    ///
    /// # Errors
    /// A metric of that name is already registered.
    pub fn start(
        client: Client,
        field_manager: &'static str,
        namespace: &str,
        timing: Option<Timing>,
        registry: &Registry,
        ready: impl Future<Output = ()> + Send + 'static,
    ) -> Result<Self, prometheus::Error> {
        let gauge = IntGauge::new(
            "windlass_leader",
            "1 if this process is the leader, 0 if it is on standby.",
        )?;
        registry.register(Box::new(gauge.clone()))?;
        let identity = identity();
        let lease = timing.map(|_| {
            let reader = Writer::new(client.clone(), field_manager);
            (reader, namespace.to_owned())
        });
        let seat = Seat {
            identity: identity.clone(),
            lease,
        };
        let lead = match timing {
            Some(timing) => {
                let contender = Contender {
                    namespace: namespace.to_owned(),
                    name: field_manager.to_owned(),
                    identity,
                    timing,
                };
                let election = Election::start(client, field_manager, contender, ready);
                Self {
                    seat,
                    leadership: election.leadership(),
                    election: Some(election),
                    _own: None,
                }
            }
            None => {
                let until = clock::monotonic();
                let (own, leadership) = watch::channel(Leadership::Leading { until });
                Self {
                    seat,
                    election: None,
                    leadership,
                    _own: Some(own),
                }
            }
        };
        clock::spawn(
            "leader metric",
            export_leader_metric(lead.leadership.clone(), gauge),
        );
        Ok(lead)
    }

    /// The name of this process, and whether it holds the lease.
    #[must_use]
    pub fn seat(&self) -> Seat {
        self.seat.clone()
    }

    /// The gate for the writes of this process.
    #[must_use]
    pub fn gate(&self) -> Gate {
        self.election
            .as_ref()
            .map(Election::gate)
            .unwrap_or_default()
    }

    /// Waits until this process is the leader.
    pub fn leads(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut leadership = self.leadership.clone();
        async move {
            let leads = leadership.wait_for(|state| matches!(state, Leadership::Leading { .. }));
            let over = leads.await.is_err();
            if over {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Runs an action each time this process is the leader again after an outage of the server.
    pub fn each_time_again(
        &self,
        act: Box<dyn Fn() + Send>,
    ) -> impl Future<Output = ()> + Send + use<> {
        let mut leadership = self.leadership.clone();
        async move {
            let leads = |state: &Leadership| matches!(state, Leadership::Leading { .. });
            while leadership.wait_for(|state| !leads(state)).await.is_ok()
                && leadership.wait_for(leads).await.is_ok()
            {
                act();
            }
        }
    }

    /// Waits until this process was the leader and no longer is. Returns the reason.
    pub(crate) fn lost(&self) -> impl Future<Output = String> + Send + use<> {
        let mut leadership = self.leadership.clone();
        async move {
            let lost = leadership.wait_for(|state| matches!(state, Leadership::Lost(_)));
            match lost.await.as_deref() {
                Ok(Leadership::Lost(why)) => why.clone(),
                _ => "the leader election has ended".to_owned(),
            }
        }
    }

    /// Stops new writes, and waits for current ones.
    pub async fn drain(&self) {
        self.gate().close();
        if !self.gate().drained(DRAIN).await {
            tracing::warn!("some writes got no answer in time; they are cancelled");
        }
    }

    /// Releases the lease if this process holds it. Call this after the last write.
    pub async fn release(self) {
        if let Some(election) = self.election
            && !election.release(RELEASE).await
        {
            tracing::warn!("the lease could not be released; it will expire");
        }
    }
}

async fn export_leader_metric(mut leadership: watch::Receiver<Leadership>, gauge: IntGauge) {
    loop {
        let leads = matches!(*leadership.borrow_and_update(), Leadership::Leading { .. });
        gauge.set(i64::from(leads));
        if leadership.changed().await.is_err() {
            gauge.set(0);
            return;
        }
    }
}
