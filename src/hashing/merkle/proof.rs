//! Inclusion proofs (Merkle's authentication paths), which show that a pair is in a tree with a given root
//! hash.
use distlab_data::{Deserialize, Serialize};

use super::error::Error;
use super::key::{Key, Value};
use super::scheme::{MAX_HASH_BYTES, PairHash, Scheme};
use super::tree::Tree;

/// An inclusion proof: the hashes needed to recompute the root hash from one pair.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// The tree's hash function and encoding.
    pub scheme: Scheme,
    /// Index of the leaf that holds the pair.
    pub leaf: u32,
    /// Hashes of the pairs that precede the proven pair in its leaf.
    pub before: Vec<Vec<u8>>,
    /// Hashes of the pairs that follow the proven pair in its leaf.
    pub after: Vec<Vec<u8>>,
    /// Hashes of the siblings on the path from the leaf to the root, bottom up.
    pub siblings: Vec<Vec<u8>>,
}

impl Tree {
    /// Returns an inclusion proof for `key` and its current value, or [`Error::Missing`] if the key is
    /// absent.
    pub fn proof(&self, key: &Key) -> Result<Proof, Error> {
        let location = self.locate(key.clone())?;
        let (mut before, mut after, mut found) = (vec![], vec![], false);
        for (other, pair) in self.bucket(location.leaf, location.leaf + 1) {
            let hash = pair.hash[..self.scheme.width].to_vec();
            match other.key.cmp(key) {
                std::cmp::Ordering::Less => before.push(hash),
                std::cmp::Ordering::Equal => found = true,
                std::cmp::Ordering::Greater => after.push(hash),
            }
        }
        if !found {
            return Err(Error::Missing);
        }
        let sibling = |level: u32| {
            let index = location.leaf >> (self.shape.depth() - level) ^ 1;
            self.node(level as usize, index as usize).map(<[u8]>::to_vec)
        };
        let siblings = (1..=self.shape.depth()).rev().filter_map(sibling).collect();
        Ok(Proof { scheme: self.scheme, leaf: location.leaf, before, after, siblings })
    }
}

impl Proof {
    /// Returns `true` if this proof shows that the pair is in the tree with root hash `root`.
    pub fn verify(&self, root: &[u8], key: &Key, value: Value<'_>) -> bool {
        self.matches_root(root, &self.scheme.pair(key, value))
    }

    /// Like [`verify`](Self::verify), but takes the hash of the pair.
    pub fn verify_hash(&self, root: &[u8], hash: &[u8]) -> bool {
        pair_hash(&self.scheme, hash).is_some_and(|it| self.matches_root(root, &it))
    }

    fn matches_root(&self, root: &[u8], pair: &PairHash) -> bool {
        self.compute_root(pair).is_some_and(|it| it == root)
    }

    /// Recomputes the root hash from the hash of the pair. Returns `None` if the proof is malformed.
    fn compute_root(&self, pair: &PairHash) -> Option<Vec<u8>> {
        if self.scheme.width > MAX_HASH_BYTES
            || self.siblings.len() > 31
            || self.leaf >> self.siblings.len() != 0
        {
            return None;
        }
        let padded = |hashes: &[Vec<u8>]| -> Option<Vec<PairHash>> {
            hashes.iter().map(|it| pair_hash(&self.scheme, it)).collect()
        };
        let (before, after) = (padded(&self.before)?, padded(&self.after)?);
        let mut hash = vec![0; self.scheme.width];
        self.scheme.leaf(before.iter().chain([pair]).chain(&after), &mut hash);
        for (height, sibling) in self.siblings.iter().enumerate() {
            if sibling.len() != hash.len() {
                return None;
            }
            let is_right = self.leaf >> height & 1 == 1;
            let (left, right) = if is_right { (sibling, &hash) } else { (&hash, sibling) };
            let children = [left.as_slice(), right].concat();
            hash = vec![0; self.scheme.width_at(height + 1)];
            self.scheme.inner(&children, &mut hash);
        }
        Some(hash)
    }
}

fn pair_hash(scheme: &Scheme, hash: &[u8]) -> Option<PairHash> {
    let mut padded = [0; MAX_HASH_BYTES];
    (hash.len() == scheme.width).then(|| padded[..hash.len()].copy_from_slice(hash))?;
    Some(padded)
}

#[cfg(test)]
mod tests {
    use super::super::tree::tests::trees;
    use super::*;

    #[test]
    fn valid_proofs_verify_and_forged_proofs_do_not() {
        for mut tree in trees(16) {
            for key in 0..70u64 {
                tree.put(key.into(), key.to_le_bytes()[..].into()).unwrap();
            }
            for key in 0..70u64 {
                let proof = tree.proof(&key.into()).unwrap();
                let value = key.to_le_bytes();
                let holds = |proof: &Proof, root: &[u8], key: u64, value: &[u8]| {
                    proof.verify(root, &key.into(), value.into())
                };
                assert!(holds(&proof, tree.root(), key, &value));
                assert!(proof.verify_hash(tree.root(), tree.pair(&key.into()).unwrap().unwrap()));
                assert!(!holds(&proof, tree.root(), key, b"other"));
                assert!(!holds(&proof, tree.root(), key + 1, &value));
                assert!(!holds(&proof, &[0; 32], key, &value));
                let mut forged = proof.clone();
                forged.siblings[1][0] ^= 1;
                assert!(!holds(&forged, tree.root(), key, &value));
                forged = Proof { leaf: proof.leaf ^ 1, ..proof.clone() };
                assert!(!holds(&forged, tree.root(), key, &value));
                forged = Proof { leaf: proof.leaf | 16, ..proof.clone() };
                assert!(!holds(&forged, tree.root(), key, &value));
                forged = proof.clone();
                forged.before.push(vec![0; tree.scheme().width]);
                assert!(!holds(&forged, tree.root(), key, &value));
                forged.before = vec![vec![]];
                assert!(!holds(&forged, tree.root(), key, &value));
            }
            assert_eq!(tree.proof(&70u64.into()), Err(Error::Missing));
        }
    }
}
