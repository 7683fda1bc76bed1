//! Work and results without their types, so that the code that schedules them is compiled once, and not for each caller.

use std::any::Any;
use std::pin::Pin;

pub(crate) type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;
pub(crate) type AnyResult = Box<dyn Any + Send>;
pub(crate) type AnyWork = Box<dyn FnOnce() -> AnyResult + Send>;

pub(crate) fn erase<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> AnyWork {
    Box::new(move || Box::new(work()))
}

/// The result of work that [`erase`] was called for.
pub(crate) fn restore<T: 'static>(result: AnyResult) -> T {
    *result.downcast().expect("work returns the type that was erased")
}
