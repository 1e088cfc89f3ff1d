package review

import (
	"postraft/ops/api"
	"postraft/ops/route"
	"postraft/ops/server/apiv1"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/service/auth"
)

// Endpoints returns the endpoints of the API for checks and traces. caveats returns the warnings that accompany a trace.
func (r *Reviewer) Endpoints(caveats func(*service.Session) []api.Warning) apiv1.Endpoints {
	h := handlers{reviewer: r, caveats: caveats}
	anyToken := gate.Policy{Needs: auth.Authenticated}
	anyTokenFresh := gate.Policy{Needs: auth.Authenticated, Fresh: true}
	return apiv1.Endpoints{
		"GET /v1/check":  apiv1.JSON(anyTokenFresh, h.checkSite),
		"GET /v1/route":  apiv1.JSON(anyTokenFresh, h.traceRoute),
		"GET /v1/relays": apiv1.JSON(anyToken, h.listRelays),
	}
}

type handlers struct {
	reviewer *Reviewer
	caveats  func(*service.Session) []api.Warning
}

// checkSite returns the problems of the tables in the query, or of the whole site.
func (h handlers) checkSite(r *gate.Request) (api.Review, error) {
	return h.reviewer.Session(r.Session).Check(r.Context(), r.URL.Query()["table"])
}

func (h handlers) traceRoute(r *gate.Request) (route.Result, error) {
	r.SetWarnings(h.caveats(r.Session))
	return h.reviewer.Session(r.Session).Route(r.Context(), route.Mail{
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

func (h handlers) listRelays(r *gate.Request) (api.Relays, error) {
	return h.reviewer.Session(r.Session).Relays(r.Context())
}
