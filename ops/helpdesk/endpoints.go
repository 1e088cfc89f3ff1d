package helpdesk

import (
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/relays/site"
	"postraft/ops/server/apiv1"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// Endpoints returns the endpoints of the API for people and recipients.
func Endpoints(relays *site.Site) apiv1.Endpoints {
	h := handlers{relays: relays}
	anyWriter := gate.Policy{Needs: auth.WriteSomething, DryRun: true}
	replaceKeys := gate.Policy{Needs: auth.Authenticated, AboutKeys: true, DryRun: true}
	return apiv1.Endpoints{
		"POST /v1/people/arrival":     apiv1.JSON(anyWriter, h.addPerson),
		"POST /v1/people/name-change": apiv1.JSON(anyWriter, h.renamePerson),
		"POST /v1/people/departure":   apiv1.JSON(anyWriter, h.removePerson),
		"POST /v1/replace":            apiv1.JSON(replaceKeys, h.replaceRecipient),
	}
}

type handlers struct {
	relays *site.Site
}

// A ReplaceReply is the reply to a replacement, with the problems that it introduces.
type ReplaceReply struct {
	tables.Replaced
	api.Review
}

// DepartureBody is a people.Departure as a client sends it.
type DepartureBody struct {
	people.Departure

	// Until has the syntax of an entry's expiry.
	Until string `json:"until"`
}

func (h handlers) addPerson(r *gate.Request) (api.PersonReply, error) {
	arrival, err := gate.DecodeJSON[people.Arrival](r)
	if err != nil {
		return api.PersonReply{}, err
	}
	return h.changePerson(r, arrival)
}

func (h handlers) renamePerson(r *gate.Request) (api.PersonReply, error) {
	change, err := gate.DecodeJSON[people.NameChange](r)
	if err != nil {
		return api.PersonReply{}, err
	}
	return h.changePerson(r, change)
}

func (h handlers) removePerson(r *gate.Request) (api.PersonReply, error) {
	body, err := gate.DecodeJSON[DepartureBody](r)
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
	return h.changePerson(r, body.Departure)
}

func (h handlers) changePerson(r *gate.Request, event people.Event) (api.PersonReply, error) {
	opts := service.WriteOptions{DryRun: r.Flag("dry_run"), AcceptProblems: r.Flag("force"), If: tables.IfPreview(r.Query("digest"))}
	desk := New(r.Session, h.relays)
	result, err := desk.ChangePerson(r.Context(), event, opts)
	if err != nil {
		return api.PersonReply{}, err
	}
	if opts.DryRun {
		desk.addEffects(r.Context(), &result.Result, result.Intent)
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

// replaceRecipient replaces or removes a recipient in all aliases that the caller may change.
func (h handlers) replaceRecipient(r *gate.Request) (ReplaceReply, error) {
	replacement, err := gate.DecodeJSON[tables.Replacement](r)
	if err != nil {
		return ReplaceReply{}, err
	}

	// Other endpoints take these options in the query. Ignoring them there would make a change that the caller
	// did not want.
	replacement.DryRun = replacement.DryRun || r.Flag("dry_run")
	replacement.Force = replacement.Force || r.Flag("force")
	replacement.Tables = append(replacement.Tables, r.URL.Query()["table"]...)

	opts := service.WriteOptions{DryRun: replacement.DryRun, OverrideSource: replacement.Force, AcceptProblems: replacement.Force}
	result, err := New(r.Session, h.relays).Replace(r.Context(), replacement, opts)
	if err != nil {
		return ReplaceReply{}, err
	}
	r.SetWarnings(result.Warnings)
	return ReplaceReply{Replaced: result.Replaced, Review: result.Review}, nil
}
