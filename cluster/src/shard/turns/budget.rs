//! [`InstructionBudget`]: how much work the current command may do, and how much it has done.

/// The instructions of a background command's budget that are charged for each row that it scans.
const ROW_INSTRUCTIONS: u64 = 1_000;

/// The extra instructions charged for a job from another shard or a timer, whose instance is unlikely to be cached.
/// With this charge, one command's budget covers about fifty such jobs.
const POOLED_SURCHARGE: u64 = 1_800;

/// The last millisecond of shard time with deliveries or timers, and the instructions that they have spent. It is stored.
pub(crate) type Pool = (u64, u64);

#[derive(Default)]
pub(crate) struct InstructionBudget {
    /// The instructions charged to the current command.
    spent: u64,
    /// The budget of a command under fair scheduling; `None` if the run queue is strictly FIFO.
    pub(crate) share: Option<u64>,
    /// The budget of the current command, if it is a `Command::Slice` of background work or a batch of a stream.
    pub(crate) slice: Option<u64>,
    pool: Pool,
    /// The instructions that each job of the command is charged beyond `delivery_instructions`.
    surcharge: u64,
}

impl InstructionBudget {
    pub(crate) fn new(share: Option<u64>, pool: Pool) -> InstructionBudget {
        InstructionBudget {
            share,
            pool,
            ..InstructionBudget::default()
        }
    }

    /// Begins a command, or continues one that has already spent instructions in another shard.
    pub(crate) fn begin(&mut self, spent: u64, slice: Option<u64>) {
        self.spent = spent;
        self.slice = slice;
    }

    pub(crate) const fn spent(&self) -> u64 {
        self.spent
    }

    pub(crate) const fn pool(&self) -> Pool {
        self.pool
    }

    pub(crate) const fn spend(&mut self, instructions: u64) {
        self.spent = self.spent.saturating_add(instructions);
    }

    /// Charges for one job. Every job costs something, so that a command always ends.
    pub(crate) fn spend_on_job(&mut self, instructions: u64) {
        self.spend(instructions.max(1).saturating_add(self.surcharge));
    }

    /// Returns the instructions that the current command may spend on jobs, which are at most `most`.
    pub(crate) fn limit(&self, most: u64) -> u64 {
        self.slice.or(self.share).unwrap_or(most).min(most)
    }

    /// Returns the number of rows that the current command may scan, at most `rows_max`.
    pub(crate) fn page_rows(&self, rows_max: usize) -> usize {
        let rows = |slice: u64| (slice / ROW_INSTRUCTIONS).clamp(1, rows_max as u64) as usize;
        self.slice.map_or(rows_max, rows)
    }

    /// Makes the command share its budget with the other pooled ones of this millisecond.
    pub(crate) const fn enter_pool(&mut self, now_ms: u64) {
        if self.pool.0 == now_ms {
            self.spend(self.pool.1);
        }
        self.surcharge = POOLED_SURCHARGE;
    }

    pub(crate) const fn leave_pool(&mut self, now_ms: u64) {
        self.surcharge = 0;
        self.pool = (now_ms, self.spent);
    }
}
