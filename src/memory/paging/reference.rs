//! Slow reference implementations of all policies, for tests. They follow the descriptions literally, with
//! linear searches over lists.
use distlab_sim::{Purpose, Rng};

use super::kind::{Kind, Options};
use super::replacement::Access;

/// A page with its referenced bit, dirty bit and aging counter. These are kept in arrival order, except that
/// enhanced second chance keeps them in frame order.
struct Marked {
    page: u64,
    used: bool,
    written: bool,
    counter: u64,
}

/// A set of frames under any policy. Unless noted otherwise, the next victim is at the front of a list.
pub struct Slow {
    kind: Kind,
    frames: usize,
    options: Options,
    /// Pages with their use counts. The order depends on the policy.
    main: Vec<(u64, u64)>,
    small: Vec<(u64, u64)>,
    ghosts: [Vec<u64>; 2],
    /// CLOCK: the circle of frames, with their referenced bits.
    circle: Vec<(u64, bool)>,
    /// The pages of NRU, enhanced second chance and aging.
    marked: Vec<Marked>,
    hand: usize,
    under_hand: Option<u64>,
    target: f64,
    /// S3-FIFO: whether any page has been evicted yet.
    evicted: bool,
    rng: Rng,
    /// OPT: the whole reference string. `now` is the index of the current reference.
    pub future: Vec<u64>,
    now: usize,
}

impl Slow {
    pub fn new(kind: Kind, frames: usize, options: Options) -> Self {
        let rng = Rng::stream(options.seed, Purpose::Memory, 0, 0);
        let (main, small, ghosts, circle, future, marked) = Default::default();
        let (hand, under_hand, target, now) = (0, None, 0.0, 0);
        Self {
            kind,
            frames,
            options,
            main,
            small,
            ghosts,
            circle,
            marked,
            hand,
            under_hand,
            target,
            evicted: false,
            rng,
            future,
            now,
        }
    }

    pub fn resident(&self) -> Vec<u64> {
        let mut all: Vec<u64> = self.main.iter().chain(&self.small).map(|(page, _)| *page).collect();
        all.extend(self.circle.iter().map(|(page, _)| *page).chain(self.marked.iter().map(|it| it.page)));
        all.sort_unstable();
        all
    }

    pub fn access(&mut self, page: u64, writes: bool) -> Access<u64> {
        let before = self.resident();
        match self.kind {
            Kind::Fifo | Kind::Lifo | Kind::Lru | Kind::Mru | Kind::Lfu | Kind::Random | Kind::Opt => {
                self.listed(page)
            }
            Kind::Clock => self.clock(page),
            Kind::Sieve => self.sieve(page),
            Kind::TwoQ => self.two_q(page),
            Kind::S3Fifo => self.s3_fifo(page),
            Kind::Arc => self.arc(page),
            Kind::Nru | Kind::Aging => self.ticking(page, writes),
            Kind::EnhancedSecondChance => self.enhanced(page, writes),
        }
        self.now += 1;
        if before.contains(&page) {
            return Access::Hit;
        }
        let after = self.resident();
        let evicted_pages: Vec<u64> = before.iter().copied().filter(|it| !after.contains(it)).collect();
        assert!(after.contains(&page) && evicted_pages.len() <= 1 && after.len() <= self.frames);
        evicted_pages.first().map_or(Access::Filled, |page| Access::Evicted(*page))
    }

    /// Implements the policies that need one list: new pages are appended, and the policy selects the victim.
    fn listed(&mut self, page: u64) {
        if let Some(at) = self.main.iter().position(|(other, _)| *other == page) {
            self.main[at].1 += 1;
            if matches!(self.kind, Kind::Lru | Kind::Mru | Kind::Lfu) {
                let used = self.main.remove(at);
                self.main.push(used);
            }
            return;
        }
        let entry = (page, 1);
        if self.main.len() < self.frames {
            return self.main.push(entry);
        }
        let at = match self.kind {
            Kind::Mru | Kind::Lifo => self.main.len() - 1,
            Kind::Lfu => {
                let least = self.main.iter().map(|(_, uses)| *uses).min().unwrap();
                self.main.iter().position(|(_, uses)| *uses == least).unwrap()
            }
            Kind::Random => {
                let at = self.rng.below(self.main.len() as u64) as usize;
                self.main[at] = entry; // The new page takes the victim's position.
                return;
            }
            Kind::Opt => (0..self.main.len()).max_by_key(|at| self.next_use(self.main[*at].0)).unwrap(),
            _ => 0,
        };
        self.main.remove(at);
        self.main.push(entry);
    }

