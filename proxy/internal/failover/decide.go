package failover

// This file is the policy for a lookup in an SQL or LDAP table that has a stand-in, which is a raft table that can answer while the server
// is down. The caller performs the action that decide returns. If that action was a question, it adds the outcome to the facts, and calls
// decide again. In an outage, for example, the actions are askServer, askStandIn and useStandIn.

// facts are all that is known about one lookup.
type facts struct {
	kind standInKind

	// isOverridden says that an operator has given the key a value in the raft table which takes precedence over the server's.
	isOverridden bool

	// isEmptied says that the last sync has found the server's table without rows, as after a restore that has gone wrong.
	isEmptied bool

	server  outcome
	standIn outcome

	// isLoginRefused says that the server has failed, and is known to refuse Postfix's login.
	isLoginRefused bool

	// These are known once the stand-in has been asked.
	isBehind bool // the syncs of the stand-in had stopped while the server was still working
	standInChecks
}

func (f *facts) addStandInAnswer(answer standInAnswer) {
	f.standIn = answer.outcome
	f.standInChecks = answer.standInChecks
}

// A standInKind says how a stand-in relates to the table that Postfix has asked for.
type standInKind int

const (
	fallbackCopy  standInKind = iota // Postfix asks for the server's table, such as mysql:/etc/postfix/boxes.cf
	migratedTable                    // Postfix asks for the stand-in itself, such as raft:boxes
)

// An outcome is what the server or the stand-in has said about the key.
type outcome int

const (
	notAsked outcome = iota
	found
	notFound
	failed   // the server is down or hangs; or the stand-in has no answer for this key
	refused  // only for the server: Postfix's proxymap(8) refuses the table, or finds it misconfigured
	unusable // only for the stand-in: it can answer no key
)

// An action is the next step of a lookup. All but the first two end it.
type action int

const (
	askServer action = iota + 1
	askStandIn

	useServer
	useStandIn
	useOverride

	deferRefusedLogin
	deferBehind
	deferUnanswered
	deferContradicted
	deferDeletedDomain
	deferUncheckedMiss
)

// decide returns the next step of a lookup. The first case that applies wins.
func decide(f facts) action {
	switch {
	case f.isOverridden:
		return useOverride
	case f.server == notAsked:
		return askServer
	case f.server == found:
		return useServer // This holds for an emptied table too: it has rows again, although no sync has seen them yet.
	case f.server == notFound && !f.isEmptied:
		return useServer
	case f.server == refused && f.kind == fallbackCopy:
		return useServer // Postfix should see an error in its own table. For a migrated table, it has not asked for the one that failed.
	case f.isLoginRefused:
		return deferRefusedLogin // The server is up, so its rows may have changed since the last sync.
	default:
		return decideInOutage(f)
	}
}

// decideInOutage continues decide for a server that has failed, or has found nothing in an emptied table.
func decideInOutage(f facts) action {
	switch {
	case f.standIn == notAsked:
		return askStandIn
	case f.isBehind:
		return deferBehind // Any answer of the stand-in may be outdated, and the miss of an emptied table would bounce mail.
	case f.standIn == unusable && f.server == notFound:
		return useServer // Nobody knows better than the emptied table.
	case f.standIn == unusable || f.standIn == failed:
		return deferUnanswered
	case f.contradiction == addedOnServer || f.contradiction == changedOnServer:
		return deferContradicted
	case f.contradiction == deletedOnServer && !f.isEmptied: // In an emptied table, that miss was only the first sign of the damage.
		return deferContradicted
	case f.standIn == notFound && f.isDeletedDomain:
		return deferDeletedDomain
	case f.standIn == notFound && !f.isMissChecked:
		return deferUncheckedMiss
	default:
		return useStandIn
	}
}
