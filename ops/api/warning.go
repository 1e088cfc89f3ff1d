package api

import (
	"fmt"
	"strings"
	"time"
)

// A WarningKind identifies the condition that a Warning reports.
type WarningKind int

// The kinds of warnings. They are not sent to clients, so their values may change.
const (
	// WarnCluster, WarnFault and WarnFrontEnd pass on a message from a lower package.
	WarnCluster  WarningKind = iota + 1 // about certificates or a second cluster
	WarnFault                           // the leader has found Nodes faulty
	WarnFrontEnd                        // about the connection to Postfix

	WarnRejoining    // the node has discarded its data and waits for its cluster
	WarnNoCluster    // the node has not joined a cluster yet
	WarnNoLeader     // no leader is known
	WarnDisk         // the node cannot write to its disk
	WarnDiscarded    // the node has recently discarded its data automatically
	WarnUnreachable  // Nodes are down
	WarnQuorumAtRisk // one more failure loses quorum, because Nodes are down
	WarnFewVoters    // there are fewer Voters than configured
	WarnEvenVoters   // not reported: an even number of voters is one of Status.Notes
	WarnRejectedPeer // a connection from outside the cluster was rejected
	WarnTables       // about the memory or the freshness of the tables
	WarnMissingTable // Postfix looks up Table, which does not exist
	WarnTask         // a background task fails
	WarnSecretFile   // the secret file contains a key that was removed
	WarnAdoptedFile  // the configuration of Nodes, or the original file of Table, differs from its migration
	WarnDeferred     // the Postfix instance in ConfigDir may still answer from cached failures

	WarnMemory          // work has recently been refused for lack of memory; the details are in Cause
	WarnTooManyRequests // requests have recently been refused with status 429; the details are in Cause

	WarnStale       // the reply may lack recent changes
	WarnWatchedFile // a watched file will overwrite a change of Table
	WarnSourceOwned // a source will overwrite a change of Table

	WarnStaleTable   // Table may lack recent changes; without a Table all may, and Cause lists them
	WarnStaleRejects // a table is stale, and Postfix still rejects unknown recipients; the text includes advice

	WarnRefused     // Nodes are running, but do not share a secret or a CA with this node
	WarnDeniedTable // Postfix requests a table that it may not open; the table and the advice are in Cause

	WarnReloadNeeded    // a change of Table takes effect on Nodes only after a reload of Postfix
	WarnMirrorNotLoaded // Postfix has not been reloaded since mirrors changed; their paths are in Cause

	WarnEviction // a change deletes other entries of Table, which is full; Version is its index, or 0 in a dry run

	WarnCachedRejection  // smtpd(8) may still reject an address that a change of Table has made valid
	WarnNotOnlyAliases   // a replacement changes Table, which Postfix uses for something other than aliases
	WarnUnknownParameter // the query has a parameter that was ignored
	WarnFlawedEntry      // a change writes an entry whose syntax does not suit the use of Table, or whose recipient looks mistyped
	WarnRecipientStays   // after a replacement, aliases that it cannot change still lead to the old recipient

	WarnFallback // the fallback copy in Table is in use or unusable, or Table fails without one; the text may include advice
	WarnSettings // a line of postraft.cf probably does not do what was meant; the text includes advice

	WarnDisconnected // the lookups of the Postfix instance in ConfigDir do not reach this agent, which is in Nodes
)

// A Warning is a condition that somebody should know about, but that does not fail a request.
type Warning struct {
	Kind WarningKind
	Text string // the facts, without advice

	// The kind says which of these fields are set.
	Nodes  []string
	Voters int
	Table  string

	// For WarnNoLeader and WarnRefused. Each of two voters has every acknowledged write, so either can recover the cluster alone.
	isOneOfTwoVoters bool

	// For WarnDeferred, WarnDeniedTable and WarnDisconnected: the configuration directory of the Postfix instance.
	ConfigDir string

	// For WarnDisconnected: raft tables work, but the lookups in Postfix's other proxy: tables are denied or fail.
	LacksPassthrough bool

	// For WarnMissingTable: the new name of a renamed table, or the version that would bring back a dropped one.
	RenamedTo string
	Version   uint64

	// For WarnTask and WarnAdoptedFile: the setting in postraft.cf that configures the task, if the task cannot run at
	// all, and since when and why it fails. Cause may contain keys and values of any table.
	Setting string
	Since   time.Time
	Cause   string

	// Advice replaces the usual advice for the kind, unless it is empty. It is as confidential as Cause.
	Advice string

	// For WarnAdoptedFile, if somebody has edited the original file of Table. It is as confidential as Cause.
	Edit FileEdit

	Origin Origin
	Impact Impact // empty if it follows from the kind
	Mail   string // a clause that describes the impact; empty if the usual one fits
}

// Action returns what an operator should do. It is empty if Text includes the advice, or if there is none.
func (w Warning) Action() string {
	if w.Advice != "" {
		return w.Advice
	}
	return warningAdvice(w)
}

// String renders the warning for an operator, as one line with advice.
func (w Warning) String() string {
	text := w.Text
	if w.Setting != "" {
		text = w.Setting + ": " + text
	}
	if w.Cause != "" {
		text = fmt.Sprintf("%s, since %s: %s", text, w.Since.Format(time.DateTime), w.Cause)
	}
	if advice := w.Action(); advice != "" {
		text += "; " + advice
	}
	return text
}

// JoinWarnings renders warnings for an operator as the value of WarningHeader.
func JoinWarnings(warnings []Warning) string {
	texts := make([]string, len(warnings))
	for i, warning := range warnings {
		texts[i] = strings.ReplaceAll(warning.String(), WarningSeparator, "; ")
	}
	return strings.Join(texts, WarningSeparator)
}
