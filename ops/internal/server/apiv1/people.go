package apiv1

import (
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/feature/helpdesk/people"
	"postraft/ops/internal/server/gate"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// departureBody is a people.Departure as a client sends it.
type departureBody struct {
	people.Departure

	// Until has the syntax of an entry's expiry.
	Until string `json:"until"`
}

func addPerson(r *gate.Request) (api.PersonReply, error) {
	arrival, err := gate.DecodeJSON[people.Arrival](r)
	if err != nil {
		return api.PersonReply{}, err
	}
	return changePerson(r, arrival)
}

func renamePerson(r *gate.Request) (api.PersonReply, error) {
	change, err := gate.DecodeJSON[people.NameChange](r)
	if err != nil {
		return api.PersonReply{}, err
	}
	return changePerson(r, change)
}

func removePerson(r *gate.Request) (api.PersonReply, error) {
	body, err := gate.DecodeJSON[departureBody](r)
	if err != nil {
		return api.PersonReply{}, err
	}
	if body.Until != "" {
		if err := r.Session.WaitForTime(r.Context()); err != nil {
			return api.PersonReply{}, err
		}
		body.Departure.Until, err = dict.ParseExpiry(body.Until, r.Session.Now())
		if err != nil {
			return api.PersonReply{}, api.Errorf(api.BadData, "until: %v", err)
		}
	}
	return changePerson(r, body.Departure)
}

// changePerson previews an event, or carries it out.
func changePerson(r *gate.Request, event people.Event) (api.PersonReply, error) {
	opts := service.WriteOptions{DryRun: r.Flag("dry_run"), AcceptProblems: r.Flag("force"), If: tables.IfPreview(r.Query("digest"))}
	result, err := r.Session.ChangePerson(r.Context(), event, opts)
	if err != nil {
		return api.PersonReply{}, err
	}
	r.SetWarnings(result.Warnings)
	reply := api.PersonReply{
		BatchReply:   api.BatchReply{Index: result.Index, Changed: result.Changed, Review: result.Review},
		PersonReport: result.Report,
	}
	if opts.DryRun {
		reply.Digest = result.PreviewDigest()
	}
	return reply, nil
}
