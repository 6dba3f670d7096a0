/**
 * Errors of the Raft core. Each has its own class and a stable `code`.
 *
 * @module
 */

/**
 * Base class of this package's errors. Their `name` survives minification, and `instanceof` also
 * recognizes the errors of another copy of the package, such as one in another bundle.
 */
export class RaftError<Code extends string = string> extends Error {
  static {
    this.brand("RaftError");
  }

  /** A stable, machine-readable name of the cause, such as `"PROPOSAL_DROPPED"`. */
  readonly code: string;
  /** @internal The option whose absence caused the error, for hosts that name it differently. */
  declare missingOption?: string;

  /** Creates an error with a machine-readable code and a human-readable message. */
  constructor(code: Code, message: string, options?: { cause?: unknown }) {
    super(message, options as ErrorOptions);
    this.name = new.target.name;
    this.code = code;
  }

  /** @internal Gives a class of this package its name, and one identity in all copies. */
  protected static brand(name: string): void {
    const { prototype } = this;
    const brand = Symbol.for(`@flaredb/raft/${name}`);
    Object.defineProperty(prototype, brand, { value: true });
    Object.defineProperty(this, "name", { value: name });
    Object.defineProperty(this, Symbol.hasInstance, {
      value(this: { prototype: object }, value: unknown): boolean {
        if (!(value instanceof Error)) return false;
        // An application's subclass inherits this method, and must not match its parent's errors.
        if (this.prototype === prototype) return brand in value;
        return Object.prototype.isPrototypeOf.call(this.prototype, value);
      },
    });
  }
}

/** An option is missing, of the wrong type or out of its range. */
export class ConfigError extends RaftError {
  static {
    this.brand("ConfigError");
  }

  /** Creates an error whose message names the option and its value. */
  constructor(message: string) {
    super("INVALID_CONFIG", message);
  }
}

/**
 * The proposal was dropped and will never take effect: there is no leader, a leadership transfer is
 * in progress, this replica was removed, or a quota is exhausted. Safe to retry.
 */
export class ProposalDroppedError extends RaftError {
  static {
    this.brand("ProposalDroppedError");
  }

  /** Reason the proposal was dropped, for logs and metrics. */
  readonly reason: string;
  /** Creates an error that records why the proposal was dropped. */
  constructor(reason: string) {
    super("PROPOSAL_DROPPED", "raft proposal dropped");
    this.reason = reason;
  }
}

/** A response came from a peer that is not part of the configuration. */
export class PeerNotFoundError extends RaftError {
  static {
    this.brand("PeerNotFoundError");
  }

  constructor() {
    super("PEER_NOT_FOUND", "raft: cannot step as peer not found");
  }
}

/** A local-only message type was received from the network. */
export class LocalMessageError extends RaftError {
  static {
    this.brand("LocalMessageError");
  }

  constructor() {
    super("LOCAL_MESSAGE", "raft: cannot step raft local message");
  }
}

/** A message is malformed or violates the protocol. It was rejected without changing any state. */
export class MessageRejectedError extends RaftError {
  static {
    this.brand("MessageRejectedError");
  }

  /** Creates an error that describes the invalid message. */
  constructor(message: string) {
    super("MESSAGE_REJECTED", message);
  }
}

/** A configuration change is invalid for the current configuration, or cannot be decoded. */
export class ConfChangeError extends RaftError {
  static {
    this.brand("ConfChangeError");
  }

  /** Creates an error that describes the invalid configuration change. */
  constructor(message: string) {
    super("CONF_CHANGE", message);
  }
}

/** The requested entries were compacted into a snapshot. */
export class CompactedError extends RaftError {
  static {
    this.brand("CompactedError");
  }

  constructor() {
    super("COMPACTED", "requested index is unavailable due to compaction");
  }
}

/** The requested entries are beyond the end of the log. */
export class UnavailableError extends RaftError {
  static {
    this.brand("UnavailableError");
  }

  constructor() {
    super("UNAVAILABLE", "requested entry at index is unavailable");
  }
}

/** A snapshot is being prepared. Retry later. */
export class SnapshotTemporarilyUnavailableError extends RaftError {
  static {
    this.brand("SnapshotTemporarilyUnavailableError");
  }

  constructor() {
    super("SNAPSHOT_TEMPORARILY_UNAVAILABLE", "snapshot is temporarily unavailable");
  }
}

/** The replica cannot request a snapshot in its current state. Retry later. */
export class SnapshotRequestDroppedError extends RaftError {
  static {
    this.brand("SnapshotRequestDroppedError");
  }

  /** Creates an error that states why the snapshot request was dropped. */
  constructor(reason: string) {
    super("SNAPSHOT_REQUEST_DROPPED", `cannot request a snapshot: ${reason}`);
  }
}

/**
 * A Raft invariant was violated, by a bug in the core or by storage that broke its contract. The
 * replica must stop, because continuing could lose data.
 */
export class RaftInvariantError extends RaftError {
  static {
    this.brand("RaftInvariantError");
  }

  /** Creates an error that describes the violated invariant. */
  constructor(message: string) {
    super("INVARIANT", message);
  }
}
