//! Sets of operations. A set shares the long lists of other sets, since each timer, call and response of a batch
//! serves the whole batch, and copies would take quadratic time.
use std::ops::Range;

use pyo3::prelude::*;

use super::lists::List;
use super::{Causes, NO_OWNERS, OwnerId, ScopeId, SetId, UNKNOWN_OWNERS};

/// The most members of a list that are copied into another set. A longer list becomes a [`Share`].
const MAX_COPIED_MEMBERS: usize = 64;

/// An operation in a set, with the scope in which it was left to wait.
#[derive(Clone, Copy)]
pub struct Member {
    pub owner: OwnerId,
    pub since: ScopeId,
}

/// The members that a set takes from the list of another.
#[derive(Clone, Copy)]
pub struct Share {
    pub set: SetId,
    /// The scope in which they were left to wait, unless it is that in the list.
    pub since: Option<ScopeId>,
    /// The operations with a response before this scope are left out.
    pub from: ScopeId,
}

/// A set of operations. All scopes that inherit them have the same set.
#[derive(Default)]
pub struct OwnerSet {
    /// Its own list, in ascending order.
    pub members: Range<u32>,
    shares: Range<u32>,
    /// Whether earlier steps could add operations to it.
    pub is_partial: bool,
    /// The number of scopes that have served its list.
    pub visits: u32,
    /// The latest of those, once it records them for all its members.
    pub latest: Option<ScopeId>,
    /// The calls between parts that have served its list.
    calls: List<OwnerId>,
    /// The number of its first members that are known to have a response.
    answered: u32,
}

impl OwnerSet {
    pub fn unknown() -> Self {
        Self { is_partial: true, ..Self::default() }
    }

    pub fn is_long(&self) -> bool {
        self.members.len() > MAX_COPIED_MEMBERS
    }
}

/// The members of a new [`OwnerSet`], in any order.
#[derive(Default)]
pub struct Members {
    pub list: List<Member>,
    pub shares: List<Share>,
    pub is_partial: bool,
}

impl Causes {
    /// Iterates over the lists of a set: its own, and then the shared ones.
    fn lists_of(&self, set: SetId) -> impl Iterator<Item = Share> {
        let shared = self.shares.slice(&self.sets[set].shares).iter().copied();
        std::iter::once(Share { set, since: None, from: 0 }).chain(shared)
    }

    /// Returns the set with the list at a position of [`Self::lists_of`].
    pub(super) fn list_at(&self, set: SetId, position: usize) -> Option<SetId> {
        self.lists_of(set).nth(position).map(|share| share.set)
    }

    /// Iterates over the members of a set that a new set copies. The others are in [`Self::long_lists`].
    pub(super) fn short_list(&self, set: SetId) -> impl Iterator<Item = Member> {
        let set = &self.sets[set];
        let list = if set.is_long() { &[] } else { self.members.slice(&set.members) };
        list.iter().copied()
    }

    pub(super) fn long_lists(&self, set: SetId) -> impl Iterator<Item = Share> {
        self.lists_of(set).filter(|share| self.sets[share.set].is_long())
    }

    /// Returns the share that a scope serves of the long list of a set.
    pub(super) fn served_share(&self, scope: ScopeId, list: SetId) -> Option<Share> {
        self.lists_of(self.scopes[scope].owners).find(|share| share.set == list)
    }

    /// Returns a listed member as a share has it, unless the share leaves it out.
    fn as_shared(&self, share: Share, Member { owner, since }: Member) -> Option<Member> {
        let remains = self.owners[owner].end.is_none_or(|end| end >= share.from);
        remains.then(|| Member { owner, since: share.since.unwrap_or(since) })
    }

    pub(super) fn shared_members(&self, share: Share) -> impl Iterator<Item = Member> {
        let list = self.members.slice(&self.sets[share.set].members);
        list.iter().filter_map(move |member| self.as_shared(share, *member))
    }

    /// Iterates over the members of a set. An operation that is in several of its lists is repeated.
    pub(super) fn members_of(&self, set: SetId) -> impl Iterator<Item = Member> {
        self.lists_of(set).flat_map(|share| self.shared_members(share))
    }

