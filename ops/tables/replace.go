package tables

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/ops/tables/opresult"
	"postraft/ops/tables/textsearch"
)

const (
	// maxAddress is the default of Postfix's virtual_alias_address_length_limit, in bytes.
	maxAddress = 1000

	// maxNamedAliases is the number of aliases that a refusal names.
	maxNamedAliases = 10
)

// A Replacement asks to replace or remove a recipient in the values of hash tables.
type Replacement struct {
	Old    string   `json:"old"`
	New    string   `json:"new,omitempty"`
	Remove bool     `json:"remove,omitempty"` // instead of New
	Tables []string `json:"tables,omitempty"` // empty means all
	Force  bool     `json:"force,omitempty"`  // delete the aliases that would have no recipient left
	DryRun bool     `json:"dry_run,omitempty"`

	// IfDigest is Replaced.Digest of an earlier dry run; empty means any. If the changes differ
	// now, the replacement fails with ErrChanged.
	IfDigest string `json:"if_digest,omitempty"`
}

// Replaced describes what a Replacement has done, or would do.
type Replaced struct {
	Changes []ReplacedEntry `json:"changes"` // ordered by table and key
	Skipped []Skipped       `json:"skipped"`
	Digest  string          `json:"digest"`          // of Changes
	Index   uint64          `json:"index,omitempty"` // of the change; 0 if nothing was changed
	DryRun  bool            `json:"dry_run"`
	Refused string          `json:"refused,omitempty"` // only after a dry run: why Force is needed
}

// A ReplacedEntry is an entry with its new value. The value is empty if no recipient is left and
// the entry is deleted. A key whose permanent value is hidden by a temporary one can occur twice;
// only the temporary value has Expires.
type ReplacedEntry struct {
	Table string `json:"table"`
	fsm.Entry
	Old string `json:"old"`
}

// Skipped counts the entries of a table that name the recipient but are left unchanged.
type Skipped struct {
	Table   string `json:"table"`
	Entries int    `json:"entries"`
	Why     string `json:"why"`

	// OnlyForSenders is true if the table was skipped because it only decides who sends as whom. Replacement.Tables can name it.
	OnlyForSenders bool `json:"only_for_senders,omitempty"`
}

// ReplaceRecipient is the Operation that carries out a Replacement atomically. An entry changes
// only if it still has the value that was read; otherwise the operation is planned again.
//
// Request.DryRun is ignored; ExecuteOptions.DryRun decides.
type ReplaceRecipient struct {
	Request Replacement

	// Sees limits the replacement to some keys, as in Scope.
	Sees func(table string, key []byte) bool

	// SkipReason returns why a table must be left unchanged, or "" if it may be changed.
	SkipReason func(table string) string

	// ServesOnlySenders reports whether a table only decides who sends as whom. Nil means that none does.
	ServesOnlySenders func(table string) bool

	// Spellings has the other texts by which entries name Request.Old. They are reported as Skipped, unless ReplacesSpellings is set.
	Spellings         Spellings
	ReplacesSpellings bool

	memory *budget.Reservation // for the list of changes
}

// Targets implements Operation.
func (op *ReplaceRecipient) Targets() []Target {
	return tableTargets(op.Request.Tables...)
}

func (op *ReplaceRecipient) request() Request {
	request := Request{PreviewIsSearch: true}
	if op.Request.IfDigest != "" {
		request.preconditions = []Precondition{op.ifSameChanges}
	}
	return request
}

// validate checks the addresses and strips their angle brackets.
func (op *ReplaceRecipient) validate() error {
	request := &op.Request
	if request.Remove == (request.New != "") {
		return invalidf("specify either a new address or remove")
	}
	var err error
	request.Old, err = parseAddress(request.Old)
	if err != nil || request.Remove {
		return err
	}
	request.New, err = parseAddress(request.New)
	return err
}

func parseAddress(text string) (string, error) {
	address, ok := dict.OneRecipient(text)
	if !ok || len(address) > maxAddress {
		return "", invalidf("%.200q is not a single address", text)
	}
	return address, nil
}

