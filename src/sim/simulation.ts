/**
 * Runs one seeded simulation: fault injection, then convergence and linearizability checks.
 *
 * @module
 */

import { checkOptionNames, type OptionNames } from "../base/option_names.ts";
import { applyOptionTable, checkInteger, ConfigError, type OptionTable } from "../raft/mod.ts";
import { RandomStream } from "./world/random.ts";
import { Cluster, STREAMS } from "./cluster/cluster.ts";
import { runAvailabilityDrill } from "./checks/availability.ts";
import { checkBareMajority } from "./checks/majority.ts";
import { runDivergenceDrill } from "./checks/divergence.ts";
import { checkHealing, checkLostMajority } from "./checks/healing.ts";
import { runLeadershipDrill } from "./checks/leadership.ts";
import { runLostStateDrill } from "./checks/lost_state.ts";
import { converge } from "./checks/convergence.ts";
import { checkQuiescence } from "./checks/quiescence.ts";
import type { Environment, FaultOptions } from "./world/environment.ts";
import { drawEnvironment, withChurn } from "./world/random_environment.ts";
import { asViolation, type InvariantViolation, violated } from "./errors.ts";
import { Faults, type InjectedFault } from "./faults/faults.ts";
import { hashValue } from "./world/trace.ts";
import type { HistoryOperation } from "./checks/history.ts";
import { KvMachine } from "./workload/kv_machine.ts";
import { KvWorkload } from "./workload/kv_workload.ts";
import { checkLinearizability, isWitness } from "./checks/linearizability.ts";
import type {
  Model,
  Operation,
  SimContext,
  SimStateMachine,
  Workload,
} from "./workload/machine.ts";
import { Membership } from "./faults/membership.ts";
import { type TraceSink, World } from "./world/world.ts";

/** Simulation options. Equal options produce identical runs. */
export interface SimulationOptions {
  /** Random seed: an integer from 0 to 2^53-1. */
  readonly seed: number;
  /**
   * Initial number of nodes, from 1 to 7. In a run with faults, a single node grows to three.
   *
   * @default 3
   */
  readonly nodes?: number;
  /**
   * Number of regions (Raft groups), 1 or 2. Each starts with a replica on every node. With two,
   * idle regions quiesce, and replicas are created and destroyed on running nodes.
   *
   * @default 1
   */
  readonly regions?: number;
  /**
   * Whether the nodes have names and automatic membership. Requires one region.
   *
   * @default false
   */
  readonly autoJoin?: boolean;
  /**
   * Number of events to run before faults stop.
   *
   * @default 3000
   */
  readonly steps?: number;
  /**
   * Clients per region, from 0 to 64.
   *
   * @default 4
   */
  readonly clients?: number;
  /** Overrides for the fault settings derived from the seed. */
  readonly faults?: FaultOptions;
  /**
   * Overrides for the environment settings derived from the seed.
   * @internal
   */
  readonly environment?: Partial<Environment>;
  /**
   * Creates an empty state machine.
   *
   * @default () => new KvMachine()
   */
  readonly machine?: (context: SimContext) => SimStateMachine;
  /**
   * Whether the state machine always persists its own state. Overrides `environment.inMemory`.
   *
   * @default false
   */
  readonly durable?: boolean;
  /**
   * Creates the client workload for the state machine.
   *
   * @default () => new KvWorkload()
   */
  readonly workload?: () => Workload;
  /**
   * Receives a readable trace.
   *
   * @default no trace
   * @internal
   */
  readonly trace?: TraceSink;
  /**
   * Step limit for each region's linearizability check.
   *
   * @default LINEARIZABILITY_STEPS_MAX
   */
  readonly linearizabilityStepsMax?: number;
}

/** Outcome of a simulation run. */
export interface SimulationResult {
  /** The run's random seed. */
  readonly seed: number;
  /** The invariant violation, or undefined if the run passed. */
  readonly violation: InvariantViolation | undefined;
  /**
   * Hash of the whole run as 16 hex digits, identical on every runtime. Covers event times,
   * messages, writes, commits, results, state, faults and client responses.
   */
  readonly traceHash: string;
  /** Number of events run, including those after faults stopped. */
  readonly steps: number;
  /** Elapsed virtual time, in microseconds. */
  readonly timeUs: number;
  /** How often each of `RARE_EVENTS` happened. */
  readonly coverage: readonly number[];
  /**
   * The injected faults.
   * @internal
   */
  readonly faults: readonly InjectedFault[];
  /**
   * Client operation history of each region.
   * @internal
   */
  readonly histories: readonly (readonly HistoryOperation[])[];
  /** Whether a linearizability check hit its step limit and was inconclusive. */
  readonly isUndecided: boolean;
}

