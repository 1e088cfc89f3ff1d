package forecast

import (
	"postraft/ops/relays/mta"
	"postraft/ops/route"
	"postraft/ops/staleness/stalerule"
)

// RejectsNewDomains reports whether an outside client gets a permanent error for a domain that no table has yet. That is so with
// reject_unauth_destination, but not with defer_unauth_destination.
func RejectsNewDomains(setup mta.Setup, plan *stalerule.Plan, tables Tables) bool {
	p := probe{
		forecaster: &forecaster{setup: setup, plan: plan, tables: tables, uses: setup.RaftTableUses()},
		mail:       route.Mail{To: inventedUser + "@" + inventedDomain},
		domain:     domain{name: inventedDomain},
	}
	return p.trace(scenario{}) == rejected
}
