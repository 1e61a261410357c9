//! Helpers for tests against a real server.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use tests::services::NatsServer;
use tests::wait::TIMEOUT;
use transport::conformance::Harness;
use transport::{Bus, BusError, Headers, Pattern, Subject, SubscribeOptions};
use transport_nats::{NatsBus, NatsOptions};

/// A NATS server for one test.
pub(crate) struct OnNats {
    pub(crate) server: NatsServer,
}

impl OnNats {
    /// Starts a server.
    pub(crate) fn start() -> Self {
        let server = NatsServer::start();
        Self { server }
    }

    pub(crate) async fn connect(&self) -> NatsBus {
        let bus = NatsBus::connect(&NatsOptions::new(self.server.url()))
            .await
            .unwrap();
        bus.wait_connected(TIMEOUT).await.unwrap();
        bus
    }
}

impl Harness for OnNats {
    fn bus(&self) -> BoxFuture<'_, Arc<dyn Bus>> {
        Box::pin(async { Arc::new(self.connect().await) as Arc<dyn Bus> })
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        Box::pin(tokio::time::sleep(time))
    }
}

pub(crate) fn subject(text: &str) -> Subject {
    Subject::new(text).unwrap()
}

/// Echoes every request on a subject until the bus is closed.
pub(crate) async fn echo(bus: Arc<NatsBus>, on: &str) {
    let pattern = Pattern::new(on).unwrap();
    let mut requests = bus
        .subscribe(pattern, SubscribeOptions::default())
        .await
        .unwrap();
    tokio::spawn(async move {
        while let Some(request) = requests.receive().await {
            // Replying fails during an outage, which the requester notices itself.
            let _ = bus
                .respond(&request, Headers::new(), request.payload.clone())
                .await;
        }
    });
}

pub(crate) async fn request(
    bus: &NatsBus,
    to: &str,
    deadline: Duration,
) -> Result<Bytes, BusError> {
    let body = Bytes::from_static(b"hello");
    let response = bus
        .request(subject(to), Headers::new(), body, deadline)
        .await;
    response.map(|answer| answer.payload)
}

/// Waits until the connection is rejected, and returns the reason.
pub(crate) async fn rejection_reason(options: &NatsOptions) -> String {
    let bus = NatsBus::connect(options).await.unwrap();
    let refused = async {
        loop {
            match bus.wait_connected(Duration::from_millis(100)).await {
                Err(BusError::Refused { reason }) => return reason,
                Err(BusError::Disconnected) => {}
                other => panic!("expected the connection to be rejected: {other:?}"),
            }
        }
    };
    tokio::time::timeout(TIMEOUT, refused).await.unwrap()
}
