// Carries the HTTP status of a job's error over to the caller's `JobError`, for the option `httpErrors`.

/** The fields that web frameworks read from an error that a route throws. */
interface HttpAnswer {
  readonly message: string;
  readonly fields: object;
}

/** Keyed by the error that a job has thrown, so that each copy of its `JobError` has the answer too. */
const answers: WeakMap<object, HttpAnswer> = new WeakMap();

// Not imported from rules.ts, which would make an import cycle.
const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;
const isErrorStatus = (value: unknown): boolean => typeof value === 'number' && /^[45]\d\d$/.test(String(value));

/** If this error of a job has an HTTP status, a `JobError` with it as its cause gets that status, and its bare message. */
export function keepHttpAnswer(thrown: unknown): void {
  let error = thrown as Readonly<Record<string, unknown>> | undefined;
  // A parent job has passed on the error of its child.
  while (error?.['code'] === 'job_failed' && isObject(error['cause'])) error = error['cause'] as typeof error;
  const status = [error?.['status'], error?.['statusCode']].find(isErrorStatus);
  if (!isObject(thrown) || error === undefined || status === undefined) return;
  const { message, expose, headers } = error;
  // Without `expose`, Koa hides the message and Nest shows it.
  const given = { ...(typeof expose === 'boolean' && { expose }), ...(isObject(headers) && { headers }) };
  const fields = { status, statusCode: status, ...given };
  answers.set(thrown, { message: String(message), fields });
}

export function httpAnswerOf(thrown: unknown): HttpAnswer | undefined {
  return isObject(thrown) ? answers.get(thrown) : undefined;
}
