//! The names and options of the page replacement policies.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Invalid;

/// A page replacement policy, which chooses the page to evict when a frame is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// First in, first out: evicts the page that was loaded first.
    #[serde(rename = "fifo")]
    Fifo,
    /// Evicts the least recently used page.
    #[serde(rename = "lru")]
    Lru,
    /// Evicts the most recently used page.
    #[serde(rename = "mru")]
    Mru,
    /// Like FIFO, but a page that was referenced since the hand last passed it gets a second chance (Corbato
    /// 1968).
    #[serde(rename = "clock")]
    Clock,
    /// Evicts the page with the fewest uses since it was loaded. Ties go to the page that reached that count
    /// first.
    #[serde(rename = "lfu")]
    Lfu,
    /// Evicts a random page.
    #[serde(rename = "random")]
    Random,
    /// Evicts the page whose next use is furthest in the future (Belady 1966). Needs the whole reference
    /// string in advance.
    #[serde(rename = "opt")]
    Opt,
    /// Adaptive replacement cache: balances recency and frequency, using ghost lists of evicted pages
    /// (Megiddo and Modha 2003).
    #[serde(rename = "arc")]
    Arc,
    /// New pages enter a FIFO queue, and pages that return after eviction from it enter an LRU list (Johnson
    /// and Shasha 1994, full version).
    #[serde(rename = "2q")]
    TwoQ,
    /// A small, a main and a ghost FIFO queue, with no reordering on a hit (Yang et al. 2023).
    #[serde(rename = "s3-fifo")]
    S3Fifo,
    /// One FIFO queue with a hand; referenced pages keep their position (Zhang et al. 2024).
    #[serde(rename = "sieve")]
    Sieve,
    /// Not recently used: prefers pages not referenced since the last clock interrupt, then clean pages, then
    /// the oldest (Tanenbaum).
    #[serde(rename = "nru")]
    Nru,
    /// CLOCK with a dirty bit: prefers unreferenced clean pages, then unreferenced dirty ones, then
    /// referenced clean ones. Ties go to the next page under the hand (Silberschatz et al.).
    #[serde(rename = "enhanced-second-chance")]
    EnhancedSecondChance,
    /// Evicts the page with the smallest counter; each clock interrupt shifts a page's referenced bit into
    /// its counter. Ties go to the oldest page (Tanenbaum).
    #[serde(rename = "aging")]
    Aging,
    /// Last in, first out: evicts the page that was loaded last.
    #[serde(rename = "lifo")]
    Lifo,
}

/// The description of the allowed policies in the error that rejects [`Kind::Opt`] where pages are accessed
/// one at a time.
pub const NEEDS_THE_FUTURE: &str = "a policy that does not need to know the future";

impl Kind {
    /// All policies.
    pub const ALL: [Self; 15] = [
        Self::Fifo,
        Self::Lru,
        Self::Mru,
        Self::Clock,
        Self::Lfu,
        Self::Random,
        Self::Opt,
        Self::Arc,
        Self::TwoQ,
        Self::S3Fifo,
        Self::Sieve,
        Self::Nru,
        Self::EnhancedSecondChance,
        Self::Aging,
        Self::Lifo,
    ];

    /// Returns the name of the policy.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Fifo => "fifo",
            Self::Lru => "lru",
            Self::Mru => "mru",
            Self::Clock => "clock",
            Self::Lfu => "lfu",
            Self::Random => "random",
            Self::Opt => "opt",
            Self::Arc => "arc",
            Self::TwoQ => "2q",
            Self::S3Fifo => "s3-fifo",
            Self::Sieve => "sieve",
            Self::Nru => "nru",
            Self::EnhancedSecondChance => "enhanced-second-chance",
            Self::Aging => "aging",
            Self::Lifo => "lifo",
        }
    }

    /// Returns the policy called `name`.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == name)
    }
}

/// Default number of references per clock interrupt for NRU, chosen to exceed the length of a typical
/// textbook exercise. Aging (`AGING_TICK`) defaults to an interrupt after every reference.
pub(super) const NRU_TICK: u64 = 100;
pub(super) const AGING_TICK: u64 = 1;

/// Options of individual policies. The defaults come from each policy's paper, from textbooks or from
/// libCacheSim.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// CLOCK: whether a newly loaded page has its referenced bit set. Textbooks set it, and libCacheSim does
    /// not.
    pub insert_referenced: bool,
    /// 2Q: the size of the queue of new pages, as a fraction of the frames.
    pub in_ratio: f64,
    /// 2Q: the size of the ghost queue, as a multiple of the number of frames.
    pub out_ratio: f64,
    /// S3-FIFO: the size of the small queue, as a fraction of the frames. The queue has at least one frame.
    pub small_ratio: f64,
    /// S3-FIFO: the size of the ghost queue, as a multiple of the number of frames.
    pub ghost_ratio: f64,
    /// S3-FIFO: the number of hits in the small queue that promotes a page to the main queue.
    pub move_to_main: u8,
    /// S3-FIFO: whether, until the first eviction, new pages go to the main queue when the small queue is
    /// full. libCacheSim has done so since December 2024; in the paper they all go to the small queue.
    pub fill_main: bool,
    /// Random: the seed for choosing victims.
    pub seed: u64,
    /// NRU, aging and enhanced second chance: the number of references per clock interrupt. `None` means 100,
    /// 1 and no interrupts, respectively.
    pub tick: Option<u64>,
    /// Aging: the width of each counter, from 1 to 32 bits.
    pub counter_bits: u8,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            insert_referenced: true,
            in_ratio: 0.25,
            out_ratio: 0.5,
            small_ratio: 0.1,
            ghost_ratio: 0.9,
            move_to_main: 2,
            fill_main: true,
            seed: 0,
            tick: None,
            counter_bits: 8,
        }
    }
}

impl Options {
    /// Checks all options, and returns an error for the first that is out of range.
    pub fn check(&self) -> Result<(), Invalid> {
        let ratios = [
            ("in_ratio", self.in_ratio, 1.0),
            ("out_ratio", self.out_ratio, 16.0),
            ("small_ratio", self.small_ratio, 1.0),
            ("ghost_ratio", self.ghost_ratio, 16.0),
        ];
        for (name, ratio, max) in ratios {
            if !(0.0..=max).contains(&ratio) {
                let allowed = if max == 1.0 { "a share from 0 to 1" } else { "a ratio from 0 to 16" };
                return Err(Invalid::new(name, ratio, allowed));
            }
        }
        if self.move_to_main == 0 {
            return Err(Invalid::new("move_to_main", 0, "a number from 1 to 255"));
        }
        if self.tick == Some(0) {
            return Err(Invalid::new("tick", 0, "at least 1 reference"));
        }
        if !(1..=32).contains(&self.counter_bits) {
            return Err(Invalid::new("counter_bits", self.counter_bits, "a number of bits from 1 to 32"));
        }
        Ok(())
    }
}
