package connection

// This file turns the facts about one Postfix instance into its line in the status, and into a warning if it needs a repair.
//
// A link is a service through which the instance looks up raft tables, such as "proxymap", together with where master.cf leads those
// lookups. A service is attached while its front end, the program postraft_proxymap, is connected to this agent.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/frontend"
	"postraft/ops/relays/mta"
)

// An observation has the facts about one instance at one moment.
type observation struct {
	configDir string
	links     []mta.Link
	misnamed  catalog.Use // a raft table without "proxy:"; zero if there is none
	attached  []string    // the names of services
	lookups   uint64
	isOverdue bool // a front end has been running for a while without attaching, although the agent is ready

	// These two are functions, because they are expensive and rarely needed.
	mayBeRunning func() bool
	readsMirrors func() bool // whether it reads local files that the agent keeps equal to raft tables
}

// A fault is the reason why an instance needs a repair.
type fault struct {
	reason    string
	advice    string
	isPending bool // it takes effect only when Postfix is reloaded

	lacksPassthrough bool // only the tables besides raft tables fail

	impact api.Impact
	mail   string // a clause that describes the impact
}

// state returns the line for the status.
func (o observation) state() api.PostfixState {
	state := api.PostfixState{ConfigDir: o.configDir, Lookups: o.lookups, Attached: len(o.attached) > 0}
	state.Connection, state.Detail = o.connection()
	return state
}

// connection answers three questions in turn: does the instance need a repair, does it need the agent, and has it connected?
func (o observation) connection() (connection api.Connection, detail string) {
	if found, hasFault := o.worstFault(); hasFault {
		if found.isPending {
			return api.PostfixUntilReload, found.reason
		}
		return api.PostfixDisconnected, found.reason
	}
	if len(o.links) == 0 && o.misnamed.Table == "" {
		return o.connectionWithoutTables()
	}
	hasUsedOwnSocket := o.usesOwnSocket() && o.lookups > 0
	if len(o.attached) > 0 || hasUsedOwnSocket {
		return api.PostfixConnected, ""
	}
	return o.whyNotConnected()
}

func (o observation) connectionWithoutTables() (connection api.Connection, detail string) {
	switch {
	case len(o.attached) > 0:
		return api.PostfixConnected, "uses no raft table"
	case o.readsMirrors():
		return api.PostfixUnused, "reads only mirrors"
	default:
		return api.PostfixUnused, ""
	}
}

// whyNotConnected describes an instance that has raft tables and no fault, but is not connected. Usually it is just idle.
func (o observation) whyNotConnected() (connection api.Connection, detail string) {
	if o.usesOwnSocket() {
		return api.PostfixConfigured, "" // The agent cannot see whether a Postfix in another container is running.
	}
	if !o.mayBeRunning() {
		return api.PostfixStopped, ""
	}
	for _, link := range o.links {
		switch {
		case link.IsDetached:
			return api.PostfixConfigured, "its front end is waiting for this agent"
		case link.Outcome == frontend.OtherAgent:
			return api.PostfixOtherAgent, link.Reason
		case link.Outcome == frontend.NotKnown:
			return api.PostfixNotKnown, link.Reason
		}
	}
	return api.PostfixConfigured, ""
}

// usesOwnSocket reports whether the instance connects to a socket of the agent, as in a container, and so needs no front end.
func (o observation) usesOwnSocket() bool {
	return o.hasLink(frontend.OwnSocket)
}

func (o observation) hasLink(outcome frontend.Outcome) bool {
	return slices.ContainsFunc(o.links, func(link mta.Link) bool { return link.Outcome == outcome })
}

// worstFault returns the worst fault of a running instance.
func (o observation) worstFault() (worst fault, exists bool) {
	var faults []fault
	for _, link := range o.links {
		switch {
		case link.Outcome.IsFault():
			faults = append(faults, o.faultOf(link))
		case link.IsDetached && o.isOverdue:
			faults = append(faults, detachedFault(link))
		}
	}
	if o.misnamed.Table != "" {
		faults = append(faults, o.misnamedFault())
	}
	if len(faults) == 0 {
		return fault{}, false
	}
	if len(o.attached) == 0 && (o.hasLink(frontend.OtherAgent) || !o.mayBeRunning()) {
		return fault{}, false
	}
	for _, found := range faults {
		if found.impact == api.ImpactDeferred {
			return found, true
		}
	}
	return faults[0], true
}

// faultOf describes a link whose outcome is a fault.
func (o observation) faultOf(link mta.Link) fault {
	found := fault{reason: link.Reason, advice: link.Advice, impact: api.ImpactUnknown}
	switch {
	case link.Outcome == frontend.NoPassthrough:
		// The front end attaches all the same, so that does not show whether Postfix has loaded this master.cf.
		found.mail = "with this master.cf, mail that needs one of those other tables is deferred"
		found.lacksPassthrough = true
	case slices.Contains(o.attached, link.Service):
		found.isPending = true
		found.mail = "Postfix still has its previous connection, but lookups will fail after the next reload"
	case link.IsWrite:
		found.mail = "Postfix cannot use its shared caches, so mail that depends on them may be deferred"
	case link.Outcome == frontend.OnStandby:
		found.mail = "Postfix gets its answers from the standby copy, so it misses changes, and mail for new recipients may not be accepted"
	case len(link.FailingTables()) == 0:
		found.mail = "Postfix uses only the original files or servers, and not the raft tables that should answer for them"
	default:
		found.impact = api.ImpactDeferred
		found.mail = "mail that needs a raft table is deferred"
	}
	return found
}

// detachedFault describes a front end that has the right run directory, and still does not attach.
func detachedFault(link mta.Link) fault {
	return fault{
		reason: fmt.Sprintf("the front end of the service %s is running, but cannot connect to the agent", link.Service),
		advice: "read the warning of postraft_proxymap in the mail log; if access is denied, check SELinux or AppArmor; " +
			"if the socket is missing, run: systemctl restart postraft",
		impact: api.ImpactUnknown,
		mail:   "mail that needs a raft table is deferred, unless the standby copy answers for it",
	}
}

func (o observation) misnamedFault() fault {
	_, name, _ := strings.Cut(o.misnamed.Table, dict.RaftType+":")
	return fault{
		reason: fmt.Sprintf(`a raft table in %s lacks "proxy:"`, o.misnamed.Parameter),
		advice: fmt.Sprintf("replace %s with proxy:raft:%s; then run: postfix -c %s reload",
			o.misnamed.Table, name, tablefile.ShellQuote(o.configDir)),
		impact: api.ImpactDeferred,
		mail:   "mail that needs that table is deferred",
	}
}

func (o observation) warningFor(f fault, since time.Time) api.Warning {
	text := "the Postfix in " + o.configDir
	switch {
	case f.isPending:
		text += " will lose its connection to this agent at the next reload"
	case len(o.attached) > 0:
		text += " is not connected for some of its tables"
	default:
		text += " is not connected to this agent"
	}
	return api.Warning{
		Kind:      api.WarnDisconnected,
		Text:      text,
		ConfigDir: o.configDir,
		Since:     since,
		Cause:     f.reason,
		Advice:    f.advice,
		Impact:    f.impact,
		Mail:      f.mail,

		LacksPassthrough: f.lacksPassthrough,
	}
}
