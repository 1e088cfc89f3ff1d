package console

import (
	"context"
	"time"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/console/wording"
)

// membersTimeout limits how long a page waits for relays that do not answer.
const membersTimeout = time.Second

type relaysPage struct {
	Members   []cluster.Member
	Answering int      // number of members that are alive
	Warnings  []string // for the person to pass on to an operator

	Impact api.Impact // the worst one behind Warnings

	Health api.Status // of the relay that serves the page

	Configurations api.Relays // only on the page of the relays
}

func (relaysPage) template() string { return "relays" }
func (relaysPage) title() string    { return "Relays" }

// AllWell reports whether nothing needs attention.
func (p relaysPage) AllWell() bool {
	return len(p.Warnings) == 0 && p.Answering == len(p.Members)
}

// showRelays shows the members of the cluster and the warnings of this relay. It works without a leader.
func showRelays(r *request) (response, error) {
	page, err := newRelaysPage(r)
	if err != nil {
		return response{}, err
	}
	page.Configurations = configurationsOf(r)
	return show(page), nil
}

// configurationsOf groups the relays by their configuration. A relay that is slow to answer counts with what it has published.
func configurationsOf(r *request) api.Relays {
	ctx, cancel := context.WithTimeout(r.Context(), membersTimeout)
	defer cancel()
	relays, _ := r.reviewer().Relays(ctx) // This fails only before the login.
	return relays
}

func newRelaysPage(r *request) (relaysPage, error) {
	health, err := r.Session.Health()
	if err != nil {
		return relaysPage{}, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), membersTimeout)
	defer cancel()
	members, err := r.Session.Members(ctx)
	if err != nil {
		return relaysPage{}, err
	}

	page := relaysPage{
		Members:  members,
		Warnings: wording.Incidents(health.Incidents),
		Impact:   api.WorstImpact(health.Incidents),
		Health:   health,
	}
	for _, member := range members {
		if member.Alive == cluster.Alive {
			page.Answering++
		}
	}
	return page, nil
}
