package tables

import (
	"fmt"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// AlterTable is the Operation that applies a command of the state machine as it is: fsm.Create,
// fsm.Set, fsm.Rename or fsm.Drop.
type AlterTable struct {
	Command fsm.Body

	// Force allows a new max-entries or expire-after to delete more entries than max-removal does.
	Force bool
}

// Targets implements Operation.
func (op *AlterTable) Targets() []Target {
	switch command := op.Command.(type) {
	case *fsm.Create:
		return tableTargets(command.Table)
	case *fsm.Set:
		return tableTargets(command.Table)
	case *fsm.Rename:
		return tableTargets(command.Table, command.To)
	case *fsm.Drop:
		return tableTargets(command.Table)
	}
	return nil
}

func (op *AlterTable) request() Request {
	return Request{Privilege: ManagesTables, isSmall: true}
}

func (op *AlterTable) validate() error {
	// Any other command could write entries that no plan describes.
	if len(op.Targets()) == 0 {
		return invalidf("%T does not create, configure, rename or drop a table", op.Command)
	}
	// Every node stops at a command that it cannot decode, such as a table of an unknown type.
	if err := fsm.CheckCommand(fsm.EncodeCommand(&fsm.Command{Body: op.Command})); err != nil {
		return invalidf("%v", err)
	}
	return nil
}

func (op *AlterTable) plan(p *Plan) error {
	p.command = op.Command
	p.Forced = op.Force
	name := op.Targets()[0].Table
	current := p.Peek(name)
	if create, ok := op.Command.(*fsm.Create); ok {
		return planCreate(p, create, current)
	}
	if current == nil {
		return noTableError(name)
	}

	switch command := op.Command.(type) {
	case *fsm.Set:
		settings := current.Settings.With(command.Change)
		if err := settings.Check(current.Type); err != nil {
			return invalidf("%v", err)
		}
		if settings == current.Settings {
			p.addEdit(name, changeset.None)
			return nil
		}
		return p.addSettings(name, settings)
	case *fsm.Rename:
		if taken := p.Peek(command.To); taken != nil {
			return existsError(command.To, taken)
		}
		p.addReplacement(name, fsm.ActionRestore, nil)
		p.addReplacement(command.To, fsm.ActionRestore, current)
	case *fsm.Drop:
		p.addReplacement(name, fsm.ActionRestore, nil)
	}
	return nil
}

func planCreate(p *Plan, create *fsm.Create, current *fsm.Table) error {
	switch {
	case current == nil:
		p.addReplacement(create.Table, fsm.ActionRestore, fsm.DraftTable(&packed.Table{}, string(create.Type), create.Settings))
	case create.MustNotExist || current.Type != string(create.Type):
		return existsError(create.Table, current)
	default:
		p.addEdit(create.Table, changeset.None)
	}
	return nil
}

func existsError(name string, table *fsm.Table) error {
	return summarizedError{
		error: fmt.Errorf("%w: %s, of type %s", fsm.ErrExists, name, table.Type),
		cause: fmt.Sprintf("there is already a %s table %q", table.Type, name),
	}
}
