package tables

// This file combines the imports into several tables into one operation.

import (
	"context"
	"slices"
)

// ImportTables is the Operation that carries out imports into different tables atomically. The checks see their combined effect, so an
// alias and its target can be renamed together.
//
// Result.Import and the way in the history are those of the first import. Only its unchanged entries are renewed for expire-after.
type ImportTables struct {
	Imports []*ImportTable
}

// Targets implements Operation.
func (op *ImportTables) Targets() []Target {
	var targets []Target
	for _, imported := range op.Imports {
		targets = append(targets, imported.Targets()...)
	}
	return targets
}

func (op *ImportTables) request() Request {
	var all Request
	for _, imported := range op.Imports {
		all.preconditions = append(all.preconditions, imported.request().preconditions...)
	}
	return all
}

func (op *ImportTables) validate() error {
	for _, imported := range op.Imports {
		if err := imported.validate(); err != nil {
			return err
		}
	}
	return nil
}

func (op *ImportTables) load(ctx context.Context, n Node) error {
	for _, imported := range op.Imports {
		if err := imported.load(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

func (op *ImportTables) plan(p *Plan) error {
	// Each import overwrites the result, the way and the callbacks of the plan, so the first one is planned last.
	for _, imported := range slices.Backward(op.Imports) {
		if err := imported.plan(p); err != nil {
			return err
		}
		p.dependOnPermanent(imported.Table)
	}
	return nil
}
