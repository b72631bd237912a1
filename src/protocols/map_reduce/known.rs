//! What messages say again and again: its hash is made once, so that a fingerprint need not look at all of it each time.
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Chunked, Fingerprint};

use super::job::{Job, Made};
use super::message::News;

/// A job that was submitted: it does not change any more.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "Arc<Job>", into = "Arc<Job>")]
pub struct Submitted {
    sum: u64,
    job: Arc<Job>,
}

impl From<Arc<Job>> for Submitted {
    fn from(job: Arc<Job>) -> Self {
        Self { sum: Fingerprint::of(&*job), job }
    }
}
impl From<Submitted> for Arc<Job> {
    fn from(submitted: Submitted) -> Self {
        submitted.job
    }
}
impl Deref for Submitted {
    type Target = Job;

    fn deref(&self) -> &Job {
        &self.job
    }
}
impl Hash for Submitted {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.sum.hash(state);
    }
}

/// What a machine has of a job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Holding {
    /// Since which era.
    pub era: u32,
    /// How many map tasks have left their pieces there.
    pub maps: u32,
}

impl Holding {
    /// What all machines have after one more piece of news.
    pub fn hear(all: &mut [Self], news: News) {
        match news {
            News::Made { machine, era } => {
                let own = &mut all[machine as usize];
                *own = Self { era, maps: own.maps + 1 };
            }
            News::Lost { machine } => all[machine as usize] = Self::default(),
            News::All => {}
        }
    }
}

/// What has become of map tasks, from the first on.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "Chunked<News>", into = "Chunked<News>")]
pub struct Chronicle {
    sum: Fingerprint,
    news: Chunked<News>,
    holdings: Arc<Vec<Holding>>,
}

impl Chronicle {
    /// How many news there are.
    pub fn len(&self) -> usize {
        self.news.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.news.is_empty()
    }

    /// One more.
    pub fn push(&mut self, news: News) {
        news.hash(&mut self.sum);
        self.news.push(news);
        let all = Arc::make_mut(&mut self.holdings);
        if let News::Made { machine, .. } | News::Lost { machine } = news
            && all.len() <= machine as usize
        {
            all.resize(machine as usize + 1, Holding::default());
        }
        Holding::hear(all, news);
    }

    /// What the machines have by now, as far as any has had something.
    pub fn holdings(&self) -> &Arc<Vec<Holding>> {
        &self.holdings
    }

    /// Those that are new to whoever has heard so many.
    pub fn after(&self, heard: usize) -> impl Iterator<Item = &News> {
        self.news.iter_from(heard)
    }
}

impl From<Chunked<News>> for Chronicle {
    fn from(news: Chunked<News>) -> Self {
        let mut chronicle = Self::default();
        news.iter().for_each(|it| chronicle.push(*it));
        chronicle
    }
}
impl From<Chronicle> for Chunked<News> {
    fn from(chronicle: Chronicle) -> Self {
        chronicle.news
    }
}
impl Hash for Chronicle {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.sum.hash(state);
    }
}

/// Map tasks of a job whose results are on a machine and count.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Kept {
    /// In which era of the machine.
    pub era: u32,
    maps: Vec<Made>,
    sum: Fingerprint,
}

impl Kept {
    /// They, in the order in which they ended.
    pub fn maps(&self) -> &[Made] {
        &self.maps
    }

    /// Those behind the first so many.
    pub fn after(&self, first: u32) -> &[Made] {
        self.maps.get(first as usize..).unwrap_or_default()
    }

    /// One more.
    pub fn push(&mut self, era: u32, made: Made) {
        self.era = era;
        made.hash(&mut self.sum);
        self.maps.push(made);
    }
}

impl Hash for Kept {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.era, self.sum).hash(state);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_that_differ_have_other_hashes() {
        let made = |task| Made { task, attempt: 1 };
        let kept = |tasks: &[u32]| {
            let mut kept = Kept::default();
            tasks.iter().for_each(|it| kept.push(1, made(*it)));
            Fingerprint::of(&kept)
        };
        assert_eq!(kept(&[1, 2]), kept(&[1, 2]));
        assert!(kept(&[1, 2]) != kept(&[2, 1]) && kept(&[1]) != kept(&[1, 1]) && kept(&[]) != kept(&[0]));
        let mut chronicle = Chronicle::default();
        chronicle.push(News::Lost { machine: 3 });
        chronicle.push(News::All);
        let again = Chronicle::from(Chunked::from(chronicle.clone()));
        assert_eq!((again.len(), again.after(1).count(), again == chronicle), (2, 1, true));
    }
}
