//! `troupe services`: lists the services that deployed scripts use, with their bus subjects and subscribers.

use api::{ServicePage, ServiceView};

use crate::arguments::{ClientArguments, Output};
use crate::client::Client;
use crate::output;

pub(super) fn run(arguments: &ClientArguments) -> anyhow::Result<()> {
    let page: ServicePage = Client::new(arguments).get("/services")?;
    match arguments.output {
        Output::Json => output::json(&page),
        Output::Table if page.services.is_empty() => {
            eprintln!("no deployed script uses a bus service");
            Ok(())
        }
        Output::Table => {
            show(&page.services);
            Ok(())
        }
    }
}

/// Prints the table of services, unless it is empty.
pub(super) fn show(services: &[ServiceView]) {
    if services.is_empty() {
        return;
    }
    let rows = services.iter().map(|service| {
        vec![
            service.name.clone(),
            service.subject.clone(),
            service.listening.clone(),
        ]
    });
    output::table(&["service", "subject", "listening"], rows);
}
