//! Effective memory access time (EMAT): the mean cost of a memory access, in closed form.
//!
//! Source: lecture notes, definition 7.17 and example 7.2. The definition omits the data access that follows
//! a page walk, but the example includes it. [`Form::Example`] follows the example and real hardware;
//! [`Form::Definition`] follows the printed formula.
mod formula;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Invalid;
pub use formula::Formula;

/// The variant of the formula, which determines the cost of a TLB miss.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Form {
    /// A miss costs the page walk and the data access. A page fault adds its service time, because the
    /// instruction is restarted.
    Example,
    /// As defined in the lecture notes: a miss costs only the walk if the page is present, and only the fault
    /// service time if it is not.
    Definition,
    /// As in many textbooks: a page fault costs its service time and the data access, but not the walk.
    NoWalkOnFault,
}

impl Form {
    /// All variants.
    pub const ALL: [Self; 3] = [Self::Example, Self::Definition, Self::NoWalkOnFault];

    /// Returns the name of the variant.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Example => "example",
            Self::Definition => "definition",
            Self::NoWalkOnFault => "no_walk_on_fault",
        }
    }
}

/// A parameter of the EMAT formula.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(usize)]
pub enum Term {
    /// `h`: the hit rate of the first-level TLB.
    HitRate,
    /// `t`: the lookup time of the first-level TLB.
    TlbTime,
    /// `m`: the time of one memory access.
    MemoryTime,
    /// `n`: the number of memory accesses per page walk. As a mean, it can be fractional.
    Levels,
    /// `p`: the fraction of page walks that find the page present.
    PageHitRate,
    /// `S`: the service time of a page fault.
    FaultTime,
    /// The fraction of page faults whose victim is dirty and must be written back first.
    DirtyFraction,
    /// The time of a write-back, as a multiple of `S`.
    WriteBack,
    /// `h2`: the fraction of first-level TLB misses that hit the second-level TLB.
    SecondHitRate,
    /// `t2`: the lookup time of the second-level TLB.
    SecondTlbTime,
    /// The hit rate of the data cache in front of memory.
    CacheHitRate,
    /// The lookup time of the data cache.
    CacheTime,
}

impl Term {
    /// All terms, in the order in which [`Emat`] stores them.
    pub const ALL: [Self; TERMS] = [
        Self::HitRate,
        Self::TlbTime,
        Self::MemoryTime,
        Self::Levels,
        Self::PageHitRate,
        Self::FaultTime,
        Self::DirtyFraction,
        Self::WriteBack,
        Self::SecondHitRate,
        Self::SecondTlbTime,
        Self::CacheHitRate,
        Self::CacheTime,
    ];

    /// Returns the name of the term, as used in error messages.
    pub const fn name(self) -> &'static str {
        match self {
            Self::HitRate => "h",
            Self::TlbTime => "t",
            Self::MemoryTime => "m",
            Self::Levels => "n",
            Self::PageHitRate => "p",
            Self::FaultTime => "S",
            Self::DirtyFraction => "dirty_fraction",
            Self::WriteBack => "write_back",
            Self::SecondHitRate => "h2",
            Self::SecondTlbTime => "t2",
            Self::CacheHitRate => "cache_hit_rate",
            Self::CacheTime => "cache_time",
        }
    }

    const fn is_rate(self) -> bool {
        matches!(
            self,
            Self::HitRate
                | Self::PageHitRate
                | Self::DirtyFraction
                | Self::SecondHitRate
                | Self::CacheHitRate
        )
    }

    /// Returns a description of the term's valid range, for error messages.
    pub const fn allowed(self) -> &'static str {
        if self.is_rate() { "a rate from 0 to 1" } else { "a finite number of at least 0" }
    }

    /// Returns `true` if `value` is in the term's valid range.
    pub fn allows(self, value: f64) -> bool {
        if self.is_rate() { (0.0..=1.0).contains(&value) } else { value >= 0.0 && value.is_finite() }
    }
}

/// The number of variants of [`Term`].
pub const TERMS: usize = 12;

