//! Where the kernel enters the program.

// The kernel leaves the number of arguments on the stack, then the arguments and the environment, each with a null pointer
// at its end. It sets no frame pointer, and functions want an aligned stack.
#[cfg(target_arch = "x86_64")]
core::arch::global_asm!(
    ".globl _start",
    "_start:",
    "xor ebp, ebp",
    "mov rdi, rsp",
    "and rsp, -16",
    "call {enter}",
    enter = sym enter,
);

#[cfg(target_arch = "aarch64")]
core::arch::global_asm!(
    ".globl _start",
    "_start:",
    "mov x29, #0",
    "mov x30, #0",
    "mov x0, sp",
    "bl {enter}",
    enter = sym enter,
);

unsafe extern "C" fn enter(stack: *const usize) -> ! {
    // SAFETY: only `_start` calls this, with the stack that the kernel made.
    unsafe {
        let count = *stack;
        let arguments = stack.add(1).cast::<*const u8>();
        crate::run(arguments, arguments.add(count + 1), count)
    }
}
