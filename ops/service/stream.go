package service

import (
	"context"

	"postraft/dict/budget"
	"postraft/ops/api"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// A WatchRequest asks to follow the changes of a table.
type WatchRequest struct {
	Table string

	// From is the raft index after which the watch starts. Nil means the current index.
	From *uint64

	// OnEvent is called for each change.
	OnEvent func(event tables.Event) error

	// OnProgress is called at the start and then about once per second. All changes up to index
	// have then been passed to OnEvent.
	OnProgress func(index uint64) error
}

// Watch follows the changes of a table. It runs until ctx ends, a callback fails, or the caller's token
// becomes invalid, and always returns an error that says which.
func (s *Session) Watch(ctx context.Context, req WatchRequest) error {
	if err := s.Require(auth.ReadTable, req.Table); err != nil {
		return err
	}
	onEvent := func(event tables.Event) error {
		if err := s.reauthenticate(); err != nil {
			return err
		}
		// A client that does not read keeps the encoded event in memory.
		memory := s.NewReservation()
		defer memory.Release()
		if err := memory.ReserveReply(event.Key, event.Old, event.New); err != nil {
			return err
		}
		return req.OnEvent(event)
	}
	onProgress := func(index uint64) error {
		if err := s.reauthorizeRead(req.Table); err != nil {
			return err
		}
		return req.OnProgress(index)
	}
	return s.node.Watch(ctx, req.Table, req.From, onEvent, onProgress)
}

// A Feed produces the steps with which another cluster keeps its replica of a table current. It is not
// safe for concurrent use.
type Feed struct {
	// Form may be set before the first call of Next.
	Form tables.CopyForm

	session   *Session
	table     string
	signature string
	from      uint64
	stepper   *tables.Stepper     // created by the first call of Next, because that can be slow
	memory    *budget.Reservation // of the last step
}

// OpenFeed returns the feed for a replica of a table. See tables.Node.NewStepperFor for signature and from. The
// caller must close it.
func (s *Session) OpenFeed(table, signature string, from uint64) (*Feed, error) {
	if err := s.Require(auth.ReadTable, table); err != nil {
		return nil, err
	}
	if _, exists := s.node.FSM().State().Table(table); !exists {
		return nil, TableNotFound(table)
	}
	feed := &Feed{
		session:   s,
		table:     table,
		signature: signature,
		from:      from,
	}
	if err := feed.check(); err != nil {
		return nil, err
	}
	return feed, nil
}

// Next returns the step from the previous call to the current content of the table. It can take seconds
// for a large table. It fails once this node may be stale or the caller has lost the right to read.
func (f *Feed) Next() (tables.Step, error) {
	if f.stepper == nil {
		f.stepper = f.session.node.NewStepperFor(f.Form, f.table, f.signature, f.from)
	}
	f.memory.Release()
	f.memory = f.session.NewReservation()
	// The table may recover while the step is made, but the step would still lack the entries that the recovery has brought.
	_, isStale := f.session.StaleTable(f.table)
	step, err := f.stepper.Next(f.memory)
	if err != nil {
		return tables.Step{}, err
	}
	step.Stale = isStale
	// The check comes last, so that the step has nothing that was written after a revocation.
	if err := f.check(); err != nil {
		return tables.Step{}, err
	}
	return step, nil
}

// Close releases the memory of the last step.
func (f *Feed) Close() {
	f.memory.Release()
}

// check returns an error unless this node is current and the caller may still read the table.
func (f *Feed) check() error {
	if warning, stale := f.session.Staleness(); stale {
		return api.Errorf(api.Retry, "%s", warning.Text)
	}
	if err := f.session.reauthorizeRead(f.table); err != nil {
		return err
	}
	return f.session.node.CheckServing(f.table)
}
