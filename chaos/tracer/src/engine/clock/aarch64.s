// The counterpart of `x86_64.s`, with the same variables. `hint #34` is `bti c`, which the target of an indirect call needs where the
// kernel protects branches into the vDSO.

.pushsection .rodata.whitewater_stub, "a"
.balign 16
.globl WHITEWATER_STUB
.hidden WHITEWATER_STUB
WHITEWATER_STUB:

// Byte 0 is set if the monotonic clock has to be read from the tracer, and byte 1 for the wall clock. Bytes 2 and 3 count the changes.
.Lstate:    .long 0
.org {ORIGINAL}
// The kernel's `clock_gettime`.
.Loriginal: .quad 0
.org {TIME}
// `NodeTime`.
.Lsince:    .quad 0
.Lgain:     .quad 0
.Ldrift:    .quad 0
.Loffsets:  .zero 8 * {CLOCKS}

// int gettimeofday(struct timeval *x0, struct timezone *x1)
.org {GETTIMEOFDAY}
    hint #34
    cbz x1, .Lno_zone
    str xzr, [x1]
.Lno_zone:
    cbz x0, .Lno_timeval
    stp x0, x30, [sp, #-16]!
    mov w0, #0
    bl .Lread
    ldp x2, x30, [sp], #16
    mov x3, #1000
    udiv x1, x1, x3
    stp x0, x1, [x2]
.Lno_timeval:
    mov x0, #0
    ret

// This vDSO has no `time`.
.org {SECONDS}

// int clock_gettime(clockid_t w0, struct timespec *x1)
.org {CLOCK_GETTIME}
    hint #34
    cmp w0, #{CLOCKS}
    b.hs .Lnot_skewed
    mov w2, #{SKEWED_CLOCKS}
    lsr w2, w2, w0
    tbz w2, #0, .Lnot_skewed
    stp x1, x30, [sp, #-16]!
    bl .Lread
    ldp x2, x30, [sp], #16
    stp x0, x1, [x2]
    mov x0, #0
    ret
.Lnot_skewed:
    ldr x16, .Loriginal
    br x16

// Reads the clock w0. Returns the seconds in x0, and the nanoseconds in x1.
.Lread:
    sub sp, sp, #48
    stp x19, x20, [sp, #16]
    str x30, [sp, #32]
    mov w19, w0
.Lagain:
    mov x1, sp
    // No variable is read before the state.
    adr x2, .Lstate
    ldar w20, [x2]
    mov w2, #{WALL_CLOCKS}
    lsr w2, w2, w19
    ubfiz w2, w2, #3, #1
    lsr w2, w20, w2
    tbnz w2, #0, .Lask_tracer

    mov w0, #{CLOCK_MONOTONIC}
    ldr x16, .Loriginal
    blr x16
    ldp x0, x1, [sp]
    mov x7, #(1000000000 & 0xffff)
    movk x7, #(1000000000 >> 16), lsl #16
    madd x0, x0, x7, x1
    ldr x1, .Lsince
    sub x1, x0, x1
    ldr x2, .Ldrift
    mul x3, x1, x2
    smulh x4, x1, x2
    extr x3, x4, x3, #32
    add x0, x0, x3
    ldr x1, .Lgain
    add x0, x0, x1
    adr x1, .Loffsets
    ldr x1, [x1, w19, uxtw #3]
    add x2, x0, x1
    // The result counts only if no change has begun meanwhile. The barrier orders loads, and with them the reading of the counter, on
    // which the kernel's code has made a load depend.
    dmb ishld
    ldr w1, .Lstate
    cmp w1, w20
    b.ne .Lagain
    udiv x0, x2, x7
    msub x1, x0, x7, x2
    b .Ldone

.Lask_tracer:
    mov w0, w19
    mov x8, #{SYS_CLOCK_GETTIME}
    svc #0
    ldp x0, x1, [sp]
.Ldone:
    ldp x19, x20, [sp, #16]
    ldr x30, [sp, #32]
    add sp, sp, #48
    ret

.org {STUB_BYTES}
.popsection