/** Per-mille probability that a single-region run ends with an availability drill. */
const DRILL_PER_MILLE = 700;
/** Per-mille probability that a run ends with injected divergence. Until then, none may be reported. */
const DIVERGENCE_PER_MILLE = 250;
/** Per-mille probability that a lost-state drill replaces those two. It always does for one node. */
const LOST_STATE_PER_MILLE = 200;
/**
 * Per-mille probability that nodes have leader priorities, which change at each start. A leadership
 * drill then replaces the other drills, because they rely on a leader that stays.
 */
const PRIORITIES_PER_MILLE = 150;
const WRITE_DRAWS_MAX = 10_000;

/**
 * Runs a simulation. Failures of the simulated system are returned in `violation`, not thrown.
 *
 * @throws ConfigError if an option is invalid or the workload generates no write in 10,000
 * operations.
 */
export async function simulate(options: SimulationOptions): Promise<SimulationResult> {
  checkOptions(options);
  const { seed } = options;
  const drawn = drawEnvironment(new RandomStream(seed, STREAMS.environment), options.faults ?? {});
  for (const name of Object.keys(options.environment ?? {})) {
    if (!Object.hasOwn(drawn, name)) throw new ConfigError(`environment has no setting "${name}"`);
  }
  const environment: Environment = {
    ...options.autoJoin && !options.faults?.weights ? withChurn(drawn) : drawn,
    ...options.environment,
    ...options.durable && { inMemory: false },
  };
  const createWorkload = options.workload ??
    ((): Workload => new KvWorkload() as unknown as Workload);
  const workload = createWorkload();
  const lastWrite = drawWrite(workload, new RandomStream(seed, STREAMS.clients));
  const world = new World(environment, options.trace);
  const { machine = () => new KvMachine() } = options;
  const context: SimContext = { external: (work) => world.external(work) };
  const leadership = new RandomStream(seed, STREAMS.leadership);
  const hasPriorities = world.hasFaults && options.faults?.weights === undefined &&
    options.nodes !== 1 && leadership.hits(PRIORITIES_PER_MILLE);
  const cluster = new Cluster({
    world,
    seed,
    nodes: options.nodes ?? SIMULATION_OPTIONS.nodes.default,
    regions: options.regions ?? SIMULATION_OPTIONS.regions.default,
    clients: options.clients ?? SIMULATION_OPTIONS.clients.default,
    autoJoin: options.autoJoin,
    leaderPriorityOf: () => hasPriorities ? leadership.below(3) : 0,
    createMachine: () => machine(context),
    createWorkload,
  });
  const membership = new Membership(cluster);
  const faults = new Faults(cluster, membership, seed, options.faults?.only);
  const run = { violation: undefined as InvariantViolation | undefined, isUndecided: false };
  try {
    let steps = options.steps ?? SIMULATION_OPTIONS.steps.default;
    if (cluster.pods !== undefined) {
      // Pods poll each other before they bootstrap, and a replacement takes several round trips.
      await world.run(() => world.steps >= steps || cluster.pods!.hasCommitted);
      steps = world.steps + 2 * steps;
    }
    await world.run(() => world.steps >= steps);
    faults.end();
    for (const region of cluster.regions) region.clients.end();
    const command = workload.encode(lastWrite.input);
    const { hasFaults } = world;
    const random = new RandomStream(seed, STREAMS.drills);
    const drills = { cluster, membership, command, random };
    // Quiescence must also be reached without any request, so some of its runs make none.
    if (hasFaults && (!cluster.isMultiRegion || random.hits(500))) {
      await checkBareMajority(cluster, command, new RandomStream(seed, STREAMS.majority));
    }
    if (cluster.isMultiRegion && !hasPriorities) await checkQuiescence(drills);
    await converge(cluster, command);
    const loss = new RandomStream(seed, STREAMS.lostState);
    const weights = options.faults?.weights;
    const allowsLoss = hasFaults && (weights === undefined || Boolean(weights["older-copy"]));
    const losesState = allowsLoss && (cluster.beganAlone || loss.hits(LOST_STATE_PER_MILLE));
    if (hasPriorities) {
      await runLeadershipDrill({ ...drills, random: leadership });
      await converge(cluster, command);
    } else if (losesState) {
      await runLostStateDrill({ ...drills, random: loss });
      await converge(cluster, command);
    } else if (hasFaults && options.autoJoin) {
      await checkHealing(cluster, random);
      await converge(cluster, command);
    } else if (hasFaults && !cluster.isMultiRegion && random.hits(DRILL_PER_MILLE)) {
      await runAvailabilityDrill(drills);
      await converge(cluster, command);
    }
    const injection = new RandomStream(seed, STREAMS.divergence);
    if (hasFaults && !hasPriorities && !losesState && injection.hits(DIVERGENCE_PER_MILLE)) {
      await runDivergenceDrill({ ...drills, random: injection });
      await converge(cluster, command);
    }
    // The cluster does not recover from this drill, so it comes last.
    if (hasFaults && options.autoJoin && membership.isIdle) {
      await checkLostMajority(cluster, random);
    }
    run.isUndecided = checkHistories(cluster, workload.model, options.linearizabilityStepsMax);
  } catch (error) {
    run.violation = asViolation(error);
    world.log?.(run.violation.message);
  }
  for (const { replicas } of cluster.regions) {
    for (const replica of replicas.values()) replica.count();
  }
  const histories = cluster.regions.map((region) => region.clients.history);
  const { counts: coverage } = world.coverage;
  world.trace.add(hashValue([histories, coverage, run.violation?.invariant]));
  const result = {
    seed,
    ...run,
    traceHash: world.trace.digest(),
    steps: world.steps,
    timeUs: world.now,
    coverage,
    faults: faults.injected,
    histories,
  };
  for (const { allReplicas } of cluster.regions) {
    for (const { state: { machine } } of allReplicas.values()) {
      if (machine.dispose !== undefined) await machine.dispose();
    }
  }
  return result;
}

