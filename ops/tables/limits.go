package tables

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/opresult"
)

// This file has the safety limits that are properties of a table or of its settings. None of them adds a condition to the commit,
// because the state machine evaluates max-removal and max-entries again where a plan does not depend on the whole table.

// CheckLimits applies all limits of this file to a plan.
func (n Node) CheckLimits(plan *Plan) error {
	for _, table := range plan.Tables {
		for _, check := range []func() error{table.CheckContent, table.CheckRemovalLimit, table.CheckMaxEntries} {
			if err := check(); err != nil {
				return err
			}
		}
	}
	if err := plan.CheckEmptyAliases(); err != nil {
		return err
	}
	return n.CheckRuleMemory(plan)
}

// importLimits holds the figures of an import that the limits are checked against.
type importLimits struct {
	subject  string // precedes the name of the table in a refusal, unless the change is an import
	typ      string
	settings dict.Settings

	entries      int  // entries before the import; rules for a pattern table
	removed      int  // of those
	added        int  // new keys
	entriesAfter int  // entries after the import
	empty        int  // added or changed entries with an empty key or value
	blank        bool // the import creates a table from a text without content

	isEmptyImport bool // the import into an existing table has no entries
}

// newImportLimits collects the figures of an import. current is nil if the table does not exist.
// next is the imported content; it may be nil unless the table is new or holds patterns.
func newImportLimits(opts ImportOptions, current *fsm.Table, next *packed.Table, counts changeset.Counts) *importLimits {
	limits := &importLimits{
		typ:          opts.Type,
		removed:      counts.Removed,
		added:        counts.Added,
		entriesAfter: counts.Added - counts.Removed,
	}
	// An empty value in a pattern table is an empty line, and another cluster has already
	// accepted the entries of a replica.
	if !dict.IsPattern(opts.Type) && !opts.isReplica {
		limits.empty = counts.Empty
	}
	if current == nil {
		limits.blank = !opts.MayBeEmpty && isBlank(next) && len(opts.Annotations) == 0
		return limits
	}

	limits.settings = current.Settings
	limits.entries = current.Permanent().Len()
	limits.entriesAfter += current.Len()
	limits.isEmptyImport = counts.Added == 0 && limits.removed == limits.entries
	if dict.IsPattern(current.Type) {
		limits.removed, limits.entries = countRemovedRules(current, next)
		limits.isEmptyImport = pattern.Count(next.All()) == 0
	}
	return limits
}

// isBlank reports whether a table has no entries, or only the empty lines of a pattern table.
func isBlank(table *packed.Table) bool {
	for _, value := range table.All() {
		if len(bytes.Trim(value, dict.Blanks)) > 0 {
			return false
		}
	}
	return true
}

// CheckContent refuses an import that is probably the result of a mistake: one that adds empty
// keys or values, or creates a table from an empty text. A forced import passes.
func (t *TableChange) CheckContent() error {
	if !t.hasImportLimits() || t.plan.Forced {
		return nil
	}
	if t.limits.empty > 0 {
		return t.refuseImport(opresult.ErrEmptyEntries,
			"it has new entries with an empty key or value, which make Postfix defer mail: %d", t.limits.empty)
	}
	if t.limits.blank {
		return t.refuseImport(opresult.ErrNothing, "the table does not exist, and %v", opresult.ErrNothing)
	}
	return nil
}

// CheckRemovalLimit refuses an import that deletes more entries than the table's max-removal
// allows. A forced import passes.
func (t *TableChange) CheckRemovalLimit() error {
	if !t.hasImportLimits() || t.plan.Forced || !t.limits.settings.HasRemovalLimit() {
		return nil
	}
	excess := t.limits.settings.TooMuchRemoved(t.limits.removed, t.limits.entries)
	if excess == "" {
		return nil
	}
	return removalLimitError(t.Name, excess, t.limits)
}

// CheckMaxEntries refuses an import that grows a table beyond its max-entries. Forcing does not
// help, because the state machine would evict the surplus at once.
func (t *TableChange) CheckMaxEntries() error {
	if !t.hasImportLimits() || t.limits.added == 0 {
		return nil
	}
	limit := t.limits.settings.MaxEntries
	if limit == 0 || int64(t.limits.entriesAfter) <= limit {
		return nil
	}
	return t.refuseImport(opresult.ErrMaxEntries,
		"the table would have %d entries, and its max-entries is %d", t.limits.entriesAfter, limit)
}

// CheckDrift returns what an apply would revert of the changes of others. It returns nil if that is nothing, or is intended.
func (p *Plan) CheckDrift() *Drift {
	if p.revertsOthers || p.result.Applied.Drift.Len() == 0 {
		return nil
	}
	return new(p.result.Applied.Drift)
}

// CheckEmptyAliases refuses a replacement that leaves an alias without recipients. A forced
// replacement passes, and deletes such aliases.
func (p *Plan) CheckEmptyAliases() error {
	if p.result.Replaced.Refused == "" {
		return nil
	}
	return &opresult.Refusal{Reason: opresult.ErrEmptyAlias, Text: p.result.Replaced.Refused}
}

