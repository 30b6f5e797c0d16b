// The functions of the vDSO that read clocks, as a traced process gets them. This is data to the tracer: `vdso.rs` copies it into the
// process, fills in the variables, and defines the constants in braces.

.pushsection .rodata.whitewater_stub, "a"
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

// int gettimeofday(struct timeval *rdi, struct timezone *rsi)
.org {GETTIMEOFDAY}
    endbr64
    test rsi, rsi
    jz .Lno_zone
    mov qword ptr [rsi], 0
.Lno_zone:
    test rdi, rdi
    jz .Lno_timeval
    push rdi
    xor edi, edi
    call .Lread
    pop rdi
    mov [rdi], rax
    mov eax, edx
    xor edx, edx
    mov ecx, 1000
    div ecx
    mov [rdi + 8], rax
.Lno_timeval:
    xor eax, eax
    ret

// time_t time(time_t *rdi)
.org {SECONDS}
    endbr64
    push rdi
    xor edi, edi
    call .Lread
    pop rdi
    test rdi, rdi
    jz .Lno_pointer
    mov [rdi], rax
.Lno_pointer:
    ret

// int clock_gettime(clockid_t edi, struct timespec *rsi)
.org {CLOCK_GETTIME}
    endbr64
    cmp edi, {CLOCKS}
    jae .Lnot_skewed
    mov eax, {SKEWED_CLOCKS}
    bt eax, edi
    jnc .Lnot_skewed
    push rsi
    call .Lread
    pop rsi
    mov [rsi], rax
    mov [rsi + 8], rdx
    xor eax, eax
    ret
.Lnot_skewed:
    jmp qword ptr [rip + .Loriginal]

// Reads the clock edi. Returns the seconds in rax, and the nanoseconds in rdx.
.Lread:
    push rbx
    push r12
    sub rsp, 24
    mov ebx, edi
.Lagain:
    mov rsi, rsp
    mov r12d, dword ptr [rip + .Lstate]
    mov eax, {WALL_CLOCKS}
    bt eax, ebx
    mov ecx, 0x00ff
    mov eax, 0xff00
    cmovc ecx, eax
    test r12d, ecx
    jnz .Lask_tracer

    mov edi, {CLOCK_MONOTONIC}
    call qword ptr [rip + .Loriginal]
    imul rcx, qword ptr [rsp], 1000000000
    add rcx, [rsp + 8]
    mov rax, rcx
    sub rax, [rip + .Lsince]
    imul qword ptr [rip + .Ldrift]
    shrd rax, rdx, 32
    add rax, rcx
    add rax, [rip + .Lgain]
    lea rdx, [rip + .Loffsets]
    add rax, [rdx + 8 * rbx]
    // The result counts only if no change has begun meanwhile.
    lfence
    cmp r12d, dword ptr [rip + .Lstate]
    jne .Lagain
    xor edx, edx
    mov ecx, 1000000000
    div rcx
    jmp .Ldone

.Lask_tracer:
    mov eax, {SYS_CLOCK_GETTIME}
    mov edi, ebx
    syscall
    mov rax, [rsp]
    mov rdx, [rsp + 8]
.Ldone:
    add rsp, 24
    pop r12
    pop rbx
    ret

.org {STUB_BYTES}
.popsection
