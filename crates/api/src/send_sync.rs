//! Spares the compiler from proving `Send` and `Sync` for large types again and again.

/// Declares types to be `Send` and `Sync`. The build of the crate's own tests has the compiler prove it instead, so the crate
/// needs unit tests, and the types must have the same fields there.
///
/// rustc walks all fields of a type anew for most futures that hold it: docs/develop/testing.md#the-build
#[macro_export]
macro_rules! declare_send_sync {
    ($($type:ty),*) => {
        // SAFETY: the assertion below, which is compiled without these impls.
        #[cfg(not(test))]
        #[allow(unsafe_code, clippy::allow_attributes, reason = "the lint sees only this crate's uses of the macro")]
        const _: () = {
            $(unsafe impl Send for $type {}
            unsafe impl Sync for $type {})*
        };

        #[cfg(test)]
        const _: () = {
            const fn assert_send_sync<T: Send + Sync>() {}
            $(assert_send_sync::<$type>();)*
        };
    };
}
