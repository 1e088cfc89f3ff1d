// Package tables implements the operations on the replicated tables of a cluster. Package cluster
// replicates commands without knowing their purpose; this package builds the commands. All
// operations work on every node.
//
// # Reading
//
// The methods of Node read the local replica: lookups, pages, searches, histories and watches.
//
// # Writing
//
// Every change is an Operation, and Node.Execute is the only function that carries one out:
//
//	validate ─> Plan ─> Precondition ─> caller's check ─> commit, conditional on what was read
//
// A Plan says for each table which keys get which items; package dict defines these words. The condition of its commit is as narrow
// as what was read: the items of some keys, the permanent values, the text of the rules, or the whole table. After a conflict, Execute
// plans again, a limited number of times. A plan that changes nothing commits nothing.
//
// The packages below internal do what needs no Operation: changeset finds and counts changes, threeway compares versions for apply and
// undo, commit sends a plan in a form that all nodes can apply, and replica copies a table to another cluster.
//
// This package knows nothing about callers and their rights. The agent supplies the check from
// its service layer. The only writes that bypass Execute are Postfix's own cache updates (Table)
// and the leader's removal of expired entries (Leader).
//
// # Undoing a restore
//
//  1. UndoChange reads from the history what the restore and the later changes did to each table.
//  2. Package threeway decides key by key. A value returns to its state before the restore, unless a later change has written it.
//  3. The results become one Plan, so all tables change atomically.
//
// # Applying a directory
//
//  1. Each file is merged into its table. The merge base is the file of the last apply, which the table stores as the keys in which
//     it differs from that file.
//  2. The file wins every conflict in this merge, so a separate check refuses a Plan that would overwrite somebody else's change.
package tables

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// A Node is a cluster.Node with the operations of this package.
type Node struct {
	*cluster.Node

	// Token is the name of the caller's token, which the history records. It is empty for an operator.
	Token string

	// User is the login name of an operator, which the history records. It is empty if it is unknown.
	User string

	// Domains, unless empty, restricts entries, pages, explanations, histories, watches, diffs,
	// imports and restores to the keys of these domains. It does not restrict State, Tables or the
	// methods of a Table.
	Domains []string

	// HiddenUntil returns the raft index up to which the caller may not see the history of a table, or 0. If it is nil, the caller sees all.
	HiddenUntil func(table string) uint64

	// Memory limits what imports, diffs, pages, searches and replacements may take. Nil means no limit.
	Memory *budget.Reservation
}

// Tables describes all tables. It fails whenever a lookup would fail, because a node that has not
// caught up does not know which tables exist.
func (n Node) Tables(context.Context) ([]fsm.TableInfo, error) {
	state, err := n.State()
	if err != nil {
		return nil, err
	}
	return state.Tables(), nil
}

// servedTable returns the listing of the current version of a table, if the node may serve lookups.
func (n Node) servedTable(name string) (*fsm.Table, error) {
	state, err := n.State()
	if err != nil {
		return nil, err
	}
	table, exists := state.Table(name)
	if !exists {
		return nil, noTableError(name)
	}
	return table.Listing(), nil
}

// Entries returns the entries whose keys start with prefix, ordered by key. Later changes do not
// affect the sequence.
func (n Node) Entries(name string, prefix []byte) (iter.Seq2[[]byte, []byte], error) {
	table, err := n.servedTable(name)
	if err != nil {
		return nil, err
	}
	return n.OwnEntries(name, table.Prefix(prefix)), nil
}

// Items is Entries with the notes and the expiries.
func (n Node) Items(name string, prefix []byte) (iter.Seq2[[]byte, dict.Item], error) {
	table, err := n.servedTable(name)
	if err != nil {
		return nil, err
	}
	return table.WithItems(n.OwnEntries(name, table.Prefix(prefix))), nil
}

