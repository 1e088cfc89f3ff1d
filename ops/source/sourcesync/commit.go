package sourcesync

import (
	"context"
	"errors"
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// This file commits a batch. Its tables change atomically, so no lookup sees two moments of a database. If a guard refuses that change, the
// tables are imported one by one, and only the one that is at fault stays behind.

// commit imports the entries of some tables, and sets their results.
func (b *batch) commit(ctx context.Context, all []*tableSync) {
	var joint, single []*tableSync
	for _, t := range all {
		switch {
		case t.entries == nil:
		case b.needsOwnImport(t):
			single = append(single, t)
		default:
			joint = append(joint, t)
		}
	}

	if len(joint) > 1 {
		result, err := b.submitJointly(ctx, joint)
		if !isRefusedByGuard(err) {
			b.finishJointImport(joint, result, err)
			joint = nil
		}
	}
	for _, t := range slices.Concat(single, joint) {
		b.commitAlone(ctx, t)
	}
}

// needsOwnImport reports whether the import of a table has options or guards that cannot apply to a joint change.
func (b *batch) needsOwnImport(t *tableSync) bool {
	if t.isFallback() {
		return t.options.DryRun
	}
	table, exists := b.state.Table(t.name())
	if !exists {
		return true
	}
	return t.options.DryRun || t.options.Force || t.exceedsLimit || table.Settings.ExpireAfter > 0
}

func (b *batch) request(t *tableSync) service.ImportRequest {
	options := t.options
	options.Way = fsm.WayServer
	options.UTF8 = true // A source folds its keys as Unicode.
	request := service.NewImportRequest(t.name(), options)
	request.OverrideSource = true
	request.ReadAt = b.state
	request.If = tables.IfNoChangeSince(t.name(), b.state.Index, isSync)

	// The batch has judged the answers of a fallback copy. Its entries also hold words and proofs, to which the limits do not apply.
	request.Options.Force = t.options.Force || t.mayDelete == anything || t.isFallback()
	if t.isFallback() {
		request.AcceptProblems = true
	}
	return request
}

// isSync reports whether a change has come from a source.
func isSync(event tables.Event) bool {
	return event.Way == fsm.WayServer
}

// submitJointly imports several tables as one change.
//
// The Force of the first import applies to the whole change, so the imports that need it go first. That does not let another
// source exceed its removal limit, because such a source is imported alone.
func (b *batch) submitJointly(ctx context.Context, joint []*tableSync) (service.Result, error) {
	var forced, others []*tables.ImportTable
	var preconditions []tables.Precondition
	for _, t := range joint {
		request := b.request(t)
		preconditions = append(preconditions, request.If)
		if request.Options.Force {
			forced = append(forced, request.Operation(t.entries))
		} else {
			others = append(others, request.Operation(t.entries))
		}
	}
	op := &tables.ImportTables{Imports: slices.Concat(forced, others)}
	options := service.WriteOptions{OverrideSource: true, If: tables.IfAll(preconditions...)} // The sources may not introduce problems.
	return b.service.Session(auth.Job()).Submit(ctx, op, options)
}

// isRefusedByGuard reports whether an import has failed for its content, rather than for the state of the cluster.
func isRefusedByGuard(err error) bool {
	if err == nil || errors.Is(err, opresult.ErrChanged) {
		return false
	}
	return slices.Contains([]api.Kind{api.BadData, api.Refused, api.Full}, api.Classify(err).Kind)
}

// finishJointImport gives each table of a joint change its own counts, which the result has only for the first.
func (b *batch) finishJointImport(joint []*tableSync, result service.Result, err error) {
	state := b.service.Node().FSM().State()
	index := result.Import.Index
	for _, t := range joint {
		if t.isFallback() {
			before, _ := b.state.Table(t.name())
			t.compareWith(before) // A source has done that for its guard.
		}
		result.Import = t.counts
		result.Import.Index = index
		if table, exists := state.Table(t.name()); exists {
			result.Import.Version = table.Version
		}
		b.syncer.proposals.withdraw(t.name())
		b.finishImport(t, result, err)
	}
}

func (b *batch) commitAlone(ctx context.Context, t *tableSync) {
	result, err := b.syncer.submit(ctx, b.service, b.request(t), t.entries)
	b.finishImport(t, result, err)
}

// finishImport records the outcome of an import. A fallback copy that stays behind has only had keys withdrawn, and keeps the error that it
// has.
func (b *batch) finishImport(t *tableSync, result service.Result, err error) {
	if err == nil || !t.src.hasFailed() { // A refusal is logged once, and not at each retry.
		b.service.LogImport(b.request(t), result.Import, err)
	}
	t.result = result
	if t.err == nil {
		t.err = explainImportError(t.name(), err)
	}
}

// explainImportError adds the advice for a sync to the error of its import, which may be nil.
func explainImportError(table string, err error) error {
	if errors.Is(err, fsm.ErrTooMuch) {
		// The usual advice, to force an import, would not last beyond the next sync.
		refusal := api.Classify(err)
		return refusal.Advise("nothing was changed; restore the entries in the source, and run: postraft source sync %s; "+
			"only if the source is correct, run: postraft source sync %[1]s --force; or raise the limit: %s",
			table, api.RaiseRemovalLimit(refusal.Subject))
	}
	if api.HasKind(err, api.Retry) || api.HasKind(err, api.UnknownOutcome) {
		// Without this, the status would advise repairing the database.
		return api.Classify(err).Advise("the source works, but that node cannot store its entries; check its disk, and its network to the leader")
	}
	return err
}
