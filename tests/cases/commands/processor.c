// Prints the features that cpuid reports to a new thread, as std::random_device asks for them.
#include <cpuid.h>
#include <pthread.h>
#include <stdio.h>

static void *report(void *unused) {
    unsigned eax, ebx, ecx, edx;
    __cpuid(1, eax, ebx, ecx, edx);
    printf("sse2=%d rdrand=%d", !!(edx & bit_SSE2), !!(ecx & bit_RDRND));
    __cpuid_count(7, 0, eax, ebx, ecx, edx);
    printf(" rdseed=%d\n", !!(ebx & bit_RDSEED));
    return unused;
}

int main(void) {
    pthread_t thread;
    return pthread_create(&thread, NULL, report, NULL) || pthread_join(thread, NULL);
}
