//! The keys of the instance indexes and the activity counters.
//!
//! An entry of the index by start time has the key `TERM WORKER POSITION`. Every range `TERM WORKER` is therefore
//! ordered by position, and a list merges a few such ranges.

use transport::{Address, Namespace};

use super::{INDEX, INSTANCE, Key};
use crate::record::{DisplayStatus, LabelsRecord, ProblemKey};

/// The key of the progress of the initial build.
pub(crate) const PROGRESS: [u8; 1] = [INDEX];
const BY_START: [u8; 2] = [INDEX, 1];
/// The prefix of all problem groups.
pub(crate) const PROBLEMS: [u8; 2] = [INDEX, 2];
const PROBLEM_MEMBERS: [u8; 2] = [INDEX, 3];
/// The prefix of each worker's activity in the current minute.
pub(crate) const OPEN_ACTIVITY: [u8; 2] = [INDEX, 4];
const PAST_ACTIVITY: [u8; 2] = [INDEX, 5];
/// The prefix of the records that list the activity keys of each past minute.
pub(crate) const ACTIVITY_EXPIRY: [u8; 2] = [INDEX, 6];
const INCIDENTS: [u8; 2] = [INDEX, 7];
const RUNNING: [u8; 2] = [INDEX, 8];
/// The key of the progress of indexing the waits of existing instances.
pub(crate) const WAITS_PROGRESS: [u8; 2] = [INDEX, 16];
/// The prefix of the waits of each run.
pub(crate) const WAITS: [u8; 2] = [INDEX, 17];
/// The prefix of each worker's counts of waits.
pub(crate) const WAIT_COUNTS: [u8; 2] = [INDEX, 18];
/// The prefix of the runs that may be part of a deadlock, by the time of their last change.
pub(crate) const SUSPECTS: [u8; 2] = [INDEX, 19];
/// The prefix of the deadlocked runs, by the time at which they were found.
pub(crate) const DEADLOCKED: [u8; 2] = [INDEX, 20];
const BY_LABEL: [u8; 2] = [INDEX, 21];

/// The worker name under which the entries of a whole namespace are stored. No real name is empty.
pub(crate) const ALL_WORKERS: &str = "";

/// The maximum length of an error's code, file and message in the indexes, in bytes.
const TEXT_BYTES_MAX: usize = 256;

/// Returns the part of a text that the indexes store.
pub(crate) fn truncated(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]
}

/// A property by which instances are indexed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Term<'a> {
    /// A status. Only this term also has entries under [`ALL_WORKERS`], because every worker has a status, whereas few
    /// workers share a code or label.
    Status(DisplayStatus),
    /// The code of the last error.
    Code(&'a str),
    /// The name and value of a label.
    Label(&'a str, &'a str),
}

/// The prefix of the instances of a namespace that have a term.
pub(crate) fn term(namespace: &Namespace, term: Term<'_>) -> Vec<u8> {
    let key = Key::new(INDEX).bytes(&BY_START[1..]).namespace(namespace);
    match term {
        Term::Status(status) => key.bytes(&[status as u8]).0,
        Term::Code(code) => key.bytes(b"c").text(truncated(code)).0,
        Term::Label(name, value) => key.bytes(b"l").text(name).text(value).0,
    }
}

/// Appends a worker's name to a prefix.
pub(crate) fn with_worker(prefix: &[u8], worker: &str) -> Vec<u8> {
    Key(prefix.to_vec()).text(worker).0
}

/// Appends the start of an instance key to a prefix that ends in a worker's name.
pub(crate) fn with_key_prefix(prefix: Vec<u8>, key_prefix: &str) -> Vec<u8> {
    let mut key = Key(prefix).text(key_prefix).0;
    // Remove the terminator.
    key.truncate(key.len() - 2);
    key
}

/// Appends the name and key of an instance to a prefix.
pub(crate) fn with_instance(prefix: Vec<u8>, address: &Address) -> Vec<u8> {
    let key = Key(prefix).text(address.name());
    key.text(address.key().unwrap_or_default()).0
}

/// Appends a namespace to a prefix.
pub(crate) fn with_namespace(prefix: &[u8], namespace: &Namespace) -> Vec<u8> {
    Key(prefix.to_vec()).namespace(namespace).0
}

/// Appends an address with its namespace to a prefix.
pub(crate) fn with_address(prefix: &[u8], address: &Address) -> Vec<u8> {
    Key(prefix.to_vec()).address(address).0
}

/// Appends a time to a prefix.
pub(crate) fn with_time(prefix: &[u8], time: u64) -> Vec<u8> {
    Key(prefix.to_vec()).number(time).0
}

/// The key of an entry in the index by start time.
pub(crate) fn by_start(of: Term<'_>, worker: &str, started_ms: u64, address: &Address) -> Vec<u8> {
    let key = Key(term(address.namespace(), of)).text(worker);
    with_instance(key.number(started_ms).0, address)
}