// Page returns up to limit entries whose keys start with prefix and are greater than after,
// ordered by key. If after is empty, the page starts at the first such key.
func (n Node) Page(name string, prefix, after []byte, limit int) ([]fsm.Entry, error) {
	table, err := n.servedTable(name)
	if err != nil {
		return nil, err
	}
	entries := table.Prefix(prefix)
	if len(after) > 0 && bytes.Compare(after, prefix) >= 0 {
		entries = table.After(after)
	}

	page := []fsm.Entry{}
	owns := n.Owner(name)
	for key, item := range table.WithItems(entries) {
		if len(page) == limit || !bytes.HasPrefix(key, prefix) {
			break
		}
		if !owns(key) {
			continue
		}
		entry, err := n.ReplyEntry(key, item)
		if err != nil {
			return nil, err
		}
		page = append(page, entry)
	}
	return page, nil
}

// ReplyEntry returns an item as a part of a reply, subject to the memory budget.
func (n Node) ReplyEntry(key []byte, item dict.Item) (fsm.Entry, error) {
	err := n.Memory.ReserveReply(key, item.Permanent.Value, item.Temporary.Value, []byte(item.Current().Note))
	if err != nil {
		return fsm.Entry{}, err
	}
	return fsm.NewItemEntry(key, item), nil
}

// TypeOf returns the type of a table. For a missing table it returns the type that the table
// would be created with: wanted, or hash if wanted is empty.
func (n Node) TypeOf(name, wanted string) string {
	if table, exists := n.FSM().State().Table(name); exists {
		return table.Type
	}
	return cmp.Or(wanted, dict.TypeHash)
}

// SettingsOf returns the settings of a table. They are zero if the table does not exist.
func (n Node) SettingsOf(name string) dict.Settings {
	if table, exists := n.FSM().State().Table(name); exists {
		return table.Settings
	}
	return dict.Settings{}
}

// Fold folds a key in the same way as the keys of a table.
func (n Node) Fold(table string, key []byte) []byte {
	return dict.AppendFoldAs(nil, key, n.SettingsOf(table).NoUTF8)
}

// Diff returns what an import of entries and annotations would change. A missing table counts as empty. The changes of permanent and of
// temporary values are yielded separately.
func (n Node) Diff(ctx context.Context, name string, entries iter.Seq2[[]byte, []byte],
	annotations []dict.Annotation) (iter.Seq[fsm.Change], error) {
	next, err := n.build(ctx, entries)
	if err != nil {
		return nil, fmt.Errorf("diff with table %s: %w", name, err)
	}
	state, err := n.State()
	if err != nil {
		return nil, err
	}
	if err := n.checkOwn(name, next); err != nil {
		return nil, err
	}
	current, _ := state.Table(name)
	part, err := n.partWithin(name, current)
	if err != nil {
		return nil, err
	}
	if part != nil && dict.IsPattern(part.Type) {
		return fsm.Diff(part.Permanent(), next), nil
	}
	op := &ImportTable{Table: name, Options: ImportOptions{Annotations: annotations}, loaded: next}
	if err := op.validate(); err != nil {
		return nil, err
	}
	wanted, err := op.contentFor(part, n.Now(), n.Memory)
	if err != nil {
		return nil, err
	}
	return fsm.ByLayer(changeset.Between(part, wanted.after)), nil
}

// An Explanation is the result of a lookup on this node, with the facts that led to it.
type Explanation struct {
	Table   string `json:"table"`
	Type    string `json:"type"`
	Key     string `json:"key"`
	Asked   string `json:"asked"` // the key as it was looked up, after case folding
	Found   bool   `json:"found"`
	Value   string `json:"value"`
	Line    int    `json:"line,omitempty"` // of the rule that matched, unless that is a network that was put on its own
	Rule    string `json:"rule,omitempty"`
	Version uint64 `json:"version"` // of the table
	Index   uint64 `json:"index"`   // the newest raft index that the node has applied
	Node    string `json:"node"`
	Leader  string `json:"leader"` // empty if none is known
	AgeMS   int64  `json:"age_ms"` // since the last message from the leader; 0 on the leader

	ValueBase64 string `json:"value_base64,omitempty"` // only if the value is not UTF-8

	// These have the meaning that they have in an fsm.Entry.
	Note      string    `json:"note,omitempty"`
	Expires   time.Time `json:"expires,omitzero"`
	Permanent string    `json:"permanent,omitempty"`

	Tag string `json:"-"` // see fsm.TagOf
}

// ValueBytes returns the exact bytes of the value.
func (e *Explanation) ValueBytes() []byte {
	return fsm.ToBytes(e.Value, e.ValueBase64)
}

