/* The Unix socket beside a TCP listener, on which the kernel identifies both ends. The owner of a
 * TCP connection proves nothing, because a tunnel makes connections for others.
 *
 * Its name is "shale/admin/ADDRESS", with the listener's address as bound. It is abstract
 * (unix(7)), so it needs no writable disk and has the scope of the loopback interface. But every
 * user can bind such a name: the server then appends a random suffix, and a client accepts only a
 * socket of the user who listens on ADDRESS. No function waits for a peer or a disk. */
#pragma once
#include "base/err.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* Listen beside `address`. `random` makes the suffix. ERR_UNSUPPORTED, logged as a warning. */
enum err local_socket_listen(const char *address, uint64_t random, int *out_fd);
/* Whether the client of an accepted connection is root or this process's user. */
bool local_socket_trusts(int fd, uid_t *out_uid);

/* The name of the socket of the process that a TCP connection to `address` would reach; the caller
 * frees it. The name can change hands, so check `out_owner` on each connection.
 * NULL: that process is not on this host, has no such socket, or runs as another user and the
 * caller is not root; or `address` is neither IP:PORT nor localhost:PORT. */
char *local_socket_find(const char *address, uid_t *out_owner);
