//! Reads the routes along which actors follow deploys.

use transport::Address;

use crate::entries::command::Route;
use crate::keys::{self, QueryError, decode};
use crate::message::ProgramId;
use crate::store::StateRead;

/// Returns the stored route of an actor to a program.
pub fn route(
    reader: &dyn StateRead,
    name: &Address,
    to: ProgramId,
) -> Result<Option<Route>, QueryError> {
    let key = keys::routes(name.namespace(), name.name());
    let Some(bytes) = reader.get(&key)? else {
        return Ok(None);
    };
    let routes: Vec<Route> = decode(&key, &bytes)?;
    Ok(routes.into_iter().find(|route| route.to == to))
}
