//! Enables the newer formats of the files once no member can be rolled back to a release that lacks it.

use std::sync::Arc;
use std::time::Duration;

use cluster::store::{Cipher, StoreProvider};

use crate::encryption::activate_or_log;
use crate::routing::Router;

const RETRY_DELAY: Duration = Duration::from_secs(5);

pub(crate) async fn enable(router: Arc<Router>, stores: Arc<dyn StoreProvider>, cipher: Cipher) {
    let mut states = router.states.clone();
    if states
        .wait_for(|state| state.semantics.separates_large_values())
        .await
        .is_ok()
    {
        stores.use_value_files();
    }
    if states
        .wait_for(|state| state.holds_credentials)
        .await
        .is_ok()
    {
        while !activate_or_log(&cipher) {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}