// Explain looks up a key on this node. It folds the key as Postfix does, unless exact is set or
// the table is a pattern table.
func (n Node) Explain(table string, key []byte, exact bool) (Explanation, error) {
	if n.hasDomains() {
		// A rule belongs to no domain.
		if !n.Owner(table)(key) || dict.IsPattern(n.TypeOf(table, "")) {
			return Explanation{}, n.otherDomain("this key is not among them")
		}
	}
	flags := dict.FoldFix
	if exact {
		flags = 0
	}
	explanation, err := n.Probe(table, key, flags)
	if explanation.Table == "" {
		return Explanation{}, err
	}
	contact := n.Contact()
	explanation.Node = n.Name()
	explanation.Leader = contact.Leader
	explanation.AgeMS = contact.Staleness.Milliseconds()
	return explanation, err
}

// Probe is Explain for a lookup with Postfix's flags FoldFix and NoRegSub. It ignores Node.Domains, and omits the fields about the node,
// which cost much more than the lookup.
func (n Node) Probe(name string, key []byte, flags dict.Flags) (Explanation, error) {
	if err := n.CheckServing(name); err != nil {
		return Explanation{}, err
	}
	state := n.FSM().State()
	table, exists := state.Table(name)
	if !exists {
		return Explanation{}, noTableError(name)
	}
	folded := key
	if flags&dict.FoldFix != 0 && !dict.IsPattern(table.Type) {
		folded = dict.AppendFoldAs(nil, key, table.Settings.NoUTF8)
	}

	// Unlike Match, Lookup fails if an uncommitted log entry would change the answer.
	query := dict.Query{Key: folded, Flags: flags & dict.NoRegSub, Budget: math.MaxInt, Clock: n.BanClock()}
	if _, _, err := state.LookupQuery(name, query); err != nil {
		return Explanation{}, err
	}
	release, err := n.ReserveMatch(name, folded)
	if err != nil {
		return Explanation{}, err
	}
	defer release()
	match, err := table.MatchQuery(query)
	if err == nil && !match.Found {
		err = n.CheckComplete()
	}

	item := matchedItem(table, folded, match)
	if !bytes.Equal(item.Current().Value, match.Value) {
		item = item.WithoutTemporary() // The lookup has ignored an overdue ban.
	}
	entry := fsm.NewItemEntry(nil, item)
	return Explanation{
		Table:       name,
		Type:        table.Type,
		Key:         string(key),
		Asked:       string(folded),
		Found:       match.Found,
		Value:       entry.Value,
		ValueBase64: entry.ValueBase64,
		Note:        entry.Note,
		Expires:     entry.Expires,
		Permanent:   entry.Permanent,
		Tag:         fsm.TagOf(item),
		Line:        match.Line,
		Rule:        match.Rule,
		Version:     table.Version,
		Index:       state.Index,
	}, err
}

const (
	// cheapMatchSteps is the work up to which a lookup in a pattern table needs no memory worth reserving.
	cheapMatchSteps = 20_000

	// matcherBytes is the memory that a regular expression can need for backtracking.
	matcherBytes = 64 << 20
)

// ReserveMatch reserves the memory for looking up a key, if that takes much backtracking in a table of regular expressions. The
// caller must call release after the lookup.
func (n Node) ReserveMatch(name string, key []byte) (release func(), err error) {
	table, exists := n.FSM().State().Table(name)
	if n.Memory == nil || !exists || !hasExpressions(table.Type) {
		return func() {}, nil
	}
	// MatchWithin gives up on rules that are not compiled. The lookup itself reports if they cannot be.
	table.Rules()
	_, err = table.MatchWithin(key, 0, cheapMatchSteps)
	if !errors.Is(err, pattern.ErrOverBudget) {
		return func() {}, nil
	}

	memory := n.Memory.Sibling()
	if err := memory.Reserve(matcherBytes); err != nil {
		return nil, err
	}
	return memory.Release, nil
}

// hasExpressions reports whether the rules of a type of table are regular expressions.
func hasExpressions(typ string) bool {
	return typ == dict.TypeRegexp || typ == dict.TypePCRE
}
