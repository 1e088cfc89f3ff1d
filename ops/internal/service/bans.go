package service

import (
	"context"

	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/feature/bans"
	"postraft/ops/tables"
)

// ChangeBan makes or lifts a ban. The change of a caller on this host goes through the queue of bans. That of a token does not, because
// the token might be revoked while it waits.
func (s *Session) ChangeBan(ctx context.Context, change bans.Change, opts WriteOptions) (api.BanReply, error) {
	if !s.Caller().HasAllRights() {
		return s.submitBan(ctx, change, opts)
	}
	change.Jail.Node = s.node.Name()
	if opts.DryRun || s.service.bans == nil {
		return s.submitBan(ctx, change, opts)
	}
	if err := tables.Validate(change.Operation(s.Now())); err != nil {
		return api.BanReply{}, err
	}
	return s.service.bans.Submit(ctx, change)
}

// CommitBan is the bans.CommitFunc for the queue in Config.Bans.
func (s *Service) CommitBan(ctx context.Context, change bans.Change) (api.BanReply, error) {
	session := s.Session(auth.Operator())
	if change.MayBeRepeated && change.Terms != nil {
		wasLifted, err := session.wasLifted(ctx, change)
		if err != nil || wasLifted {
			return api.BanReply{}, err
		}
	}
	return session.submitBan(ctx, change, WriteOptions{})
}

// wasLifted reports whether a ban has been committed and ended, even if that happened while this node was down.
func (s *Session) wasLifted(ctx context.Context, ban bans.Change) (bool, error) {
	if err := s.Barrier(ctx); err != nil {
		return false, err
	}
	history, err := s.node.History(ban.Table, ban.Key)
	if err != nil {
		return false, err
	}
	return ban.WasLifted(history.Events, s.Now()), nil
}

func (s *Session) submitBan(ctx context.Context, change bans.Change, opts WriteOptions) (api.BanReply, error) {
	if err := s.WaitForTime(ctx); err != nil {
		return api.BanReply{}, err
	}
	opts.OverrideSource = true // A sync leaves temporary values in place.
	result, err := s.Submit(ctx, change.Operation(s.Now()), opts)
	if err != nil {
		return api.BanReply{}, err
	}
	return api.BanReply{Changed: result.Changed, Lifted: result.Lifted, Review: result.Review}, nil
}
