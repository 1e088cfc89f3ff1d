package apiv1

import (
	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
	"postraft/ops/internal/service"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// findEntries returns one page of the entries whose key or value contains a text.
func findEntries(r *gate.Request) (tables.Found, error) {
	limit, err := pageSize(r)
	if err != nil {
		return tables.Found{}, err
	}
	return r.Session.Find(r.Context(), tables.Search{
		Scope: tables.Scope{Tables: r.URL.Query()["table"]},
		Text:  r.Query("text"),
		After: r.Query("after"),
		Limit: limit,
	})
}

// replaceRecipient replaces or removes a recipient in all aliases that the caller may change.
func replaceRecipient(r *gate.Request) (replaceReply, error) {
	replacement, err := gate.DecodeJSON[tables.Replacement](r)
	if err != nil {
		return replaceReply{}, err
	}

	// Other endpoints take these options in the query. Ignoring them there would make a change that the caller
	// did not want.
	replacement.DryRun = replacement.DryRun || r.Flag("dry_run")
	replacement.Force = replacement.Force || r.Flag("force")
	replacement.Tables = append(replacement.Tables, r.URL.Query()["table"]...)

	opts := service.WriteOptions{DryRun: replacement.DryRun, OverrideSource: replacement.Force, AcceptProblems: replacement.Force}
	result, err := r.Session.Replace(r.Context(), replacement, opts)
	if err != nil {
		return replaceReply{}, err
	}
	r.SetWarnings(result.Warnings)
	return replaceReply{Replaced: result.Replaced, Review: result.Review}, nil
}

// traceRoute reports what a relay's Postfix would do with a message.
func traceRoute(r *gate.Request) (route.Result, error) {
	r.SetWarnings(r.Session.AdoptedFileWarnings())
	return r.Session.Route(r.Context(), route.Mail{
		To:        r.Query("address"),
		From:      r.Query("from"),
		Client:    r.Query("client"),
		Helo:      r.Query("helo"),
		Login:     r.Query("login"),
		Service:   r.Query("service"),
		ConfigDir: r.Query("config_dir"),
		Node:      r.Query("on"),
	})
}

func listRelays(r *gate.Request) (api.Relays, error) {
	return r.Session.Relays(r.Context())
}
