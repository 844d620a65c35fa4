// Preloaded into the rehearsal's nodes: adds CLOCK_SHIFT_SECONDS to the wall clock, and FILE_SHIFT_SECONDS to the
// modification times that Rust's standard library reads and sets.
//
// libfaketime 0.9.10 does not shift `statx`, so a node would delete new logs and compress new images as old ones.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

// A condition variable does not reveal its clock, but no machine has been up for this long.
#define UPTIME_SECONDS_MAX 1000000000

static time_t clock_shift;
static time_t file_shift;
static typeof(clock_gettime) *real_clock_gettime;

static time_t read_seconds(const char *variable) {
    const char *value = getenv(variable);
    return value ? atoll(value) : 0;
}

__attribute__((constructor)) static void initialise(void) {
    clock_shift = read_seconds("CLOCK_SHIFT_SECONDS");
    file_shift = read_seconds("FILE_SHIFT_SECONDS");
    real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    // An allocator may ask before the constructor has run.
    int result = real_clock_gettime ? real_clock_gettime(clock, now) : syscall(SYS_clock_gettime, clock, now);
    if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
        now->tv_sec += clock_shift;
    }
    return result;
}

int gettimeofday(struct timeval *now, __attribute__((unused)) void *zone) {
    struct timespec precise;
    int result = clock_gettime(CLOCK_REALTIME, &precise);
    TIMESPEC_TO_TIMEVAL(now, &precise);
    return result;
}

time_t time(time_t *seconds) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (seconds) {
        *seconds = now.tv_sec;
    }
    return now.tv_sec;
}

// RocksDB's timers wait until a time of the wall clock.
int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *deadline) {
    if (deadline->tv_sec <= UPTIME_SECONDS_MAX) {
        return pthread_cond_clockwait(condition, mutex, CLOCK_MONOTONIC, deadline);
    }
    struct timespec real = *deadline;
    real.tv_sec -= clock_shift;
    return pthread_cond_clockwait(condition, mutex, CLOCK_REALTIME, &real);
}

int statx(int folder, const char *path, int flags, unsigned mask, struct statx *found) {
    int result = syscall(SYS_statx, folder, path, flags, mask, found);
    if (result == 0) {
        found->stx_mtime.tv_sec += file_shift;
    }
    return result;
}

int futimens(int file, const struct timespec times[2]) {
    if (!times) {
        return syscall(SYS_utimensat, file, NULL, NULL, 0);
    }
    // The kernel ignores the seconds beside UTIME_NOW and UTIME_OMIT.
    struct timespec modified = times[1];
    modified.tv_sec -= file_shift;
    struct timespec real[2] = {times[0], modified};
    return syscall(SYS_utimensat, file, NULL, real, 0);
}
