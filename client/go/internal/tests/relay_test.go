package tests

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"kvd/kvdtest"
)

// A relay is the link to a store. Its rate applies to each direction of each connection.
type relay struct {
	address  string
	target   atomic.Pointer[string]
	rate     atomic.Int64 // bytes per second; 0 is unlimited
	up, down atomic.Int64 // the bytes to and from the store
}

// relayedStore starts a store that advertises the address of its relay.
func relayedStore(t *testing.T) (*kvdtest.Store, *relay) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	r := &relay{address: listener.Addr().String()}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go r.serve(client)
		}
	}()
	store := must(kvdtest.Start("--advertise=" + r.address))
	t.Cleanup(store.Close)
	r.target.Store(&store.Address)
	return store, r
}

func (r *relay) serve(client net.Conn) {
	defer client.Close()
	if target := r.target.Load(); target != nil {
		if store, err := net.Dial("tcp", *target); err == nil {
			go r.carry(client, store, &r.up)
			r.carry(store, client, &r.down)
		}
	}
}

func (r *relay) carry(from, to net.Conn, carried *atomic.Int64) {
	defer to.Close()
	buffer := make([]byte, 16<<10)
	for count, err := from.Read(buffer); err == nil; count, err = from.Read(buffer) {
		if rate := r.rate.Load(); rate > 0 {
			time.Sleep(time.Duration(int64(count) * int64(time.Second) / rate))
		}
		carried.Add(int64(count))
		if _, err := to.Write(buffer[:count]); err != nil {
			return
		}
	}
}
