//! The only source of chance in a scene.

use std::time::Duration;

/// Random numbers that depend only on their seed (SplitMix64).
pub(super) struct Dice(pub(in crate::relay::tests) u64);

impl Dice {
    pub(super) fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = [
            (30, 0xBF58_476D_1CE4_E5B9),
            (27, 0x94D0_49BB_1331_11EB),
            (31, 1),
        ]
        .into_iter()
        .fold(self.0, |it, (shift, factor)| {
            (it ^ it >> shift).wrapping_mul(factor)
        });
        (mixed % end as u64) as usize
    }

    pub(super) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    pub(in crate::relay::tests) fn time(&mut self) -> Duration {
        let most = self.pick(&[40, 300, 4_000]);
        Duration::from_millis(self.below(most) as u64)
    }
}
