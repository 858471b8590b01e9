#!/usr/bin/env node
// Counts in kvd, each step exactly once: counter.mjs 127.0.0.1:7480,127.0.0.1:7490 KEY STEPS
// after npm install @grpc/grpc-js @grpc/proto-loader; KVD_PROTO is the folder of the .proto files.
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import grpc from '@grpc/grpc-js';
import loader from '@grpc/proto-loader';
import protobuf from 'protobufjs';

const folder = process.env.KVD_PROTO ?? 'proto';
// Numbers of 64 bits as texts: as JavaScript's numbers they would be rounded.
const format = { includeDirs: [folder], longs: String, oneofs: true, keepCase: true };
const kvd = grpc.loadPackageDefinition(loader.loadSync('kvd/v1/kv.proto', format)).kvd.v1;
const types = new protobuf.Root();
types.resolvePath = (_, path) => (path.startsWith('google/') ? path : `${folder}/${path}`);
types.loadSync('kvd/v1/common.proto', { keepCase: true });
const options = { 'grpc.max_receive_message_length': 17 << 20 }; // else 4 MiB
const silence = [grpc.status.UNAVAILABLE, grpc.status.DEADLINE_EXCEEDED];
const passing = ['not_leader', 'shard_moved', 'busy', 'outcome_unknown'];

// What has failed, as kvd.v1.ErrorDetail; {} if no store has told.
function reasonOf(error) {
  const bytes = error.metadata?.get('grpc-status-details-bin')[0];
  const packed = bytes && types.lookupType('kvd.v1.Status').decode(bytes).details[0];
  if (!packed) return {};
  const Detail = types.lookupType('kvd.v1.ErrorDetail');
  const detail = Detail.toObject(Detail.decode(packed.value), { longs: String, oneofs: true });
  return { kind: detail.detail, ...detail[detail.detail] };
}

class Client {
  stubs = new Map();
  writer = { client_id: randomBytes(8).readBigUInt64BE().toString(), sequence: 0, token: '0' };
  constructor(addresses) { this.addresses = addresses; }

  async write(method, request) {
    // Each answer has a token. With one, a store can tell a write that comes again.
    if (this.writer.token === '0') await this.call('Get', { key: Buffer.from('any') });
    this.writer.sequence += 1;
    return this.call(method, { ...request, header: { writer: { ...this.writer, attempt: 1 } } });
  }

  async call(method, request, seconds = 30) {
    const end = Date.now() + 1000 * seconds;
    const writer = request.header?.writer ?? {};
    for (let tries = 0, unknown = false; ; ++tries) {
      const address = this.addresses[0];
      if (!this.stubs.has(address)) {
        this.stubs.set(address, new kvd.Kv(address, grpc.credentials.createInsecure(), options));
      }
      const [error, answer] = await new Promise((done) => {
        const stub = this.stubs.get(address);
        stub[method](request, { deadline: Date.now() + 3000 }, (...told) => done(told));
      });
      if (!error) {
        const { token } = answer.header;
        if (BigInt(token) > BigInt(this.writer.token)) this.writer.token = token;
        return answer;
      }
      const reason = reasonOf(error);
      const silent = !reason.kind && silence.includes(error.code);
      if (silent || reason.kind === 'outcome_unknown') { // it may have been carried out, or will be
        unknown = true;
        writer.attempt = tries + 2;
      }
      const expired = reason.kind === 'session_expired' && !unknown; // the client was idle for long
      if (expired) writer.token = reason.fresh_token;
      if (Date.now() > end || !(silent || expired || passing.includes(reason.kind))) {
        const told = !silent && !reason.kind; // what came of it, of whichever attempt
        if (unknown && !told) error.message = `may have been carried out: ${error.message}`;
        throw error;
      }
      // Where the leader is said to be, else at the next address; at once only the first time.
      const hint = reason.leader_address;
      this.addresses = [...new Set([hint, ...this.addresses.slice(1), address])].filter(Boolean);
      const pause = Math.max(Number(reason.retry_after_ms ?? 0), Math.min(10 * 2 ** tries, 500));
      await sleep(hint && tries === 0 ? 0 : pause);
    }
  }
}

const client = new Client(process.argv[2].split(','));
const key = Buffer.from(process.argv[3]); // a text would be taken for base64
for (let step = 0; step < Number(process.argv[4]); ++step) {
  const { counter } = await client.write('Increment', { key, delta: 1 });
  console.log(counter);
}
process.exit();
