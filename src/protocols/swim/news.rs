//! What a member makes of news, and which it passes on.
use distlab_sim::{Cx, NodeId, Span};

use super::config::Mutant;
use super::message::{Incarnation, Rumour, Standing, Timer};
use super::{Known, Node};

/// How many pieces of news a message carries at most, besides what its receiver must hear of itself.
const MOST: usize = 6;

impl Node {
    /// Somebody says something about somebody.
    pub(super) fn hear(&mut self, cx: &mut Cx<'_, Self>, rumour: Rumour) {
        let Rumour { about, incarnation, standing, by } = rumour;
        if about == cx.id {
            return self.defend(cx, incarnation, standing);
        }
        self.changed.iter_mut().for_each(|it| it.push(about));
        let is_new = !self.members.contains_key(&about);
        let known = self.members.entry(about).or_default();
        let (heard, before) = ((incarnation, standing), (known.incarnation, known.standing));
        if heard == before && !is_new {
            return self.confirm(cx, about, by);
        }
        if heard < before && !self.config.breaks(Mutant::BelieveTheLast) {
            return;
        }
        *known = Known { incarnation, standing, accusers: Vec::new(), enough: 0 };
        self.news.insert(about, 0);
        match standing {
            Standing::Alive => {
                if self.unwell.remove(&about) {
                    cx.note("trusts", about.0.into());
                }
                cx.disarm(Timer::Suspicion(about));
            }
            Standing::Suspect => {
                known.accusers.push(by);
                known.enough = self.config.wanted() as u32;
                self.unwell.insert(about);
                cx.note("suspects", about.0.into());
                let soonest = self.config.suspicion.last().copied().unwrap_or(0);
                cx.arm(Timer::Suspicion(about), Span::exactly(soonest));
            }
            Standing::Dead => self.bury(cx, about),
        }
    }

    fn bury(&mut self, cx: &mut Cx<'_, Self>, node: NodeId) {
        self.unwell.insert(node);
        cx.note("declares dead", node.0.into());
        cx.disarm(Timer::Suspicion(node));
    }

    /// Somebody suspects whom it suspects, too. As soon as that makes the suspicion shorter than it has lasted, it is over.
    fn confirm(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, by: NodeId) {
        let wanted = self.config.wanted();
        let Some(known) = self.members.get_mut(&node) else { return };
        let counts = known.standing == Standing::Suspect && known.accusers.len() <= wanted;
        if !counts || known.accusers.contains(&by) {
            return;
        }
        known.accusers.push(by);
        self.news.insert(node, 0);
        if known.accusers.len() as u32 > known.enough + 1 {
            self.give_up(cx, node);
        }
    }

    /// A suspicion has lasted as long as so many confirmations make it: either there are as many, or it goes on.
    pub(super) fn on_suspicion(&mut self, cx: &mut Cx<'_, Self>, node: NodeId) {
        let Some(known) = self.members.get_mut(&node).filter(|it| it.standing == Standing::Suspect) else {
            return;
        };
        if known.accusers.len() as u32 > known.enough {
            return self.give_up(cx, node);
        }
        known.enough -= 1;
        let lasts = |confirmed: u32| self.config.suspicion.get(confirmed as usize).copied().unwrap_or(0);
        let more = lasts(known.enough).saturating_sub(lasts(known.enough + 1));
        cx.arm(Timer::Suspicion(node), Span::exactly(more));
    }

    fn give_up(&mut self, cx: &mut Cx<'_, Self>, node: NodeId) {
        let Some(known) = self.members.get(&node) else { return };
        let (incarnation, standing) = (known.incarnation, Standing::Dead);
        self.hear(cx, Rumour { about: node, incarnation, standing, by: cx.id });
    }

    /// Somebody takes this member for something worse than alive: it begins a new incarnation, which outranks that.
    fn defend(&mut self, cx: &mut Cx<'_, Self>, said: Incarnation, standing: Standing) {
        let own = self.incarnation;
        if standing == Standing::Alive || said.0 > own.0 {
            return;
        }
        if said < own {
            // It has answered that already, or it was about an earlier life: somebody has missed the news.
            self.news.insert(cx.id, 0);
            return;
        }
        if self.config.breaks(Mutant::NeverRefute) {
            return;
        }
        self.incarnation.1 = said.1.saturating_add(1);
        self.misses = (self.misses + 1).min(self.config.patience);
        self.news.insert(cx.id, 0);
        cx.note("refutes", self.incarnation.1.into());
    }

    /// What it tells somebody: first what that one must hear of itself, then what was told least often.
    pub(super) fn tell(&mut self, id: NodeId, to: NodeId) -> Vec<Rumour> {
        let mut told = Vec::new();
        if self.unwell.contains(&to) {
            told.extend(self.rumour(id, to));
        }
        if self.news.is_empty() {
            return told;
        }
        let others = self.news.iter().filter(|it| *it.0 != to);
        let mut fresh: Vec<(u32, NodeId)> = others.map(|(about, times)| (*times, *about)).collect();
        if fresh.len() > MOST {
            fresh.select_nth_unstable(MOST);
            fresh.truncate(MOST);
        }
        fresh.sort_unstable();
        for (times, about) in fresh {
            told.extend(self.rumour(id, about));
            if times + 1 < self.config.repeats {
                self.news.insert(about, times + 1);
            } else {
                self.news.remove(&about);
            }
        }
        told
    }

    /// What it knows of somebody, or says of itself.
    fn rumour(&self, id: NodeId, about: NodeId) -> Option<Rumour> {
        if about == id {
            return Some(Rumour { about, incarnation: self.incarnation, standing: Standing::Alive, by: id });
        }
        let Known { incarnation, standing, accusers, .. } = self.members.get(&about)?;
        let by = accusers.last().copied().unwrap_or(id);
        Some(Rumour { about, incarnation: *incarnation, standing: *standing, by })
    }
}
