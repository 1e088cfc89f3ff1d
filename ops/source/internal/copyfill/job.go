package copyfill

import (
	"cmp"
	"iter"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"postraft/dict/budget"
	"postraft/dict/fallback/copytable"
	"postraft/ops/source/internal/queryshape"
)

// A Query describes the lookups in one Postfix table.
type Query struct {
	queryshape.Shape
	Plan queryshape.Plan

	// Definition is stored in the copy. When it changes, the copy starts afresh.
	Definition string

	// Encoding is conn.Table.DefaultEncoding. When it changes, the probes that it can affect are asked again. It depends on the version of
	// Postfix, and so cannot be a part of Definition, which must be equal on all relays that share the copy.
	Encoding string

	// DependsOnEncoding says that Encoding can affect every probe, for example because the text of the query has an umlaut.
	DependsOnEncoding bool

	// Domains are the names in the setting "domain", outside of which Postfix asks the server nothing.
	Domains []string

	// HasDomainSetting says that there is such a setting, and HasDomainTables that it also has tables, whose domains cannot be listed.
	HasDomainSetting bool
	HasDomainTables  bool
}

// hasDomainGate reports whether the setting "domain" lists all domains in which the query can find anything.
func (q Query) hasDomainGate() bool {
	return q.HasDomainSetting && !q.HasDomainTables
}

// rule returns the rule for the query, without CommonRows. doubt may add to that of its plan.
func (q Query) rule(doubt string) *copytable.Rule {
	rule := &copytable.Rule{
		Separators:       q.Plan.Separators,
		Delimiters:       q.Plan.Delimiters,
		Wildcards:        q.Plan.Wildcards,
		IgnoresLocalPart: !q.UsesLocalPart,
		IgnoresDomain:    !q.UsesDomain && !q.HasDomainSetting,
		HasGate:          q.Plan.Gate != nil || q.hasDomainGate(),
		HasASCIIDomains:  q.HasKeyInDN, // A DN may not allow other characters.
		HasASCIIKeys:     q.Plan.IsASCIIOnly,
		HasSecretValues:  q.HasSecretValues,
		Doubt:            cmp.Or(q.Plan.Doubt, doubt),
		Encoding:         q.Encoding,
		ColumnTypes:      xxh3.HashString(strings.Join(q.Plan.ColumnTypes, ",")),
		HasOnlyNamedData: true,
	}
	if q.HasDomainSetting && !rule.SplitsAddresses() {
		rule.Separators += "@"
	}
	return rule
}

// Stored gives access to the entries of a copy. *packed.Table implements it.
type Stored interface {
	Get(key []byte) (value []byte, ok bool)
	All() iter.Seq2[[]byte, []byte] // sorted by key
}

// A Job is the input of Update.
type Job struct {
	Query  Query
	Server Server
	Stored Stored // nil if there is no copy yet

	Tables    map[string]*Rows // by name; it has each table of the plan, with the columns of its uses
	RowsDoubt string           // why the rows may not show all names; usually empty
	Names     func() *Names    // of the whole database; not every query needs them

	// Reported are keys for which a relay has got another answer from the server than from the copy. They are asked first.
	Reported []string

	// Sample has rows of the tables that the query names, with which the copy is challenged (challenge.go). Challenge is the last
	// update's Result.Challenge, or the zero value.
	Sample    []SampleTable
	Challenge Challenge

	// The probes are renewed whose Position is at most RenewSpan beyond RenewFrom. Positions wrap around.
	RenewFrom uint64
	RenewSpan uint64

	Memory *budget.Reservation // may be nil
}

// A Result is the outcome of Update.
type Result struct {
	// Edits has the new value of each entry that changes. An empty one deletes the entry.
	Edits map[string]string

	// StartsAfresh says that the edits apply to an empty table, because the stored one is missing or of another kind.
	StartsAfresh bool

	// ReplacesFinishedCopy says that such a stored copy has been filled, for a previous query or without a rule. It may keep answering
	// until its successor is finished too, unless that HasSecretValues.
	ReplacesFinishedCopy bool
	HasSecretValues      bool

	ContinuesFinishedCopy bool   // the edits apply to a stored copy that was already finished
	IsFinished            bool   // all probes have been asked once
	HasDoubt              bool   // the copy answers only the keys that it has asked
	UsesSiteNames         bool   // the probes depend on Job.Names
	Probes                int    // the number of probes
	Pending               int    // the number of probes that remain to be asked; a lower bound after a new doubt
	RenewedSpan           uint64 // the part of Job.RenewSpan that has been renewed

	Challenge Challenge // how far the challenge has come

	// Unproven lists the probes that had no valid proof, because they are new or their rows have changed. Unanswered is the number of those
	// that still have none.
	Unproven   []string
	Unanswered int

	// These list the probes that the server finds now and did not before, finds with another value, and no longer finds.
	Added, Changed, Removed []string

	// Found is the number of probes that the server had found. Lost estimates how many of those it does not find now, including those that
	// remain to be asked.
	Found, Lost int

	// JoinedRows is the number of rows in the largest table of a query that reads several, and otherwise zero.
	JoinedRows int
}

// MaxAge returns the time within which all answers must be renewed, if they may depend on more than the rows that the query is known to
// use. That is a second for each probe, in whole minutes, and at most an hour. For any other copy, it is zero.
func MaxAge(query Query, result Result) time.Duration {
	if !query.Plan.IsVolatile && !query.HasDomainTables && !result.HasDoubt {
		return 0
	}
	renewalTime := time.Duration(result.Probes) * time.Second
	return min(max(renewalTime.Round(time.Minute), time.Minute), time.Hour)
}
