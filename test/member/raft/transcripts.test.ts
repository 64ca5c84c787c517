/**
 * The scenarios in transcripts/ specify the Raft core. Each records its complete output, which must not change.
 */
import { TestCluster } from './support/test-cluster.js';
import { testTranscripts } from './support/transcript.js';

testTranscripts('test/member/raft/transcripts', () => TestCluster.interpreter());
