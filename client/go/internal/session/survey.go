package session

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	pb "kvd/kvdpb"
)

const (
	surveyHedge        = 150 * time.Millisecond
	surveyAfterPrimary = 500 * time.Millisecond
)

// A report is the response of one configured address.
type report struct {
	address string
	site    site
	failure *failure
}

// A survey has the reports in the order of their arrival.
type survey struct {
	reports    []report
	conclusive bool // the last report is the only response, and has made the others unnecessary
}

// ask uses the scout of the address, because a password token is valid in one cluster only.
func (s *Session) ask(ctx context.Context, address string, deadline time.Time) report {
	scout := s.scouts[address]
	for renewed := false; ; renewed = true {
		store, f := s.authenticate(ctx, scout, address, deadline)
		if f != nil {
			return report{address: address, failure: f}
		}
		item, f := s.exchange(ctx, pipelineKey{target: store, urgent: true},
			item{field: fieldLocate, request: &pb.LocateRequest{Limit: 1, Stores: true}}, forever, deadline)
		if f == nil || f.code != codes.Unauthenticated || store.token == "" || renewed {
			located := item.GetLocate()
			return report{address, site{located.GetHeader().GetClusterId(), located.GetRole(),
				located.GetStoreAddresses(), []string{address}}, f}
		}
		scout.login.discard(store.token)
	}
}

// survey asks the configured addresses. Before the first choice, it begins with only one of them.
func (s *Session) survey(ctx context.Context, c *cluster, timeout time.Duration) (result survey) {
	deadline := time.Now().Add(timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	addresses := s.settings.Addresses
	reports, asked, start := make(chan report, len(addresses)), 0, int(Random()%uint64(len(addresses)))
	askUpTo := func(count int) {
		for ; asked < count; asked++ {
			address := addresses[(start+asked)%len(addresses)]
			s.Go(func(context.Context) { reports <- s.ask(ctx, address, deadline) })
		}
	}
	mayConclude := c.provisional
	if askUpTo(1); !mayConclude {
		askUpTo(len(addresses))
	}
	var enough <-chan time.Time
	for hedge := time.After(surveyHedge); len(result.reports) < len(addresses); askUpTo(len(addresses)) {
		select {
		case <-hedge:
		case <-enough:
			return result
		case <-ctx.Done():
			return result
		case r := <-reports:
			if result.reports = append(result.reports, r); r.failure != nil {
				continue
			}
			wanted := s.settings.ClusterID == 0 || s.settings.ClusterID == r.site.id
			if result.conclusive = mayConclude && wanted && r.site.isConclusive(addresses); result.conclusive {
				return result
			}
			if mayConclude = false; enough == nil && wanted && r.site.is(pb.ClusterRole_PRIMARY) {
				enough = time.After(surveyAfterPrimary)
			}
		}
	}
	return result
}

func (v survey) sites(configured []string) (all sites) {
	for _, address := range configured {
		for _, r := range v.reports {
			if r.address == address && r.failure == nil {
				all = all.add(r.site)
			}
		}
	}
	return all
}

// failure explains why no suitable store has responded. It prefers a refusal, such as that of a
// password, to a failure that a retry may overcome.
func (v survey) failure(silent []string) *failure {
	worst := report{address: silent[0], failure: noResponse(false)}
	for _, r := range v.reports {
		if r.failure != nil && worst.failure.transient() && r.failure.code != codes.DeadlineExceeded {
			worst = r
		}
	}
	f := worst.failure.withAmbiguity(false)
	f.text = worst.address + ": " + f.text
	return f
}
