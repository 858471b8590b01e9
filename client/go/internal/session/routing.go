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
	configured int             // the number of leading addresses that a list of stores does not remove
	addresses  []string        // distinct
	stores     []string        // as last reported
	role       *pb.ClusterRole // the one with the highest epoch
	shards     []shard         // sorted and disjoint
	leaders    map[uint64]string
	failedAt   map[string]time.Time
	outdatedAt map[string]time.Time // the last refusal of a served request
	locating   chan struct{}        // closed at the end of the refresh; nil without one
	locatedAt  time.Time
}

func newRouting(addresses []string) *routing {
	return &routing{addresses: addDistinct(nil, addresses), configured: len(addresses),
		leaders: map[uint64]string{}, failedAt: map[string]time.Time{}, outdatedAt: map[string]time.Time{}}
}

func addDistinct(addresses, added []string) []string {
	for _, address := range added {
		if !contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	return addresses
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

func (r *routing) uses(address string) bool {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return contains(r.addresses, address)
}

// site returns the last known role and stores.
func (r *routing) site() site {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return site{role: r.role, stores: r.stores}
}

// noteSite records the role, adds the configured addresses of the site, and replaces the learned
// ones if it has any. It removes the addresses of other clusters, unless none would remain.
func (r *routing) noteSite(own site, foreign []string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if !own.is(pb.ClusterRole_KIND_UNSPECIFIED) && own.role.Epoch >= r.role.GetEpoch() {
		r.role = own.role
	}
	if len(own.stores) > 0 {
		r.stores = own.stores
	}
	configured := addDistinct(without(r.addresses[:r.configured], foreign), own.addresses)
	if addresses := addDistinct(configured, without(r.stores, foreign)); len(addresses) > 0 {
		r.addresses, r.configured = addresses, len(configured)
	}
}

func (r *routing) noteStores(response *pb.LocateResponse) {
	r.noteSite(site{role: response.GetRole(), stores: response.GetStoreAddresses()}, nil)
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
