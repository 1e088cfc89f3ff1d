package fallbacks

// A raft table is stale while it may lack changes, for example without a quorum, or while the node that reads its database cannot do so.
// That matters only if Postfix gets its answers from the raft table. But Postfix usually gets those of the original. This file tells the
// status which tables matter.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/ops/api"
)

// failureWarningDelay is how long an original may fail before the status has a warning.
const failureWarningDelay = 5 * time.Second

// failureReason says why a table is stale. Postfix's own clients avoid a host that has failed, even if it is back. They also keep an
// old password for as long as their process runs.
const failureReason = "the server of %s does not answer on this relay; see the mail log; " +
	"Postfix tries again each minute; if you have edited that file, run: postfix reload"

// A Usage says how the Postfix instances of the host use their SQL and LDAP tables.
type Usage struct {
	IsKnown        bool     // the configurations have been read
	Instances      int      // how many there are; the agent may learn of one only when its front end connects
	DomainTables   []string // the tables in parameters such as relay_domains, without "proxy:"
	Unapproved     []string // the raft tables whose originals some proxy_read_maps lacks
	OpenedDirectly []string // the tables that some daemon, such as virtual(8), reads without proxymap(8)
}

// SetUsage replaces the Usage.
func (k *Keeper) SetUsage(usage Usage) {
	k.usage.Store(&usage)
	k.Refresh()
}

// PrefersOriginal reports whether all lookups of this host in a raft table go to its original, as long as that works. It does not block.
func (k *Keeper) PrefersOriginal(raftTable string) bool {
	original, exists := k.Originals()[raftTable]
	usage := k.usage.Load()
	return exists && !original.HasMirror && usage.IsKnown && !slices.Contains(usage.Unapproved, raftTable)
}

// StaleForPostfix takes the raft tables that may lack changes, and returns those on which Postfix depends. So it leaves out a table whose
// server answers, and adds one whose server fails. Both lists are sorted by name.
func (k *Keeper) StaleForPostfix(lagging []api.StaleTable) []api.StaleTable {
	stale := slices.DeleteFunc(slices.Clone(lagging), func(state api.StaleTable) bool { return k.isAnsweredByServer(state.Table) })
	for raftTable, original := range k.Originals() {
		// The failure of a sync says more, because it has the server's error.
		isListed := slices.ContainsFunc(stale, func(state api.StaleTable) bool { return state.Table == raftTable })
		start, isFailing := k.outageOf(original.StandIn(raftTable))
		if isFailing && !isListed {
			stale = append(stale, api.StaleTable{
				Table:     raftTable,
				Reason:    k.reasonForFailure(raftTable, original.Name),
				Since:     start.UTC(),
				Transient: time.Since(start) < failureWarningDelay,
			})
		}
	}
	slices.SortFunc(stale, func(a, b api.StaleTable) int { return strings.Compare(a.Table, b.Table) })
	return stale
}

// reasonForFailure says why a raft table is stale while the lookups in its original fail.
func (k *Keeper) reasonForFailure(raftTable, original string) string {
	if k.isRefusalInForce(raftTable) {
		return fmt.Sprintf("the server refuses the login in %s", original)
	}
	return fmt.Sprintf(failureReason, original)
}

// isAnsweredByServer reports whether Postfix gets the answers for a raft table from its original. Once the syncs have begun to fail,
// the server may be down, and only a later answer shows that it works for Postfix.
func (k *Keeper) isAnsweredByServer(raftTable string) bool {
	standIn := k.Originals()[raftTable].StandIn(raftTable)
	if _, isFailing := k.outageOf(standIn); isFailing || standIn.IsEmptied || !k.PrefersOriginal(raftTable) {
		return false
	}
	if !k.parts.Readers.IsReaderFailing(raftTable) {
		return true
	}
	failingSince := k.readerOutages.last(raftTable)
	return !failingSince.IsZero() && k.parts.Proxy.UseOf(standIn).LastServerAnswer.After(failingSince)
}
