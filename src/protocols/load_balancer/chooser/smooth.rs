//! nginx's smooth weighted round robin, without its scan.
//!
//! In each turn every server's credit grows by its weight. The server with the most credit is chosen, and pays
//! the sum of the weights. Between its turns a server's credit is a linear function of the turn, so a kinetic
//! tournament (Basch, Guibas and Hershberger 1997) finds the maximum: each match is replayed only when one of its
//! servers changes, or at the turn when the loser overtakes the winner.
//!
//! Unlike in nginx, a server that is excluded from one try keeps earning credit. Otherwise a fanout of 2 would
//! give one of three equal servers half of all forwards.
use distlab_data::{Deserialize, Serialize};

/// The credit of a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Account {
    /// The credit at turn `since`.
    credit: i64,
    since: u64,
    weight: u32,
}

/// The result of a subtree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Match {
    /// The candidate with the most credit.
    winner: Option<u32>,
    /// The first turn at which a match in the subtree has another winner.
    expires: u64,
}

/// The state of the order. `matches` is a complete binary tree: the root has index 1, and the second half holds
/// the leaves.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Smooth {
    accounts: Vec<Account>,
    matches: Vec<Match>,
    /// The sum of the weights.
    total: i64,
    turn: u64,
}

impl Smooth {
    pub fn new(servers: usize) -> Self {
        let matches = vec![Match { winner: None, expires: u64::MAX }; 2 * servers.next_power_of_two()];
        Self { accounts: vec![Account::default(); servers], matches, total: 0, turn: 0 }
    }

    pub fn set(&mut self, server: u32, weight: u32, is_candidate: bool) {
        let (leaf, old) = (self.matches.len() / 2 + server as usize, self.accounts[server as usize].weight);
        let winner = is_candidate.then_some(server);
        if (old, self.matches[leaf].winner) != (weight, winner) {
            self.total += i64::from(weight) - i64::from(old);
            self.matches[leaf].winner = winner;
            self.update(server, self.credit(server), weight);
        }
    }

    /// Takes one turn, and returns its server.
    pub fn next(&mut self) -> Option<u32> {
        self.matches[1].winner?;
        self.turn += 1;
        self.replay_expired(1);
        let server = self.matches[1].winner?;
        self.update(server, self.credit(server) - self.total, self.accounts[server as usize].weight);
        Some(server)
    }

    fn credit(&self, server: u32) -> i64 {
        let Account { credit, since, weight } = self.accounts[server as usize];
        credit + i64::from(weight) * (self.turn - since) as i64
    }

    /// Sets a server's account, and replays its matches.
    fn update(&mut self, server: u32, credit: i64, weight: u32) {
        self.accounts[server as usize] = Account { credit, since: self.turn, weight };
        let mut at = self.matches.len() / 2 + server as usize;
        while at > 1 {
            at /= 2;
            self.play(at);
        }
    }

    fn replay_expired(&mut self, at: usize) {
        if self.matches[at].expires <= self.turn {
            self.replay_expired(2 * at);
            self.replay_expired(2 * at + 1);
            self.play(at);
        }
    }

    /// Decides the match between the winners of the two subtrees of `at`. The left one wins a tie.
    fn play(&mut self, at: usize) {
        let (left, right) = (self.matches[2 * at], self.matches[2 * at + 1]);
        let mut result =
            Match { winner: left.winner.or(right.winner), expires: left.expires.min(right.expires) };
        if let (Some(left), Some(right)) = (left.winner, right.winner) {
            let lead = self.credit(left) - self.credit(right);
            // `margin` is the credit that the loser can gain on the winner and still lose.
            let (winner, loser, margin) =
                if lead >= 0 { (left, right, lead) } else { (right, left, -lead - 1) };
            let weight = |it: u32| self.accounts[it as usize].weight;
            let gain = weight(loser).saturating_sub(weight(winner));
            if let Some(turns) = margin.unsigned_abs().checked_div(gain.into()) {
                result.expires = result.expires.min(self.turn + turns + 1);
            }
            result.winner = Some(winner);
        }
        self.matches[at] = result;
    }
}
