// Mutexes, futexes, semaphores and file locks.
#include "tools.h"
#include <linux/futex.h>
#include <sys/file.h>
#include <sys/sem.h>

static pthread_mutex_t *mutex;

static void create_mutex(int robustness, int protocol) {
    pthread_mutexattr_t options;
    pthread_mutexattr_init(&options), pthread_mutexattr_setpshared(&options, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&options, robustness), pthread_mutexattr_setprotocol(&options, protocol);
    mutex = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    SHOW(pthread_mutex_init(mutex, &options));
}

static void hold(void) { pthread_mutex_lock(mutex), nap(2); }

static void recover(void) {
    lap(), nap(1), SHOW(pthread_mutex_lock(mutex)), SHOW(lap());
    SHOW(pthread_mutex_consistent(mutex)), SHOW(pthread_mutex_unlock(mutex));
}

CASE(a_robust_mutex_reports_each_end_of_its_owner) {
    for (int protocol = PTHREAD_PRIO_NONE; protocol <= PTHREAD_PRIO_INHERIT; protocol++) {
        create_mutex(PTHREAD_MUTEX_ROBUST, protocol);
        spawn(hold), recover();
        CHILD(hold(); raise(SIGKILL)), recover();
        CHILD(hold(); execlp("sleep", "sleep", "100", NULL)), recover();
        SHOW(join(CHILD(spawn(recover); hold(); pthread_exit(0))));
    }
}

static void increment(void) {
    for (int round = 0, *count = (int *)(mutex + 1); round < 10; round++) {
        pthread_mutex_lock(mutex);
        int old = *count;
        usleep(100), *count = old + 1, pthread_mutex_unlock(mutex);
    }
}

CASE(a_mutex_with_priority_inheritance_excludes) {
    create_mutex(PTHREAD_MUTEX_STALLED, PTHREAD_PRIO_INHERIT);
    pid_t child = CHILD(hold(); nap(2); pthread_mutex_unlock(mutex); increment());
    handle(SIGUSR1, 0), signal_after(2, SIGUSR1), nap(1);
    SHOW(pthread_mutex_trylock(mutex)), SHOW(pthread_mutex_timedlock(mutex, after(CLOCK_REALTIME, 2))), SHOW(lap());
    pthread_t threads[] = {spawn(increment), spawn(increment)};
    increment(), pthread_join(threads[0], 0), pthread_join(threads[1], 0), join(child), SHOW(*(int *)(mutex + 1));
}

static int words[2];
static void await_word(void) { syscall(SYS_futex, words + 1, FUTEX_WAIT, 0, 0L); }

CASE(a_futex_operation_wakes_if_its_comparison_holds) {
    spawn(await_word), nap(1);
    for (int round = 0; round < 2; round++)
        SHOW(syscall(SYS_futex, words, FUTEX_WAKE_OP, 1, 1L, words + 1, FUTEX_OP(FUTEX_OP_ADD, 3, FUTEX_OP_CMP_GT, 2))), SHOW(words[1]);
    SHOW(syscall(SYS_futex, (char *)words + 1, FUTEX_WAKE, 1)), SHOW(syscall(SYS_futex, words, FUTEX_UNLOCK_PI));
}

static int lock(int file, int kind, int type) {
    return kind ? fcntl(file, kind, &(struct flock){type}) : flock(file, type == F_UNLCK ? LOCK_UN : LOCK_EX);
}

CASE(a_file_lock_passes_on_when_it_is_released) {
    int kinds[] = {0, F_SETLKW, F_OFD_SETLKW}, file = creat("file", 0600);
    for (int round = 0; round < 6; round++) {
        int kind = kinds[round / 2];
        pid_t owner = CHILD(lock(file = creat("file", 0600), kind, F_WRLCK); nap(2); round % 2 ? close(file) : lock(file, kind, F_UNLCK); pause());
        struct flock query = {F_WRLCK};
        nap(1), fcntl(file, F_GETLK, &query), SHOW(query.l_pid == owner);
        SHOW(lock(file, kind, F_WRLCK)), SHOW(lap()), lock(file, kind, F_UNLCK);
    }
}

static int lock_byte(int file, int position) {
    return fcntl(file, F_SETLKW, &(struct flock){F_WRLCK, SEEK_SET, position, 1}) ? errno : 0;
}

CASE(one_process_learns_of_a_deadlock_of_file_locks) {
    int file = creat("file", 0600);
    pid_t first = CHILD(lock_byte(file, 0); nap(1); _exit(lock_byte(file, 1)));
    pid_t second = CHILD(lock_byte(file, 1); nap(2); _exit(lock_byte(file, 0)));
    SHOW(join(first)), SHOW(join(second));
}

CASE(system_v_semaphores_wait_and_undo) {
    struct semid_ds status;
    struct sembuf both[] = {{0, -1}, {1, -1}};
    unsigned short values[] = {1, 1};
    int set = semget(IPC_PRIVATE, 2, 0600);
    SHOW(semctl(set, 0, SETALL, values)), SHOW(semctl(set, 0, SETVAL, 99999)), SHOW(semop(set, &(struct sembuf){2, 1}, 1));
    CHILD(semop(set, &(struct sembuf){1, -1, SEM_UNDO}, 1); nap(3)), nap(1);
    SHOW(semop(set, &(struct sembuf){0, 0, IPC_NOWAIT}, 1)), SHOW(semtimedop(set, both, 2, TIMEOUT(1))), SHOW(semctl(set, 0, GETVAL));
    SHOW(semop(set, both, 2)), SHOW(lap()), SHOW(semctl(set, 0, GETALL, values)), SHOW(values[0] + values[1]);
    CHILD(nap(1); semop(set, &(struct sembuf){0, 1}, 1); pause()), SHOW(semop(set, both, 1)), SHOW(lap());
    SHOW(semctl(set, 0, IPC_STAT, &status)), SHOW(status.sem_nsems), SHOW(status.sem_perm.mode), SHOW(status.sem_otime > 0);
    CHILD(nap(1); semctl(set, 0, IPC_RMID); pause()), SHOW(semop(set, both, 2)), SHOW(semop(set, both, 2));
}
