//! Lets the clients of the AWS SDK read `process.env`, as they do in Node.js.
//!
//! A worker gets their builds for browsers, which send through `fetch` but have no defaults.

use vm::source::Source;

const REGION: &str = "globalThis.process?.env.AWS_REGION ?? ";
const CREDENTIALS: &str = "(globalThis.process?.env.AWS_ACCESS_KEY_ID && (() => async () => ({ \
    accessKeyId: process.env.AWS_ACCESS_KEY_ID, secretAccessKey: process.env.AWS_SECRET_ACCESS_KEY, \
    sessionToken: process.env.AWS_SESSION_TOKEN }))) ?? ";
const ENDPOINT: &str = "endpoint: config?.endpoint ?? globalThis.process?.env.AWS_ENDPOINT_URL, ";

/// Adds the defaults if the file is the configuration of such a client. Its lines keep their numbers.
pub(super) fn configure(source: &mut Source) {
    if !source.name.contains("@aws-sdk/") || !source.name.ends_with("/runtimeConfig.browser.js") {
        return;
    }
    let (region, provider) = (
        "region: config?.region ?? ",
        "config?.credentialDefaultProvider ?? ",
    );
    let text = source
        .text
        .replacen(region, &format!("{ENDPOINT}{region}{REGION}"), 1);
    *source = Source::new(
        source.name.clone(),
        text.replacen(provider, &format!("{provider}{CREDENTIALS}"), 1),
    );
}
