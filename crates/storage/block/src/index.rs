//! The cached index of a block: its footer, the index pages of stripes, and the timestamp directory.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use model::{Matcher, TimeRange, Timestamp};
use series::QueryError;

use crate::error::Damage;
use crate::footer::{Footer, PageEntry, StripeEntry};
use crate::page::{Page, PageName};
use crate::pages::Pages;
use crate::stripe::{DataPage, Stripe};
use crate::times::Directory;
use crate::yield_now::yield_now;
use crate::{ByteRanges, metrics_may_match};

/// The positions of everything in a block.
#[derive(Debug)]
pub(crate) struct Index {
    pub(crate) pages: Pages,
    pub(crate) footer: Footer,
    stripes: Box<[OnceLock<Stripe>]>,
    directory: OnceLock<Directory>,
}

impl Index {
    /// Reads the footer.
    pub(crate) async fn open(name: Arc<str>, source: Arc<dyn ByteRanges>) -> Result<Self, QueryError> {
        let (pages, footer) = Pages::open(name, source).await?;
        let stripes = footer.stripes.iter().map(|_| OnceLock::new()).collect();
        Ok(Self { pages, footer, stripes, directory: OnceLock::new() })
    }

    /// The stripes that may have matching series with samples in the range, judging by the footer.
    pub(crate) fn candidates(&self, matchers: &[Matcher], range: TimeRange) -> Vec<usize> {
        let lacks = |matcher: &Matcher| !matcher.matches_empty() && self.footer.label(matcher.name()).is_none();
        if matchers.iter().any(lacks) {
            return Vec::new();
        }
        let may_match = |stripe: &StripeEntry| {
            let times = TimeRange::inclusive(Timestamp(stripe.first), Timestamp(stripe.last));
            times.overlaps(range) && metrics_may_match(&stripe.first_metric, &stripe.last_metric, matchers)
        };
        let stripes = self.footer.stripes.iter().enumerate();
        stripes.filter(|(_, stripe)| may_match(stripe)).map(|(at, _)| at).collect()
    }

    /// Loads the index pages of these stripes, unless they are loaded.
    ///
    /// # Errors
    /// If a page can't be read.
    pub(crate) async fn load_stripes(&self, stripes: &[usize]) -> Result<(), QueryError> {
        self.load(stripes, false).await
    }

    /// Loads the index pages of these stripes and the timestamp directory, unless they are loaded.
    ///
    /// # Errors
    /// If a page can't be read.
    pub(crate) async fn load_all_of(&self, stripes: &[usize]) -> Result<(), QueryError> {
        self.load(stripes, self.directory.get().is_none()).await
    }

    async fn load(&self, stripes: &[usize], with_directory: bool) -> Result<(), QueryError> {
        let missing: Vec<_> = stripes.iter().copied().filter(|at| self.stripes[*at].get().is_none()).collect();
        let mut pages: Vec<Page> = missing.iter().map(|at| self.index_page(*at)).collect();
        if with_directory {
            pages.push(self.footer.directory.page(PageName::Directory));
        }
        let mut read = self.pages.read(&pages).await?;
        if with_directory {
            let bytes = read.pop().unwrap_or_default();
            let page = self.footer.directory;
            let times_bytes = self.footer.times.iter().map(|page| page.bytes).sum();
            let directory = page.decompress(&bytes).and_then(|raw| Directory::decode(&raw, page.held, times_bytes));
            let directory = directory.map_err(|damage| self.corrupt(&PageName::Directory, page.start, &damage))?;
            // If another task has loaded it meanwhile, the contents are the same.
            let _ = self.directory.set(directory);
        }
        for (at, bytes) in missing.into_iter().zip(read) {
            let _ = self.stripes[at].set(self.decode_stripe(at, &bytes)?);
            yield_now().await;
        }
        Ok(())
    }

