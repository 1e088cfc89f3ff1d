package api

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"postraft/dict/base/plural"
)

// A ProblemKind classifies a Problem. Its values are part of the API.
type ProblemKind string

// The kinds of problems.
const (
	UnknownRecipient    ProblemKind = "unknown-recipient"     // mail goes to an address that its own domain lacks
	AliasLoop           ProblemKind = "alias-loop"            // or an expansion that exceeds a limit of Postfix
	InvalidAddress      ProblemKind = "invalid-address"       // an alias has a malformed member, or none
	InvalidAction       ProblemKind = "invalid-action"        // Postfix does not understand the value
	IneffectiveKey      ProblemKind = "ineffective-key"       // Postfix never looks up such a key in this table
	UnknownTransport    ProblemKind = "unknown-transport"     // master.cf lacks the transport
	DomainClassConflict ProblemKind = "domain-class-conflict" // two address classes list the domain
	MissingTable        ProblemKind = "missing-table"         // Postfix uses a table that does not exist
	UnapprovedTable     ProblemKind = "unapproved-table"      // proxy_read_maps or proxy_write_maps lacks the table
	UnusableTable       ProblemKind = "unusable-table"        // a daemon cannot use the table where main.cf names it
	InvalidConfig       ProblemKind = "invalid-config"        // any other fault of postraft.cf, main.cf or master.cf

	MailLost        ProblemKind = "mail-lost"         // mail for existing addresses is rejected, bounced, deferred or discarded
	MailDiverted    ProblemKind = "mail-diverted"     // mail for existing addresses no longer reaches their mailboxes
	InvalidNextHop  ProblemKind = "invalid-next-hop"  // a next hop is malformed, or is this host
	InvalidValue    ProblemKind = "invalid-value"     // a value is malformed for its role, or means something else than it seems
	DomainNotHosted ProblemKind = "domain-not-hosted" // no relay accepts mail for the domain of an entry
	ShadowedRule    ProblemKind = "shadowed-rule"     // an earlier rule matches everything that this one does
	FailingSource   ProblemKind = "failing-source"    // a table is not synchronized, or nodes disagree about its source
	MigrationDrift  ProblemKind = "migration-drift"   // a relay is no longer as "postraft adopt" has left it
	Unchecked       ProblemKind = "unchecked"         // something could not be checked; no policy refuses a change for that

	OpenRelay          ProblemKind = "open-relay"          // a stranger can send mail to the outside
	StaleDatabase      ProblemKind = "stale-database"      // postmap or newaliases has not been run since a file was edited
	IneffectiveSetting ProblemKind = "ineffective-setting" // Postfix ignores a parameter or a restriction
)

// ProblemKinds returns all kinds of problems.
func ProblemKinds() []ProblemKind {
	return []ProblemKind{
		UnknownRecipient, AliasLoop, InvalidAddress, InvalidAction, IneffectiveKey, UnknownTransport, DomainClassConflict, MissingTable,
		UnapprovedTable, UnusableTable, InvalidConfig, MailLost, MailDiverted, InvalidNextHop, InvalidValue, DomainNotHosted, ShadowedRule,
		FailingSource, MigrationDrift, Unchecked, OpenRelay, StaleDatabase, IneffectiveSetting,
	}
}

// A Problem is a fault in the tables or the configuration that makes mail bounce, wait or escape a rule.
type Problem struct {
	Kind ProblemKind `json:"kind"`

	// Table and Key name the entry whose mail is affected, which need not be the one that has changed. The key of a rule
	// is its pattern. Either is empty if the problem is not about one.
	Table string `json:"table"`
	Key   string `json:"key"`
	File  string `json:"file,omitempty"` // that has the entry, unless it is only in a raft table
	Line  int    `json:"line,omitempty"` // of a rule, or in File

	Message string `json:"message"` // a clause that says what is wrong
	Hint    string `json:"hint"`    // a clause that says what to do

	// ShortMessage is Message without the list of relays at its end, such as " (on mx1, mx2)". It is empty if Message has no such list.
	ShortMessage string `json:"short_message,omitempty"`

	// These are known only inside the agent, and are empty unless Message begins by naming them.
	BlamedKey string `json:"-"` // see BlamedOn
	ConfigDir string `json:"-"` // of the Postfix instance

	// IsLoop says that the next hop of the entry is a relay that uses the entry. It is known only inside the agent.
	IsLoop bool `json:"-"`

	// Mistake is a recipient in the entry's value that looks mistyped, and Suggestion the address that was probably meant. Both may
	// be empty.
	Mistake    string `json:"mistake,omitempty"`
	Suggestion string `json:"suggestion,omitempty"`

	// Count is the number of addresses or entries that one cause affects, or 0 if it affects only this entry.
	Count int `json:"count,omitempty"`

	// OnAllRelays is true if every relay has the problem, so that there is no need to name them.
	OnAllRelays bool `json:"on_all_relays,omitempty"`

	// Scope has the fields that are lists. It is a pointer so that problems remain comparable, and may be nil.
	*Scope
}

