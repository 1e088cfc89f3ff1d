package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"postraft/cluster/nodestatus"
	"postraft/cluster/trust"
	"postraft/dict"
)

// This file lets a node find out that the cluster continues without it, because it has the wrong secret or certificate. Such a node
// can learn nothing about the tables of the others, so it must assume that it lacks their newest entries.
//
// A refusal proves no identity. Therefore only connections count that this node has opened to the address of a member. Whoever merely
// connects to this node has no influence.

// errLockedOut is why a node that is locked out does not answer "not found".
var errLockedOut = fmt.Errorf("node may lack recent changes, because its secret or certificate does not match the cluster's: %w",
	dict.ErrRetry)

// noteRefusals takes the outcomes of the requests of one round, by server id.
func (s *survey) noteRefusals(results map[string]answer[peerStatus]) {
	var refusal nodestatus.Refusal
	refusing := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(results)) {
		if results[id].err == nil {
			continue
		}
		// On a slow link, the request times out before the handshake has failed.
		err := s.peers.port.DialError(s.peers.address(id))
		if errors.Is(err, trust.ErrMismatch) {
			refusing[id] = true
			refusal.By = append(refusal.By, nameOf(id))
			refusal.Cause = err
		}
	}
	if len(refusing) == 0 {
		s.refusal.Store(nil)
		return
	}
	refusal.LockedOut = s.isLockedOut(refusing, answered(results))
	s.refusal.Store(&refusal)
}

// isLockedOut decides which side of a refusal is in the wrong, given the members that refuse this node and those that have answered.
func (s *survey) isLockedOut(refusing map[string]bool, accepting map[string]peerStatus) bool {
	voters := s.raft.voters()
	var against, inFavour int
	for _, id := range voters {
		if refusing[id] {
			against++
		}
		if _, accepts := accepting[id]; accepts {
			inFavour++
		}
	}
	previous := s.activeRefusal()
	switch {
	case 2*against > len(voters):
		return true // They can commit changes without this node.
	case !s.lookups.wasCurrent():
		// The cluster may have changed while this node was down, and no leader has accepted the secret with which it has started.
		return against > inFavour
	default:
		// The changes that this node has missed remain when some of the voters go down.
		return previous != nil && previous.LockedOut && against > 0
	}
}

// activeRefusal returns the refusal of the latest round, or nil. A refusal does not matter while a leader keeps this node current.
func (s *survey) activeRefusal() *nodestatus.Refusal {
	refusal := s.refusal.Load()
	if refusal == nil || s.lookups.isCurrent() {
		return nil
	}
	return refusal
}

// mayBeLockedOut reports whether a node without a leader has to ask all voters, even in a large cluster.
func (s *survey) mayBeLockedOut() bool {
	return s.refusal.Load() != nil || !s.lookups.wasCurrent() && s.timeWithoutLeader() > silentAfter
}
