package service

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"postraft/cluster/clustererr"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/service/auth"
)

const (
	// electionGrace is how long a node may be without a leader before it counts as stale. An
	// ordinary election is over by then.
	electionGrace = 3 * time.Second

	// firstBarrierTimeout limits the first attempt to reach the leader. It doubles with each attempt.
	firstBarrierTimeout = time.Second

	// quorumTimeout is how long WithQuorum waits for a first sign of a quorum, and
	// quorumPollInterval how often it then checks that the quorum still exists.
	quorumTimeout      = 5 * time.Second
	quorumPollInterval = 200 * time.Millisecond
)

// Freshness says how current the tables must be for a read.
type Freshness int

// The levels of freshness.
const (
	// PreferCurrent waits for every acknowledged write. Without a leader, it accepts the local
	// tables with a warning.
	PreferCurrent Freshness = iota

	// RequireCurrent is like PreferCurrent, but fails without a leader.
	RequireCurrent

	// AcceptLocal accepts the local tables at once.
	AcceptLocal
)

// AwaitCurrent waits until this node's tables are as fresh as requested. It returns a warning if they
// may be stale.
func (s *Session) AwaitCurrent(ctx context.Context, freshness Freshness) ([]api.Warning, error) {
	if err := s.Require(auth.Authenticated, ""); err != nil {
		return nil, err
	}
	var warnings []api.Warning
	if freshness != AcceptLocal {
		var err error
		warnings, err = s.catchUp(ctx)
		if err != nil {
			return nil, err
		}
	}
	if len(warnings) > 0 && freshness == RequireCurrent {
		return nil, api.ReasonUnavailable.Errorf("%s", warnings[0].Text)
	}
	if err := s.node.WaitReady(ctx); err != nil {
		return nil, err
	}
	return warnings, nil
}

// catchUp waits until this node has applied every acknowledged write. If it turns out that there is no
// leader to ask, it returns a warning instead.
func (s *Session) catchUp(ctx context.Context) ([]api.Warning, error) {
	for timeout := firstBarrierTimeout; ; timeout *= 2 {
		if warning, stale := s.Staleness(); stale {
			return []api.Warning{warning}, nil
		}
		err := s.barrierWithin(ctx, timeout)
		if err == nil {
			return nil, s.node.WaitForTime(ctx)
		}
		if ctx.Err() != nil || !errors.Is(err, clustererr.ErrNoLeader) {
			return nil, err
		}
	}
}

// Barrier waits until this node has applied every write that was acknowledged before the call. Unlike
// AwaitCurrent, it keeps waiting for a leader until ctx ends. It fails if one of those writes has
// revoked the caller's token.
func (s *Session) Barrier(ctx context.Context) error {
	if err := s.Require(auth.Authenticated, ""); err != nil {
		return err
	}
	if err := s.node.Barrier(ctx); err != nil {
		return err
	}
	// Other errors only say that the node is not ready yet, which the caller finds out when it reads.
	if err := s.reauthenticate(); api.HasKind(err, api.NoToken) {
		return err
	}
	return s.node.WaitForTime(ctx)
}

func (s *Session) barrierWithin(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return s.Barrier(ctx)
}

// StaleTable reports whether a table that the caller can see may lack recent changes, why, and since when.
func (s *Session) StaleTable(table string) (state api.StaleTable, isStale bool) {
	if s.service.config.StaleTable == nil || !s.rights.CanSeeTable(table) {
		return api.StaleTable{}, false
	}
	return s.service.config.StaleTable(table)
}

// Staleness reports whether a request should stop waiting for a leader, and returns the warning for its reply. A person waits here,
// so this happens a few seconds before the tables count as stale.
func (s *Session) Staleness() (warning api.Warning, stale bool) {
	contact := s.node.Contact()
	var cause string
	switch {
	case contact.Disk != nil:
		cause = contact.Disk.Error()
	case contact.Leader != "" || contact.Staleness < electionGrace:
		return api.Warning{}, false
	case contact.Staleness >= time.Since(s.service.started):
		cause = "it has had no leader since it was started"
	default:
		cause = fmt.Sprintf("it has had no leader for %v", contact.Staleness.Round(100*time.Millisecond))
	}
	return api.Warning{
		Kind: api.WarnStale,
		Text: fmt.Sprintf("%s is answering from its local copy, which may lack recent changes: %s", s.node.Name(), cause),
	}, true
}

// WithQuorum runs work that needs a quorum, for a person who should not have to wait for a missing one.
// The work may take long, but its context is canceled as soon as this node is stale.
//
// The work starts only after a successful barrier. Its outcome can therefore be unknown only if the quorum
// is lost while it runs.
func (s *Session) WithQuorum(ctx context.Context, work func(ctx context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	var monitor sync.WaitGroup
	defer monitor.Wait()
	defer cancel()
	monitor.Go(func() {
		task.Every(ctx, quorumPollInterval, func() {
			if _, stale := s.Staleness(); stale {
				cancel()
			}
		})
	})

	if err := s.barrierWithin(ctx, quorumTimeout); err != nil {
		return err
	}
	return work(ctx)
}

// AppliedIndex returns the raft index up to which this node's tables are current. It covers every change
// that a session of this node has completed.
func (s *Session) AppliedIndex() uint64 {
	return s.node.FSM().State().Index
}
