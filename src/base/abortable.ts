/**
 * Cancellation of a wait.
 *
 * @module
 */

/**
 * Settles like `operation`, or rejects with `error()` as soon as `signal` aborts. The operation
 * itself continues.
 */
export function abortable<Result>(
  operation: Promise<Result>,
  signal: AbortSignal | undefined,
  error: () => unknown,
): Promise<Result> {
  if (signal === undefined) return operation;
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(error());
    if (signal.aborted) abort();
    else signal.addEventListener("abort", abort, { once: true });
    operation.finally(() => signal.removeEventListener("abort", abort)).then(resolve, reject);
  });
}
