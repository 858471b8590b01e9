package clients

// Watches, leases and size limits through clientv3, without faults.

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"../harness"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/etcdserver/api/v3rpc/rpctypes"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestWatchesShareAStreamAndEndAlone(t *testing.T) {
	f := begin(t)
	start := clientv3.WithRev(f.put("other", "") + 1)
	var watches []clientv3.WatchChan
	var cancels []func()
	for n := 0; n < 200; n++ {
		ctx, cancel := context.WithCancel(f.ctx)
		defer cancel()
		watches = append(watches, f.c.Watch(ctx, fmt.Sprintf("%s%04d", f.prefix, n), start))
		cancels = append(cancels, cancel)
	}
	for n := 0; n < 200; n += 2 {
		cancels[n]()
	}
	f.putMany(200, "v")
	for n := 1; n < 200; n += 2 {
		f.equal(f.events(watches[n], 1), []string{fmt.Sprintf("PUT %04d=v", n)})
	}
}

func TestWatchThatIsNotReadLosesNothing(t *testing.T) {
	f := begin(t)
	stream := must(pb.NewWatchClient(conns[1]).Watch(f.ctx))
	harness.Must(stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte(f.prefix + "key"), PrevKv: true}}}))
	must(stream.Recv())
	harness.Must(stream.CloseSend()) // the watch goes on
	const versions = 60              // of 2 x 200 kB each: far beyond the stream's window
	for n := 0; n < versions; n++ {
		f.put("key", strings.Repeat("v", 200000))
	}
	for version := int64(1); version <= versions; {
		for _, event := range must(stream.Recv()).Events {
			f.equal(event.Kv.Version, version)
			version++
		}
	}
}

func TestWatchJoinsFragments(t *testing.T) {
	f := begin(t)
	var revision int64
	for n := 0; n < 5; n++ {
		revision = f.put(fmt.Sprint(n), strings.Repeat("v", 1<<20))
	}
	must(f.c.Delete(f.ctx, f.prefix, clientv3.WithPrefix()))
	f.awaitRevision(revision + 1)
	r := <-f.c.Watch(f.ctx, f.prefix, clientv3.WithPrefix(), clientv3.WithPrevKV(),
		clientv3.WithFragment(), clientv3.WithRev(revision+1))
	f.equal(len(r.Events), 5)
}

func TestRequestsHaveASizeLimit(t *testing.T) {
	f := begin(t)
	put := func(size int) error { return errorOf(f.c.Put(f.ctx, f.prefix, strings.Repeat("v", size))) }
	f.equal(put(1535<<10), nil)
	f.equal(put(1537<<10), rpctypes.ErrRequestTooLarge)
	f.equal(status.Code(put(5<<20)), codes.ResourceExhausted)
}

func TestLeaseExpiresInOneRevision(t *testing.T) {
	f := begin(t)
	var lease clientv3.LeaseID
	var revision int64
	f.until("keys are attached before the lease ends", func() bool {
		lease = must(f.c.Grant(f.ctx, 2)).ID
		r, err := f.c.Txn(f.ctx).Then(clientv3.OpPut(f.prefix+"b", "", clientv3.WithLease(lease)),
			clientv3.OpPut(f.prefix+"a", "", clientv3.WithLease(lease))).Commit()
		if err == nil {
			revision = r.Header.Revision
		}
		return err == nil
	})
	watch := f.c.Watch(f.ctx, f.prefix, clientv3.WithPrefix(), clientv3.WithRev(revision+1))
	f.equal(f.events(watch, 1), []string{"DELETE a=", "DELETE b="})
	f.awaitRevision(revision + 1)
	f.equal(must(f.c.TimeToLive(f.ctx, lease)).TTL, int64(-1))
	f.equal(errorOf(f.c.KeepAliveOnce(f.ctx, lease)), rpctypes.ErrLeaseNotFound)
}

func TestLeasesShareAKeepAliveStream(t *testing.T) {
	f := begin(t)
	ids := []int64{f.lease(), 12345, f.lease()}
	for _, conn := range conns {
		stream := must(pb.NewLeaseClient(conn).LeaseKeepAlive(f.ctx))
		for n := 0; n < 90; n++ {
			harness.Must(stream.Send(&pb.LeaseKeepAliveRequest{ID: ids[n%3]}))
		}
		harness.Must(stream.CloseSend())
		for n := 0; n < 90; n++ {
			r := must(stream.Recv())
			f.equal([]int64{r.ID, r.TTL}, []int64{ids[n%3], []int64{300, 0, 300}[n%3]})
		}
		f.equal(errorOf(stream.Recv()), io.EOF)
	}
}
