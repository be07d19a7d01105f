/*
 * Job objects of Windows, for agent, reaper and executors. `JobObjects` in the windows folder of @muster/base/os describes the functions.
 *
 * It needs no C library, and finds Node-API in the program that loads it, whatever its name is. scripts/native.mjs compiles it into
 * job-objects.ts.
 */
#include <windows.h>
#include <psapi.h>
#include <stdbool.h>
#include <winternl.h>

typedef void *value;
typedef value (*callback)(void *node, void *call);

static int (*get_cb_info)(void *node, void *call, size_t *count, value *arguments, value *self, void **data);
static int (*get_value_string_latin1)(void *node, value, char *text, size_t size, size_t *length);
static int (*get_value_uint32)(void *node, value, unsigned *number);
static int (*create_double)(void *node, double, value *);
static int (*create_array)(void *node, value *);
static int (*set_element)(void *node, value array, unsigned at, value);
static int (*create_function)(void *node, const char *name, size_t length, callback, void *data, value *);
static int (*set_named_property)(void *node, value object, const char *name, value);

/* For one list. A kill ends the others too. */
enum { max_members = 8192 };

/* Windows counts time in units of 100 ns. */
static const double ticks = 1e7;

struct arguments {
  char name[MAX_PATH];
  unsigned number;
};

/* A name, a number, or both in this order. */
static void read_arguments(void *node, void *call, struct arguments *into) {
  size_t count = 2;
  value given[2];
  into->name[0] = '\0';
  into->number = 0;
  get_cb_info(node, call, &count, given, NULL, NULL);
  const bool has_name = get_value_string_latin1(node, given[0], into->name, sizeof into->name, NULL) == 0;
  get_value_uint32(node, given[has_name], &into->number);
}

static value number_of(void *node, double number) {
  value result = NULL;
  create_double(node, number, &result);
  return result;
}

/* No flag allows a process to break away. A crash ends a process at once, without a dialog. */
static value enclose(void *node, void *call) {
  struct arguments given;
  read_arguments(node, call, &given);
  const HANDLE job = CreateJobObjectA(NULL, given.name);
  if (job == NULL) return NULL;
  const bool is_new = GetLastError() != ERROR_ALREADY_EXISTS;
  static JOBOBJECT_EXTENDED_LIMIT_INFORMATION limits = {
      .BasicLimitInformation.LimitFlags = JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE | JOB_OBJECT_LIMIT_DIE_ON_UNHANDLED_EXCEPTION,
  };
  const HANDLE process = OpenProcess(PROCESS_SET_QUOTA | PROCESS_TERMINATE, FALSE, given.number);
  const bool is_enclosed = is_new && process != NULL &&
                           SetInformationJobObject(job, JobObjectExtendedLimitInformation, &limits, sizeof limits) &&
                           AssignProcessToJobObject(job, process);
  if (process != NULL) CloseHandle(process);
  if (is_enclosed) return number_of(node, HandleToULong(job));
  CloseHandle(job);
  return NULL;
}

static value close_job(void *node, void *call) {
  struct arguments given;
  read_arguments(node, call, &given);
  CloseHandle(ULongToHandle(given.number));
  return NULL;
}

static HANDLE open_job(void *node, void *call, DWORD rights) {
  struct arguments given;
  read_arguments(node, call, &given);
  return OpenJobObjectA(rights, FALSE, given.name);
}

static value end(void *node, void *call) {
  const HANDLE job = open_job(node, call, JOB_OBJECT_TERMINATE);
  if (job == NULL) return NULL;
  TerminateJobObject(job, 1);
  CloseHandle(job);
  return NULL;
}

static bool is_console(HANDLE process) {
  static const WCHAR ending[] = L"\\System32\\conhost.exe";
  const DWORD least = ARRAYSIZE(ending) - 1;
  WCHAR path[MAX_PATH];
  DWORD length = ARRAYSIZE(path);
  return QueryFullProcessImageNameW(process, 0, path, &length) && length >= least && lstrcmpiW(path + length - least, ending) == 0;
}

static double seconds_of(FILETIME time) {
  return (time.dwHighDateTime * 4294967296.0 + time.dwLowDateTime) / ticks;
}

