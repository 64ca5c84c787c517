/**
 * The parts of the library that `kvorum/simulator`, `kvorum/kubernetes` and the Kubernetes commands use. Their bundles
 * take them from the library's or the command's bundle (scripts/build), so that a thread has one copy of each class and
 * of all module state.
 */
export { KvorumError } from './base/errors.js';
export type { Channel, ClientStream } from './client/channel.js';
export { ClosedError, createClient, type EtcdClient } from './client/client.js';
export { connectInternally } from './client/connect.js';
export { orAborted } from './client/scope.js';
export {
  checkCanPause,
  checkNoArgument,
  checkOptionsArgument,
  invalidArgument,
  nullableRules,
} from './host/arguments.js';
export { ClusterControls, parseLinkFaults } from './host/cluster/controls.js';
export { Proxies } from './host/cluster/proxies.js';
export { START_READY_TIMEOUT_MS } from './host/cluster/supervisor.js';
export type {
  AdvanceOptions,
  AdvanceResult,
  ClusterClientOptions,
  HealAllOptions,
  TestCluster,
  TestMember,
  TestProxy,
  WaitForLeaderOptions,
} from './host/cluster/test-cluster.js';
export { type HostedMember, type Network, ROLE_NAMES } from './host/cluster/topology.js';
export { MEMBER_DEFAULTS } from './host/config/defaults.js';
export { optionOrFlag } from './host/config/option-names.js';
export { DirectoryLock } from './host/data/lock.js';
export { writePrivateFile } from './host/data/running-record.js';
export { removeAbandoned } from './host/data/temporary.js';
export { type Interception, inProcessClient } from './host/endpoint/in-process.js';
export { Interceptor } from './host/intercept/interceptor.js';
export type { Rule, RuleOptions, Trace, TraceOptions } from './host/intercept/types.js';
export { type CallContext, SERVER_CONTEXT } from './host/member/call.js';
export { MemberPort, type PortEvents } from './host/member/port.js';
export { checkOutputPath, recognizeText } from './host/output/files.js';
export { explainFileError, invalidOption, StartError } from './host/start-error.js';
export { runTask } from './host/tasks.js';
export { Workspace } from './host/workspace/workspace.js';
export { loadBuiltIn } from './runtime/built-in.js';
export { type Clock, defer, nextRound, sleep, TIMER_MS_MAX } from './runtime/clock.js';
export { keepAliveUntil } from './runtime/hold-process.js';
export { keepNodeTicksRunning } from './runtime/next-tick.js';
export { optionRules } from './runtime/option-rules.js';
export { realClock } from './runtime/real-clock.js';
export { BOOLEAN, FUNCTION, isRecord, mustBe, NUMBER, type Rule as ValueRule, TIMEOUT } from './runtime/value-rules.js';
// Under jest the bundles are in different realms, and a port only recognizes shared memory of its own.
export { createLink } from './transport/layout.js';
