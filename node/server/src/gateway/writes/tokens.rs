//! Keeps the tokens that callers send for `matchesSecret` out of the log, and their stand-ins out of callers' hands.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;
use transport::Address;
use vm::{Data, Semantics};

use crate::gateway::{Gateway, GatewayError};
use crate::outgoing::has_stand_in;

/// How often an idle node looks for rotated secrets.
const HIDE_EVERY: Duration = Duration::from_secs(2);

/// Makes this node hide the current stand-ins, even if only other nodes insert them.
pub(crate) fn hide_stand_ins(gateway: &Arc<Gateway>) -> JoinHandle<()> {
    let (gateway, mut states) = (Arc::clone(gateway), gateway.groups.system());
    gateway.compared_secrets.stand_ins();
    tokio::spawn(async move {
        while !matches!(
            tokio::time::timeout(HIDE_EVERY, states.changed()).await,
            Ok(Err(_))
        ) {
            gateway.compared_secrets.stand_ins();
        }
    })
}

impl Gateway {
    /// Replaces the compared secrets in a value from outside the cluster by their stand-ins.
    pub(in crate::gateway) fn conceal(&self, value: Data) -> Data {
        // A leader of an earlier release would deny a caller whose token is a stand-in.
        if self.supports(Semantics::replaces_compared_secrets) {
            self.compared_secrets.stand_ins().conceal(value)
        } else {
            value
        }
    }

    /// Returns the stored form of an address that a client has given. A script could compare its key with a secret.
    pub(in crate::gateway) fn client_address(
        &self,
        address: Address,
    ) -> Result<Address, GatewayError> {
        if address.key().is_some_and(has_stand_in) {
            let detail = "the key has the stand-in of a secret; send the token in the message";
            return Err(GatewayError::BadRequest(detail.to_owned()));
        }
        Ok(self.stored(address))
    }
}
