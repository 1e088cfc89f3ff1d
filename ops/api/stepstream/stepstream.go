// Package stepstream writes and reads the stream of the API that carries each tables.Step.
//
// Another cluster keeps its replica of a table current by reading a stream of steps. Each step is a
// line of JSON followed by two entry streams, Step.Put and Step.Removed. Empty lines between steps
// are keepalives.
//
// If the line has "temporary", a third stream follows. It has the changes of Step.Temporary since the previous step, in the form of
// api.WriteItems; an entry without a value has ended. That stream is sent only on request.
package stepstream

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// A stepHeader is the line that starts a step.
type stepHeader struct {
	tables.Step
	HasTemporary bool `json:"temporary,omitempty"`
}

// StepInterval is the minimum time between two steps that contain changes. It bounds the load that
// a busy table puts on the clusters that copy it.
const StepInterval = 200 * time.Millisecond

// stepBufferSize is the buffer size of a StepReader. With a smaller buffer, fsm.ReadChanges would
// add its own and read past the end of the entry stream.
const stepBufferSize = 64 << 10

// WriteStepAfter writes a step to a stream. previous is Step.Temporary of the step that was written before it.
func WriteStepAfter(w io.Writer, step tables.Step, previous *packed.Table) error {
	if err := json.NewEncoder(w).Encode(stepHeader{Step: step, HasTemporary: step.Temporary != nil}); err != nil {
		return err
	}
	if err := fsm.WriteChanges(w, fsm.Additions(step.Put.After(nil))); err != nil {
		return err
	}
	if err := fsm.WriteChanges(w, fsm.Additions(step.Removed.After(nil))); err != nil {
		return err
	}
	if step.Temporary == nil {
		return nil
	}
	return fsm.WriteChanges(w, func(yield func(fsm.Change) bool) {
		for difference := range fsm.Diff(previous, step.Temporary) {
			change := fsm.Change{Key: difference.Key}
			if difference.New != nil {
				item, _ := dict.DecodeItem(difference.New) // The Stepper has encoded it.
				change.Old = item.EncodeMetadata()
				change.New = item.Temporary.Value
			}
			if !yield(change) {
				return
			}
		}
	})
}

// A StepReader reads the steps that WriteStepAfter has written.
type StepReader struct {
	// Budget limits the memory for one step. Nil means no limit.
	Budget *budget.Budget

	in        *bufio.Reader
	temporary *packed.Table // of the previous step
}

// NewStepReader returns a StepReader that reads from r. It may read ahead.
func NewStepReader(r io.Reader) *StepReader {
	return &StepReader{in: bufio.NewReaderSize(r, stepBufferSize), temporary: &packed.Table{}}
}

// Next returns the next step. The stream has no regular end, so end of file is an error of the kind
// api.Retry.
func (r *StepReader) Next() (tables.Step, error) {
	line, err := r.readHeader()
	if errors.Is(err, io.EOF) {
		return tables.Step{}, api.Errorf(api.Retry, "the agent closed the connection")
	}
	if err != nil {
		return tables.Step{}, err
	}

	var header stepHeader
	if err := json.Unmarshal(line, &header); err != nil {
		return tables.Step{}, err
	}
	step := header.Step
	step.Put, err = r.readEntries()
	if err != nil {
		return tables.Step{}, err
	}
	step.Removed, err = r.readEntries()
	if err != nil {
		return tables.Step{}, err
	}
	if header.HasTemporary {
		if err := r.readTemporary(); err != nil {
			return tables.Step{}, err
		}
		step.Temporary = r.temporary
	}
	return step, nil
}

// readTemporary applies one stream of changes to r.temporary.
func (r *StepReader) readTemporary() error {
	memory := r.Budget.NewReservation("")
	defer memory.Release()
	input := memory.NewInput()

	editor := r.temporary.Edit()
	err := fsm.ReadChanges(r.in, func(change fsm.Change) error {
		if change.New == nil {
			editor.Delete(change.Key)
			return nil
		}
		item, err := dict.DecodeItem(change.Old)
		if err != nil {
			return err
		}
		encoded := item.WithValue(change.New).Encode()
		editor.Put(change.Key, encoded)
		return input.AddEntry(change.Key, encoded)
	})
	if err != nil {
		return err
	}
	r.temporary = editor.Table()
	return nil
}

// readHeader returns the next line that is not a keepalive.
func (r *StepReader) readHeader() ([]byte, error) {
	for {
		line, err := r.in.ReadSlice('\n')
		if err != nil {
			return nil, err
		}
		if len(line) > 1 {
			return line, nil
		}
	}
}

// readEntries reads one entry stream into a table.
func (r *StepReader) readEntries() (*packed.Table, error) {
	memory := r.Budget.NewReservation("")
	defer memory.Release()
	input := memory.NewInput()

	var readErr error
	table, err := packed.Build(func(yield func(key, value []byte) bool) {
		readErr = fsm.ReadChanges(r.in, func(change fsm.Change) error {
			if err := input.AddEntry(change.Key, change.New); err != nil {
				return err
			}
			if !yield(change.Key, change.New) {
				return dict.ErrBadSource // Build reports the actual cause
			}
			return dict.CheckEntry(change.Key, change.New)
		})
	})
	if err != nil {
		return nil, err
	}
	if readErr != nil {
		return nil, readErr
	}
	return table, nil
}
