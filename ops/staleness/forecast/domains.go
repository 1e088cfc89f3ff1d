package forecast

// This file finds the gaps for a new domain. They follow from the configuration alone, so no message is traced.

import (
	"fmt"
	"strings"

	"postraft/ops/relays/mta"
	"postraft/ops/route/restriction"
	"postraft/ops/staleness/stalerule"
)

// domainGaps returns the cases in which a stale list of domains still loses the mail for a new domain.
func domainGaps(setup mta.Setup, plan *stalerule.Plan) []Gap {
	var lists []string
	for _, list := range plan.Rule.Domains.Served {
		lists = withName(lists, list.RaftTable)
	}
	if len(lists) == 0 {
		return nil
	}
	whileStale := "while table " + strings.Join(lists, " or ") + " is stale"

	// The relay accepts the mail of its own users for any domain. It then finds itself among the mail exchangers of the new one.
	gaps := []Gap{{
		DependsOn: lists,
		Text:      whileStale + `, mail from this relay's own users for a new domain may bounce with "loops back to myself"`,
		IsMinor:   true,
	}}
	if parameters := lackingDeferLookup(setup); len(parameters) > 0 {
		text := fmt.Sprintf(`%s, %s of %s still rejects mail for a new domain; to defer it, run "postraft adopt --apply --repair", `+
			`or begin that list with "%s"`, whileStale, strings.Join(parameters, " or "), setup.Config.Dir(), restriction.DeferLookup)
		gaps = append(gaps, Gap{DependsOn: lists, Text: text})
	}
	return gaps
}

// lackingDeferLookup returns the lists of restrictions that lack the defer lookup in some smtpd(8) service.
func lackingDeferLookup(setup mta.Setup) []string {
	var parameters []string
	for _, service := range setup.Config.Services() {
		if service.Command() != "smtpd" {
			continue
		}
		for _, parameter := range restriction.LackingDeferLookup(service.Value) {
			parameters = withName(parameters, parameter)
		}
	}
	return parameters
}
