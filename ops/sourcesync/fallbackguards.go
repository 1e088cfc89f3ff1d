package sourcesync

import (
	"slices"

	"postraft/ops/api"
)

// A database that comes back empty, or half restored, must not wipe its fallback copies. They would reject all mail as soon as it is
// stopped again. So the table setting max-removal applies to the answers of a copy, as it does to the entries of a source.
//
// A small table can lose most of its rows within that limit. So while one table of a database is refused for a large loss, its copies
// may lose nothing at all.

// minLargeLoss is the number of lost answers from which a refused fallback copy also stops the others. A small table is often emptied on
// purpose.
const minLargeLoss = 20

// guardFallbacks sets the error of each fallback copy that must keep its answers. Forcing the sync of any table of the database lifts both
// guards, because the operator has then confirmed that the database is right.
func (b *batch) guardFallbacks(fallbacks []*tableSync) {
	isForced := slices.ContainsFunc(b.tables, func(t *tableSync) bool { return t.options.Force })
	for _, t := range fallbacks {
		t.options.Force = isForced
	}
	if isForced {
		return
	}

	for _, t := range fallbacks {
		b.checkRemovalLimit(t)
	}
	refused := b.tableWithLargeLoss()
	for _, t := range fallbacks {
		losesAnswers := t.outcome.Update != nil && len(t.outcome.Update.Removed) > 0
		if t.err == nil && losesAnswers && refused != "" {
			t.err = lossError("the database has lost too much of table "+refused, refused)
		}
	}
}

func (b *batch) checkRemovalLimit(t *tableSync) {
	update := t.outcome.Update
	table, exists := b.state.Table(t.name())
	if update == nil || !exists {
		return
	}
	if excess := excessRemoval(table.Settings, min(update.Lost, update.Found), update.Found); excess != "" {
		t.err = lossError("it would lose "+excess, t.name())
		t.isLossRefused = update.Lost >= minLargeLoss
	}
}

// tableWithLargeLoss returns a table of the database that is refused for a large loss, or "".
func (b *batch) tableWithLargeLoss() string {
	for _, t := range b.tables {
		if t.isLossRefused {
			return t.name()
		}
	}
	for _, src := range b.skipped {
		if src.hasRefusedLoss() {
			return src.table.Table
		}
	}
	return ""
}

func lossError(cause, tableToForce string) error {
	return api.Errorf(api.BadData, "the fallback copy keeps its answers, because %s", cause).
		Because(api.ReasonRemovalLimit).
		Advise("restore the database; if it is correct, run: postraft source sync %s --force", tableToForce)
}
