/**
 * A replacement for `await using`, which Node 22 does not support.
 *
 * @module
 */

/** Runs `body` and then disposes of the resource. */
export async function withResource<T extends AsyncDisposable>(
  resource: T,
  body: (resource: T) => void | Promise<void>,
): Promise<void> {
  try {
    await body(resource);
  } finally {
    await resource[Symbol.asyncDispose]();
  }
}
