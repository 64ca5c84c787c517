/** One stream of the remote channel. */
import { holdProcess, releaseProcess } from '../../runtime/hold-process.js';
import { GrpcCode } from '../../wire/errors.js';
import type { EtcdError, StreamListener } from '../channel.js';
import { RetryingStream } from '../retry/stream.js';
import type { RemoteCall } from './call.js';

export class RemoteStream extends RetryingStream {
  readonly call: RemoteCall;
  #holdsProcess = false;

  constructor(call: RemoteCall, listener: StreamListener, requireLeader: boolean | undefined) {
    super(listener, call);
    this.call = call;
    this.setRef(true);
    this.start(() =>
      call.attempt((connection, headers) =>
        this.attach(({ message, end }) =>
          connection.startCall(
            { ...headers, requireLeader },
            { message, end: status => end(status.code === GrpcCode.Ok ? undefined : call.toError(status)) },
          ),
        ),
      ),
    );
    const { signal } = call.scope;
    signal.addEventListener('abort', () => this.finish(signal.reason as EtcdError));
  }

  get isCurrent(): boolean {
    return this.call.isCurrent;
  }

  get hasFailedOver(): boolean {
    return this.call.hasFailedOver;
  }

  reportTimeout(): void {
    this.call.failOver({ reason: 'timeout' });
  }

  setRef(holdsProcess: boolean): void {
    if (this.isEnded || holdsProcess === this.#holdsProcess) return;
    this.#holdsProcess = holdsProcess;
    if (holdsProcess) holdProcess();
    else releaseProcess();
  }

  override cancel(): void {
    this.setRef(false);
    super.cancel();
    this.call.scope.abort('the stream has ended');
    this.call.end();
  }
}
