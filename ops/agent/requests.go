package agent

// The status warns for an hour after Postfix has requested a table that is missing or not approved. The usual remedy is an edit of main.cf,
// after which Postfix may never request that table again. So the warnings cover only the requests since the last edit. If the edit has not
// helped, the next request brings them back, and a missing table that the files still name is reported without any request.

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"postraft/ops/api"
	"postraft/proxy"
)

// addProxymap adds the statistics of the proxymap server to the status, and the warnings about its requests.
func (a *agent) addProxymap(status *api.Status) {
	counts := a.proxy.Counts()
	status.AddProxymap(a.node, requestsSince(counts, a.lastPostfixEdit()))
	status.Proxymap = counts
}

// lastPostfixEdit returns when a main.cf or master.cf of this host was last modified, or the zero time if that is not known.
func (a *agent) lastPostfixEdit() time.Time {
	ctx, cancel := context.WithTimeout(context.Background(), dependencyTimeout)
	defer cancel()
	var last time.Time
	for _, dir := range a.postfix.Directories(ctx) {
		for _, name := range []string{"main.cf", "master.cf"} {
			info, err := os.Stat(filepath.Join(dir, name))
			// A time in the future would hide all requests.
			if err == nil && info.ModTime().After(last) && info.ModTime().Before(time.Now()) {
				last = info.ModTime()
			}
		}
	}
	return last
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

// dependencyTimeout limits how long the status waits for the first reading of Postfix's configuration.
const dependencyTimeout = time.Second