enum { pid, parent, resident, cpu, console, fields };

/* False if it has ended. What cannot be read stays 0. */
static bool describe(DWORD id, double member[fields]) {
  member[pid] = id;
  member[parent] = member[resident] = member[cpu] = member[console] = 0;
  const HANDLE process = OpenProcess(PROCESS_QUERY_LIMITED_INFORMATION | SYNCHRONIZE, FALSE, id);
  if (process == NULL) return GetLastError() != ERROR_INVALID_PARAMETER;
  PROCESS_BASIC_INFORMATION basic;
  if (NtQueryInformationProcess(process, ProcessBasicInformation, &basic, sizeof basic, NULL) >= 0)
    member[parent] = (DWORD)basic.InheritedFromUniqueProcessId;
  PROCESS_MEMORY_COUNTERS memory;
  if (K32GetProcessMemoryInfo(process, &memory, sizeof memory)) member[resident] = (LONGLONG)memory.WorkingSetSize;
  FILETIME start, exit, kernel, user;
  if (GetProcessTimes(process, &start, &exit, &kernel, &user)) member[cpu] = seconds_of(kernel) + seconds_of(user);
  member[console] = is_console(process);
  const bool is_running = WaitForSingleObject(process, 0) != WAIT_OBJECT_0;
  CloseHandle(process);
  return is_running;
}

static value list_job(void *node, HANDLE job, JOBOBJECT_BASIC_PROCESS_ID_LIST *ids, DWORD size) {
  JOBOBJECT_BASIC_ACCOUNTING_INFORMATION sums;
  if (!QueryInformationJobObject(job, JobObjectBasicAccountingInformation, &sums, sizeof sums, NULL)) return NULL;
  if (!QueryInformationJobObject(job, JobObjectBasicProcessIdList, ids, size, NULL) && GetLastError() != ERROR_MORE_DATA) return NULL;
  value numbers;
  unsigned count = 0;
  if (create_array(node, &numbers) != 0) return NULL;
  set_element(node, numbers, count++, number_of(node, (sums.TotalUserTime.QuadPart + sums.TotalKernelTime.QuadPart) / ticks));
  const ULONG_PTR *id = ids->ProcessIdList;
  for (DWORD left = ids->NumberOfProcessIdsInList; left > 0; left -= 1, id += 1) {
    double member[fields];
    if (!describe(*id, member)) continue;
    for (int field = 0; field < fields; field += 1) set_element(node, numbers, count++, number_of(node, member[field]));
  }
  return numbers;
}

static value list(void *node, void *call) {
  const HANDLE job = open_job(node, call, JOB_OBJECT_QUERY);
  if (job == NULL) return NULL;
  const DWORD size = sizeof(JOBOBJECT_BASIC_PROCESS_ID_LIST) + max_members * sizeof(ULONG_PTR);
  void *ids = HeapAlloc(GetProcessHeap(), HEAP_ZERO_MEMORY, size);
  const value numbers = ids == NULL ? NULL : list_job(node, job, ids, size);
  HeapFree(GetProcessHeap(), 0, ids);
  CloseHandle(job);
  return numbers;
}

static void offer(void *node, value exports, const char *name, callback run) {
  value function;
  if (create_function(node, name, (size_t)-1, run, NULL, &function) == 0) set_named_property(node, exports, name, function);
}

#define FIND(name) ((name = (void *)GetProcAddress(GetModuleHandleA(NULL), "napi_" #name)) != NULL)

/* Without Node-API it offers nothing. */
__declspec(dllexport) value napi_register_module_v1(void *node, value exports) {
  if (!(FIND(get_cb_info) && FIND(get_value_string_latin1) && FIND(get_value_uint32) && FIND(create_double) && FIND(create_array) &&
        FIND(set_element) && FIND(create_function) && FIND(set_named_property)))
    return exports;
  offer(node, exports, "enclose", enclose);
  offer(node, exports, "close", close_job);
  offer(node, exports, "end", end);
  offer(node, exports, "list", list);
  return exports;
}

BOOL WINAPI attach(HINSTANCE self, DWORD reason, void *reserved) {
  (void)self, (void)reason, (void)reserved;
  return TRUE;
}
