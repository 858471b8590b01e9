package session

import (
	"sort"
	"sync"
	"time"

	pb "kvd/kvdpb"
)

const (
	avoidFor        = 3 * time.Second
	refreshInterval = 10 * time.Second
	locatePause     = 100 * time.Millisecond
)

type shard struct {
	start, end string
	group      uint64 // 0: unknown
}

// A route is the destination of one attempt.
type route struct {
	address string
	group   uint64 // 0: unknown
}

// routing is the client's map of the cluster. It is only a hint, because any store forwards.
type routing struct {
	mutex      sync.Mutex
	configured int      // the number of leading addresses that are never removed
	addresses  []string // distinct
	shards     []shard  // sorted and disjoint
	leaders    map[uint64]string
	failedAt   map[string]time.Time
	locating   chan struct{} // closed at the end of the refresh; nil without one
	locatedAt  time.Time
}

func newRouting(addresses []string) *routing {
	r := &routing{leaders: map[uint64]string{}, failedAt: map[string]time.Time{}}
	first := Random() % uint64(len(addresses))
	r.addAddresses(addresses[first:])
	r.addAddresses(addresses[:first])
	r.configured = len(r.addresses)
	return r
}

func (r *routing) addAddresses(addresses []string) {
	known := map[string]bool{}
	for _, address := range r.addresses {
		known[address] = true
	}
	for _, address := range addresses {
		if !known[address] {
			known[address], r.addresses = true, append(r.addresses, address)
		}
	}
}

func (r *routing) shardOf(key string) *shard {
	i := sort.Search(len(r.shards), func(i int) bool { return r.shards[i].start > key }) - 1
	if i < 0 || r.shards[i].end != "" && key >= r.shards[i].end {
		return nil
	}
	return &r.shards[i]
}

// find returns the key's leader, or else the store whose last failure is the oldest. If locate is
// set, the caller must refresh the map and call noteLocated.
func (r *routing) find(key string, now time.Time) (to route, locate bool) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	interval := locatePause
	if found := r.shardOf(key); found != nil && found.group != 0 {
		to, interval = route{r.leaders[found.group], found.group}, refreshInterval
	}
	if r.locating == nil && now.Sub(r.locatedAt) >= interval {
		r.locating, locate = make(chan struct{}), true
	}
	if at, failed := r.failedAt[to.address]; to.address == "" || failed && now.Sub(at) < avoidFor {
		to.address = r.addresses[0]
		for _, address := range r.addresses {
			if r.failedAt[address].Before(r.failedAt[to.address]) {
				to.address = address
			}
		}
	}
	return to, locate
}

// discovery returns the end of the first refresh if that may still find a second store, or else nil.
func (r *routing) discovery() <-chan struct{} {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if len(r.addresses) > 1 || len(r.shards) > 0 {
		return nil
	}
	return r.locating
}

func (r *routing) hasSeveralStores() bool {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return len(r.addresses) > 1
}

// noteOwner records the key's group and its leader, which may be unknown.
func (r *routing) noteOwner(key string, owner route) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.leaders[owner.group] = owner.address
	if found := r.shardOf(key); found != nil && found.group != owner.group {
		found.group = 0 // its bounds may have changed too
	}
}

// noteFailure avoids the store. If it has not responded, its groups will elect other leaders.
func (r *routing) noteFailure(address string, lost bool) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.failedAt[address] = time.Now()
	for group, leader := range r.leaders {
		if lost && leader == address {
			delete(r.leaders, group)
		}
	}
}

// noteLocated ends a refresh. The response is nil after a failure.
func (r *routing) noteLocated(response *pb.LocateResponse) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	close(r.locating)
	r.locating, r.locatedAt = nil, time.Now()
	if stores := response.GetStoreAddresses(); len(stores) > 0 {
		r.addresses = r.addresses[:r.configured]
		r.addAddresses(stores)
	}
	var shards []shard
	for _, one := range response.GetShards() {
		shards = append(shards, shard{string(one.Start), string(one.End), one.GroupId})
		if r.leaders[one.GroupId] == "" {
			r.leaders[one.GroupId] = one.LeaderAddress
		}
	}
	if len(shards) == 0 {
		return
	}
	start, end := shards[0].start, shards[len(shards)-1].end
	for _, old := range r.shards {
		if old.end != "" && old.end <= start || end != "" && end <= old.start {
			shards = append(shards, old)
		}
	}
	sort.Slice(shards, func(i, j int) bool { return shards[i].start < shards[j].start })
	r.shards = shards
}
