package api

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
	"postraft/ops/tables"
)

// Another cluster keeps its copy of a table current by reading a stream of steps. Each step is a
// line of JSON followed by two entry streams, Step.Put and Step.Removed. Empty lines between steps
// are keepalives.

// StepInterval is the minimum time between two steps that contain changes. It bounds the load that
// a busy table puts on the clusters that copy it.
const StepInterval = 200 * time.Millisecond

// stepBufferSize is the buffer size of a StepReader. With a smaller buffer, fsm.ReadChanges would
// add its own and read past the end of the entry stream.
const stepBufferSize = 64 << 10

// WriteStep writes one step to a stream.
func WriteStep(w io.Writer, step tables.Step) error {
	if err := json.NewEncoder(w).Encode(step); err != nil {
		return err
	}
	if err := fsm.WriteChanges(w, fsm.Additions(step.Put.After(nil))); err != nil {
		return err
	}
	return fsm.WriteChanges(w, fsm.Additions(step.Removed.After(nil)))
}

// A StepReader reads the steps that WriteStep has written.
type StepReader struct {
	// Budget limits the memory for one step. Nil means no limit.
	Budget *budget.Budget

	in *bufio.Reader
}

// NewStepReader returns a StepReader that reads from r. It may read ahead.
func NewStepReader(r io.Reader) *StepReader {
	return &StepReader{in: bufio.NewReaderSize(r, stepBufferSize)}
}

// Next returns the next step. The stream has no regular end, so end of file is an error of the kind
// Retry.
func (r *StepReader) Next() (tables.Step, error) {
	header, err := r.readHeader()
	if errors.Is(err, io.EOF) {
		return tables.Step{}, Errorf(Retry, "the agent closed the connection")
	}
	if err != nil {
		return tables.Step{}, err
	}

	var step tables.Step
	if err := json.Unmarshal(header, &step); err != nil {
		return tables.Step{}, err
	}
	step.Put, err = r.readEntries()
	if err != nil {
		return tables.Step{}, err
	}
	step.Removed, err = r.readEntries()
	if err != nil {
		return tables.Step{}, err
	}
	return step, nil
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