// A Scope says where a Problem occurs.
type Scope struct {
	Nodes    []string `json:"nodes,omitempty"`    // the relays, sorted
	Examples []string `json:"examples,omitempty"` // a few of the addresses or keys that Problem.Count counts
	CausedBy []Cause  `json:"causes,omitempty"`   // what it may have in common with the problems of other entries
}

// A Cause is a mistake that can give several entries a Problem. Its text, such as "ann@example.com does not exist", is the same for all.
type Cause struct {
	Text string `json:"text"`
	Hint string `json:"hint"`
}

// Causes returns the causes of the problem, if any are known.
func (p Problem) Causes() []Cause {
	if p.Scope == nil {
		return nil
	}
	return p.CausedBy
}

// BlamedOn returns the problem with a message that begins by naming the entry that causes it, as in "because of KEY, ...".
func (p Problem) BlamedOn(key string) Problem {
	p.BlamedKey = key
	p.Message = "because of " + key + ", " + p.Message
	return p
}

// NodeNames returns the relays on which the problem occurs.
func (p Problem) NodeNames() []string {
	if p.Scope == nil {
		return nil
	}
	return p.Nodes
}

// OnNodes returns the problem as it also occurs on further relays.
func (p Problem) OnNodes(nodes ...string) Problem {
	if len(nodes) == 0 {
		return p
	}
	var scope Scope
	if p.Scope != nil {
		scope = *p.Scope
	}
	scope.Nodes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(scope.Nodes, nodes))))
	p.Scope = &scope
	return p
}

// String renders the problem for an operator. It quotes entries, so it must not be logged.
func (p Problem) String() string {
	return fmt.Sprintf("%s; %s [%s]", p.Fact(), p.Hint, p.Kind)
}

// Fact returns the place of the problem and its message.
func (p Problem) Fact() string {
	place := p.Table
	switch {
	case p.File != "" && p.Line > 0:
		place = fmt.Sprintf("%s:%d", p.File, p.Line)
	case p.File != "":
		place = p.File
	case p.Line > 0:
		place += fmt.Sprintf(", line %d", p.Line)
	}
	if place != "" {
		place += ": "
	}
	return place + p.Message
}

// Problems is a list whose JSON is never null.
type Problems []Problem

// MarshalJSON implements json.Marshaler.
func (p Problems) MarshalJSON() ([]byte, error) {
	return json.Marshal(append([]Problem{}, p...))
}

// Faults returns the problems without those that only say what was not checked.
func (p Problems) Faults() Problems {
	return slices.DeleteFunc(slices.Clone(p), func(problem Problem) bool { return problem.Kind == Unchecked })
}

// Summary returns a phrase such as "2 problems (alias-loop)". It names no entry, so it may be logged.
func (p Problems) Summary() string {
	var kinds []string
	for _, problem := range p {
		kinds = append(kinds, string(problem.Kind))
	}
	slices.Sort(kinds)
	return fmt.Sprintf("%s (%s)", plural.Count(len(p), "problem", "problems"), strings.Join(slices.Compact(kinds), ", "))
}

// A Review is the outcome of looking for problems: those that a change introduces, or all of a site. The reply to a
// change has its fields beside its own.
type Review struct {
	Problems Problems `json:"problems"`

	// Unchecked counts the entries that were left out, because the time or the room for problems ran out.
	Unchecked int `json:"unchecked,omitempty"`

	// Notices say what could not be checked for other reasons, as on a host without Postfix, or give advice.
	Notices []string `json:"notices,omitempty"`

	Preview *Preview `json:"preview,omitempty"` // only after a dry run

	// Remarks are the findings of a check that are not known to harm mail: untidy settings, and what cannot be known offline.
	Remarks Problems `json:"remarks,omitempty"`

	Checked *Coverage `json:"checked,omitempty"` // only after a check
}

