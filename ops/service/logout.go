package service

// Logging out must end a session on all nodes, because each of them accepts its credential. So the nodes share their auth.Logouts on the
// board. Unlike the raft log, the board works without a quorum, and keeps logouts out of the history and of snapshot files, where an undo
// or a restore could revert them.
//
//  1. LogOut posts the session in this node's record, and sends that to all nodes that are up.
//  2. Each node denies the sessions in all records. A node that was down gets those when it returns.
//  3. KeepLogouts copies them into the node's own record, because the board forgets the record of a node that leaves the cluster.

import (
	"context"
	"time"

	"postraft/cluster/board"
	"postraft/ops/api"
	"postraft/ops/service/auth"
)

const (
	logoutsSubject board.Subject = "logouts"

	// logoutsTimeout limits how long a node that has just started waits for the logouts that it has missed.
	logoutsTimeout = 3 * time.Second
)

// LogOut ends the session of a credential on all nodes. It does nothing for a credential that is not valid.
func (s *Service) LogOut(ctx context.Context, credential string) error {
	caller, err := s.verifier().AuthenticateSession(ctx, credential)
	if api.HasKind(err, api.NoToken) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := s.postLogouts(caller.Session()); err != nil {
		return err
	}
	s.config.Board.Broadcast(ctx)
	return nil
}

// KeepLogouts copies the logouts of the other nodes into this node's record, until ctx ends.
func (s *Service) KeepLogouts(ctx context.Context) {
	for ctx.Err() == nil {
		changedCh := s.config.Board.Changed()
		if err := s.postLogouts(); err != nil {
			s.config.Logger.Warn("cannot publish the logouts of the console", "err", err)
		}
		select {
		case <-changedCh:
		case <-ctx.Done():
		}
	}
}

// postLogouts replaces this node's record by all known logouts and the given sessions, without those that have expired.
func (s *Service) postLogouts(sessions ...auth.SessionID) error {
	s.logoutsMu.Lock()
	defer s.logoutsMu.Unlock()
	logouts := s.logouts()
	for _, session := range sessions {
		logouts.Add(session)
	}
	if len(logouts) == 0 {
		return nil // A cluster whose console nobody uses needs no records.
	}
	logouts.Prune(s.node.Now())
	return board.Post(s.config.Board, logoutsSubject, logouts)
}

// logouts returns the logouts in the records of all nodes.
func (s *Service) logouts() auth.Logouts {
	all := auth.Logouts{}
	for _, posted := range board.Posts[auth.Logouts](s.config.Board, logoutsSubject) {
		all.Merge(posted)
	}
	return all
}

// awaitLogouts waits until a node that has just started has the records of the others. A node without a leader decides from its own.
func (s *Service) awaitLogouts(ctx context.Context) {
	if s.isStale() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, logoutsTimeout)
	defer cancel()
	s.config.Board.WaitCurrent(ctx)
}