/// The components of the mean access time.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Parts {
    /// Time spent in TLB lookups.
    pub tlb: f64,
    /// Time spent in page walks.
    pub walk: f64,
    /// Time spent accessing the data.
    pub data: f64,
    /// Time spent servicing page faults.
    pub fault: f64,
}

impl Parts {
    /// Returns the sum of the components, which is the mean access time.
    pub fn sum(self) -> f64 {
        self.tlb + self.walk + self.data + self.fault
    }
}

/// The parameters of the EMAT formula, in the order of [`Term::ALL`].
///
/// ```
/// use distlab_memory::emat::{Emat, Form};
/// let three_levels = Emat::new(0.8, 5.0, 100.0, 3.0);
/// assert_eq!(three_levels.time(Form::Example), 165.0);
/// assert_eq!(three_levels.time(Form::Definition), 145.0);
/// ```
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Emat(pub [f64; TERMS]);

impl Emat {
    /// Creates the parameters for a machine with one TLB, no page faults and no data cache: TLB hit rate `h`,
    /// TLB lookup time `t`, memory access time `m`, and `n` memory accesses per page walk.
    pub fn new(h: f64, t: f64, m: f64, n: f64) -> Self {
        let mut plain = Self([0.0; TERMS]);
        let given = [(Term::HitRate, h), (Term::TlbTime, t), (Term::MemoryTime, m), (Term::Levels, n)];
        for (term, value) in given.into_iter().chain([(Term::PageHitRate, 1.0), (Term::WriteBack, 1.0)]) {
            plain.set(term, value);
        }
        plain
    }

    /// Returns the value of `term`.
    #[inline]
    pub fn get(&self, term: Term) -> f64 {
        self.0[term as usize]
    }

    /// Sets the value of `term`.
    #[inline]
    pub fn set(&mut self, term: Term, value: f64) {
        self.0[term as usize] = value;
    }

    /// Checks all terms, and returns an error for the first that is out of range.
    pub fn check(&self) -> Result<(), Invalid> {
        match Term::ALL.into_iter().find(|term| !term.allows(self.get(*term))) {
            Some(term) => Err(Invalid::new(term.name(), self.get(term), term.allowed())),
            None => Ok(()),
        }
    }

    /// Returns the mean access time, in the same unit as the time parameters.
    pub fn time(&self, form: Form) -> f64 {
        let Self([h, t, m, n, p, _, _, _, h2, t2, ..]) = *self;
        let (data, walk, fault) = (self.data(), n * m, self.fault());
        let (hit, lookups) = (t + data, t + t2);
        let walked = lookups + self.miss_time(form, p, walk, data, fault);
        h * hit + (1.0 - h) * (h2 * (lookups + data) + (1.0 - h2) * walked)
    }

    /// Like [`time`](Self::time), but fails if the result overflows. The error names the largest term.
    pub fn finite_time(&self, form: Form) -> Result<f64, Invalid> {
        Formula::new(form).time(self)
    }

    /// Returns the mean cost of an access that missed both TLBs, excluding the TLB lookups.
    fn miss_time(&self, form: Form, p: f64, walk: f64, data: f64, fault: f64) -> f64 {
        match form {
            Form::Example => p * (walk + data) + (1.0 - p) * (walk + fault + data),
            Form::Definition => p * walk + (1.0 - p) * fault,
            Form::NoWalkOnFault => p * (walk + data) + (1.0 - p) * (fault + data),
        }
    }

    /// Breaks the mean access time down into its components.
    pub fn parts(&self, form: Form) -> Parts {
        let Self([h, t, m, n, p, _, _, _, h2, t2, ..]) = *self;
        let second = 1.0 - h;
        let walks = second * (1.0 - h2);
        let (walked, reached) = match form {
            Form::Example => (walks, 1.0),
            Form::Definition => (walks * p, h + second * h2),
            Form::NoWalkOnFault => (walks * p, 1.0),
        };
        Parts {
            tlb: t + second * t2,
            walk: walked * n * m,
            data: reached * self.data(),
            fault: walks * (1.0 - p) * self.fault(),
        }
    }

