package agent

// The status warns for an hour after Postfix has requested a table that is missing or not approved. The usual remedy is an edit of main.cf,
// after which Postfix may never request that table again. So the warnings cover only the requests since the last edit. If the edit has not
// helped, the next request brings them back, and a missing table that the files still name is reported without any request.

import (
	"fmt"
	"slices"
	"time"

	"postraft/ops/api"
	"postraft/ops/relays/mta"
	"postraft/proxy/proxystats"
)

// A daemon that is denied a table exits. master(8) restarts it after service_throttle_time, by default a minute, and it asks again. So
// a denial that does not recur is most likely a typing error in "postmap -q".
const (
	minRecurrence  = 10 * time.Second // an earlier repetition may still come from the same person
	typoNotePeriod = time.Hour
)

// addProxymap adds the statistics of the proxymap server to the status, and the warnings about its requests.
func (a *agent) addProxymap(status *api.Status) {
	counts := a.proxy.Counts()
	recent := requestsSince(counts, mta.LastEdit(&a.postfix))
	mayNeedTable := func(configDir, table string) bool { return mta.MayNeedTable(&a.postfix, configDir, table) }
	var notes []string
	recent.Denials, notes = separateTypos(recent.Denials, mayNeedTable)
	status.Notes = append(status.Notes, notes...)
	status.AddProxymap(a.node.FSM(), recent)
	status.Proxymap = counts
}

// requestsSince returns a copy of some statistics without the tables that were last requested before a time.
func requestsSince(counts proxystats.Counts, start time.Time) proxystats.Counts {
	isOldDenial := func(denial proxystats.Denial) bool { return denial.Last.Before(start) }
	isOldTable := func(table proxystats.TableCounts) bool { return table.Asked.Before(start) }
	counts.Denials = slices.DeleteFunc(slices.Clone(counts.Denials), isOldDenial)
	counts.Services = slices.Clone(counts.Services)
	for i, service := range counts.Services {
		counts.Services[i].Tables = slices.DeleteFunc(slices.Clone(service.Tables), isOldTable)
	}
	return counts
}

// separateTypos returns the denials that may defer mail, and a note for each other recent one.
func separateTypos(denials []proxystats.Denial,
	mayNeedTable func(configDir, table string) bool) (serious []proxystats.Denial, notes []string) {
	for _, denial := range denials {
		hasRecurred := denial.Last.Sub(denial.First) >= minRecurrence
		switch {
		case hasRecurred || mayNeedTable(denial.Instance, denial.Table):
			serious = append(serious, denial)
		case time.Since(denial.Last) < typoNotePeriod:
			notes = append(notes, fmt.Sprintf("a request for %q was denied at %s; main.cf and master.cf in %s do not name that table, "+
				"so it counts as a lookup by hand unless it recurs", "proxy:"+denial.Table, denial.Last.Format(time.TimeOnly), denial.Instance))
		}
	}
	return serious, notes
}
