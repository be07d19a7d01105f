/*
 * What an executor needs and Node does not offer. Loading the addon does all of it.
 *
 * It is linked with no library, and finds its functions in the process that loads it. So one file serves glibc, musl and every version
 * of Node. scripts/native.mjs compiles it into addons.ts.
 */
#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

/* Of Node-API. */
int napi_throw_error(void *node, const char *code, const char *message);

/* Of watchdog.c. */
__attribute__((visibility("hidden"))) bool start_watchdog(void);

enum { agent_socket = 3 };

/*
 * A socket holds three batches of rows, so executor and agent would wake each other for every three. The kernel doubles this
 * size, after it has cut it to `net.core.wmem_max`.
 */
static void widen_socket(void) {
  const int bytes = 1024 * 1024;
  setsockopt(agent_socket, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
}

void *napi_register_module_v1(void *node, void *exports) {
  widen_socket();
  if (!start_watchdog()) napi_throw_error(node, NULL, "The thread of the watchdog cannot be started.");
  return exports;
}
