// npm's etcd3 on the nodes in KVD_TEST_ENDPOINTS. node_client_test.py runs it.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { after, test } = require('node:test');
const { Etcd3, EtcdLeaseInvalidError, EtcdLockFailedError } = require('etcd3');

const hosts = process.env.KVD_TEST_ENDPOINTS.split(',');
const [one, other] = [hosts, hosts[2]].map(hosts => new Etcd3({ hosts }));
after(() => {
  [one, other].forEach(client => client.close());
  // The leases of a test that has failed would keep the process alive.
  setTimeout(() => process.exit(1), 30000).unref();
});

test('keys', async () => {
  await one.put('k/a').value('1');
  const { header } = await one.put('k/b').value(JSON.stringify({ n: 2 }));
  assert.equal((await one.put('k/a').value('3').getPrevious()).value.toString(), '1');
  assert.deepEqual(await other.get('k/b').json(), { n: 2 });
  assert.equal(await other.get('k/a').revision(header.revision).number(), 1);
  assert.deepEqual(await other.getAll().prefix('k/').sort('Key', 'Descend').keys(), ['k/b', 'k/a']);
  assert.equal(await other.namespace('k/').getAll().count(), 2);
  await one.put('k/a').touch();
  assert.equal((await one.delete().prefix('k/')).deleted, '2');
  assert.equal(await other.get('k/a').exists(), false);
});

test('transactions', async () => {
  const create = () => one.if('t', 'Create', '==', 0).then(one.put('t').value(0)).commit();
  assert.deepEqual([(await create()).succeeded, (await create()).succeeded], [true, false]);
  await Promise.all([one, other, one, other].map(client => client.stm({ retries: 100 })
    .transact(async tx => tx.put('t').value(await tx.get('t').number() + 1))));
  assert.equal(await one.get('t').number(), 4);
});

test('watches', async () => {
  const { header } = await one.put('before').value('');
  const watcher = await other.watch().prefix('w/').withPreviousKV()
    .startRevision(header.revision).create();
  const seen = [];
  watcher.on('put', kv => seen.push(`${kv.key}=${kv.value}`));
  const deleted = once(watcher, 'delete');
  await one.put('w/a').value('1');
  await one.put('w/a').value('2');
  await one.delete().key('w/a');
  assert.equal((await deleted)[1].value.toString(), '2');
  assert.deepEqual(seen, ['w/a=1', 'w/a=2']);
  await watcher.cancel();
});

test('leases', async () => {
  const lease = one.lease(300);
  await lease.put('leased').value('1');
  assert.equal((await lease.keepaliveOnce()).TTL, '300');
  const id = await lease.grant();
  await lease.revoke();
  assert.equal(await other.get('leased'), null);
  await assert.rejects(one.put('leased').lease(id).exec(), EtcdLeaseInvalidError);
});

test('locks', async () => {
  await one.lock('lock').ttl(300).do(
    () => assert.rejects(other.lock('lock').acquire(), EtcdLockFailedError));
  await other.lock('lock').do(() => {});
});

test('elections', async () => {
  const first = one.election('e', 300).campaign('first');
  await first.wait();
  const second = other.election('e', 300).campaign('second');
  const elected = second.wait();
  const observer = await other.election('e').observe();
  assert.equal(observer.leader(), 'first');
  const changed = once(observer, 'change');
  await first.resign();
  await elected;
  assert.deepEqual(await changed, ['second']);
  await observer.cancel();
  await second.resign();
});

test('members', async () => {
  const { members } = await one.cluster.memberList({});
  assert.deepEqual(members.flatMap(member => member.clientURLs).sort(),
    hosts.map(host => `http://${host}`).sort());
  assert.match((await one.maintenance.status()).version, /^3\.5\./);
});