    /// Returns the mean time of a data access: a cache lookup, plus a memory access on a miss.
    fn data(&self) -> f64 {
        let missed = 1.0 - self.get(Term::CacheHitRate);
        self.get(Term::CacheTime) + missed * self.get(Term::MemoryTime)
    }

    /// Returns the mean service time of a page fault, including the write-back of a dirty victim.
    fn fault(&self) -> f64 {
        self.get(Term::FaultTime) * (1.0 + self.get(Term::DirtyFraction) * self.get(Term::WriteBack))
    }

    /// Returns the value of `term` for which the mean access time equals `target`, with all other terms
    /// fixed.
    pub fn solve(&self, term: Term, target: f64, form: Form) -> Result<f64, Unsolvable> {
        Formula::new(form).solve(self, term, target)
    }
}

/// Rounds a time to 12 significant digits, so that a message shows no rounding error.
fn rounded(time: f64) -> f64 {
    format!("{time:.11e}").parse().unwrap_or(time)
}

/// The reason why no value of a term gives the target access time.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Unsolvable {
    /// The access time does not depend on the term.
    #[error("the access time is {time} whatever {term} is")]
    Indifferent {
        /// The name of the term.
        term: &'static str,
        /// The access time for any value of the term.
        time: f64,
    },
    /// The access time already overflows when the term is 0 or 1.
    #[error("the access time is not finite when {term} is 0 or 1")]
    Overflow {
        /// The name of the term.
        term: &'static str,
    },
    /// The target is outside the range of times that the term can produce.
    #[error("no {term} makes the access time {target}: it can be from {} to {}", rounded(bounds.0), rounded(bounds.1))]
    Unreachable {
        /// The name of the term.
        term: &'static str,
        /// The target access time.
        target: f64,
        /// The minimum and maximum access time over the term's valid range.
        bounds: (f64, f64),
    },
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn example() -> Emat {
        Emat::new(0.8, 5.0, 100.0, 3.0)
    }

    #[test]
    fn matches_the_example_of_the_lecture_notes() {
        assert_eq!(example().time(Form::Example), 165.0);
        assert_eq!(Emat::new(0.98, 5.0, 100.0, 3.0).time(Form::Example), 111.0);
        assert_eq!(example().time(Form::Definition), 145.0);
        assert_eq!(Emat::new(0.98, 5.0, 100.0, 3.0).time(Form::Definition), 109.0);
    }

    #[test]
    fn a_fault_adds_its_service_to_the_example() {
        let mut it = example();
        it.set(Term::PageHitRate, 0.9);
        it.set(Term::FaultTime, 8e6);
        let expected = 165.0 + 0.2 * 0.1 * 8e6;
        assert!((it.time(Form::Example) - expected).abs() < 1e-6);
        it.set(Term::DirtyFraction, 0.5);
        assert!((it.time(Form::Example) - (165.0 + 0.2 * 0.1 * 12e6)).abs() < 1e-6);
        // The textbook variant does not charge the walk to accesses that fault.
        it.set(Term::DirtyFraction, 0.0);
        assert!((it.time(Form::NoWalkOnFault) - (expected - 0.2 * 0.1 * 300.0)).abs() < 1e-6);
    }

    #[test]
    fn second_tlb_avoids_walks_and_cache_avoids_memory_accesses() {
        let mut it = example();
        it.set(Term::SecondHitRate, 1.0);
        it.set(Term::SecondTlbTime, 7.0);
        assert!((it.time(Form::Example) - (105.0 + 0.2 * 7.0)).abs() < 1e-9);
        let mut it = example();
        it.set(Term::CacheHitRate, 0.9);
        it.set(Term::CacheTime, 4.0);
        // Every access costs 5 + (4 + 0.1 * 100), and a fifth of them add a walk of 300.
        assert!((it.time(Form::Example) - (19.0 + 60.0)).abs() < 1e-9);
    }

    #[test]
    fn solve_explains_why_there_is_no_solution() {
        let it = example();
        assert_eq!(it.solve(Term::HitRate, 111.0, Form::Example).map(|h| (h * 1e9).round() / 1e9), Ok(0.98));
        let error = it.solve(Term::HitRate, 500.0, Form::Example).unwrap_err();
        assert_eq!(error.to_string(), "no h makes the access time 500: it can be from 105 to 405");
        let error = it.solve(Term::FaultTime, 500.0, Form::Example).unwrap_err();
        assert_eq!(error.to_string(), "the access time is 165 whatever S is");
    }

    #[test]
    fn every_term_is_checked() {
        for term in Term::ALL {
            for bad in [-0.5, f64::NAN, f64::INFINITY] {
                let mut it = example();
                it.set(term, bad);
                assert_eq!(it.check().unwrap_err().parameter, term.name());
            }
        }
        assert_eq!(example().check(), Ok(()));
    }

    #[test]
    fn overflow_error_names_the_largest_term() {
        let mut it = example();
        it.set(Term::PageHitRate, 0.5);
        it.set(Term::FaultTime, 1e308);
        it.set(Term::DirtyFraction, 1.0);
        it.set(Term::WriteBack, 10.0);
        let error = it.finite_time(Form::Example).unwrap_err();
        assert_eq!(
            (&*error.parameter, error.allowed),
            ("S", "a value small enough that the access time is finite")
        );
        // No access faults, but the fault time is infinite, and 0 times infinity is NaN.
        it.set(Term::PageHitRate, 1.0);
        assert!(it.time(Form::Example).is_nan() && it.finite_time(Form::Example).is_err());
        let found = it.solve(Term::HitRate, 200.0, Form::Example);
        assert_eq!(found, Err(Unsolvable::Overflow { term: "h" }));
        assert_eq!(example().finite_time(Form::Example), Ok(165.0));
    }

    /// Reference implementation: sums probability times cost over each kind of access.
    fn by_cases(it: &Emat, form: Form) -> f64 {
        let g = |term| it.get(term);
        let data = g(Term::CacheTime) + (1.0 - g(Term::CacheHitRate)) * g(Term::MemoryTime);
        let (h, h2, p) = (g(Term::HitRate), g(Term::SecondHitRate), g(Term::PageHitRate));
        let (t, t2, walk) = (g(Term::TlbTime), g(Term::SecondTlbTime), g(Term::Levels) * g(Term::MemoryTime));
        let (d, s) = (g(Term::DirtyFraction), g(Term::FaultTime));
        let (present, absent) = match form {
            Form::Example => (walk + data, walk + data),
            Form::Definition => (walk, 0.0),
            Form::NoWalkOnFault => (walk + data, data),
        };
        let faults = (1.0 - h) * (1.0 - h2) * (1.0 - p);
        [
            (h, t + data),
            ((1.0 - h) * h2, t + t2 + data),
            ((1.0 - h) * (1.0 - h2) * p, t + t2 + present),
            (faults * (1.0 - d), t + t2 + absent + s),
            (faults * d, t + t2 + absent + s + s * g(Term::WriteBack)),
        ]
        .iter()
        .map(|(probability, cost)| probability * cost)
        .sum()
    }

    fn any_emat() -> impl Strategy<Value = Emat> {
        prop::array::uniform12(0.0..=1.0_f64).prop_map(|mut values| {
            for term in Term::ALL.into_iter().filter(|it| !it.is_rate()) {
                values[term as usize] *= 1000.0;
            }
            Emat(values)
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2000))]
        #[test]
        fn closed_form_is_the_mean_over_the_kinds_of_access(it in any_emat(), form in prop::sample::select(&Form::ALL[..])) {
            let (time, slow) = (it.time(form), by_cases(&it, form));
            prop_assert!((time - slow).abs() <= 1e-9 * (1.0 + slow), "{time} {slow}");
            prop_assert!((it.parts(form).sum() - slow).abs() <= 1e-9 * (1.0 + slow));
        }

        #[test]
        fn solving_is_the_inverse(it in any_emat(), term in prop::sample::select(&Term::ALL[..]), form in prop::sample::select(&Form::ALL[..])) {
            let target = it.time(form);
            if let Ok(found) = it.solve(term, target, form) {
                let mut again = it;
                again.set(term, found);
                prop_assert!((again.time(form) - target).abs() <= 1e-6 * (1.0 + target));
                prop_assert!(term.allows(found));
            }
        }
    }
}
