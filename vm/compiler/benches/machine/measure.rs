//! Times workloads as the median of several rounds, interleaving the workloads being compared.
//!
//! Uses thread CPU time to reduce the effect of other load on the host.

use std::hint::black_box;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// Rounds per workload. Odd, so that the median is a measured value.
const ROUNDS: usize = 21;

/// Target duration of a round.
const ROUND: Duration = Duration::from_millis(10);

/// Returns the median duration of one call in nanoseconds.
pub(crate) fn nanoseconds<T>(mut work: impl FnMut() -> T) -> f64 {
    let mut many = |times: u64| {
        for _ in 0..times {
            black_box(work());
        }
    };
    medians(&mut [&mut many])[0]
}

/// Returns the median nanoseconds per iteration of each workload. A workload takes its iteration count.
pub(crate) fn medians(workloads: &mut [&mut dyn FnMut(u64)]) -> Vec<f64> {
    let times: Vec<u64> = workloads
        .iter_mut()
        .map(|workload| calibrated(*workload))
        .collect();
    let mut rounds = vec![Vec::with_capacity(ROUNDS); workloads.len()];
    for _ in 0..ROUNDS {
        for ((workload, times), rounds) in workloads.iter_mut().zip(&times).zip(&mut rounds) {
            rounds.push(time_of(*workload, *times).as_nanos() as f64 / *times as f64);
        }
    }
    rounds.iter_mut().map(|rounds| median(rounds)).collect()
}

/// Returns the number of iterations that fill one round.
fn calibrated(workload: &mut dyn FnMut(u64)) -> u64 {
    let mut times = 1;
    loop {
        let took = time_of(workload, times);
        if took >= ROUND / 2 {
            let each = took.as_nanos() as u64 / times;
            return (ROUND.as_nanos() as u64 / each.max(1)).max(1);
        }
        times *= 2;
    }
}

fn time_of(workload: &mut dyn FnMut(u64), times: u64) -> Duration {
    let begin = cpu_time();
    workload(times);
    cpu_time() - begin
}

fn cpu_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

fn median(values: &mut [f64]) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
