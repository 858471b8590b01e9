package clients

// The requests that Kubernetes' API server makes of its storage.

import (
	"fmt"
	"strconv"
	"testing"

	"../harness"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/etcdserver/api/v3rpc/rpctypes"
)

// ifUnchanged runs the write if the key has the mod revision, and else reads the key.
func (f *fixture) ifUnchanged(key string, revision int64, write clientv3.Op) *clientv3.TxnResponse {
	return must(f.c.Txn(f.ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).
		Then(write).Else(clientv3.OpGet(key)).Commit())
}

func TestKubernetesUpdatesOptimistically(t *testing.T) {
	f := begin(t)
	key := f.prefix + "pod"
	created := f.ifUnchanged(key, 0, clientv3.OpPut(key, "0"))
	f.equal(created.Succeeded, true)
	f.equal(f.ifUnchanged(key, 0, clientv3.OpPut(key, "again")).Succeeded, false)
	together(5, func(int) {
		revision, count := created.Header.Revision, 0
		for done := 0; done < 10; {
			if r := f.ifUnchanged(key, revision, clientv3.OpPut(key, strconv.Itoa(count+1))); r.Succeeded {
				revision, count, done = r.Header.Revision, count+1, done+1
			} else {
				kv := r.Responses[0].GetResponseRange().Kvs[0]
				revision, count = kv.ModRevision, must(strconv.Atoi(string(kv.Value)))
			}
		}
	})
	refused := f.ifUnchanged(key, created.Header.Revision, clientv3.OpDelete(key))
	kv := refused.Responses[0].GetResponseRange().Kvs[0]
	f.equal(fmt.Sprintf("%s %d", kv.Value, kv.Version), "50 51")
	f.equal(f.ifUnchanged(key, kv.ModRevision, clientv3.OpDelete(key)).Succeeded, true)
}

func TestKubernetesListsInPagesAtOneRevision(t *testing.T) {
	f := begin(t)
	revision := f.putMany(1200, "listed")
	page := func(start string) (*clientv3.GetResponse, error) {
		return f.c.Get(f.ctx, start, clientv3.WithRange(clientv3.GetPrefixRangeEnd(f.prefix)),
			clientv3.WithLimit(500), clientv3.WithRev(revision))
	}
	for start, left := f.prefix, 1200; left > 0; {
		must(f.c.Delete(f.ctx, fmt.Sprintf("%s%04d", f.prefix, left-1)))
		f.put("0700a", "later")
		r := must(page(start))
		f.equal(r.Count, int64(left)) // gives the list's remainingItemCount
		f.equal(r.More, left > 500)
		for _, kv := range r.Kvs {
			f.equal(fmt.Sprintf("%s=%s", kv.Key, kv.Value), fmt.Sprintf("%s%04d=listed", f.prefix, 1200-left))
			start, left = string(kv.Key)+"\x00", left-1
		}
	}
	watch := f.c.Watch(f.ctx, f.prefix, clientv3.WithPrefix(), clientv3.WithRev(revision+1))
	f.equal(f.events(watch, 6)[:2], []string{"DELETE 1199=", "PUT 0700a=later"})
	must(f.c.Compact(f.ctx, revision+1))
	f.equal(errorOf(page(f.prefix)), rpctypes.ErrCompacted) // the continue token has expired
}

func TestKubernetesGetsBookmarks(t *testing.T) {
	f := begin(t)
	for node := range conns {
		c, ctx := f.at(node), clientv3.WithRequireLeader(f.ctx)
		start := clientv3.WithRev(f.put("other", "") + 1)
		periodic := c.Watch(ctx, f.prefix+"idle", start, clientv3.WithProgressNotify())
		revision := f.put("other", "")
		for r := <-periodic; r.Header.Revision < revision; r = <-periodic {
			f.equal(r.IsProgressNotify(), true)
			harness.Must(f.ctx.Err())
		}
		c = f.at(node)
		asked := c.Watch(ctx, f.prefix+"idle", start)
		revision = f.put("other", "")
		f.until("a bookmark has the revision", func() bool {
			harness.Must(c.RequestProgress(ctx))
			r := <-asked
			return r.IsProgressNotify() && r.Header.Revision == revision
		})
	}
}

func TestKubernetesEventsShareALease(t *testing.T) {
	f := begin(t)
	lease := must(f.c.Grant(f.ctx, 300)).ID
	revision := f.putMany(1500, "event", clientv3.WithLease(lease))
	f.awaitRevision(revision)
	f.equal(len(must(f.c.TimeToLive(f.ctx, lease, clientv3.WithAttachedKeys())).Keys), 1500)
	revision = f.put("0007", "without the lease")
	watch := f.c.Watch(f.ctx, f.prefix, clientv3.WithPrefix(), clientv3.WithPrevKV(),
		clientv3.WithRev(revision+1))
	f.equal(must(f.c.Revoke(f.ctx, lease)).Header.Revision, revision+1)
	r := <-watch
	f.equal(len(r.Events), 1499)
	for _, e := range r.Events {
		f.equal(fmt.Sprintf("%v %d %s", e.Type, e.Kv.ModRevision, e.PrevKv.Value),
			fmt.Sprintf("DELETE %d event", revision+1))
	}
	f.equal(f.list(""), []string{"0007=without the lease"})
}

// Of several API servers, the one that raises a key's version compacts.
func TestKubernetesCompactsInTurn(t *testing.T) {
	f := begin(t)
	key, old := f.prefix+"compact_rev_key", f.put("pod", "1")
	revision := f.put("pod", "2")
	winners := make(chan int, 3)
	together(3, func(i int) {
		c := f.at(i)
		if must(c.Txn(f.ctx).If(clientv3.Compare(clientv3.Version(key), "=", 0)).
			Then(clientv3.OpPut(key, fmt.Sprint(revision))).Else(clientv3.OpGet(key)).Commit()).Succeeded {
			must(c.Compact(f.ctx, revision))
			winners <- i
		}
	})
	f.equal(len(winners), 1)
	f.equal(errorOf(f.c.Compact(f.ctx, revision)), rpctypes.ErrCompacted)
	f.equal(f.list("pod", clientv3.WithRev(revision)), []string{"pod=2"})
	f.awaitRevision(f.put("other", ""))
	r := <-f.c.Watch(f.ctx, f.prefix+"pod", clientv3.WithRev(old))
	f.equal(r.Err(), rpctypes.ErrCompacted) // "too old resource version"
	f.equal(r.CompactRevision, revision)
}