func (t *TableChange) refuseImport(reason error, format string, args ...any) error {
	cause := fmt.Sprintf(format, args...)
	refusal := &opresult.Refusal{
		Reason: reason,
		Text:   fmt.Sprintf("import into %s refused: %s", t.Name, cause),
		Table:  t.Name,
		Type:   t.limits.typ,
	}
	return summarizedError{error: refusal, cause: cause}
}

// removalLimitError returns the refusal for an import that deletes too much. excess is the
// result of dict.Settings.TooMuchRemoved, and limits is nil if the figures are unknown.
func removalLimitError(table, excess string, limits *importLimits) error {
	subject := "import into"
	if limits != nil {
		subject = cmp.Or(limits.subject, subject)
	}
	refusal := &opresult.Refusal{
		Reason: opresult.ErrRemovalLimit,
		Text:   fmt.Sprintf("%s %s refused: it would delete %s", subject, table, excess),
		Table:  table,
	}
	if limits != nil {
		refusal.Type = limits.typ
		refusal.Removed = limits.removed
		refusal.IsEmpty = limits.isEmptyImport
		refusal.Percent = (100*limits.removed + limits.entries - 1) / max(limits.entries, 1)
	}
	return summarizedError{error: refusal, cause: fmt.Sprintf("table %s would lose %s", table, excess)}
}

// Every node compiles the rules of a pattern table, and cannot refuse to. The limit for all tables therefore includes an
// estimate for compiled rules, pattern.Footprint. Repeat counts such as {5000} make regular expressions much larger than that
// estimate. CheckRuleMemory checks that excess, which only a compilation reveals.

// excessShare is the fraction of the limit for all tables that the excess may take. It must be small, because later writes to other
// tables do not count the excess.
const excessShare = 4

// CheckRuleMemory refuses a plan whose rules would exceed the limit for all tables once they are compiled.
func (n Node) CheckRuleMemory(plan *Plan) error {
	var size, growth int64
	for _, table := range plan.Tables {
		// A restore may also shrink or drop tables, so its growth is left to the commit.
		if rules := table.newRules(); rules != nil && len(plan.Tables) == 1 {
			size = fsm.SizeOf(rules.Type, rules.Table)
			growth = size - plan.Peek(table.Name).Size()
		}
	}
	if growth > 0 {
		memory := n.TableMemory()
		if memory.Limit > 0 && memory.Taken+growth > memory.Limit {
			text := fmt.Sprintf("these rules would take %s once they are compiled, and do not fit into the tables: %v; nothing was changed; "+
				"use fewer rules, or raise --max-table-bytes on every node", budget.FormatSize(size), memory)
			return &opresult.Refusal{Reason: dict.ErrFull, Text: text}
		}
	}
	return n.checkExcess(plan, growth)
}

// checkExcess refuses a plan whose regular expressions exceed their estimate by too much. The plan makes the tables grow by
// growth bytes.
func (n Node) checkExcess(plan *Plan, growth int64) error {
	var excess int64
	var replaced []string
	for _, table := range plan.Tables {
		after := table.newRules()
		if after == nil || !hasExpressions(after.Type) {
			continue
		}
		rules, err := pattern.CompileWithin(n.Memory, after.Type, after.All())
		if err != nil {
			return err
		}
		excess += excessOf(rules, after.Type, after.Table)
		replaced = append(replaced, table.Name)
	}
	if excess == 0 {
		return nil
	}

	for name, table := range plan.state.Each() {
		if !hasExpressions(table.Type) || slices.Contains(replaced, name) {
			continue
		}
		// Rules that cannot be compiled take no memory.
		rules, err := table.Rules()
		if err == nil {
			excess += excessOf(rules, table.Type, table.Table)
		}
	}
	memory := n.TableMemory()
	allowed := min(memory.Limit-memory.Taken-growth, memory.Limit/excessShare)
	if memory.Limit == 0 || excess <= allowed {
		return nil
	}
	text := fmt.Sprintf("the repeat counts of all regular expressions need another %s instead of at most %s, and do not fit into the tables: "+
		"%v; nothing was changed; use smaller {repeat counts}, or raise --max-table-bytes on every node",
		budget.FormatSize(excess), budget.FormatSize(max(allowed, 0)), memory)
	return &opresult.Refusal{Reason: dict.ErrFull, Text: text}
}

// excessOf returns by how many bytes compiled rules exceed the estimate for their entries.
func excessOf(rules *pattern.Rules, typ string, entries *packed.Table) int64 {
	return max(0, rules.Bytes()-pattern.Footprint(typ, entries.Len(), entries.Bytes()))
}

// hasImportLimits reports whether the change is subject to the limits of an import, as a sync, an apply and a restore also are.
func (t *TableChange) hasImportLimits() bool {
	return t.limits != nil
}

// newRules returns the table after the change if that has other rules to compile, and otherwise nil.
func (t *TableChange) newRules() *fsm.Table {
	if t.plan.command != nil {
		return nil // A rename or a change of settings keeps the rules.
	}
	if t.payload.Action == fsm.ActionEdit || t.payload.After == nil || !dict.IsPattern(t.payload.After.Type) {
		return nil
	}
	return t.payload.After
}
