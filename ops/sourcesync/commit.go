package sourcesync

import (
	"context"
	"errors"
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// This file commits a round. Its tables change atomically, so no lookup sees two moments of a database. If a guard refuses that change, the
// tables are imported one by one, and only the one that is at fault stays behind.

// commit imports the entries of all tables of a round, and sets their results.
func (r *round) commit(ctx context.Context) {
	var joint, single []*tableSync
	for _, t := range slices.Concat(r.tables, r.withdrawals()) {
		switch {
		case t.entries == nil:
		case r.needsOwnImport(t):
			single = append(single, t)
		default:
			joint = append(joint, t)
		}
	}

	if len(joint) < 2 || !r.commitJointly(ctx, joint) {
		single = append(single, joint...)
	}
	for _, t := range single {
		r.commitAlone(ctx, t)
	}
}

// needsOwnImport reports whether the import of a table has options or guards that cannot apply to a joint change.
func (r *round) needsOwnImport(t *tableSync) bool {
	if t.isCopy() {
		return t.options.DryRun
	}
	table, exists := r.state.Table(t.name())
	if !exists {
		return true
	}
	return t.options.DryRun || t.options.Force || t.isLossRefused || table.Settings.ExpireAfter > 0
}

// request returns the import of a table.
func (r *round) request(t *tableSync) service.ImportRequest {
	options := t.options
	options.Way = fsm.WayServer
	options.UTF8 = true // A source folds its keys as Unicode.
	request := service.NewImportRequest(t.name(), options)
	request.OverrideSource = true
	request.ReadAt = r.state
	request.If = tables.IfNoChangeSince(t.name(), r.state.Index, isSync)

	// The guards of a copy have judged its answers. Its entries also hold words and proofs, to which the limits do not apply.
	if t.isCopy() {
		request.Options.Force = true
		request.AcceptProblems = true
	}
	return request
}

// isSync reports whether a change has come from a source.
func isSync(event tables.Event) bool {
	return event.Way == fsm.WayServer
}

// commitJointly imports several tables as one change. It returns false if a guard has refused that.
func (r *round) commitJointly(ctx context.Context, joint []*tableSync) (isDecided bool) {
	// The Force of the first import applies to all, and the copies need it. The sources have passed their removal limits already.
	if i := slices.IndexFunc(joint, (*tableSync).isCopy); i > 0 {
		joint[0], joint[i] = joint[i], joint[0]
	}
	op := &tables.ImportTables{}
	var preconditions []tables.Precondition
	for _, t := range joint {
		if t.isCopy() {
			table, _ := r.state.Table(t.name())
			t.compareWith(table)
		}
		request := r.request(t)
		op.Imports = append(op.Imports, importOf(request, t.entries))
		preconditions = append(preconditions, request.If)
	}

	options := service.WriteOptions{OverrideSource: true, If: tables.IfAll(preconditions...)}
	result, err := r.service.Session(auth.Job()).Submit(ctx, op, options)
	if err != nil && !errors.Is(err, tables.ErrChanged) && isVerdict(err) {
		return false
	}

	state := r.service.Node().FSM().State()
	for _, t := range joint {
		own := result
		own.Import = t.counts
		own.Import.Index = result.Import.Index
		if table, exists := state.Table(t.name()); exists {
			own.Import.Version = table.Version
		}
		r.syncer.proposals.withdraw(t.name())
		r.finishImport(t, own, err)
	}
	return true
}

// isVerdict reports whether an import has failed for its content, rather than for the state of the cluster.
func isVerdict(err error) bool {
	return slices.Contains([]api.Kind{api.BadData, api.Refused, api.Full}, api.Classify(err).Kind)
}

func (r *round) commitAlone(ctx context.Context, t *tableSync) {
	result, err := r.syncer.submit(ctx, r.service, r.request(t), t.entries)
	r.finishImport(t, result, err)
}

// finishImport records the outcome of an import. A copy that stays behind has only had keys withdrawn, and keeps the error that it has.
func (r *round) finishImport(t *tableSync, result service.Result, err error) {
	if err == nil || !t.own.hasFailed() { // A refusal is logged once, and not at each retry.
		r.service.LogImport(r.request(t), result.Import, err)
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
		return refusal.Advise("nothing was changed; if the source is correct, run: postraft source sync %s --force, or raise the limit: %s",
			table, api.RaiseRemovalLimit(refusal.Subject))
	}
	return err
}
