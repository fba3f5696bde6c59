/* A preloaded library that shortens the answer to TCP_INFO, as qemu-user and old kernels do. */

#define _GNU_SOURCE
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

int getsockopt(int socket, int level, int name, void *value, socklen_t *len) {
    if (level == IPPROTO_TCP && name == TCP_INFO && *len > 104) {
        *len = 104;
    }
    return syscall(SYS_getsockopt, socket, level, name, value, len);
}