// Coverage says what a check has looked at.
type Coverage struct {
	Tables  int `json:"tables"`
	Entries int `json:"entries"`
	Domains int `json:"domains"` // the hosted ones

	// LocalTables is how many of the Tables are files of the relays, after a check of a whole cluster. Each relay's file counts.
	LocalTables int `json:"local_tables,omitzero"`

	// NoOpenRelay is true if all SMTP services were traced, and none relays for strangers.
	NoOpenRelay bool `json:"no_open_relay"`
}

// A Preview shows a sample of what a change would do.
type Preview struct {
	Entries     []PreviewEntry `json:"entries"`
	MoreEntries int            `json:"more_entries,omitempty"` // that would change, but are not listed
	Routes      []PreviewRoute `json:"routes"`
	Refused     string         `json:"refused,omitempty"` // why the change would be refused

	// Refusal has the parts of which Refused consists.
	Refusal *PreviewRefusal `json:"refusal,omitempty"`

	// MoreDeletions has the first deletions among the MoreEntries, so that a short list can show those before the other entries.
	MoreDeletions []PreviewEntry `json:"more_deletions,omitempty"`

	// MoreRoutes is true if Routes has only a sample of the addresses that the change concerns.
	MoreRoutes bool `json:"more_routes,omitempty"`

	// AffectsMail is true if this relay's Postfix uses one of the tables in a role that can be checked.
	AffectsMail bool `json:"affects_mail"`

	// Effects says who gains and who loses mail. MoreEffects is true if not all addresses that may be affected were traced.
	Effects     []Effect `json:"effects,omitempty"`
	MoreEffects bool     `json:"more_effects,omitempty"`
}

// A PreviewRefusal is the Error with which a change would fail. It lacks the problems and the drift, which the dry run reports itself.
type PreviewRefusal struct {
	Kind    Kind    `json:"kind"`
	Text    string  `json:"detail"`
	Next    string  `json:"next,omitempty"`
	Summary Summary `json:"summary,omitzero"`
}

// AsError returns the refusal as the change itself would.
func (r *PreviewRefusal) AsError() *Error {
	return &Error{Kind: r.Kind, Text: r.Text, Next: r.Next, Summary: r.Summary}
}

// A PreviewEntry is an entry that would change. The key of a line in a pattern table is its number.
type PreviewEntry struct {
	Table string `json:"table"`
	EntryChange
}

// A PreviewRoute says what Postfix does with mail for an address before and after a change, in one sentence each.
type PreviewRoute struct {
	Address string `json:"address"`
	Before  string `json:"before"`
	After   string `json:"after"`
	Blocked bool   `json:"blocked,omitempty"` // the address exists after the change, but its mail is rejected, deferred or discarded
}

// Beside returns the faults that the incidents of a status do not report too. Together with those, they are the problems that "postraft
// status" and the console count.
func (p Problems) Beside(status Status) Problems {
	defersMail := slices.ContainsFunc(status.Incidents, func(incident Incident) bool { return incident.Impact == ImpactDeferred })
	isDisconnected := slices.ContainsFunc(status.Postfix, PostfixState.NeedsRepair)
	return slices.DeleteFunc(p.Faults(), func(problem Problem) bool {
		isOnThisRelay := len(problem.NodeNames()) == 0 || slices.Contains(problem.NodeNames(), status.Name)
		isWatched := problem.Kind == FailingSource || problem.Kind == MigrationDrift || problem.Kind == MissingTable && isOnThisRelay
		followsFromDrift := problem.Kind == UnusableTable && defersMail && p.hasDriftOn(problem.NodeNames())
		followsFromConnection := isDisconnected && isOnThisRelay && (problem.Kind == UnusableTable || problem.Kind == InvalidConfig)
		return isWatched && len(status.Incidents) > 0 || followsFromDrift || followsFromConnection
	})
}

// hasDriftOn reports whether the configuration of each of some relays differs from its migration, as after master.cf was reverted.
func (p Problems) hasDriftOn(relays []string) bool {
	for _, relay := range relays {
		isDrift := func(problem Problem) bool {
			return problem.Kind == MigrationDrift && problem.Table == "" && slices.Contains(problem.NodeNames(), relay)
		}
		if !slices.ContainsFunc(p, isDrift) {
			return false
		}
	}
	return len(relays) > 0
}

// Impact returns the worst impact of the problems, or the empty value if there are none.
func (p Problems) Impact() Impact {
	var worst Impact
	for _, problem := range p {
		switch problem.Kind {
		case MailLost, MailDiverted, UnknownRecipient, AliasLoop, OpenRelay, UnknownTransport, MissingTable:
			worst = worst.Worse(ImpactRejected)
		default:
			worst = worst.Worse(ImpactUnknown)
		}
	}
	return worst
}
