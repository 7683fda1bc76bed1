//! Lists that an API sends in pages.

use std::collections::BTreeSet;

use crate::error::RefreshError;

/// The maximum number of pages of a list. It ends a refresh whose server never sends a last page.
const MAX_PAGES: usize = 10_000;

/// Yields the cursor of each page to request: its URL, number or token.
pub(crate) struct Pages {
    next: Option<String>,
    seen: BTreeSet<String>,
}

impl Pages {
    pub(crate) fn new(first: &str) -> Self {
        Self { next: Some(first.to_owned()), seen: BTreeSet::from([first.to_owned()]) }
    }

    /// Sets the cursor of the next page. The last page has an empty one.
    pub(crate) fn follow(&mut self, next: &str) -> Result<(), RefreshError> {
        if next.is_empty() {
            return Ok(());
        }
        if !self.seen.insert(next.to_owned()) {
            return Err(RefreshError::RepeatedPage);
        }
        if self.seen.len() > MAX_PAGES {
            return Err(RefreshError::TooManyPages(MAX_PAGES));
        }
        self.next = Some(next.to_owned());
        Ok(())
    }
}

impl Iterator for Pages {
    type Item = String;

    fn next(&mut self) -> Option<String> {
        self.next.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_ends_with_an_empty_cursor() {
        let mut pages = Pages::new("");
        for (cursor, next) in [("", "a"), ("a", "")] {
            assert_eq!(pages.next().unwrap(), cursor);
            pages.follow(next).unwrap();
        }
        assert_eq!(pages.next(), None);
    }

    #[test]
    fn a_list_without_an_end_is_an_error() {
        let mut pages = Pages::new("0");
        (1..MAX_PAGES).for_each(|number| pages.follow(&number.to_string()).unwrap());
        assert_eq!(pages.follow("1").unwrap_err().to_string(), "the server repeats a page");
        assert_eq!(pages.follow("new").unwrap_err().to_string(), "the list has more than 10000 pages");
    }
}
