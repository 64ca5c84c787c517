/** A fake exchange that records the calls made to it. */
import { BodyBuffer } from '../../../src/host/gateway/body-buffer.js';
import type { BodyListener, Exchange } from '../../../src/host/gateway/exchange.js';

export class FakeExchange implements Exchange {
  readonly method = 'POST';
  readonly target = '';
  readonly host = '';
  readonly headers = [];
  readonly peer = { address: '', port: 0, commonName: undefined };
  readonly secure = false;
  readonly supportsChunks = true;
  readonly body = new BodyBuffer();
  readonly actions: string[] = [];
  unsentBytes = 0;

  get bodyComplete(): boolean {
    return this.body.complete;
  }
  read(listener: BodyListener): void {
    this.body.read(listener);
  }
  addHeaders(): void {}
  respond(status: number): void {
    this.actions.push(`respond ${status}`);
  }
  begin(status: number): void {
    this.actions.push(`begin ${status}`);
  }
  write(text: string): boolean {
    this.actions.push(text.trimEnd());
    return true;
  }
  end(): void {
    this.actions.push('end');
  }
  abort(): void {
    this.actions.push('abort');
    this.body.close();
  }
  release(): void {
    this.actions.push('release');
  }
  send(text: string): void {
    this.body.data(Buffer.from(text));
  }
}
