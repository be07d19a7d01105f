/*
 * The first process of a container has to wait for every process whose parent has died. Node does not do that. This program does: it
 * runs another one, passes signals on to it, and ends with it.
 *
 *     init [--stay] PROGRAM [ARGUMENT …]
 *
 * With --stay it serves a chaos lab, which looks at what the program leaves behind: see `stay`.
 *
 * It uses the kernel alone, without a C library, so it runs in every image. scripts/native.mjs compiles it into programs.ts.
 */
#include <asm/unistd.h>
#include <linux/prctl.h>
#include <linux/signal.h>
#include <linux/wait.h>

typedef unsigned long word;

static const word all_signals = ~0ul;

#if defined(__x86_64__)
static long call(long number, word a, word b, word c, word d) {
  long result;
  register word fourth __asm__("r10") = d;
  __asm__ volatile("syscall" : "=a"(result) : "a"(number), "D"(a), "S"(b), "d"(c), "r"(fourth) : "rcx", "r11", "memory");
  return result;
}
__asm__(".globl _start\n_start: mov %rsp, %rdi\nand $-16, %rsp\ncall run");
#elif defined(__aarch64__)
static long call(long number, word a, word b, word c, word d) {
  register word x8 __asm__("x8") = number;
  register word x0 __asm__("x0") = a;
  register word x1 __asm__("x1") = b;
  register word x2 __asm__("x2") = c;
  register word x3 __asm__("x3") = d;
  register word x4 __asm__("x4") = 0;
  __asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4) : "memory");
  return x0;
}
__asm__(".globl _start\n_start: mov x0, sp\nbl run");
#endif

static void start(char **program, char **environment) {
  const word none = 0;
  call(__NR_rt_sigprocmask, SIG_SETMASK, (word)&none, 0, sizeof none);
  call(__NR_execve, (word)program[0], (word)program, (word)environment, 0);
  call(__NR_exit_group, 127, 0, 0, 0);
}

enum { status_pipe = 4, pid_file = 5, parent_died = SIGPWR };

/* Reports the PID of the program and later its status, and lives as long as its own parent. If it leads a group, that ends with it. */
__attribute__((noreturn)) static void stay(char **program, char **environment) {
  call(__NR_prctl, PR_SET_PDEATHSIG, parent_died, 0, 0);
  const int child = call(__NR_clone, SIGCHLD, 0, 0, 0);
  if (child < 0) call(__NR_exit_group, 126, 0, 0, 0);
  if (child == 0) {
    call(__NR_close, status_pipe, 0, 0, 0);
    call(__NR_close, pid_file, 0, 0, 0);
    start(program, environment);
  }
  call(__NR_write, pid_file, (word)&child, sizeof child, 0);
  /* The pipes of the program have to end with the program. */
  for (int file = 0; file < status_pipe; file += 1) call(__NR_close, file, 0, 0, 0);
  while (call(__NR_rt_sigtimedwait, (word)&all_signals, 0, 0, sizeof all_signals) != parent_died) {
    int status = 0;
    for (long ended; (ended = call(__NR_wait4, -1, (word)&status, WNOHANG, 0)) > 0;)
      if (ended == child) call(__NR_write, status_pipe, (word)&status, sizeof status, 0);
  }
  call(__NR_kill, -call(__NR_getpid, 0, 0, 0, 0), SIGKILL, 0, 0);
  for (;;) call(__NR_exit_group, 0, 0, 0, 0);
}

/* The kernel puts the number of arguments on the stack, then the arguments, then the environment. */
__attribute__((noreturn, used)) void run(word *stack) {
  const word count = stack[0];
  char **arguments = (char **)(stack + 1);
  call(__NR_prctl, PR_SET_CHILD_SUBREAPER, 1, 0, 0);
  call(__NR_rt_sigprocmask, SIG_BLOCK, (word)&all_signals, 0, sizeof all_signals);
  if (count > 2 && arguments[1][0] == '-') stay(arguments + 2, arguments + count + 1);
  const long child = call(__NR_clone, SIGCHLD, 0, 0, 0);
  if (child == 0) {
    /* The program ends with this process, even if that is killed. */
    call(__NR_prctl, PR_SET_PDEATHSIG, SIGKILL, 0, 0);
    start(arguments + 1, arguments + count + 1);
  }
  if (child < 0) call(__NR_exit_group, 126, 0, 0, 0);
  for (;;) {
    const long signal = call(__NR_rt_sigtimedwait, (word)&all_signals, 0, 0, sizeof all_signals);
    if (signal > 0 && signal != SIGCHLD) call(__NR_kill, child, signal, 0, 0);
    int status = 0;
    for (long ended; (ended = call(__NR_wait4, -1, (word)&status, WNOHANG, 0)) > 0;)
      if (ended == child) call(__NR_exit_group, (status & 0x7f) == 0 ? status >> 8 : 128 + (status & 0x7f), 0, 0, 0);
  }
}