/// The prefix of a worker's instances in the order of a label. An entry continues with [`label_position`].
pub(crate) fn by_label(worker: &Address, label: &str) -> Vec<u8> {
    Key(BY_LABEL.to_vec())
        .address(&worker.without_key())
        .text(label)
        .0
}

/// The first bytes of an encoded label value. Numbers sort before other values.
pub(crate) const NUMBER_VALUE: u8 = 1;
pub(crate) const TEXT_VALUE: u8 = 2;

/// Returns the number that a label's value, which is stored as text, can stand for.
pub(crate) fn label_number(value: &str) -> Option<f64> {
    let number = value.parse::<f64>().ok().filter(|it| it.is_finite())?;
    (vm::Data::Number(number).to_json() == value).then_some(number)
}

/// Encodes a finite number so that byte order equals numeric order.
pub(crate) fn number_value(number: f64) -> Vec<u8> {
    // The addition turns -0 into 0.
    let bits = (number + 0.0).to_bits();
    let ordered = if bits >> 63 == 0 {
        bits | 1 << 63
    } else {
        !bits
    };
    Key::new(NUMBER_VALUE).number(ordered).0
}

pub(crate) fn text_value(text: &str) -> Vec<u8> {
    Key::new(TEXT_VALUE).text(text).0
}

/// Encodes the position of an instance in the order of a label, if it has that label.
pub(crate) fn label_position(
    record: &LabelsRecord,
    name: &str,
    address: &Address,
) -> Option<Vec<u8>> {
    let value = record.labels.get(name)?;
    let number = label_number(value).filter(|_| !record.numeric_strings.contains(name));
    let value = number.map_or_else(|| text_value(value), number_value);
    Some(Key(value).text(address.key().unwrap_or_default()).0)
}

/// Returns the instance key in a [`label_position`].
pub(crate) fn key_at_position(position: &[u8]) -> Option<String> {
    let rest = match position.split_first()? {
        (&NUMBER_VALUE, rest) => rest.get(size_of::<f64>()..)?,
        (_, rest) => read_text(rest)?.1,
    };
    Some(read_text(rest)?.0)
}

/// Decodes the string at the start of `bytes`, and returns it with the remaining bytes.
pub(crate) fn read_text(mut bytes: &[u8]) -> Option<(String, &[u8])> {
    let mut text = Vec::new();
    loop {
        let zero = bytes.iter().position(|byte| *byte == 0)?;
        let is_end = *bytes.get(zero + 1)? == 1;
        text.extend_from_slice(&bytes[..zero + usize::from(!is_end)]);
        bytes = &bytes[zero + 2..];
        if is_end {
            return Some((String::from_utf8(text).ok()?, bytes));
        }
    }
}

/// Reverses [`with_instance`].
pub(crate) fn read_instance(namespace: &Namespace, bytes: &[u8]) -> Option<Address> {
    let (name, rest) = read_text(bytes)?;
    Address::instance(namespace.clone(), name, read_text(rest)?.0).ok()
}

/// The prefix of the numbers of a worker's running instances. The id of a program follows it.
pub(crate) fn running(name: &Address) -> Vec<u8> {
    Key(RUNNING.to_vec())
        .namespace(name.namespace())
        .text(name.name())
        .0
}

/// The range of all instance records.
pub(crate) const INSTANCES: ([u8; 1], [u8; 1]) = ([INSTANCE], [INSTANCE + 1]);

/// The prefix of the problem groups of a namespace.
pub(crate) fn problems(namespace: &Namespace) -> Vec<u8> {
    Key(PROBLEMS.to_vec()).namespace(namespace).0
}

/// The key of a problem group's size.
pub(crate) fn problem(group: &ProblemKey) -> Vec<u8> {
    of_problem(PROBLEMS, group)
}

/// The prefix of a problem group's instances, which are ordered by the time of their failure.
pub(crate) fn problem_members(group: &ProblemKey) -> Vec<u8> {
    of_problem(PROBLEM_MEMBERS, group)
}

fn of_problem(section: [u8; 2], group: &ProblemKey) -> Vec<u8> {
    let (file, line) = group
        .location
        .as_ref()
        .map_or(("", 0), |(file, line)| (file, *line));
    let key = Key(section.to_vec()).address(&group.worker);
    let key = key.bytes(&[group.kind as u8]).text(&group.code);
    key.text(file).short(line).0
}

/// The prefix of the current minute's activity in a namespace.
pub(crate) fn open_activity(namespace: &Namespace) -> Vec<u8> {
    Key(OPEN_ACTIVITY.to_vec()).namespace(namespace).0
}

/// The prefix of a worker's activity in past minutes.
pub(crate) fn past_activity(namespace: &Namespace, worker: &str) -> Vec<u8> {
    Key(PAST_ACTIVITY.to_vec())
        .namespace(namespace)
        .text(worker)
        .0
}

/// The key of an instance's handler errors and unresolved side effects.
pub(crate) fn incidents(slot: u64) -> Vec<u8> {
    Key(INCIDENTS.to_vec()).number(slot).0
}
