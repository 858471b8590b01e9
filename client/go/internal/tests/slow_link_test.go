package tests

import (
	"bytes"
	"crypto/rand"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	"kvd"
	pb "kvd/kvdpb"
)

func TestASlowTransferIsNotRestarted(t *testing.T) {
	t.Parallel()
	const rate = 250_000
	store, link := relayedStore(t)
	// Each transfer takes longer than the timeout of its first attempt.
	small, large := make([]byte, 4*rate), make([]byte, 13*rate/2)
	must(rand.Read(small))
	must(rand.Read(large))
	db := connectTo(t, store.Config())
	version := must(db.Put(ctx, "get", small))
	must(db.Put(ctx, "watch", large))
	link.rate.Store(rate)
	transfers := []func(*kvd.Client) bool{
		func(db *kvd.Client) bool { return bytes.Equal(must(db.Get(ctx, "get")), small) },
		func(db *kvd.Client) bool { return must(db.Put(ctx, "put", small)) > version },
		func(db *kvd.Client) bool {
			watcher := must(db.Watch(ctx, kvd.SingleKey("watch"), kvd.WatchOptions{After: version}))
			return bytes.Equal(must(watcher.Next(ctx)).Changes[0].Value, large)
		}}
	// A stall of the machine is silence, after which a restart is correct.
	until(t, "transfers without a restart", func() bool {
		link.up.Store(0)
		link.down.Store(0)
		together(len(transfers), func(i int) {
			db := must(kvd.Connect(kvd.Config{Addresses: []string{link.address}, Timeout: long}))
			defer db.Close()
			equal(t, transfers[i](db), true)
		})
		t.Logf("%d bytes were sent, and %d received", link.up.Load(), link.down.Load())
		return int(link.up.Load()) < len(small)+rate/2 && int(link.down.Load()) < len(small)+len(large)+rate/2
	})
	link.rate.Store(0)
	equal(t, bytes.Equal(must(db.Get(ctx, "put")), small), true)
}

func TestOtherResponsesDoNotKeepALostRequestWaiting(t *testing.T) {
	var done atomic.Bool
	filler := stored("busy", string(make([]byte, 32<<10)), 1)
	db := script{"Pipeline": pipeline(func(item request) response {
		if put := item.GetPut(); put == nil {
			return got(&pb.GetResponse{Found: true, Version: filler})
		} else if put.Header.Writer.Attempt == 1 {
			return silent
		}
		return applied
	})}.connect(t)
	together(2, func(i int) {
		if i == 0 {
			defer done.Store(true)
			equal(t, errorOf(db.Put(ctx, "k", nil)), nil)
			return
		}
		until(t, "the retry", func() bool { must(db.Get(ctx, "busy")); return done.Load() })
	})
}

func TestAnAnnouncementIsNotAPositionOfAWatch(t *testing.T) {
	db := script{"Watch": func(call int64, stream grpc.ServerStream) error {
		var watch pb.WatchRequest
		stream.RecvMsg(&watch)
		if call > 1 {
			return stream.SendMsg(&pb.WatchResponse{Events: []*pb.WatchEvent{{Key: watch.Resume, Deleted: true}}})
		}
		stream.SendMsg(&pb.WatchResponse{Resume: []byte("position")})
		stream.SendMsg(&pb.WatchResponse{AnnouncedBytes: 1 << 20})
		return errBroken
	}}.connect(t)
	watcher := must(db.Watch(ctx, kvd.AllKeys(), kvd.WatchOptions{}))
	equal(t, must(watcher.Next(ctx)).Changes[0].Key, "position")
}
