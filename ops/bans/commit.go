package bans

import (
	"context"
	"time"

	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/tables"
	"postraft/ops/tables/hold"
)

// A Queue cannot always know whether a ban was committed: the agent may crash before it has recorded that, or lose the leader's reply.
// It then repeats the ban. That is harmless, unless an operator has freed the client meanwhile. So a ban that may be a repetition is first
// looked up in the history of its key.

// endTolerance is how much the end of one ban can differ between two attempts, which convert it to the cluster's time and round it.
const endTolerance = 2 * time.Second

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

// WasLifted reports whether the history of a ban's key shows that this very ban was in effect, and that somebody has ended it. now is the
// time on which the voters agree.
func (c Change) WasLifted(history []tables.Event, now time.Time) bool {
	jail := hold.Normalize(c.Jail)
	start := c.Terms.agreedStart(now)
	end := start.Add(c.Terms.Duration)
	for _, event := range history {
		if event.Time.Before(start) {
			continue
		}
		previous, wasHeld := hold.Find(event.OldItem(), jail)
		_, isHeld := hold.Find(event.NewItem(), jail)
		if wasHeld && !isHeld && previous.Until.Sub(end).Abs() <= endTolerance {
			return true
		}
	}
	return false
}

// markRepetitions sets MayBeRepeated in the bans of a backlog that an earlier run of the agent has left.
//
// It leaves out a ban that follows an unban of its key. When fail2ban restarts, it lifts its bans and makes them again with the same end,
// and the history could not tell that unban from an operator's.
func markRepetitions(changes []Change) {
	type target struct {
		table string
		key   string // empty for all keys
	}
	lifted := map[target]bool{}
	for i, change := range changes {
		own := target{table: change.Table, key: string(change.Key)}
		if change.Terms == nil {
			lifted[own] = true
			continue
		}
		changes[i].MayBeRepeated = !lifted[own] && !lifted[target{table: change.Table}]
	}
}
