//! The size of a workflow that waits.

use super::*;

/// `Fetched` and `Constant` keep the same value during their sleep.
const SOURCE: &str = "import { sleep, step, workflow } from 'troupe';
async function keep(value) { await sleep('1d'); return value; }
export const Constant = workflow(async () => keep(await step('read', () => 1)));
export const Fetched = workflow(async () => keep(await step('read', async () => (await fetch('http://HOST/')).json())));";

#[test]
fn a_long_wait_keeps_no_records_of_a_completed_request() {
    let response = "HTTP/1.1 200 OK\r\ncontent-length: 1\r\nconnection: close\r\n\r\n1";
    let server = HttpServer::start(move |_| Some(response.to_owned()));
    let options = Options {
        settings: format!("http_allow = [\"{}\"]\n", server.host()),
        ..Options::default()
    };
    let source = SOURCE.replace("HOST", &server.host());
    let shop = Shop::with_options(&source, &options);
    let size_of = |worker: &str| {
        let view = shop.troupe(&format!("get {worker}/1 -o json")).json();
        view["size"]["state_bytes"].as_u64()
    };
    shop.troupe("start Constant --key 1").expect_code(0);
    shop.troupe("start Fetched --key 1").expect_code(0);
    until("the request", TIMEOUT, || server.requests().pop());
    until("a state of the same order", TIMEOUT, || {
        (size_of("Fetched")? < 2 * size_of("Constant")?).then_some(())
    });
}
