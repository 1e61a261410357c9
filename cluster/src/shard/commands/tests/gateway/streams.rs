//! Tests of the messages of a stream: order, backpressure, repeated batches and changes of the reader.

use super::*;
use crate::codes;
use crate::entries::command::{StreamBatch, StreamMessage, StreamReader};
use crate::limits::ShardLimits;
use crate::record::{ReaderEpoch, StreamMark, StreamRecord};

fn mark(sequence: u64) -> StreamMark {
    let time_ns = 1000 + sequence;
    StreamMark { sequence, time_ns }
}

fn reader(number: u64) -> StreamReader {
    let node = Some(NodeId(5));
    StreamReader {
        name: address("Counter"),
        stream: "EVENTS".to_owned(),
        epoch: ReaderEpoch { number, node },
    }
}

impl Bench {
    /// Returns a batch that adds the number of each message to `Counter/a`.
    fn batch(&mut self, epoch: u64, floor: u64, numbers: &[u64]) -> StreamBatch {
        let program = query::active_program(self.shard.store(), &Namespace::default(), "Counter");
        let message = |number: &u64| StreamMessage {
            mark: mark(*number),
            stamp: self.gateway().stamp,
            to: address("Counter/a"),
            body: Do::body(&[Do::Add(*number as i64)]),
        };
        StreamBatch {
            reader: reader(epoch),
            program: program.unwrap().unwrap(),
            floor: mark(floor),
            created_ns: 1000,
            is_retained: true,
            messages: numbers.iter().map(message).collect(),
        }
    }

    /// Returns the number of accepted messages, and the code of the obstacle.
    fn offer(&mut self, batch: &StreamBatch) -> (u32, Option<String>) {
        match self.one(Command::StreamBatch(Box::new(batch.clone()))) {
            Outcome::StreamAccepted {
                count, obstacle, ..
            } => (count, obstacle.map(|it| it.code)),
            other => panic!("{other:?}"),
        }
    }

    fn open_stream(&mut self, epoch: u64) -> StreamRecord {
        match self.one(Command::OpenStream(reader(epoch))) {
            Outcome::StreamPosition { record, .. } => *record,
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_batch_stops_at_a_busy_mailbox_and_may_be_repeated() {
    let mut bench = with_sleeping_counter();
    let first = bench.batch(1, 0, &[1, 2, 4]);
    for _ in 0..2 {
        assert_eq!(bench.offer(&first), (2, Some(codes::BUSY.to_owned())));
    }
    bench.advance(1000);
    assert_eq!(bench.count("Counter/a"), 3);
    let second = bench.batch(1, 2, &[4, 8]);
    assert_eq!(bench.offer(&second), (2, None));
    // A late copy has messages that the shard remembers only through the floor.
    assert_eq!(bench.offer(&first), (3, None));
    assert_eq!((bench.count("Counter/a"), bench.dead().len()), (15, 0));
}

#[test]
fn a_new_reader_learns_what_was_accepted_and_shuts_out_the_old_one() {
    let mut bench = Bench::new();
    let batch = bench.batch(1, 1, &[2, 4]);
    bench.offer(&batch);
    bench.reopen(Arc::new(ModelEngine));
    let record = bench.open_stream(2);
    assert_eq!(record.floor, Some((reader(1).epoch, mark(1))));
    assert_eq!(record.accepted, [mark(2), mark(4)]);
    let late = Command::StreamBatch(Box::new(bench.batch(1, 2, &[8])));
    assert!(matches!(bench.one(late), Outcome::StreamPosition { .. }));
    assert_eq!(bench.open_stream(1), record);
    assert_eq!(bench.count("Counter/a"), 6);
}

#[test]
fn instances_that_another_program_has_selected_get_no_messages() {
    let mut bench = Bench::new();
    let batch = bench.batch(1, 0, &[1]);
    let mut next = program();
    next.workers.pop();
    bench.deploy(&next);
    assert_eq!(bench.offer(&batch), (0, Some(codes::BUSY.to_owned())));
    assert_eq!(bench.status("Counter/a"), "none");
}

#[test]
fn a_batch_ends_with_the_budget_of_its_command() {
    let mut bench = Bench::new();
    bench.one(Command::Share(1));
    let batch = bench.batch(1, 0, &[1, 2]);
    assert_eq!(bench.offer(&batch), (1, None));
}

#[test]
fn a_stream_waits_while_its_worker_has_too_many_dead_letters() {
    let mut bench = Bench::new();
    let mut limits = ShardLimits {
        dead_letters: 3,
        ..ShardLimits::default()
    };
    limits.turn.message_bytes = 1;
    bench.one(Command::Configure(Box::new(limits)));
    let batch = bench.batch(1, 0, &[1, 2, 3, 4, 5, 6]);
    assert_eq!(bench.offer(&batch), (3, Some(codes::BUSY.to_owned())));
    assert_eq!(bench.dead().len(), 3);
}
