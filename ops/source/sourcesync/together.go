package sourcesync

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// One transaction may rename a mailbox and the target of its alias. If both tables refuse changes that break mail, neither can go first:
// the alias would lead to a mailbox that does not exist, either way. So an import that is refused for its problems gets a second chance:
//
//  1. Its node keeps it as a proposal (proposals.go).
//  2. The node collects the proposals for other tables, from all nodes that read a source or watch a file.
//  3. It submits the import together with those, as one change that passes all guards.
//
// Step 1 precedes step 2, so of two imports that are refused at the same moment, at least one finds the other.

// submit imports the entries of a source or a watched file, if necessary together with others. It iterates over them repeatedly.
func (s *Syncer) submit(ctx context.Context, svc *service.Service, request service.ImportRequest,
	entries iter.Seq2[[]byte, []byte]) (service.Result, error) {
	result, err := svc.Session(auth.Job()).Submit(ctx, request.Operation(entries), request.WriteOptions)
	c := s.coordinator.Load()
	if c == nil || request.DryRun || request.Options.Merge {
		return result, err
	}
	if err != nil && api.Classify(err).Reason == api.ReasonProblems {
		joint, isCommitted := c.submitTogether(ctx, request, entries)
		if !isCommitted {
			return result, err
		}
		result, err = joint, nil
	}
	s.proposals.withdraw(request.Table)
	return result, err
}

// submitTogether takes the three steps for a refused import. It returns no error, because the refusal explains more.
func (c *Coordinator) submitTogether(ctx context.Context, request service.ImportRequest,
	entries iter.Seq2[[]byte, []byte]) (result service.Result, isCommitted bool) {
	state := c.node.FSM().State()
	table, exists := state.Table(request.Table)
	wanted, err := packed.Build(entries)
	if !exists || err != nil {
		return service.Result{}, false
	}
	c.syncer.proposals.add(newProposal(request.Table, table.Permanent(), wanted))

	for _, group := range groupsOf(c.collectProposals(ctx, state, request.Table)) {
		own := request.Operation(wanted.All())
		own.ReadAt = cmp.Or(own.ReadAt, state)
		op := &tables.ImportTables{Imports: []*tables.ImportTable{own}}
		for _, other := range group {
			op.Imports = append(op.Imports, other.importAt(state))
		}
		opts := request.WriteOptions
		opts.OverrideSource = true
		result, err := c.service.Session(auth.Job()).Submit(ctx, op, opts)
		if err == nil {
			c.syncer.config.Logger.Info("tables imported together, because each needs the other", "tables", result.Tables)
			return result, true
		}
		c.syncer.config.Logger.Debug("tables cannot be imported together", "table", request.Table, "kind", api.Classify(err).Kind)
	}
	return service.Result{}, false
}

// groupsOf returns the groups of proposals to try: all, all but one, and each alone. A proposal with a real mistake thus does not block
// the others, and the work stays linear in their number.
func groupsOf(all []proposal) [][]proposal {
	var groups [][]proposal
	if len(all) > 1 {
		groups = append(groups, all)
	}
	if len(all) > 2 {
		for i := range all {
			groups = append(groups, slices.Concat(all[:i], all[i+1:]))
		}
	}
	for i := range all {
		groups = append(groups, all[i:i+1])
	}
	return groups
}

// FileImporter returns the tables.Importer for watched files. It commits an import together with those of other files and sources if it
// would be refused alone.
func (c *Coordinator) FileImporter() tables.Importer {
	return fileImporter{Importer: c.service.Session(auth.Job()), coordinator: c}
}

type fileImporter struct {
	tables.Importer
	coordinator *Coordinator
}

// Import implements tables.Importer.
func (f fileImporter) Import(ctx context.Context, table string, opts tables.ImportOptions,
	entries iter.Seq2[[]byte, []byte]) (tables.ImportResult, error) {
	request := service.NewImportRequest(table, opts)
	request.AcceptProblems = false // A watcher forces an import only to exceed the default removal limit. No operator has seen its problems.
	result, err := f.coordinator.syncer.submit(ctx, f.coordinator.service, request, entries)
	if err != nil {
		return tables.ImportResult{}, err
	}
	return result.ImportReport(), nil
}
