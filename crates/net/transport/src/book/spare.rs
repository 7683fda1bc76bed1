//! Replaces a connection over an uplink with one that is open already.

use tokio_util::sync::DropGuard;
use tonic::service::interceptor::InterceptedService;

use super::{Client, Kept, Nodes, Route};

/// What one of the two connections over an uplink carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Traffic {
    /// The watch, leases and pages.
    Calls,
    /// The stream of samples.
    Samples,
}

/// A connection that gets no traffic. Dropping it ends the connection with all its streams.
pub struct Spare {
    nodes: Nodes,
    address: String,
    kept: Kept,
    closing: DropGuard,
}

impl Nodes {
    /// The connection over an uplink that carries this traffic.
    pub fn client_for(&self, traffic: Traffic, address: &str) -> Client {
        let channel = match traffic {
            Traffic::Calls => self.channel(address),
            Traffic::Samples => self.bulk_channel(address),
        };
        InterceptedService::new(Route::over(channel), self.identity.addressed_to(None))
    }

    /// A further connection over an uplink, which may lead to another gateway.
    pub fn spare(&self, address: &str) -> Spare {
        Spare::new(self.clone(), address.to_owned(), self.connect(address))
    }
}

impl Spare {
    fn new(nodes: Nodes, address: String, kept: Kept) -> Self {
        Self { nodes, address, closing: kept.severed.clone().drop_guard(), kept }
    }

    /// A client of this connection.
    pub fn client(&self) -> Client {
        InterceptedService::new(Route::over(self.kept.channel.clone()), self.nodes.identity.addressed_to(None))
    }

    /// Makes new clients use this connection for some traffic, and returns the one that has carried it.
    pub fn take_over(self, traffic: Traffic) -> Option<Self> {
        let Self { nodes, address, kept, closing } = self;
        closing.disarm();
        let former = match traffic {
            Traffic::Calls => nodes.state.lock().channels.insert(address.clone(), kept),
            Traffic::Samples => nodes.state.lock().bulk_channels.insert(address.clone(), kept),
        };
        former.map(|former| Self::new(nodes, address, former))
    }
}
