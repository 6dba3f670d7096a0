/**
 * The first step of opening a node whose settings contain no IDs: finding them.
 *
 * @module
 */

import {
  checkApplicationVersion,
  findPlacement,
  holdsMember,
  holdsSuperseded,
  initialPlacement,
  isStoredAs,
  type NamedReplica,
  type Placement,
  type PlacementOptions,
  recordedMachine,
  type StoredMember,
  storedPlacement,
} from "../../node/mod.ts";
import { requireRestored } from "../../storage/directory/mod.ts";
import type { NodeStorage } from "../../storage/mod.ts";
import { discardUnusedStorage, readStoredNode, setStorageAside } from "../../storage/sqlite/mod.ts";
import type { Transport } from "../../transport/contract.ts";
import { NO_ID } from "../../transport/processes.ts";
import { requireDiscovery, type StorageOptions, type StorageProvider } from "./providers.ts";

/** The options that determine how a named node asks the cluster for its IDs. */
interface PlaceOptions extends
  Pick<
    PlacementOptions,
    "tickMs" | "electionTick" | "version" | "logger" | "clock" | "hasTls" | "onRefusal" | "signal"
  > {
  readonly autoJoin?: boolean | undefined;
  /** Whether the state machine exists already, so that its files cannot be moved. */
  readonly isMachineOpen?: boolean;
}

/** The owner of a node's storage, as recorded there. Holds no lock or open file. */
export class StoredIdentity {
  readonly #options: StorageOptions;
  /** The stored IDs, bootstrap record and members, or undefined if there is no storage. */
  readonly contents: StoredMember | undefined;

  private constructor(options: StorageOptions, contents: StoredMember | undefined) {
    this.#options = options;
    this.contents = contents;
  }

  /**
   * Reads the storage of a stopped node.
   *
   * @throws BackupError `RESTORE_REQUIRED` if `data` holds an unfinished restore or recovery.
   * @throws StorageError if the storage is locked or corrupt.
   */
  static async read({ data, storage }: StorageOptions): Promise<StoredIdentity> {
    if (data !== undefined) requireRestored(data);
    const contents = storage ? await withExisting(storage, contentsOf) : readStoredNode(data!);
    return new StoredIdentity({ data, storage }, contents);
  }

  /** Whether the node may have voted or acknowledged an entry, so that its IDs are final. */
  get isMember(): boolean {
    return holdsMember(this.contents);
  }

  /** Whether the other members have refused this storage for good. */
  get isSuperseded(): boolean {
    return holdsSuperseded(this.contents);
  }

  /** The format of the state machine that last ran on this storage, if it is recorded. */
  get machineFormat(): string | undefined {
    return recordedMachine(this.contents?.bootstrap)?.format;
  }

  /** @throws VersionError if the stored cluster version is above this application version. */
  checkVersion(version: number): void {
    for (const { state } of this.contents?.regions ?? []) {
      checkApplicationVersion(version, state.members);
    }
  }

  /**
   * Returns a named node's IDs: the stored ones, those of an initial member, or those that the
   * cluster assigns. Waits for as long as the node can neither bootstrap nor join. With `autoJoin`, a
   * superseded member joins again, and its files move to a subdirectory.
   *
   * @param createTransport Creates a transport with placeholder IDs.
   */
  async place(
    replica: NamedReplica,
    options: PlaceOptions,
    createTransport: (placeholder: Placement) => Transport | Promise<Transport>,
  ): Promise<Placement> {
    const stored = this.contents;
    const { autoJoin: isAutomatic = false, logger } = options;
    const rejoins = isAutomatic && this.isSuperseded && this.#isMovable(options);
    if (this.isMember || rejoins) {
      // This also rejects the directory of another member, which must not be moved.
      const placement = storedPlacement(stored!, replica);
      if (!rejoins) return placement;
      logger?.warn(
        "its data is superseded: joining as a new member. The data stays in place until a leader " +
          "admits it. To keep using it instead, stop this member and run `flaredb recover`",
      );
    }
    let placement = isAutomatic ? undefined : initialPlacement(replica);
    if (placement === undefined) {
      const { cluster, name, address } = replica;
      const members = [{ peerId: NO_ID, nodeId: NO_ID, name, address }];
      const placeholder = { cluster, nodeId: NO_ID, members, join: true };
      const transport = await requireDiscovery(await createTransport(placeholder));
      placement = await findPlacement({ ...options, ...replica, stored, isAutomatic, transport });
    }
    // A claim cannot be verified, so the data moves only once a quorum has admitted its successor.
    if (rejoins && placement.join) {
      const file = recordedMachine(stored!.bootstrap)?.path;
      const target = setStorageAside(this.#options.data!, file, holdsSuperseded);
      if (target !== undefined) logger?.warn(`moved its superseded data to ${target}`);
    }
    if (!isStoredAs(stored, placement)) await this.discard();
    return placement;
  }

  /** Whether all state is in known, closed files of `data`. Any other would reach the new member. */
  #isMovable({ isMachineOpen }: PlaceOptions): boolean {
    if (this.#options.storage !== undefined) return false;
    const { format, path } = recordedMachine(this.contents?.bootstrap) ?? {};
    const isFileName = path !== undefined && !/[\\/]/.test(path);
    return format === "memory" || (!isMachineOpen && isFileName);
  }

  /** Deletes the storage so that it can be created with other IDs, unless it holds a member. */
  async discard(): Promise<void> {
    const { data, storage: provider } = this.#options;
    // Another process may have become a member since `read`, so check again under the lock.
    if (provider === undefined) return discardUnusedStorage(data!, holdsMember);
    await withExisting(provider, async (storage) => {
      if (!holdsMember(contentsOf(storage))) await provider.discard!(storage);
    });
  }
}

/** Opens a custom storage for the duration of `work`. Returns undefined if there is none. */
async function withExisting<Result>(
  provider: StorageProvider,
  work: (storage: NodeStorage) => Result | Promise<Result>,
): Promise<Result | undefined> {
  const identity = await provider.identity!();
  if (identity === undefined) return undefined;
  const storage = await provider.open(identity);
  try {
    return await work(storage);
  } finally {
    await storage.close();
  }
}

function contentsOf(storage: NodeStorage): StoredMember {
  const regions = storage.regionIds().map((regionId) => {
    const region = storage.region(regionId)!;
    return { state: { confState: region.initialState().confState, members: region.members() } };
  });
  return { identity: storage.identity, bootstrap: storage.bootstrapRecord(), regions };
}
