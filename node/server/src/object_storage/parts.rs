//! The number and sizes of the parts of an object.

/// The limits of one object.
#[derive(Clone, Copy, Debug)]
pub(super) struct Parts {
    pub(super) count_max: usize,
    pub(super) small_bytes: usize,
    pub(super) large_bytes: usize,
}

impl Parts {
    /// S3 allows 10,000 parts. Small ones are then enough for 78 GiB, and large ones for 664 GiB.
    pub(super) const S3: Parts = Parts {
        count_max: 10_000,
        small_bytes: 8 << 20,
        large_bytes: 68 << 20,
    };

    /// Returns the part size that leaves room for twice the largest backup so far.
    pub(super) fn part_bytes(self, largest_bytes: u64) -> usize {
        if largest_bytes > (self.count_max / 2) as u64 * self.small_bytes as u64 {
            self.large_bytes
        } else {
            self.small_bytes
        }
    }

    /// Returns the size of an object whose backup may continue in another one.
    pub(super) fn volume_bytes(self) -> u64 {
        self.count_max as u64 * self.large_bytes as u64
    }
}