func (op *ReplaceRecipient) plan(p *Plan) error {
	p.Forced = op.Request.Force
	op.memory = p.node.Memory
	replaced, err := op.findChanges(p.state)
	if err != nil {
		return err
	}
	p.result.Replaced = replaced

	byTable := map[string][]fsm.Change{}
	for _, entry := range replaced.Changes {
		key := []byte(entry.Key)
		if err := dict.CheckEntry(key, []byte(entry.Value)); err != nil {
			return fmt.Errorf("table %s, key %.200q: %w", entry.Table, entry.Key, err)
		}
		changes := byTable[entry.Table]
		before := p.Peek(entry.Table).Item(key)
		after := before
		// The entries for the two values of one key are adjacent, and make one change.
		if last := len(changes) - 1; last >= 0 && bytes.Equal(changes[last].Key, key) {
			after = changes[last].NewItem()
			changes = changes[:last]
		}
		byTable[entry.Table] = append(changes, fsm.NewChange(key, before, entry.applyTo(after)))
	}
	for _, name := range slices.Sorted(maps.Keys(byTable)) {
		p.addEdit(name, slices.Values(byTable[name]))
	}
	return nil
}

// ifSameChanges is the Precondition for Replacement.IfDigest.
func (op *ReplaceRecipient) ifSameChanges(p *Plan) error {
	if op.Request.IfDigest != p.result.Replaced.Digest {
		return fmt.Errorf("the list of entries with %s: %w", op.Request.Old, opresult.ErrChanged)
	}
	return nil
}

// findChanges returns what the replacement would do to the tables of a state.
func (op *ReplaceRecipient) findChanges(state *fsm.State) (Replaced, error) {
	scope := Scope{Tables: op.Request.Tables, Sees: op.Sees}
	names, err := scope.names(state)
	if err != nil {
		return Replaced{}, err
	}
	if err := op.checkCount(state, scope, names); err != nil {
		return Replaced{}, err
	}
	replaced := Replaced{Changes: []ReplacedEntry{}, Skipped: []Skipped{}}
	for _, name := range names {
		table, _ := state.Table(name)
		if err := op.scanTable(&replaced, scope, name, table); err != nil {
			return Replaced{}, err
		}
	}

	digest := sha256.New()
	for _, change := range replaced.Changes {
		fmt.Fprintf(digest, "%s\x00%s\x00%s\x00%s\x00", change.Table, change.Key, change.Old, change.Value)
	}
	replaced.Digest = fmt.Sprintf("%x", digest.Sum(nil))
	if !op.Request.Force {
		replaced.Refused = describeEmptyAliases(replaced.Changes)
	}
	return replaced, nil
}

// CheckSize returns an error if the replacement would change more than MaxEdits entries of a state. It keeps none of them in memory, so a
// caller can use it before it searches for Spellings, which only add to that number.
func (op *ReplaceRecipient) CheckSize(state *fsm.State) error {
	validated := *op
	if err := validated.validate(); err != nil {
		return err
	}
	scope := Scope{Tables: op.Request.Tables, Sees: op.Sees}
	names, err := scope.names(state)
	if err != nil {
		return err
	}
	return validated.checkCount(state, scope, names)
}

// checkCount returns errTooManyEdits if the replacement would change more than MaxEdits values in the named tables.
func (op *ReplaceRecipient) checkCount(state *fsm.State, scope Scope, names []string) error {
	changeable := map[string]*fsm.Table{}
	values := 0
	for _, name := range names {
		table, _ := state.Table(name)
		if op.skipReason(name, table) == "" && !op.sparesSenders(name) {
			changeable[name] = table
			values += table.Len() + table.TemporaryLen()
		}
	}
	if values <= MaxEdits {
		return nil
	}

	changes := 0
	for name, table := range changeable {
		for list := range op.rewriteLists(scope, name, table) {
			if list.after != list.before && !dict.IsActionOrTransport(list.before) {
				changes++
			}
			if changes > MaxEdits {
				return errTooManyEdits
			}
		}
	}
	return nil
}

// A rewrittenList is a value that may name the old recipient, before and after the replacement.
type rewrittenList struct {
	key       []byte // valid until the next list is yielded
	item      dict.Item
	spellings []string // see ReplaceRecipient.Spellings

	before string
	after  string
}

// rewriteLists yields the values of a table that may name the old recipient, in any spelling.
func (op *ReplaceRecipient) rewriteLists(scope Scope, name string, table *fsm.Table) iter.Seq[rewrittenList] {
	return func(yield func(rewrittenList) bool) {
		old := op.Request.Old
		mayContainOld := textsearch.AddressFilter(old)
		for key, item := range valuesOf(table, op.Spellings.filterFor(name, old)) {
			value := item.Current().Value
			spellings := op.Spellings[name][string(key)]
			if len(spellings) == 0 && !mayContainOld(value) || !scope.has(name, key) {
				continue
			}
			list := rewrittenList{key: key, item: item, spellings: spellings, before: string(value)}
			list.after = dict.ReplaceRecipient(list.before, old, op.Request.New)
			if op.ReplacesSpellings {
				for _, spelling := range spellings {
					list.after = dict.ReplaceRecipient(list.after, spelling, op.Request.New)
				}
			}
			if !yield(list) {
				return
			}
		}
	}
}

