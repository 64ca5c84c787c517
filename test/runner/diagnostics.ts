/** The state of a test file's process: its CPU time, and after a hang its threads, handles and children. */
import { readdirSync, readFileSync } from 'node:fs';

/** The parts of Node's diagnostic report that explain a hang. */
interface DiagnosticReport {
  readonly header: { readonly threadId: number };
  readonly javascriptStack: { readonly stack?: readonly string[] };
  readonly libuv: readonly Readonly<Record<string, unknown>>[];
  readonly workers: readonly DiagnosticReport[];
}

/** Linux reports CPU time in ticks of this length. */
const TICK_MS = 10;
const HANDLE_DETAILS = ['pid', 'filename', 'localEndpoint', 'remoteEndpoint', 'writeQueueSize', 'firesInMsFromNow'];

/** Returns the CPU time of this process. On Linux, it includes the children that have exited. */
export function measureCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000 + (readStat('/proc/self')?.childrenCpuMs ?? 0);
}

/** Describes each thread of this process by its JavaScript stack and the handles that keep it alive. */
export function describeThisProcess(): string {
  // Otherwise the report looks up the name of every socket's peer.
  Object.assign(process.report, { excludeNetwork: true });
  const report = process.report.getReport() as DiagnosticReport;
  return [`Active resources: ${process.getActiveResourcesInfo().join(', ')}`, ...describeThread(report)].join('\n');
}

function describeThread({ header: { threadId }, javascriptStack, libuv, workers }: DiagnosticReport): string[] {
  const handles = libuv
    .filter(handle => handle.is_active && handle.is_referenced)
    .map(handle => {
      const details = Object.entries(handle).filter(([name, value]) => HANDLE_DETAILS.includes(name) && value !== null);
      return `handle ${handle.type} ${JSON.stringify(Object.fromEntries(details))}`;
    });
  // The main thread's stack would show only this function.
  const stack = threadId === 0 ? [] : (javascriptStack.stack ?? []);
  const title = threadId === 0 ? 'Main thread' : `Worker thread ${threadId}`;
  return [title, ...[...stack, ...handles].map(line => `  ${line}`), ...workers.flatMap(describeThread)];
}

/** Describes a process and its descendants as Linux sees them, which needs no response from them. Empty elsewhere. */
export function describeProcesses(pid: number): string {
  const pids = listIds('/proc');
  const describe = (id: number): string[] => {
    const threads = listIds(`/proc/${id}/task`).map(thread => {
      const path = `/proc/${id}/task/${thread}`;
      const stat = readStat(path);
      return `  thread ${thread}: state ${stat?.state}, CPU time ${stat?.cpuMs} ms, in ${readText(`${path}/wchan`)}`;
    });
    const children = pids.filter(other => readStat(`/proc/${other}`)?.parent === id);
    const command = readText(`/proc/${id}/cmdline`).replaceAll('\0', ' ').slice(0, 300);
    return [`Process ${id}: ${command}`, ...threads, ...children.flatMap(describe)];
  };
  return pids.includes(pid) ? describe(pid).join('\n') : '';
}

/** Reads the fields of proc_pid_stat(5) that follow the command's name. */
function readStat(directory: string) {
  const text = readText(`${directory}/stat`);
  if (text === '') return undefined;
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const sumMs = (at: number): number => (Number(fields[at]) + Number(fields[at + 1])) * TICK_MS;
  return { state: fields[0], parent: Number(fields[1]), cpuMs: sumMs(11), childrenCpuMs: sumMs(13) };
}

/** A process or thread can end at any time, and other systems have no /proc. */
function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

function listIds(directory: string): number[] {
  try {
    return readdirSync(directory).map(Number).filter(Number.isInteger);
  } catch {
    return [];
  }
}
