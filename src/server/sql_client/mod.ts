/**
 * The client of the admin port's SQL service.
 *
 * @module
 */

export { RemoteDatabase, type RemoteDatabaseOptions } from "./remote_database.ts";
