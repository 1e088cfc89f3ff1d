package bans

// A ban is a temporary entry in an access table, such as "192.0.2.7 REJECT" for one hour. A jail is the rule of a program such as fail2ban
// that has asked for it. The queue keeps bans on this host while the cluster cannot commit them.

import (
	"context"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/server/apiv1"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// Endpoints returns the endpoints of the API for bans. If queue is nil, each request waits for its commit. delays returns warnings about
// anything that keeps the change of a table from taking effect at once.
func Endpoints(queue *Queue, delays func(changed ...string) []api.Warning) apiv1.Endpoints {
	h := handlers{queue: queue, delays: delays}
	writerOfKeys := gate.Policy{Needs: auth.WriteTable, AboutKeys: true, DryRun: true}
	return apiv1.Endpoints{
		"POST /v1/tables/{table}/ban":   apiv1.JSON(writerOfKeys, h.banKey),
		"POST /v1/tables/{table}/unban": apiv1.JSON(writerOfKeys, h.unbanKeys),
	}
}

type handlers struct {
	queue  *Queue
	delays func(changed ...string) []api.Warning
}

func (h handlers) banKey(r *gate.Request) (api.BanReply, error) {
	body, err := gate.DecodeJSON[api.BanRequest](r)
	if err != nil {
		return api.BanReply{}, err
	}
	duration, err := dict.ParseDuration(body.Duration)
	if err != nil || duration == 0 {
		return api.BanReply{}, api.Errorf(api.Usage, "the duration of the ban is %.40q: want one such as 600s, 1h or 7d", body.Duration)
	}
	terms := &Terms{
		Value:    body.Value,
		Note:     dict.CleanNote(body.Note),
		Start:    time.Now(),
		Duration: duration,
	}
	return h.changeBan(r, tables.Jail{Name: body.Jail, Host: body.Host}, terms)
}

// unbanKeys lifts the bans of a jail or a host, on one key or on all.
func (h handlers) unbanKeys(r *gate.Request) (api.BanReply, error) {
	body, err := gate.DecodeJSON[api.UnbanRequest](r)
	if err != nil {
		return api.BanReply{}, err
	}
	return h.changeBan(r, tables.Jail{Name: body.Jail, Host: body.Host}, nil)
}

// changeBan bans the key of a request on the given terms. If terms is nil, it lifts the ban, or all bans of the jail if there is no key.
func (h handlers) changeBan(r *gate.Request, jail tables.Jail, terms *Terms) (api.BanReply, error) {
	// An empty variable in a script must not lift all bans.
	if r.Key != nil && len(r.Key) == 0 {
		return api.BanReply{}, api.Errorf(api.Usage, "the key is empty")
	}
	change := Change{Table: r.Table, Key: r.FoldedKey(), Jail: jail, Terms: terms}
	opts := service.WriteOptions{DryRun: r.Flag("dry_run")}
	reply, err := h.submitOrQueue(r.Context(), r.Session, change, opts)
	if err == nil && reply.Changed {
		r.SetWarnings(h.delays(r.Table))
	}
	return reply, err
}

// submitOrQueue passes a change through the queue only if the caller has all rights, as an operator on this host does, because the queue
// later commits it with all rights. The change of a caller with a token is submitted at once: the token might be revoked while it waits.
func (h handlers) submitOrQueue(ctx context.Context, session *service.Session, change Change, opts service.WriteOptions) (api.BanReply, error) {
	if !session.Caller().HasAllRights() {
		return submit(ctx, session, change, opts)
	}
	change.Jail.Node = session.Node().Name()
	if opts.DryRun || h.queue == nil {
		return submit(ctx, session, change, opts)
	}
	if err := tables.Validate(change.Operation(session.Now())); err != nil {
		return api.BanReply{}, err
	}
	return h.queue.Submit(ctx, change)
}