// scanTable adds the changes and the skipped entries of one table to replaced.
func (op *ReplaceRecipient) scanTable(replaced *Replaced, scope Scope, name string, table *fsm.Table) error {
	skipReason := op.skipReason(name, table)
	sparesSenders := skipReason == "" && op.sparesSenders(name)
	if sparesSenders {
		skipReason = "the table only decides who sends as whom"
	}
	skipped := 0
	var left leftSpellings
	first := len(replaced.Changes)
	for list := range op.rewriteLists(scope, name, table) {
		left.add(list.key, list.after, op.Request, list.spellings)
		if list.after == list.before {
			continue
		}
		if skipReason != "" || dict.IsActionOrTransport(list.before) {
			skipped++
			continue
		}
		if err := op.memory.ReserveReply(list.key, []byte(list.before), []byte(list.after)); err != nil {
			return err
		}
		entry := fsm.NewEntry(list.key, []byte(list.after))
		entry.Expires = list.item.Expires
		replaced.Changes = append(replaced.Changes, ReplacedEntry{Table: name, Entry: entry, Old: list.before})
	}
	slices.SortStableFunc(replaced.Changes[first:], func(a, b ReplacedEntry) int { return strings.Compare(a.Key, b.Key) })

	skipReason = cmp.Or(skipReason, "the address is part of an access action or a transport")
	if skipped > 0 {
		replaced.Skipped = append(replaced.Skipped, Skipped{Table: name, Entries: skipped, Why: skipReason, OnlyForSenders: sparesSenders})
	}
	if left.count > 0 {
		replaced.Skipped = append(replaced.Skipped, Skipped{Table: name, Entries: left.count, Why: left.describe()})
	}
	return nil
}

// valuesOf yields each value of a table as an item of its own: first the permanent ones, including those that are hidden, and then
// the temporary ones. It skips the runs of permanent values that are not wanted.
func valuesOf(table *fsm.Table, wanted runFilter) iter.Seq2[[]byte, dict.Item] {
	return func(yield func([]byte, dict.Item) bool) {
		for key, value := range table.Permanent().Search(nil, wanted) {
			if !yield(key, dict.PlainItem(value)) {
				return
			}
		}
		for key, item := range table.TemporaryItems() {
			if !yield(key, item.WithPermanent(nil)) {
				return
			}
		}
	}
}

// skipReason returns why the values of a table must not be treated as lists of recipients, or "".
func (op *ReplaceRecipient) skipReason(name string, table *fsm.Table) string {
	if dict.IsPattern(table.Type) {
		return "the table holds rules"
	}
	if table.Settings.IsCache() {
		return "the table is a cache"
	}
	return op.SkipReason(name)
}

// sparesSenders reports whether a table is left unchanged so that the new recipient cannot send as the old one. A removal grants no such
// right, and a request that names its tables asks for it.
func (op *ReplaceRecipient) sparesSenders(table string) bool {
	if op.Request.Remove || len(op.Request.Tables) > 0 || op.ServesOnlySenders == nil {
		return false
	}
	return op.ServesOnlySenders(table)
}

// describeEmptyAliases names the first aliases that would have no recipient left. It returns "" if
// there are none.
func describeEmptyAliases(changes []ReplacedEntry) string {
	var names []string
	for _, change := range changes {
		if change.Value == "" {
			names = append(names, fmt.Sprintf("%q of table %s", change.Key, change.Table))
		}
	}
	if len(names) == 0 {
		return ""
	}
	if len(names) > maxNamedAliases {
		more := fmt.Sprintf("and %d more", len(names)-maxNamedAliases)
		names = append(names[:maxNamedAliases], more)
	}
	return "no recipient would be left in " + strings.Join(names, ", ")
}

// applyTo returns an item with the new value in the layer that the change belongs to.
func (e ReplacedEntry) applyTo(item dict.Item) dict.Item {
	isTemporary := !e.Expires.IsZero()
	switch {
	case isTemporary && e.Value == "":
		return item.WithoutTemporary()
	case isTemporary:
		return item.WithValue([]byte(e.Value))
	case e.Value == "":
		return item.WithPermanent(nil)
	default:
		return item.WithPermanent([]byte(e.Value))
	}
}