    fn next_use(&self, page: u64) -> usize {
        let later = self.future[self.now + 1..].iter().position(|it| *it == page);
        later.unwrap_or(usize::MAX)
    }

    fn clock(&mut self, page: u64) {
        if let Some(entry) = self.circle.iter_mut().find(|(other, _)| *other == page) {
            entry.1 = true;
            return;
        }
        let entry = (page, self.options.insert_referenced);
        if self.circle.len() < self.frames {
            return self.circle.push(entry);
        }
        while self.circle[self.hand].1 {
            self.circle[self.hand].1 = false;
            self.hand = (self.hand + 1) % self.frames;
        }
        self.circle[self.hand] = entry;
        self.hand = (self.hand + 1) % self.frames;
    }

    /// Marks a resident page as used, or loads the page. It takes the victim's position if `in_place` is set,
    /// and is appended otherwise.
    fn mark(&mut self, page: u64, writes: bool, victim: impl Fn(&mut Self) -> usize, in_place: bool) {
        let fresh = Marked { page, used: true, written: writes, counter: 0 };
        if let Some(it) = self.marked.iter_mut().find(|it| it.page == page) {
            it.used = true;
            it.written |= writes;
        } else if self.marked.len() < self.frames {
            self.marked.push(fresh);
        } else {
            let at = victim(self);
            if in_place {
                self.marked[at] = fresh;
            } else {
                self.marked.remove(at);
                self.marked.push(fresh);
            }
        }
    }

    fn ticking(&mut self, page: u64, writes: bool) {
        let aging = self.kind == Kind::Aging;
        let victim = |it: &mut Self| {
            let class = |at: &usize| {
                let Marked { used, written, counter, .. } = it.marked[*at];
                if aging { (used, counter) } else { (used, written.into()) }
            };
            (0..it.frames).min_by_key(class).unwrap() // Ties go to the first page.
        };
        self.mark(page, writes, victim, false);
        let tick = self.options.tick.unwrap_or(if aging { 1 } else { 100 }) as usize;
        if (self.now + 1).is_multiple_of(tick) {
            for it in &mut self.marked {
                it.counter = it.counter >> 1 | u64::from(it.used) << (self.options.counter_bits - 1);
                it.used = false;
            }
        }
    }

    fn enhanced(&mut self, page: u64, writes: bool) {
        let victim = |it: &mut Self| {
            loop {
                for dirty in [false, true] {
                    for _ in 0..it.frames {
                        let at = it.hand;
                        it.hand = (at + 1) % it.frames;
                        let found = &mut it.marked[at];
                        if !found.used && found.written == dirty {
                            return at;
                        }
                        if dirty {
                            found.used = false;
                        }
                    }
                }
            }
        };
        self.mark(page, writes, victim, true);
        if self.options.tick.is_some_and(|it| (self.now as u64 + 1).is_multiple_of(it)) {
            self.marked.iter_mut().for_each(|it| it.used = false);
        }
    }

    /// Accesses a page under SIEVE. The oldest page is at the front, and the hand moves towards newer pages.
    fn sieve(&mut self, page: u64) {
        if let Some(entry) = self.main.iter_mut().find(|(other, _)| *other == page) {
            entry.1 = 1;
            return;
        }
        if self.main.len() == self.frames {
            let under = self.under_hand.and_then(|it| self.main.iter().position(|(page, _)| *page == it));
            let mut at = under.unwrap_or(0);
            while self.main[at].1 > 0 {
                self.main[at].1 = 0;
                at = (at + 1) % self.main.len();
            }
            self.under_hand = self.main.get(at + 1).map(|(page, _)| *page);
            self.main.remove(at);
        }
        self.main.push((page, 0));
    }

    fn two_q(&mut self, page: u64) {
        let share = |ratio: f64| (self.frames as f64 * ratio) as usize;
        let (small, remembered) = (share(self.options.in_ratio), share(self.options.out_ratio));
        if self.small.iter().any(|(other, _)| *other == page) {
            return;
        }
        if let Some(at) = self.main.iter().position(|(other, _)| *other == page) {
            let used = self.main.remove(at);
            return self.main.push(used);
        }
        let known = self.forget(0, page);
        if self.main.len() + self.small.len() == self.frames {
            if self.small.len() > small || self.main.is_empty() {
                let (victim, _) = self.small.remove(0);
                self.remember(0, victim, remembered);
            } else {
                self.main.remove(0);
            }
        }
        if known { self.main.push((page, 0)) } else { self.small.push((page, 0)) }
    }

