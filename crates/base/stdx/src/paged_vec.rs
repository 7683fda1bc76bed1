//! A vector with cheap clones.

use std::ops::Index;
use std::sync::Arc;

/// A growable array whose clones share their pages until one of them changes.
///
/// A clone costs one reference count. The first change of an element after that copies the element's page and the list of
/// pages. So a writer can change the array while readers keep an immutable copy. A page has `PAGE` elements.
#[derive(Clone, Debug)]
pub struct PagedVec<T, const PAGE: usize = 128> {
    pages: Arc<Vec<Arc<Vec<T>>>>,
    len: usize,
}

impl<T: Clone, const PAGE: usize> PagedVec<T, PAGE> {
    /// An empty array.
    pub fn new() -> Self {
        Self { pages: Arc::default(), len: 0 }
    }

    /// How many elements there are.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The element at `at`; `None` if it is out of bounds.
    pub fn get(&self, at: usize) -> Option<&T> {
        self.pages.get(at / PAGE)?.get(at % PAGE)
    }

    /// A mutable reference to the element at `at`; `None` if it is out of bounds.
    pub fn get_mut(&mut self, at: usize) -> Option<&mut T> {
        if at >= self.len {
            return None;
        }
        let page = &mut Arc::make_mut(&mut self.pages)[at / PAGE];
        Arc::make_mut(page).get_mut(at % PAGE)
    }

    /// Adds an element at the end.
    pub fn push(&mut self, element: T) {
        let pages = Arc::make_mut(&mut self.pages);
        if self.len.is_multiple_of(PAGE) {
            pages.push(Arc::new(Vec::with_capacity(PAGE)));
        }
        let page = pages.last_mut().expect("a page was added when the last one was full");
        Arc::make_mut(page).push(element);
        self.len += 1;
    }

    /// The elements, in order.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.pages.iter().flat_map(|page| page.iter())
    }
}

impl<T: Clone, const PAGE: usize> Default for PagedVec<T, PAGE> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T: Clone, const PAGE: usize> Index<usize> for PagedVec<T, PAGE> {
    type Output = T;

    fn index(&self, at: usize) -> &T {
        &self.pages[at / PAGE][at % PAGE]
    }
}

impl<T: Clone, const PAGE: usize> FromIterator<T> for PagedVec<T, PAGE> {
    fn from_iter<I: IntoIterator<Item = T>>(elements: I) -> Self {
        let mut elements = elements.into_iter().fuse();
        let page = || Some(Arc::new(elements.by_ref().take(PAGE).collect::<Vec<T>>())).filter(|page| !page.is_empty());
        let pages: Vec<_> = std::iter::from_fn(page).collect();
        Self { len: pages.iter().map(|page| page.len()).sum(), pages: Arc::new(pages) }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn clones_are_independent(changes in prop::collection::vec((any::<bool>(), 0usize..600, any::<u8>()), 0..600)) {
            let mut array = PagedVec::<u8>::new();
            let mut plain = Vec::new();
            let mut copies = Vec::new();
            for (push, at, value) in changes {
                if push || plain.is_empty() {
                    array.push(value);
                    plain.push(value);
                } else {
                    *array.get_mut(at % plain.len()).unwrap() = value;
                    let at = at % plain.len();
                    plain[at] = value;
                }
                if value == 7 {
                    copies.push((array.clone(), plain.clone()));
                }
            }
            copies.push((plain.iter().copied().collect(), plain.clone()));
            copies.push((array, plain));
            for (array, plain) in copies {
                prop_assert_eq!(array.len(), plain.len());
                prop_assert_eq!(array.iter().copied().collect::<Vec<_>>(), plain.clone());
                prop_assert_eq!(array.get(plain.len()), None);
            }
        }
    }
}
