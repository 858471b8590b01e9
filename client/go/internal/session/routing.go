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
	outdatedFor     = 5 * time.Second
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
	outdatedAt map[string]time.Time // the last refusal of a served request
	locating   chan struct{}        // closed at the end of the refresh; nil without one
	locatedAt  time.Time
}

func newRouting(addresses []string) *routing {
	r := &routing{leaders: map[uint64]string{}, failedAt: map[string]time.Time{},
		outdatedAt: map[string]time.Time{}}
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
// set, the caller must refresh the map and call noteLocated. A served request avoids outdated stores.
func (r *routing) find(key string, now time.Time, served bool) (to route, locate bool) {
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
	if served && r.isOutdated(to.address, now) {
		to.address = r.findUpgraded(now)
	}
	return to, locate
}

func (r *routing) isOutdated(address string, now time.Time) bool {
	at, refused := r.outdatedAt[address]
	return refused && now.Sub(at) < outdatedFor
}

// findUpgraded returns the store whose last failure is the oldest among those that may be upgraded.
// Without one, it returns the store whose refusal is the oldest.
func (r *routing) findUpgraded(now time.Time) string {
	upgraded, oldest := "", r.addresses[0]
	for _, address := range r.addresses {
		if r.outdatedAt[address].Before(r.outdatedAt[oldest]) {
			oldest = address
		}
		if !r.isOutdated(address, now) && (upgraded == "" || r.failedAt[address].Before(r.failedAt[upgraded])) {
			upgraded = address
		}
	}
	if upgraded == "" {
		return oldest
	}
	return upgraded
}

func (r *routing) noteOutdated(address string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.outdatedAt[address] = time.Now()
}

// allOutdated reports whether every known store has refused a served request since the given time.
func (r *routing) allOutdated(since time.Time) bool {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	for _, address := range r.addresses {
		if r.outdatedAt[address].Before(since) {
			return false
		}
	}
	return true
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

// noteStores replaces the learned addresses, if the response has any.
func (r *routing) noteStores(response *pb.LocateResponse) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if stores := response.GetStoreAddresses(); len(stores) > 0 {
		r.addresses = r.addresses[:r.configured]
		r.addAddresses(stores)
	}
}

// noteLocated ends a refresh. The response is nil after a failure.
func (r *routing) noteLocated(response *pb.LocateResponse) {
	r.noteStores(response)
	r.mutex.Lock()
	defer r.mutex.Unlock()
	close(r.locating)
	r.locating, r.locatedAt = nil, time.Now()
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
