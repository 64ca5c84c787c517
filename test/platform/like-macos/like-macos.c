/*
 * Gives a Linux process the traits of macOS that matter to kvorum. It is loaded with LD_PRELOAD, where
 * src/runtime/platform.ts recognizes its name.
 *
 *   semaphores  A process may hold ten System V semaphores (kern.sysv.semume). One more fails with EINVAL.
 *   syncs       A full sync, F_FULLFSYNC, takes LIKE_MACOS_SYNC_MS instead of its own time. A plain fsync, which kvorum
 *               calls through koffi, takes no time. Neither reaches the disk. Node's syncs are full ones,
 *               but succeed if that fails.
 *   ports       A TCP port that is held on the wildcard address can be bound on a specific one.
 *
 *   LIKE_MACOS_KEYS=N        ftok returns only N (at most 256) different keys, instead of 65,536 for each disk.
 *   LIKE_MACOS_SEMAPHORES=N  The process may hold only N semaphores.
 *   LIKE_MACOS_WRITER_MS=N   A write transaction holds its semaphore N ms longer, as a large one does.
 *   LIKE_MACOS_SERIAL=1      The full syncs of a process run one at a time, as the flushes of a single drive may.
 *   LIKE_MACOS_FORBID=F      The function F, semget or semctl, fails with EPERM, as in a sandbox.
 *
 * A program reads the counters with like_macos_count(). After like_macos_refuse(N), the next N semaphores are refused,
 * as if other threads held them all. After like_macos_fail_sync(N, ERRNO), the Nth full sync from now on fails.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sem.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { WRITER_SEMAPHORE = 1, TCP_LISTENING = 0x0A, F_FULLFSYNC = 51 };

static long sync_ms, keys, semaphores_max, writer_ms;
static bool is_serial, forbids_semget, forbids_semctl;
static atomic_long full_syncs, plain_syncs, held, refused, refusals_due;
static atomic_long syncs_until_failure, sync_errno;

__attribute__((constructor)) static void read_settings(void) {
  sync_ms = atol(getenv("LIKE_MACOS_SYNC_MS") ?: "0");
  keys = atol(getenv("LIKE_MACOS_KEYS") ?: "0");
  semaphores_max = atol(getenv("LIKE_MACOS_SEMAPHORES") ?: "10");
  writer_ms = atol(getenv("LIKE_MACOS_WRITER_MS") ?: "0");
  is_serial = getenv("LIKE_MACOS_SERIAL") != NULL;
  const char *forbidden = getenv("LIKE_MACOS_FORBID") ?: "";
  forbids_semget = strcmp(forbidden, "semget") == 0;
  forbids_semctl = strcmp(forbidden, "semctl") == 0;
}

long like_macos_count(const char *name) {
  if (strcmp(name, "full syncs") == 0) return full_syncs;
  if (strcmp(name, "plain syncs") == 0) return plain_syncs;
  if (strcmp(name, "syncs until failure") == 0) return syncs_until_failure;
  return strcmp(name, "refused semaphores") == 0 ? refused : -1;
}

void like_macos_refuse(long count) { refusals_due = count; }

void like_macos_fail_sync(long nth, long code) {
  sync_errno = code;
  syncs_until_failure = nth;
}

static int fail(int code) {
  errno = code;
  return -1;
}

/* Queues a sync behind those of other threads, and returns the microseconds until its end. */
static long queue_sync(void) {
  static atomic_long idle_at_us;
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  long now_us = now.tv_sec * 1000000 + now.tv_nsec / 1000;
  for (long idle_us = idle_at_us;;) {
    long end_us = (idle_us > now_us ? idle_us : now_us) + sync_ms * 1000;
    if (atomic_compare_exchange_weak(&idle_at_us, &idle_us, end_us)) return end_us - now_us;
  }
}

static int full_sync(void) {
  if (--syncs_until_failure == 0) return fail(sync_errno);
  full_syncs += 1;
  usleep(is_serial ? queue_sync() : sync_ms * 1000);
  return 0;
}

