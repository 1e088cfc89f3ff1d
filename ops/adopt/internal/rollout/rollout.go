// Package rollout changes the configuration of running servers in stages, and restores it if a stage fails.
//
// The caller makes sure that mail flows with the files of each stage. A process that is killed therefore leaves a working
// configuration, from which the next run plans its own stages. No journal is needed.
package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/ops/api"
)

// ErrOldProcesses means that processes of a previous configuration are still running.
var ErrOldProcesses = errors.New("some processes of Postfix still have the previous configuration")

// undoTimeout limits the wait for a server when one stage is undone. The operator cannot interrupt that wait, and the failure that
// has caused it may have left the server hanging.
const undoTimeout = 15 * time.Second

// A Stage replaces files, and puts them into effect.
type Stage struct {
	Name  string // an imperative, for the operator
	Files Files

	// Reload makes the server read its files. It also runs after they were restored. It may be nil.
	Reload func(ctx context.Context) error

	// Verify fails unless the server works with the files. It may be nil.
	Verify func(ctx context.Context) error

	// Recover is called with the error of a stage that has failed. It returns the stages that replace the remaining ones, or an error
	// if all must be undone. It may be nil.
	Recover func(ctx context.Context, cause error) ([]Stage, error)

	// Drain waits until no process has the previous files any more. It is nil if the later stages do them no harm.
	Drain func(ctx context.Context) error

	// DrainOnUndo waits until no process has the files of this stage any more. It is nil if undoing the earlier stages does them
	// no harm.
	DrainOnUndo func(ctx context.Context) error
}

// A StageError says that a stage has failed, and whether the previous configuration was restored.
type StageError struct {
	// Cause is the error of the stage. Unwrap does not return it, because its kind and its advice do not apply after the rollback.
	Cause error

	description error // an api.Error for the operator
}

func (e *StageError) Error() string {
	return e.description.Error()
}

// Unwrap returns the description for the operator.
func (e *StageError) Unwrap() error {
	return e.description
}

// A step is a stage that has begun, with the files that it has replaced.
type step struct {
	Stage
	previous Files
}

// Run carries out the stages in order, and calls report before each. If one fails or ctx ends, it undoes them in reverse order, and
// returns a StageError.
//
// If Drain fails, the new configuration already works. Run then stops without undoing anything, and returns ErrOldProcesses.
func Run(ctx context.Context, disk *Disk, stages []Stage, report func(name string)) error {
	var begun []step
	for len(stages) > 0 {
		stage := stages[0]
		stages = stages[1:]
		report(stage.Name)
		begun = append(begun, step{Stage: stage, previous: disk.versionsOf(stage.Files)})
		err := stage.activate(ctx, disk)
		if err != nil && ctx.Err() == nil && stage.Recover != nil {
			stages, err = stage.Recover(ctx, err)
		}
		if err != nil {
			report("restore the previous configuration")
			undoErr := undo(context.WithoutCancel(ctx), disk, begun)
			return &StageError{Cause: err, description: describeFailure(stage, err, undoErr)}
		}
		if stage.Drain == nil {
			continue
		}
		if err := stage.Drain(ctx); err != nil {
			return fmt.Errorf("%w: %w", ErrOldProcesses, err)
		}
	}
	return nil
}

func (s Stage) activate(ctx context.Context, disk *Disk) error {
	if err := disk.Write(s.Files); err != nil {
		return err
	}
	if err := s.reload(ctx); err != nil {
		return err
	}
	if s.Verify == nil {
		return nil
	}
	return s.Verify(ctx)
}

func (s Stage) reload(ctx context.Context) error {
	if s.Reload == nil {
		return nil
	}
	return s.Reload(ctx)
}

// reloadRestored puts the restored files of a stage into effect, within undoTimeout.
func (s Stage) reloadRestored(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, undoTimeout)
	defer cancel()
	if err := s.reload(ctx); err != nil {
		return err
	}
	if s.DrainOnUndo != nil {
		s.DrainOnUndo(ctx) // A session that outlasts the wait must not keep a broken configuration in place.
	}
	return nil
}

func undo(ctx context.Context, disk *Disk, begun []step) error {
	var reloadErr error
	for _, s := range slices.Backward(begun) {
		// The files that are in place depend on the earlier stages, so those must stay if these cannot be restored.
		if err := disk.Write(s.previous); err != nil {
			return err
		}
		if err := s.reloadRestored(ctx); err != nil {
			reloadErr = err
		}
	}
	if reloadErr != nil {
		return &reloadError{cause: reloadErr}
	}
	return nil
}

// A reloadError means that all files were restored, but that a server may not have read them.
type reloadError struct {
	cause error
}

func (e *reloadError) Error() string {
	return e.cause.Error()
}

func describeFailure(stage Stage, cause, undoErr error) error {
	text := cause.Error()
	if errors.Is(cause, context.Canceled) {
		text = "interrupted"
	}
	failure := api.Errorf(api.Config, "cannot %s: %s", stage.Name, text)
	_, areFilesRestored := errors.AsType[*reloadError](undoErr)
	switch {
	case undoErr == nil:
		return failure.Advise("the previous configuration was restored; fix the cause, and run the command again")
	case areFilesRestored:
		return failure.Advise("the previous files were restored, but reloading them failed too (%v); fix the cause, and reload", undoErr)
	default:
		return failure.Advise("the previous configuration was NOT restored (%v); run the command again to finish the migration", undoErr)
	}
}
