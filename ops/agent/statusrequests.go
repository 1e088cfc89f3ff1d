package agent

// The status warns for an hour after Postfix has requested a table that is missing or not approved. The usual remedy is an edit of main.cf,
// after which Postfix may never request that table again. So the warnings cover only the requests since the last edit. If the edit has not
// helped, the next request brings them back, and a missing table that the files still name is reported without any request.

import (
	"slices"
	"time"

	"postraft/ops/api"
	"postraft/ops/internal/relays/mta"
	"postraft/proxy"
)

// addProxymap adds the statistics of the proxymap server to the status, and the warnings about its requests.
func (a *agent) addProxymap(status *api.Status) {
	counts := a.proxy.Counts()
	status.AddProxymap(a.node, requestsSince(counts, mta.LastEdit(&a.postfix)))
	status.Proxymap = counts
}

// requestsSince returns a copy of some statistics without the tables that were last requested before a time.
func requestsSince(counts proxy.Counts, start time.Time) proxy.Counts {
	isOldDenial := func(denial proxy.Denial) bool { return denial.Last.Before(start) }
	isOldTable := func(table proxy.TableCounts) bool { return table.Asked.Before(start.Truncate(time.Second)) }
	counts.Denials = slices.DeleteFunc(slices.Clone(counts.Denials), isOldDenial)
	counts.Services = slices.Clone(counts.Services)
	for i, service := range counts.Services {
		counts.Services[i].Tables = slices.DeleteFunc(slices.Clone(service.Tables), isOldTable)
	}
	return counts
}
