package bans

import (
	"context"

	"postraft/ops/api"
	"postraft/ops/service"
)

// Commit commits a change from the queue, in a session with all rights. An earlier attempt may have committed a ban without learning so.
// If somebody has lifted that ban since, Commit does nothing, so that the key is not banned again.
func Commit(ctx context.Context, session *service.Session, change Change) (api.BanReply, error) {
	isBan := change.Terms != nil
	if isBan && change.MayBeRepeated {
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
	// Bans expire by the time on which the cluster agrees. Just after a start, session.Now is still the clock of this host.
	if err := session.WaitForTime(ctx); err != nil {
		return api.BanReply{}, err
	}

	// A table that is synchronized from a source refuses edits, because the next sync would overwrite them. A ban is exempt, because a
	// sync leaves temporary values in place.
	opts.OverrideSource = true
	result, err := session.Submit(ctx, change.Operation(session.Now()), opts)
	if err != nil {
		return api.BanReply{}, err
	}
	return api.BanReply{Changed: result.Changed, Lifted: result.Lifted, Review: result.Review}, nil
}
