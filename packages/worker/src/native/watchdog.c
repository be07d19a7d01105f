/*
 * The watchdog of an executor: a thread that waits for the end of the agent's pipe, and then does what `killOwnTree` does. It takes a
 * few pages of memory; one that runs JavaScript takes 8 MiB.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <unistd.h>

enum {
  /* It carries no data, and only the agent holds its other end. */
  agent_pipe = 4,
  max_searches = 10,
  /* For one search. The next one finds the rest. */
  max_found = 8192,
};

#define MARKER_NAME "MUSTER_EXECUTOR"

/* The entry in the environment of this process and its descendants. A copy, since jobs can change the environment. */
static char marker[1024];
/* The same as a limit of file locks, which outlasts a cleared environment: see limit-mark.ts. */
static rlim_t limit_mark;
static int events;
/* How long jobs may take to end after the agent, in ms. */
static _Atomic int grace_ms;

/* The needed fields of /proc/PID/stat. */
struct process {
  pid_t pid, parent, group;
  char state;
  unsigned long long start;
};

static FILE *open_file(pid_t pid, const char *name, const char *mode) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/%s", pid, name);
  return fopen(path, mode);
}

/* False if the process has ended. */
static bool look_up(pid_t pid, struct process *process) {
  FILE *file = open_file(pid, "stat", "re");
  if (file == NULL) return false;
  char text[1024];
  text[fread(text, 1, sizeof text - 1, file)] = '\0';
  fclose(file);
  /* The name of the process is in parentheses and may contain some. */
  const char *fields = strrchr(text, ')');
  const char *layout = ") %c %d %d %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %llu";
  process->pid = pid;
  return fields != NULL && sscanf(fields, layout, &process->state, &process->parent, &process->group, &process->start) == 4;
}

/* Under a hard limit this fails, and the other marks remain. */
static void set_limit_mark(void) {
  unsigned long long hash = 0xcbf29ce484222325;
  for (const unsigned char *byte = (unsigned char *)marker; *byte != 0; byte += 1)
    if (*byte < 128) hash = (hash ^ *byte) * 0x100000001b3;
  limit_mark = hash % (1ull << 62) | 1ull << 62;
  struct rlimit limit;
  if (prlimit(0, RLIMIT_LOCKS, NULL, &limit) != 0) return;
  limit.rlim_cur = limit_mark;
  prlimit(0, RLIMIT_LOCKS, &limit, NULL);
}

static bool has_marker(pid_t pid) {
  struct rlimit limit;
  if (prlimit(pid, RLIMIT_LOCKS, NULL, &limit) == 0 && limit.rlim_cur == limit_mark) return true;
  FILE *file = open_file(pid, "environ", "re");
  if (file == NULL) return false;
  char *entry = NULL;
  size_t size = 0;
  bool is_found = false;
  while (!is_found && getdelim(&entry, &size, '\0', file) > 0) is_found = strcmp(entry, marker) == 0;
  free(entry);
  fclose(file);
  return is_found;
}

/* Whether the process or one of its ancestors is in the executor's group, or carries its marker. Older ones cannot. */
static bool descends(struct process process, const struct process *executor) {
  while (process.start >= executor->start) {
    if (process.group == executor->pid || has_marker(process.pid)) return true;
    if (!look_up(process.parent, &process)) return false;
  }
  return false;
}

/* Returns how many it has found. It kills only after the search, since the children of a dead process get another parent. */
static int kill_descendants(const struct process *executor) {
  static pid_t found[max_found];
  int count = 0;
  DIR *all = opendir("/proc");
  if (all == NULL) return 0;
  for (struct dirent *entry; count < max_found && (entry = readdir(all)) != NULL;) {
    struct process process;
    pid_t pid;
    if (sscanf(entry->d_name, "%d", &pid) != 1 || pid == executor->pid || !look_up(pid, &process)) continue;
    if (process.state != 'Z' && process.state != 'X' && descends(process, executor)) found[count++] = pid;
  }
  closedir(all);
  for (int at = 0; at < count; at += 1) kill(found[at], SIGKILL);
  return count;
}

/* Of this thread and its session. Other threads may be spinning. */
static void reset_priority(void) {
  setpriority(PRIO_PROCESS, 0, 0);
  FILE *file = open_file(getpid(), "autogroup", "we");
  if (file == NULL) return;
  fputc('0', file);
  fclose(file);
}

static void *watch(void *nothing) {
  /* `read` would keep the pipe open after a job has closed it, which the agent has to notice. */
  struct epoll_event event;
  while (epoll_wait(events, &event, 1, -1) < 0 && errno == EINTR) continue;
  reset_priority();
  poll(NULL, 0, grace_ms);
  struct process executor;
  if (look_up(getpid(), &executor))
    for (int search = 0; search < max_searches && kill_descendants(&executor) > 0; search += 1) continue;
  kill(-getpid(), SIGKILL);
  return nothing;
}

/* The thread inherits the mask, so signals go to the threads of Node. */
static bool start_thread(void) {
  sigset_t all, before;
  pthread_t thread;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  const bool is_started = pthread_create(&thread, NULL, watch, NULL) == 0;
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  return is_started;
}

void delay_watchdog(int ms) { grace_ms = ms; }

bool start_watchdog(void) {
  const char *mark = getenv(MARKER_NAME);
  if (mark == NULL || snprintf(marker, sizeof marker, MARKER_NAME "=%s", mark) >= (int)sizeof marker) return false;
  set_limit_mark();
  events = epoll_create1(EPOLL_CLOEXEC);
  if (events < 0) return false;
  struct epoll_event end = {.events = EPOLLIN};
  if (epoll_ctl(events, EPOLL_CTL_ADD, agent_pipe, &end) == 0 && start_thread()) return true;
  close(events);
  return false;
}