const SIMULATION_OPTIONS = {
  seed: { required: true, min: 0 },
  nodes: { default: 3, min: 1, max: 7 },
  regions: { default: 1, min: 1, max: 2 },
  autoJoin: true,
  steps: { default: 3_000, min: 1 },
  clients: { default: 4, min: 0, max: 64 },
  faults: true,
  environment: true,
  machine: true,
  durable: true,
  workload: true,
  trace: true,
  linearizabilityStepsMax: true,
} satisfies OptionTable<SimulationOptions>;

const FAULT_NAMES: OptionNames<FaultOptions> = {
  intervalUs: true,
  weights: true,
  lossPerMille: true,
  duplicatePerMille: true,
  only: true,
};

function checkOptions(options: SimulationOptions): void {
  checkOptionNames(options, SIMULATION_OPTIONS);
  checkOptionNames(options.faults, FAULT_NAMES, "faults");
  const { regions } = applyOptionTable(options, SIMULATION_OPTIONS);
  if (options.autoJoin) checkInteger("regions", regions, 1, 1);
  for (const number of options.faults?.only ?? []) {
    checkInteger("faults.only", number, 0);
  }
}

function drawWrite(workload: Workload, random: RandomStream): Operation {
  for (let draw = 0; draw < WRITE_DRAWS_MAX; draw++) {
    const operation = workload.next(random, 0);
    if (operation.kind === "write") return operation;
  }
  throw new ConfigError(
    `workload must generate writes for the convergence check: none of ${WRITE_DRAWS_MAX} ` +
      "operations is a write",
  );
}

/** Checks each region's history for linearizability. Returns whether any check was inconclusive. */
function checkHistories(cluster: Cluster, model: Model | undefined, stepsMax?: number): boolean {
  if (model === undefined) return false;
  let isUndecided = false;
  for (const { clients, regionId } of cluster.regions) {
    if (isWitness(clients.historyByLog, model)) continue;
    const found = checkLinearizability(clients.history, model, stepsMax);
    if (found.verdict === "unknown") isUndecided = true;
    if (found.verdict !== "not linearizable") continue;
    violated(
      "linearizability",
      `the history of key ${found.partition} of region ${regionId} is not linearizable`,
    );
  }
  return isUndecided;
}
