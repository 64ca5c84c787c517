/** Admits the records of peers in other processes, with the checks in untrusted/. */
import { EnvelopeKind } from '../../transport/envelope.js';
import type { PeerValidator } from '../peer-links.js';
import type { MemberId, Message } from '../raft/types.js';
import { checkCall, checkReply } from '../untrusted/calls.js';
import { admitMessage } from '../untrusted/messages.js';
import type { Services } from './services.js';

export function createPeerValidator({ open, calls, host }: Services): PeerValidator {
  return {
    admit: (from: MemberId, payload: Uint8Array): Message | string => admitMessage(open.raft, from, payload),
    check: (from, kind, aux, id, payload) => {
      if (kind === EnvelopeKind.PeerCall) return checkCall(aux, payload);
      return kind === EnvelopeKind.PeerReply ? checkReply(calls.methodOf(from, id), aux, payload) : undefined;
    },
    reject: (position, reason) => host.peerRejected(position, reason),
  };
}
