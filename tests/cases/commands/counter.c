// Two threads increment a counter. The argument is "locked", "unlocked", or "inverted" for opposite orders of two locks.
#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

static pthread_mutex_t locks[2] = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_MUTEX_INITIALIZER};
static volatile int counter;
static const char *mode;

static void *increment(void *argument) {
    int id = argument != NULL, locked = strcmp(mode, "unlocked"), first = strcmp(mode, "inverted") ? 0 : id;
    for (int round = 0; round < 3; round++) {
        if (locked) pthread_mutex_lock(&locks[first]);
        int value = counter;
        dprintf(1, "thread %d read %d\n", id, value);
        pthread_mutex_lock(&locks[!first]);
        counter = value + 1;
        pthread_mutex_unlock(&locks[!first]);
        if (locked) pthread_mutex_unlock(&locks[first]);
    }
    return NULL;
}

int main(int count, char **arguments) {
    pthread_t threads[2];
    mode = arguments[count - 1];
    for (int id = 0; id < 2; id++) pthread_create(&threads[id], NULL, increment, id ? threads : NULL);
    for (int id = 0; id < 2; id++) pthread_join(threads[id], NULL);
    assert(counter == 6);
}