    pub(super) fn member(&self, set: SetId, owner: OwnerId) -> Option<Member> {
        self.lists_of(set).find_map(|share| {
            let list = self.members.slice(&self.sets[share.set].members);
            self.as_shared(share, list[list.binary_search_by_key(&owner, |member| member.owner).ok()?])
        })
    }

    /// Returns a set of some members. Of those for the same operation or list, the last one counts.
    pub(super) fn new_set(&mut self, Members { list, shares, is_partial }: Members) -> PyResult<SetId> {
        if list.is_empty() && shares.is_empty() {
            return Ok(if is_partial { UNKNOWN_OWNERS } else { NO_OWNERS });
        }
        let (mut list, mut shares) = (list.into_vec(), shares.into_vec());
        let (first_member, first_share) = (self.members.end(), self.shares.end());
        list.sort_by_key(|member| member.owner);
        for same in list.chunk_by(|one, other| one.owner == other.owner) {
            self.members.push(same[same.len() - 1])?;
        }
        shares.sort_by_key(|share| share.set);
        for same in shares.chunk_by(|one, other| one.set == other.set) {
            let from = same.iter().map(|share| share.from).min().unwrap_or(0);
            self.shares.push(Share { from, ..same[same.len() - 1] })?;
        }
        let (members, shares) = (first_member..self.members.end(), first_share..self.shares.end());
        self.sets.push(OwnerSet { members, shares, is_partial, ..OwnerSet::default() })
    }

    /// Adds the operations of a set to the members of a new one, as waiting since a scope.
    pub(super) fn add_members(&self, members: &mut Members, set: SetId, since: ScopeId) -> PyResult<()> {
        members.is_partial |= self.sets[set].is_partial;
        for member in self.short_list(set) {
            members.list.push(Member { since, ..member })?;
        }
        for share in self.long_lists(set) {
            members.shares.push(Share { since: Some(since), ..share })?;
        }
        Ok(())
    }

    /// Returns the operations of a set that have no response yet.
    pub(super) fn unanswered(&mut self, set: SetId) -> PyResult<SetId> {
        let mut open = Members { is_partial: self.sets[set].is_partial, ..Members::default() };
        for member in self.short_list(set).filter(|member| self.owners[member.owner].end.is_none()) {
            open.list.push(member)?;
        }
        let shares: Vec<Share> = self.long_lists(set).collect();
        if shares.is_empty() && open.list.len() == self.sets[set].members.len() {
            return Ok(set);
        }
        for share in shares {
            let listing = &mut self.sets[share.set];
            let rest = self.members.slice(&(listing.members.start + listing.answered..listing.members.end));
            let answered = rest.iter().take_while(|member| self.owners[member.owner].end.is_some()).count();
            listing.answered += answered as u32;
            if answered < rest.len() {
                open.shares.push(Share { from: self.scopes.end(), ..share })?;
            }
        }
        self.new_set(open)
    }

    /// Records the operations that a call between parts serves.
    pub(super) fn set_callers(&mut self, call: OwnerId, callers: SetId) -> PyResult<()> {
        self.owners[call].callers = callers;
        let lists: Vec<SetId> = self.lists_of(callers).map(|share| share.set).collect();
        for list in lists {
            if self.sets[list].calls.push(call)? == 0 {
                for member in self.members.slice(&self.sets[list].members) {
                    self.owners[member.owner].calling_lists.push(list)?;
                }
            }
        }
        Ok(())
    }

    /// Returns the calls between parts that serve an operation, in the order in which they have begun.
    pub(super) fn calls_for(&self, owner: OwnerId) -> Vec<OwnerId> {
        let listed = self.owners[owner].calling_lists.iter().flat_map(|list| self.sets[*list].calls.iter());
        let mut calls: Vec<OwnerId> =
            listed.copied().filter(|call| self.member(self.owners[*call].callers, owner).is_some()).collect();
        calls.sort_unstable_by_key(|call| self.owners[*call].begin);
        calls.dedup();
        calls
    }
}
