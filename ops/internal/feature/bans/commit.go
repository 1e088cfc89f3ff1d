package bans

import (
	"context"

	"postraft/ops/api"
	"postraft/ops/internal/service"
)

// Commit makes a queued change, unless it is the repetition of a ban that has been lifted since. The session is that of an operator.
func Commit(ctx context.Context, session *service.Session, change Change) (api.BanReply, error) {
	if change.MayBeRepeated && change.Terms != nil {
		isOver, err := wasLifted(ctx, session, change)
		if err != nil || isOver {
			return api.BanReply{}, err
		}
	}
	return submit(ctx, session, change, service.WriteOptions{})
}

// wasLifted reports whether a ban has been committed and ended, even if that happened while this node was down.
func wasLifted(ctx context.Context, session *service.Session, ban Change) (bool, error) {
	if err := session.Barrier(ctx); err != nil {
		return false, err
	}
	history, err := session.Node().History(ban.Table, ban.Key)
	if err != nil {
		return false, err
	}
	return ban.WasLifted(history.Events, session.Now()), nil
}

func submit(ctx context.Context, session *service.Session, change Change, opts service.WriteOptions) (api.BanReply, error) {
	if err := session.WaitForTime(ctx); err != nil {
		return api.BanReply{}, err
	}
	opts.OverrideSource = true // A sync leaves temporary values in place.
	result, err := session.Submit(ctx, change.Operation(session.Now()), opts)
	if err != nil {
		return api.BanReply{}, err
	}
	return api.BanReply{Changed: result.Changed, Lifted: result.Lifted, Review: result.Review}, nil
}
