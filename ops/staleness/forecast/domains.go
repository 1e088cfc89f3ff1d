package forecast

// A gap is a case in which mail can still be lost while a table is stale. This file finds the gaps for a domain that this relay has not
// heard of yet. They follow from the configuration alone, so no message is traced. An example:
//
//	while table domains is stale, smtpd_relay_restrictions of /etc/postfix still rejects mail for a new domain; to defer it, run ...

import (
	"fmt"
	"strings"

	"postraft/ops/relays/mta"
	"postraft/ops/route/restriction"
	"postraft/ops/staleness/stalerule"
)

// domainGaps returns the cases in which a stale list of domains still loses the mail for a new domain.
func domainGaps(setup mta.Setup, plan *stalerule.Plan) []Gap {
	var domainTables nameSet
	for _, pattern := range plan.Rule.Domains.RaftPatterns {
		domainTables.add(pattern.RaftTable)
	}
	raftTables := domainTables.names
	if len(raftTables) == 0 {
		return nil
	}
	whileStale := "while table " + strings.Join(raftTables, " or ") + " is stale"

	// The relay accepts mail from its own users for any domain. If it does not know the domain, it tries to deliver to the domain's MX
	// hosts, and finds that it is one of them.
	gaps := []Gap{{
		DependsOn: raftTables,
		Text:      whileStale + `, mail from this relay's own users for a new domain may bounce with "loops back to myself"`,
		IsMinor:   true,
	}}
	if parameters := lackingDeferLookup(setup); len(parameters) > 0 {
		text := fmt.Sprintf(`%s, %s of %s still rejects mail for a new domain; to defer it, run "postraft adopt --apply --repair", `+
			`or begin that list with "%s"`, whileStale, strings.Join(parameters, " or "), setup.Config.Dir(), restriction.DeferLookup)
		gaps = append(gaps, Gap{DependsOn: raftTables, Text: text, NeedsDeferLookup: true})
	}
	return gaps
}

// lackingDeferLookup returns the lists of restrictions that lack the defer lookup in some smtpd(8) service. A list that differs from
// main.cf is named with its service, as in 2525/inet/smtpd_relay_restrictions.
func lackingDeferLookup(setup mta.Setup) []string {
	var parameters nameSet
	for _, service := range setup.Config.Services() {
		if service.Command() != "smtpd" {
			continue
		}
		for _, parameter := range restriction.LackingDeferLookup(service.Value) {
			if _, isOverridden := service.Overrides()[parameter]; isOverridden {
				parameter = service.String() + "/" + parameter
			}
			parameters.add(parameter)
		}
	}
	return parameters.names
}
