/**
 * SETTINGS (RFC 9113 §6.5): the values that we announce, and validation of the peer's values.
 */
import { ErrorCode } from './error-codes.js';
import { FRAME_BYTES_DEFAULT, FRAME_BYTES_LARGEST, Setting, WINDOW_BYTES_LARGEST } from './frames.js';
import type { Http2Limits } from './limits.js';

/** "No limit" for SETTINGS_MAX_CONCURRENT_STREAMS: the value that a peer assumes when nothing is announced. */
const CONCURRENT_STREAMS_UNLIMITED = 4_294_967_295;

/** Returns our settings as pairs of identifier and value. */
export function ownSettings(limits: Http2Limits): (readonly [number, number])[] {
  const settings: (readonly [number, number])[] = [
    [Setting.InitialWindowSize, limits.streamWindowBytes],
    [Setting.MaxHeaderListSize, limits.headerListBytesMax],
  ];
  if (limits.headerTableBytes !== 4_096) settings.push([Setting.HeaderTableSize, limits.headerTableBytes]);
  if (limits.frameBytesMax !== FRAME_BYTES_DEFAULT) settings.push([Setting.MaxFrameSize, limits.frameBytesMax]);
  if (limits.concurrentStreamsMax < CONCURRENT_STREAMS_UNLIMITED) {
    settings.push([Setting.MaxConcurrentStreams, limits.concurrentStreamsMax]);
  }
  return settings;
}

/** Validates one of the peer's settings. Returns the connection error code, or undefined if the value is valid. */
export function settingError(id: number, value: number): ErrorCode | undefined {
  if (id === Setting.EnablePush && value > 1) return ErrorCode.ProtocolError;
  if (id === Setting.InitialWindowSize && value > WINDOW_BYTES_LARGEST) return ErrorCode.FlowControlError;
  if (id === Setting.MaxFrameSize && (value < FRAME_BYTES_DEFAULT || value > FRAME_BYTES_LARGEST)) {
    return ErrorCode.ProtocolError;
  }
  return undefined;
}
