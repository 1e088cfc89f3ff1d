package verdict

// Most incidents end with a promise such as "mail to existing recipients is accepted". The agent derives that from the answers that it
// gives to Postfix. But some causes stop mail whatever those answers are. For example, a full disk usually has Postfix's queue too, and
// every sender then gets 452. While there is such a cause, no incident may promise anything.

import (
	"slices"

	"postraft/ops/api"
)

// queueMayBeFull is the effect on mail of a disk that is full, read-only or broken.
const queueMayBeFull = "if Postfix's queue is on the disk that the agent cannot write to, all mail is deferred"

// mailMayWait is the effect on mail of lookups that wait for a leader.
const mailMayWait = "mail may be affected: it is deferred if it needs a lookup that waits for a leader"

// isWaitingTable recognizes the warning about a table whose last changes may be uncommitted.
func isWaitingTable(warning api.Warning) bool {
	return warning.Kind == api.WarnTables && warning.Table != "" && warning.Origin.Kind == api.OriginLeader
}

// mayDeferKnownMail is isWaitingTable for a table that is no cache.
func mayDeferKnownMail(warning api.Warning) bool {
	return isWaitingTable(warning) && warning.Impact != api.ImpactNone
}

// withoutUnfoundedPromises replaces the promises in the incidents of a status, if Postfix itself may be failing.
func withoutUnfoundedPromises(incidents []api.Incident, status api.Status) []api.Incident {
	doubt := doubtAboutPostfix(status)
	if doubt == "" {
		return incidents
	}
	for i, incident := range incidents {
		switch incident.Impact {
		case api.ImpactNone, api.ImpactOutdated, api.ImpactNewDeferred:
			incidents[i].Impact = api.ImpactUnknown
			incidents[i].Mail = doubt
		case api.ImpactRejected:
			incidents[i].Mail = "mail for new recipients may be rejected or bounce; " + doubt
		}
	}
	return incidents
}

// doubtAboutPostfix returns a clause that says why Postfix may not be accepting mail, or "" if the status shows no such reason.
func doubtAboutPostfix(status api.Status) string {
	concernsOwnDisk := func(w api.Warning) bool {
		origin := defaultOrigin(w)
		isLocal := len(w.Nodes) == 0 || slices.Contains(w.Nodes, status.Name)
		return isLocal && (origin.Kind == api.OriginDisk || w.Setting == "data_dir")
	}
	isDisconnected := func(state api.PostfixState) bool { return state.Connection == api.PostfixDisconnected }
	hasNewAddress := func(w api.Warning) bool { return w.Setting == "advertise" }
	isRefusedLogin := func(w api.Warning) bool { return w.Kind == api.WarnFallback && w.Origin.Kind == api.OriginDatabase }
	// The warning about a sync has this impact if the server refuses Postfix's login, even before that has deferred a lookup.
	isRefusedSync := func(w api.Warning) bool { return w.Origin.Kind == api.OriginDatabase && w.Impact == api.ImpactUnknown }
	isDeferringCopy := func(w api.Warning) bool {
		return w.Origin.Kind == api.OriginCopiesBehind && w.Impact == api.ImpactDeferred
	}
	switch {
	case slices.ContainsFunc(status.TypedWarnings, concernsOwnDisk):
		return queueMayBeFull
	case slices.ContainsFunc(status.Postfix, isDisconnected):
		return "the effect is not known while Postfix is not connected to this agent"
	case slices.ContainsFunc(status.TypedWarnings, isRefusedLogin):
		return "mail is deferred while a database refuses Postfix's login"
	case slices.ContainsFunc(status.TypedWarnings, isDeferringCopy):
		return "mail is deferred while a database fails whose copy is behind"
	case slices.ContainsFunc(status.TypedWarnings, isRefusedSync):
		return "mail is deferred unless Postfix can still log in to its database"
	case slices.ContainsFunc(status.TypedWarnings, hasNewAddress):
		return "if this host has lost its address, Postfix may be unreachable too"
	case slices.ContainsFunc(status.TypedWarnings, mayDeferKnownMail):
		return mailMayWait
	default:
		return ""
	}
}

// addNetworkCaveat qualifies the promise of an incident about a node that has lost its leader. The agent cannot tell whether the other
// nodes are down, or its own host is cut off.
func addNetworkCaveat(incident *api.Incident) {
	hasPromise := incident.Impact == api.ImpactOutdated || incident.Impact == api.ImpactNewDeferred
	if hasPromise && incident.Kind != api.WarnRefused { // A node whose secret is refused does reach the others.
		incident.Mail += "; if the network of this host has failed, Postfix is cut off too"
	}
}