    fn s3_fifo(&mut self, page: u64) {
        let share = |ratio: f64| (self.frames as f64 * ratio) as usize;
        let (small, remembered) = (share(self.options.small_ratio).max(1), share(self.options.ghost_ratio));
        if let Some(entry) = self.small.iter_mut().chain(&mut self.main).find(|(other, _)| *other == page) {
            entry.1 += 1;
            return;
        }
        let known = self.forget(0, page);
        self.evicted |= self.main.len() + self.small.len() == self.frames;
        while self.main.len() + self.small.len() == self.frames {
            if self.main.len() > self.frames - small || self.small.is_empty() {
                let (oldest, uses) = self.main.remove(0);
                if uses > 0 {
                    self.main.push((oldest, uses.min(3) - 1));
                }
                continue;
            }
            // Keep processing the small queue until a page is evicted or the queue is empty.
            while !self.small.is_empty() {
                let (oldest, uses) = self.small.remove(0);
                if uses < u64::from(self.options.move_to_main) {
                    self.remember(0, oldest, remembered);
                    break;
                }
                self.main.push((oldest, 0));
            }
        }
        let fills = self.options.fill_main && !self.evicted && self.small.len() >= small;
        if known || fills { self.main.push((page, 0)) } else { self.small.push((page, 0)) }
    }

    /// Accesses a page under ARC. In the paper's notation, `small` is T1, `main` is T2, `ghosts` are B1 and
    /// B2, and `target` is p.
    fn arc(&mut self, page: u64) {
        let c = self.frames;
        let position = |list: &[(u64, u64)]| list.iter().position(|(other, _)| *other == page);
        if let Some(at) = position(&self.small) {
            self.small.remove(at);
            return self.main.push((page, 0));
        }
        if let Some(at) = position(&self.main) {
            self.main.remove(at);
            return self.main.push((page, 0));
        }
        let full = self.small.len() + self.main.len() == c;
        let (b1, b2) = (self.ghosts[0].len() as f64, self.ghosts[1].len() as f64);
        if self.ghosts[0].contains(&page) {
            self.target = (self.target + (b2 / b1).max(1.0)).min(c as f64);
            self.forget(0, page);
            if full {
                self.arc_replace(false);
            }
            return self.main.push((page, 0));
        }
        if self.ghosts[1].contains(&page) {
            self.target = (self.target - (b1 / b2).max(1.0)).max(0.0);
            self.forget(1, page);
            if full {
                self.arc_replace(true);
            }
            return self.main.push((page, 0));
        }
        if full {
            if self.small.len() + self.ghosts[0].len() == c {
                if self.small.len() < c {
                    self.ghosts[0].remove(0);
                    self.arc_replace(false);
                } else {
                    self.small.remove(0);
                }
            } else {
                if self.small.len() + self.main.len() + self.ghosts[0].len() + self.ghosts[1].len() == 2 * c {
                    self.ghosts[1].remove(0);
                }
                self.arc_replace(false);
            }
        }
        self.small.push((page, 0));
    }

    fn arc_replace(&mut self, in_b2: bool) {
        let t1 = self.small.len() as f64;
        let from_t1 = t1 >= 1.0 && (in_b2 && t1 == self.target || t1 > self.target) || self.main.is_empty();
        if from_t1 {
            let (page, _) = self.small.remove(0);
            self.ghosts[0].push(page);
        } else {
            let (page, _) = self.main.remove(0);
            self.ghosts[1].push(page);
        }
    }

    fn forget(&mut self, ghosts: usize, page: u64) -> bool {
        let before = self.ghosts[ghosts].len();
        self.ghosts[ghosts].retain(|other| *other != page);
        self.ghosts[ghosts].len() < before
    }

    fn remember(&mut self, ghosts: usize, page: u64, capacity: usize) {
        self.ghosts[ghosts].push(page);
        if self.ghosts[ghosts].len() > capacity {
            self.ghosts[ghosts].remove(0);
        }
    }
}
