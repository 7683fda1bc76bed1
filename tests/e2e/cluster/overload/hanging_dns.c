// Preloaded into Ringwood: the names host-… get no answer, as when a DNS server is down.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
    if (name && strncmp(name, "host-", 5) == 0) {
        sleep(20);
        return EAI_AGAIN;
    }
    typeof(getaddrinfo) *next = dlsym(RTLD_NEXT, "getaddrinfo");
    return next(name, service, hints, found);
}
