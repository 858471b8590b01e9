package clients

// The packages that wrap a client: mirror, namespace, leasing and ordering.

import (
	"fmt"
	"testing"

	"../harness"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/leasing"
	"go.etcd.io/etcd/clientv3/mirror"
	"go.etcd.io/etcd/clientv3/namespace"
	"go.etcd.io/etcd/clientv3/ordering"
)

// putMany writes the keys 0000 to count - 1, and returns the last revision.
func (f *fixture) putMany(count int, value string, options ...clientv3.OpOption) (revision int64) {
	for first := 0; first < count; first += 100 {
		var puts []clientv3.Op
		for n := first; n < first+100 && n < count; n++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("%s%04d", f.prefix, n), value, options...))
		}
		revision = must(f.c.Txn(f.ctx).Then(puts...).Commit()).Header.Revision
	}
	return revision
}

func TestMirrorCopiesOneRevisionAndThenFollows(t *testing.T) {
	f := begin(t)
	f.putMany(2500, "old")
	syncer := mirror.NewSyncer(f.at(1), f.prefix, 0)
	pages, errors := syncer.SyncBase(f.ctx)
	f.put("2499", "new")
	copied := 0
	for page := range pages {
		for _, kv := range page.Kvs {
			f.equal(fmt.Sprintf("%s=%s", kv.Key, kv.Value), fmt.Sprintf("%s%04d=old", f.prefix, copied))
			copied++
		}
	}
	harness.Must(<-errors)
	f.equal(copied, 2500)
	f.equal(f.events(syncer.SyncUpdates(f.ctx), 1), []string{"PUT 2499=new"})
}

func TestNamespaceHidesItsPrefix(t *testing.T) {
	f := begin(t)
	inner := f.prefix + "in/"
	kv, leases := namespace.NewKV(f.c.KV, inner), namespace.NewLease(f.c.Lease, inner)
	lease := must(leases.Grant(f.ctx, 300)).ID
	f.put("out", "1", clientv3.WithLease(lease))
	revision := must(kv.Put(f.ctx, "a", "2", clientv3.WithLease(lease))).Header.Revision
	f.equal(f.list(""), []string{"in/a=2", "out=1"})
	f.awaitRevision(revision)
	f.equal(must(leases.TimeToLive(f.ctx, lease, clientv3.WithAttachedKeys())).Keys, [][]byte{{'a'}})
	watch := namespace.NewWatcher(f.c.Watcher, inner).Watch(f.ctx, "", clientv3.WithPrefix(),
		clientv3.WithRev(revision-1))
	f.equal(string((<-watch).Events[0].Kv.Key), "a")
	f.equal(must(kv.Delete(f.ctx, "\x00", clientv3.WithFromKey())).Deleted, int64(1))
	f.equal(f.list(""), []string{"out=1"})
}

func TestLeasingCachesUntilAnotherClientWrites(t *testing.T) {
	f := begin(t)
	var caches []clientv3.KV
	for node := range conns {
		kv, stop, err := leasing.NewKV(f.at(node), f.prefix+"owners")
		harness.Must(err)
		defer stop()
		caches = append(caches, kv)
	}
	key := f.prefix + "key"
	agree := func(reader int) {
		t.Helper()
		f.equal(fmt.Sprint(must(caches[reader%3].Get(f.ctx, key)).Kvs),
			fmt.Sprint(must(f.c.Get(f.ctx, key)).Kvs))
	}
	agree(0)
	f.equal(len(f.list("owners")), 1)
	for n := 0; n < 6; n++ {
		agree(n)
		must(caches[n%3].Put(f.ctx, key, "by the owner"))
		agree(n)
		other := caches[(n+1)%3]
		switch n % 3 {
		case 0:
			must(other.Put(f.ctx, key, "by another"))
		case 1:
			must(other.Delete(f.ctx, key, clientv3.WithPrefix()))
		default:
			f.equal(must(other.Txn(f.ctx).If(clientv3.Compare(clientv3.Value(key), "=", "by the owner")).
				Then(clientv3.OpPut(key, "in a transaction")).Commit()).Succeeded, true)
		}
		agree(n)
	}
}

func TestOrderingSeesNoRevisionGoBack(t *testing.T) {
	f := begin(t)
	kv := ordering.NewKV(f.c.KV, func(clientv3.Op, clientv3.OpResponse, int64) error {
		return ordering.ErrNoGreaterRev
	})
	for n := 0; n < 30; n++ {
		revision := f.put("key", fmt.Sprint(n))
		f.equal(must(kv.Get(f.ctx, f.prefix+"key")).Kvs[0].ModRevision, revision)
		must(kv.Txn(f.ctx).Then(clientv3.OpGet(f.prefix + "key")).Commit())
	}
}
