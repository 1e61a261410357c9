//! A minimal NATS client that shares no code with Troupe. Tests use it as an external service or client. It does not
//! reconnect.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use nkeys::KeyPair;

/// A received message.
#[derive(Clone, Debug)]
pub struct Message {
    /// The subject that the message was published to.
    pub subject: String,
    /// The reply subject.
    pub reply: Option<String>,
    /// The headers, with names as they were sent.
    pub headers: Vec<(String, String)>,
    /// The payload, decoded as UTF-8.
    pub payload: String,
}

/// A connection with its subscriptions.
#[derive(Debug)]
pub struct NatsClient {
    stream: TcpStream,
    messages: Receiver<Message>,
    subscriptions: usize,
}

impl Message {
    /// Returns the value of a header, ignoring the case of its name.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        let found = self
            .headers
            .iter()
            .find(|(own, _)| own.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.as_str())
    }
}

impl NatsClient {
    /// Connects to a server on loopback. Panics on failure.
    #[must_use]
    pub fn connect(port: u16) -> Self {
        Self::open(port, |_| String::new())
    }

    /// Like [`NatsClient::connect`], authenticating with an NKey seed.
    #[must_use]
    pub fn connect_as(port: u16, seed: &str) -> Self {
        let key = KeyPair::from_seed(seed).unwrap();
        Self::open(port, |nonce| {
            let signature = BASE64.encode(key.sign(nonce.as_bytes()).unwrap());
            format!(r#","nkey":"{}","sig":"{signature}""#, key.public_key())
        })
    }

    /// Connects. `proof` receives the server's nonce and returns the authentication fields for the `CONNECT` command.
    fn open(port: u16, proof: impl FnOnce(&str) -> String) -> Self {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        let greeting = first_line(&mut stream);
        let nonce = greeting.split(r#""nonce":""#).nth(1);
        let nonce = nonce.and_then(|rest| rest.split('"').next());
        let proof = proof(nonce.unwrap_or_default());
        let (sender, messages) = channel();
        let reading = stream.try_clone().unwrap();
        std::thread::spawn(move || read_all(reading, &sender));
        let options = format!(
            r#"{{"verbose":false,"pedantic":false,"headers":true,"no_responders":true{proof}}}"#
        );
        stream
            .write_all(format!("CONNECT {options}\r\n").as_bytes())
            .unwrap();
        Self {
            stream,
            messages,
            subscriptions: 0,
        }
    }

    /// Subscribes to a subject, optionally in a queue group.
    pub fn subscribe(&mut self, subject: &str, queue_group: Option<&str>) {
        self.subscriptions += 1;
        let group = queue_group
            .map(|group| format!(" {group}"))
            .unwrap_or_default();
        self.write(&format!("SUB {subject}{group} {}\r\n", self.subscriptions));
    }

    /// Publishes to a subject.
    pub fn publish(&mut self, subject: &str, reply: Option<&str>, payload: &str) {
        let reply = reply.map(|reply| format!(" {reply}")).unwrap_or_default();
        self.write(&format!(
            "PUB {subject}{reply} {}\r\n{payload}\r\n",
            payload.len()
        ));
    }

    /// Publishes with headers.
    pub fn publish_with(
        &mut self,
        subject: &str,
        reply: Option<&str>,
        headers: &[(&str, &str)],
        payload: &str,
    ) {
        let reply = reply.map(|reply| format!(" {reply}")).unwrap_or_default();
        let lines = headers
            .iter()
            .map(|(name, value)| format!("{name}: {value}\r\n"));
        let head = format!("NATS/1.0\r\n{}\r\n", lines.collect::<String>());
        let (head_bytes, bytes) = (head.len(), head.len() + payload.len());
        self.write(&format!(
            "HPUB {subject}{reply} {head_bytes} {bytes}\r\n{head}{payload}\r\n"
        ));
    }

    /// Sends raw protocol bytes, for messages that are not valid UTF-8.
    pub fn write_raw(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).unwrap();
    }

    /// Returns the next message of any subscription, or `None` on timeout.
    pub fn next(&mut self, timeout: Duration) -> Option<Message> {
        self.messages.recv_timeout(timeout).ok()
    }

    /// Sends a request and returns the reply, or `None` on timeout.
    pub fn request(&mut self, subject: &str, payload: &str, timeout: Duration) -> Option<Message> {
        let inbox = format!("_INBOX.test.{}", self.subscriptions);
        self.subscribe(&inbox, None);
        self.publish(subject, Some(&inbox), payload);
        self.next(timeout)
    }

    fn write(&mut self, text: &str) {
        self.stream.write_all(text.as_bytes()).unwrap();
    }
}

impl Drop for NatsClient {
    fn drop(&mut self) {
        // Stops the reader thread. The server may already be gone.
        let _ = self.stream.shutdown(std::net::Shutdown::Both);
    }
}

/// Reads the server's `INFO` line and nothing after it.
fn first_line(stream: &mut TcpStream) -> String {
    let mut line = Vec::new();
    let mut byte = [0];
    while line.last() != Some(&b'\n') {
        stream.read_exact(&mut byte).unwrap();
        line.push(byte[0]);
    }
    String::from_utf8(line).unwrap()
}

fn read_all(stream: TcpStream, messages: &Sender<Message>) {
    let Ok(mut writing) = stream.try_clone() else {
        return;
    };
    let mut reader = BufReader::new(stream);
    let mut line = String::new();
    while reader.read_line(&mut line).is_ok_and(|length| length > 0) {
        let mut words = line.split_whitespace();
        match words.next() {
            Some("PING") if writing.write_all(b"PONG\r\n").is_err() => return,
            Some("-ERR") => panic!("nats-server: {line}"),
            Some(kind @ ("MSG" | "HMSG")) => {
                let words: Vec<&str> = words.collect();
                let Some(message) = read_message(&mut reader, &words, kind == "HMSG") else {
                    return;
                };
                if messages.send(message).is_err() {
                    return;
                }
            }
            _ => {}
        }
        line.clear();
    }
}

/// Reads a message whose line was `MSG subject sid [reply] bytes` or `HMSG subject sid [reply] header-bytes bytes`.
fn read_message(reader: &mut impl Read, words: &[&str], has_headers: bool) -> Option<Message> {
    let sizes = if has_headers { 2 } else { 1 };
    let number = |back: usize| {
        words
            .get(words.len().checked_sub(back)?)?
            .parse::<usize>()
            .ok()
    };
    let total = number(1)?;
    let head = if has_headers { number(2)? } else { 0 };
    let mut bytes = vec![0; total + 2];
    reader.read_exact(&mut bytes).ok()?;
    let text = |part: &[u8]| String::from_utf8_lossy(part).into_owned();
    let headers = text(&bytes[..head])
        .lines()
        .filter_map(|line| line.split_once(": "))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    let reply = (words.len() == 3 + sizes).then(|| words[2].to_owned());
    Some(Message {
        subject: (*words.first()?).to_owned(),
        reply,
        headers,
        payload: text(&bytes[head..total]),
    })
}

#[cfg(test)]
mod tests {
    use super::NatsClient;
    use crate::services::NatsServer;
    use crate::wait::TIMEOUT;

    #[test]
    fn a_request_is_answered() {
        let server = NatsServer::start();
        let (mut requester, mut responder) = (
            NatsClient::connect(server.port()),
            NatsClient::connect(server.port()),
        );
        responder.subscribe("prices", Some("workers"));
        responder.subscribe("ready", None);
        // The server handles one connection's commands in order, so this round trip confirms the subscriptions.
        responder.publish("ready", None, "");
        assert_eq!(responder.next(TIMEOUT).unwrap().subject, "ready");
        let responding = std::thread::spawn(move || {
            let message = responder.next(TIMEOUT).unwrap();
            responder.publish(
                &message.reply.unwrap(),
                None,
                &format!("{}!", message.payload),
            );
            responder
        });
        assert_eq!(
            requester
                .request("prices", "apples", TIMEOUT)
                .unwrap()
                .payload,
            "apples!"
        );
        responding.join().unwrap();
    }
}