    /// Decodes the index page of a stripe.
    pub(crate) fn decode_stripe(&self, at: usize, page: &[u8]) -> Result<Stripe, QueryError> {
        let entry = &self.footer.stripes[at];
        let stripe =
            entry.index.decompress(page).and_then(|raw| Stripe::decode(&raw, entry.index.held, entry.data_bytes));
        stripe.map_err(|damage| self.corrupt_index(at, &damage))
    }

    /// The data pages of a stripe.
    pub(crate) fn data_pages(&self, at: usize, stripe: &Stripe) -> Vec<Page> {
        let start = self.footer.stripes[at].data_start;
        let page = |(page, of): (usize, &DataPage)| Page {
            name: PageName::Data { stripe: at, page },
            range: start + of.range.start..start + of.range.end,
            checksum: of.checksum,
        };
        stripe.data_pages().iter().enumerate().map(page).collect()
    }

    /// A loaded stripe.
    pub(crate) fn stripe(&self, at: usize) -> &Stripe {
        self.stripes[at].get().expect("the caller has loaded it")
    }

    /// The loaded directory.
    pub(crate) fn directory(&self) -> &Directory {
        self.directory.get().expect("the caller has loaded it")
    }

    /// The positions of timestamp columns: for each its page, its number, and its range within the page.
    ///
    /// The columns must be ascending and listed in the directory, which must be loaded.
    pub(crate) fn locate_columns(
        &self,
        columns: impl Iterator<Item = usize>,
    ) -> Result<Vec<(usize, usize, Range<usize>)>, QueryError> {
        let mut located = Vec::new();
        let mut pages = self.footer.times.iter().copied().enumerate();
        let mut page = 0;
        let mut entry = PageEntry::default();
        // The offset of the page within all pages, and the first column of the next page.
        let [mut page_start, mut next_column] = [0, 0];
        for column in columns {
            while column as u64 >= next_column {
                page_start += entry.bytes;
                (page, entry) = pages.next().expect("the pages hold as many columns as the directory");
                next_column += entry.held;
            }
            let range = self.directory().range(column);
            if range.start < page_start || range.end > page_start + entry.bytes {
                let damage = Damage::Structure("a column of timestamps leaves its page");
                return Err(self.corrupt(&PageName::Times(page), entry.start, &damage));
            }
            let range = (range.start - page_start) as usize..(range.end - page_start) as usize;
            located.push((page, column, range));
        }
        Ok(located)
    }

    /// A page of timestamps.
    pub(crate) fn times_page(&self, at: usize) -> Page {
        self.footer.times[at].page(PageName::Times(at))
    }

    /// The index page of a stripe.
    pub(crate) fn index_page(&self, at: usize) -> Page {
        self.footer.stripes[at].index.page(PageName::Index(at))
    }

    /// The error for a damaged page.
    pub(crate) fn corrupt(&self, page: &PageName, offset: u64, damage: &Damage) -> QueryError {
        self.pages.corrupt(page, offset, damage)
    }

    /// The error for a damaged index page.
    pub(crate) fn corrupt_index(&self, at: usize, damage: &Damage) -> QueryError {
        self.corrupt(&PageName::Index(at), self.footer.stripes[at].index.start, damage)
    }

    /// The approximate size in memory. It grows as stripes are loaded.
    pub(crate) fn size_bytes(&self) -> usize {
        self.size_of(self.stripes.iter())
    }

    /// The same if only these stripes were loaded.
    pub(crate) fn size_with(&self, stripes: &[usize]) -> usize {
        self.size_of(stripes.iter().map(|at| &self.stripes[*at]))
    }

    fn size_of<'a>(&self, stripes: impl Iterator<Item = &'a OnceLock<Stripe>>) -> usize {
        let stripes = stripes.filter_map(OnceLock::get).map(Stripe::size_bytes);
        let directory = self.directory.get().map_or(0, Directory::size_bytes);
        self.pages.size_bytes() + self.footer.size_bytes() + stripes.sum::<usize>() + directory
    }
}
