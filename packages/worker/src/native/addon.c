/*
 * What an executor needs and Node does not offer. Loading the addon widens its socket and starts its watchdog.
 * The agent loads it only for `freeMemory`.
 *
 * It is linked with no library, and finds its functions in the process that loads it. So one file serves glibc, musl and every version
 * of Node. scripts/native.mjs compiles it into addons.ts.
 */
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

/* Of Node-API. */
int napi_throw_error(void *node, const char *code, const char *message);
int napi_create_function(void *node, const char *name, size_t length, void *(*call)(void *, void *), void *data, void **result);
int napi_set_named_property(void *node, void *object, const char *name, void *value);
int napi_has_named_property(void *node, void *object, const char *name, bool *result);
int napi_get_boolean(void *node, bool value, void **result);
int napi_get_cb_info(void *node, void *call, size_t *count, void **args, void **self, void **data);
int napi_get_value_bool(void *node, void *value, bool *result);
int napi_adjust_external_memory(void *node, int64_t change, int64_t *result);
int napi_get_value_int32(void *node, void *value, int *result);

extern char **environ;

/* Only glibc has it, and needs it. */
__attribute__((weak)) int malloc_trim(size_t pad);

/* Of watchdog.c. */
__attribute__((visibility("hidden"))) bool start_watchdog(void);
__attribute__((visibility("hidden"))) void delay_watchdog(int ms);

enum { agent_socket = 3 };

/*
 * A socket holds three batches of rows, so executor and agent would wake each other for every three. The kernel doubles this
 * size, after it has cut it to `net.core.wmem_max`.
 */
static void widen_socket(void) {
  const int bytes = 1024 * 1024;
  setsockopt(agent_socket, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
}

/* The entries of the environment at the last look, each with its NUL. NULL: there is no copy. */
static char *copy;
static size_t copy_size;

static bool equals_copy(void) {
  if (copy == NULL) return false;
  size_t at = 0;
  for (char **entry = environ; entry != NULL && *entry != NULL; entry += 1) {
    if (at == copy_size || strcmp(*entry, copy + at) != 0) return false;
    at += strlen(copy + at) + 1;
  }
  return at == copy_size;
}

static void take_copy(void) {
  copy_size = 0;
  for (char **entry = environ; entry != NULL && *entry != NULL; entry += 1) {
    const size_t size = strlen(*entry) + 1;
    char *larger = realloc(copy, copy_size + size);
    if (larger == NULL) free(copy);
    if ((copy = larger) == NULL) return;
    memcpy(copy + copy_size, *entry, size);
    copy_size += size;
  }
}

/* Whether the environment may differ from that at the last call. To read it through `process.env` takes longer than a short job. */
static void *has_environment_changed(void *node, __attribute__((unused)) void *call) {
  const bool has_changed = !equals_copy();
  if (has_changed) take_copy();
  void *result = NULL;
  napi_get_boolean(node, has_changed, &result);
  return result;
}

static void *set_grace(void *node, void *call) {
  size_t count = 1;
  void *value;
  int ms;
  if (napi_get_cb_info(node, call, &count, &value, NULL, NULL) == 0 && napi_get_value_int32(node, value, &ms) == 0 && ms >= 0)
    delay_watchdog(ms);
  return NULL;
}

/* With the argument true, V8 first collects all garbage, as it does when it hears of so much external memory. */
static void *free_memory(void *node, void *call) {
  const int64_t pressure = (int64_t)1 << 34;
  size_t count = 1;
  void *value;
  bool collects;
  int64_t total;
  if (napi_get_cb_info(node, call, &count, &value, NULL, NULL) == 0 && napi_get_value_bool(node, value, &collects) == 0 && collects) {
    napi_adjust_external_memory(node, pressure, &total);
    napi_adjust_external_memory(node, -pressure, &total);
  }
  if (malloc_trim != NULL) malloc_trim(0);
  return NULL;
}

void *napi_register_module_v1(void *node, void *exports) {
  void *function;
  bool is_agent = false;
  napi_has_named_property(node, exports, "freeMemory", &is_agent);
  if (is_agent) {
    if (napi_create_function(node, NULL, 0, free_memory, NULL, &function) == 0) napi_set_named_property(node, exports, "freeMemory", function);
    return exports;
  }
  if (napi_create_function(node, NULL, 0, has_environment_changed, NULL, &function) == 0)
    napi_set_named_property(node, exports, "hasEnvironmentChanged", function);
  if (napi_create_function(node, NULL, 0, set_grace, NULL, &function) == 0) napi_set_named_property(node, exports, "setGrace", function);
  widen_socket();
  if (!start_watchdog()) napi_throw_error(node, NULL, "The thread of the watchdog cannot be started.");
  return exports;
}
