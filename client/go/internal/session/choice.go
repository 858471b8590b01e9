package session

import pb "kvd/kvdpb"

// This file has the rules of docs/internals/clients/failover.md. It does no I/O.

// A site is a cluster as its stores have described it.
type site struct {
	id        uint64
	role      *pb.ClusterRole // nil or unspecified if its stores have reported none
	stores    []string
	addresses []string // the configured ones that have responded for it
}

func (s *site) is(kind pb.ClusterRole_Kind) bool { return s.role.GetKind() == kind }

func (s *site) succeeds(other *site) bool {
	return s.is(pb.ClusterRole_PRIMARY) && s.role.Succeeds && s.role.PeerClusterId == other.id
}

// follows reports whether the site is a standby of its peer, or has been replaced by it.
func (s *site) follows() bool { return s.is(pb.ClusterRole_STANDBY) || s.is(pb.ClusterRole_REPLACED) }

func (s *site) hasRelatives() bool {
	return s.role.GetPeerClusterId() != 0 || len(s.role.GetStandbyIds()) > 0
}

// isConclusive reports whether the other addresses cannot lead to a better choice.
func (s *site) isConclusive(configured []string) bool {
	return s.is(pb.ClusterRole_KIND_UNSPECIFIED) || s.isAlone() && len(s.stores) >= len(configured) ||
		len(without(configured, s.stores)) == 0
}

func (s *site) isAlone() bool { return s.is(pb.ClusterRole_PRIMARY) && !s.hasRelatives() }

// withoutImpostors omits each new cluster that has taken an address of another one's peer.
func (all sites) withoutImpostors() (genuine sites) {
	for _, one := range all {
		expectsOther := func(other *site) bool {
			return other.role.GetPeerClusterId() != one.id &&
				len(without(one.addresses, other.role.GetPeerAddresses())) < len(one.addresses)
		}
		if !one.isAlone() || all.first(expectsOther) == nil {
			genuine = append(genuine, one)
		}
	}
	return genuine
}

// sites are in the order of their first addresses.
type sites []*site

// add merges a description into that of the same cluster. The highest epoch counts.
func (all sites) add(one site) sites {
	known := all.find(one.id)
	if known == nil {
		return append(all, &one)
	}
	if known.is(pb.ClusterRole_KIND_UNSPECIFIED) || one.role.GetEpoch() > known.role.GetEpoch() {
		known.role, known.stores = one.role, one.stores
	}
	known.addresses = append(known.addresses, one.addresses...)
	return all
}

func (all sites) first(matches func(*site) bool) *site {
	for _, one := range all {
		if matches(one) {
			return one
		}
	}
	return nil
}

func (all sites) find(id uint64) *site { return all.first(func(s *site) bool { return s.id == id }) }

// isCurrent reports whether the site is a primary that is not superseded. After a fail-back, two
// primaries may succeed each other. Epochs are timestamps, so the higher one is the later promotion.
func (all sites) isCurrent(s *site) bool {
	return s.is(pb.ClusterRole_PRIMARY) && nil == all.first(func(other *site) bool {
		return other.succeeds(s) && !(s.succeeds(other) && s.role.Epoch >= other.role.Epoch)
	})
}

// firstChoice requires at least one site.
func (all sites) firstChoice() *site {
	original := all.first(func(s *site) bool {
		peer := all.find(s.role.GetPeerClusterId())
		return all.isCurrent(s) && (peer == nil || !all.isCurrent(peer))
	})
	if original != nil {
		return original
	} else if primary := all.first(all.isCurrent); primary != nil {
		return primary
	}
	// A standby comes last: during a promotion, requests wait at the former primary.
	if former := all.first(func(s *site) bool { return !s.is(pb.ClusterRole_STANDBY) }); former != nil {
		return former
	}
	return all[0]
}

// silent returns the configured addresses that have not responded.
func (all sites) silent(configured []string) []string {
	for _, one := range all {
		configured = without(configured, one.addresses)
	}
	return configured
}

// mustPostpone reports whether a silent address may belong to the primary that should be chosen.
func (all sites) mustPostpone(chosen *site, configured []string) bool {
	return (chosen.follows() || chosen.role.GetBesidePeer()) &&
		overlap(all.silent(configured), chosen.role.PeerAddresses)
}

// successor returns the cluster to which a client of own moves, or nil.
func (all sites) successor(own *site) *site {
	return all.first(func(s *site) bool {
		return s != own && all.isCurrent(s) && (s.succeeds(own) || own.follows() && own.role.PeerClusterId == s.id)
	})
}

// isPromoting reports whether a cluster among the addresses is about to take over from own.
func (all sites) isPromoting(own *site, configured []string) bool {
	if own.is(pb.ClusterRole_REPLACED) {
		return all.find(own.role.PeerClusterId) != nil || overlap(configured, own.role.PeerAddresses)
	}
	return own.is(pb.ClusterRole_READ_ONLY) && nil != all.first(func(s *site) bool {
		return s.is(pb.ClusterRole_STANDBY) && s.role.PeerClusterId == own.id
	})
}

func contains(addresses []string, address string) bool {
	for _, one := range addresses {
		if one == address {
			return true
		}
	}
	return false
}

func without(addresses, excluded []string) (rest []string) {
	for _, address := range addresses {
		if !contains(excluded, address) {
			rest = append(rest, address)
		}
	}
	return rest
}

func overlap(a, b []string) bool { return len(without(a, b)) < len(a) }
