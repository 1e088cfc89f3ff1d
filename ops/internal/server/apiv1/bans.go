package apiv1

import (
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/feature/bans"
	"postraft/ops/internal/server/gate"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// banKey bans one key on behalf of a jail.
func banKey(r *gate.Request) (api.BanReply, error) {
	body, err := gate.DecodeJSON[api.BanRequest](r)
	if err != nil {
		return api.BanReply{}, err
	}
	duration, err := dict.ParseDuration(body.Duration)
	if err != nil || duration == 0 {
		return api.BanReply{}, api.Errorf(api.Usage, "the duration of the ban is %.40q: want one such as 600s, 1h or 7d", body.Duration)
	}
	terms := &bans.Terms{
		Value:    body.Value,
		Note:     dict.CleanNote(body.Note),
		Start:    time.Now(),
		Duration: duration,
	}
	return changeBan(r, tables.Jail{Name: body.Jail, Host: body.Host}, terms)
}

// unbanKeys lifts the bans of a jail or a host, on one key or on all.
func unbanKeys(r *gate.Request) (api.BanReply, error) {
	body, err := gate.DecodeJSON[api.UnbanRequest](r)
	if err != nil {
		return api.BanReply{}, err
	}
	return changeBan(r, tables.Jail{Name: body.Jail, Host: body.Host}, nil)
}

func changeBan(r *gate.Request, jail tables.Jail, terms *bans.Terms) (api.BanReply, error) {
	// An empty variable in a script must not lift all bans.
	if r.Key != nil && len(r.Key) == 0 {
		return api.BanReply{}, api.Errorf(api.Usage, "the key is empty")
	}
	change := bans.Change{Table: r.Table, Key: r.FoldedKey(), Jail: jail, Terms: terms}
	opts := service.WriteOptions{DryRun: r.Flag("dry_run")}
	reply, err := r.Session.ChangeBan(r.Context(), change, opts)
	if err == nil && reply.Changed && !opts.DryRun {
		r.SetWarnings(r.Session.ReloadWarnings(r.Table))
	}
	return reply, err
}