int fcntl(int file, int command, ...) {
  if (command == F_FULLFSYNC) return full_sync();
  va_list rest;
  va_start(rest, command);
  void *argument = va_arg(rest, void *);
  va_end(rest);
  return syscall(SYS_fcntl, file, command, argument);
}

/* libuv follows a failed full sync with weaker ones, which succeed. */
int fdatasync(int file) {
  (void)file;
  full_sync();
  return 0;
}

int fsync(int file) {
  Dl_info caller;
  if (!dladdr(__builtin_return_address(0), &caller) || !strstr(caller.dli_fname, "koffi")) return fdatasync(file);
  plain_syncs += 1;
  return 0;
}

key_t ftok(const char *path, int id) {
  struct stat file;
  if (stat(path, &file) != 0) return -1;
  /* The parent's pid keeps the few keys of one test apart from those of other tests. */
  if (keys > 0) return id << 24 | (getppid() & 0xffff) << 8 | file.st_ino % keys;
  return id << 24 | (file.st_dev & 0xff) << 16 | (file.st_ino & 0xffff);
}

int semget(key_t key, int count, int flags) {
  return forbids_semget ? fail(EPERM) : syscall(SYS_semget, key, count, flags);
}

int semctl(int set, int number, int command, ...) {
  /* Removal is allowed, so that a test can clean up. */
  if (forbids_semctl && command != IPC_RMID) return fail(EPERM);
  va_list rest;
  va_start(rest, command);
  void *argument = va_arg(rest, void *);
  va_end(rest);
  return syscall(SYS_semctl, set, number, command, argument);
}

/* LMDB takes or releases one semaphore in each call, always with SEM_UNDO. */
int semop(int set, struct sembuf *operations, size_t count) {
  bool takes = operations[0].sem_op < 0;
  if (takes && (++held > semaphores_max || refusals_due > 0)) {
    if (refusals_due > 0) refusals_due -= 1;
    held -= 1;
    refused += 1;
    return fail(EINVAL);
  }
  int result = syscall(SYS_semtimedop, set, operations, count, NULL);
  if (!takes || result != 0) held -= 1;
  else if (writer_ms > 0 && operations[0].sem_num == WRITER_SEMAPHORE) usleep(writer_ms * 1000);
  return result;
}

/* Whether a socket listens on exactly this address. /proc prints an address as 32-bit words in the machine's order. */
static bool has_listener(const char *table, const uint32_t *words, int count, in_port_t port) {
  char wanted[48], local[48], line[256];
  for (int at = 0; at < count; at++) sprintf(wanted + 8 * at, "%08X", words[at]);
  sprintf(wanted + 8 * count, ":%04X", ntohs(port));
  FILE *file = fopen(table, "re");
  if (file == NULL) return false;
  bool found = false;
  unsigned state;
  while (!found && fgets(line, sizeof line, file)) {
    if (sscanf(line, "%*d: %47s %*s %x", local, &state) != 2) continue;
    /* Listeners come first. */
    if (state != TCP_LISTENING) break;
    found = strcmp(local, wanted) == 0;
  }
  fclose(file);
  return found;
}

/* SO_REUSEPORT lifts Linux's rule between the processes with this library; the check applies macOS's instead. */
int bind(int socket, __CONST_SOCKADDR_ARG address, socklen_t length) {
  const struct sockaddr_in *v4 = address.__sockaddr_in__;
  const struct sockaddr_in6 *v6 = address.__sockaddr_in6__;
  int type = 0, on = 1;
  getsockopt(socket, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof type});
  bool is_v4 = v4->sin_family == AF_INET;
  if (type == SOCK_STREAM && (is_v4 || v4->sin_family == AF_INET6) && v4->sin_port != 0) {
    if (is_v4 ? has_listener("/proc/net/tcp", &v4->sin_addr.s_addr, 1, v4->sin_port)
              : has_listener("/proc/net/tcp6", v6->sin6_addr.s6_addr32, 4, v6->sin6_port)) {
      return fail(EADDRINUSE);
    }
    setsockopt(socket, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
  }
  return syscall(SYS_bind, socket, v4, length);
}
