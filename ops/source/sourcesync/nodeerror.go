package sourcesync

// A sync reads a source, such as an SQL table, and commits its entries to the cluster. It can fail because of the source, or because of the
// node that reads it. The remedies differ, so this file tells the two apart by the phase in which the sync has failed:
//
//	phase        example                      at fault
//	atSource     the query has an error       the source
//	committing   the node's disk is full      the node

// A phase says how far the sync of a table has come.
type phase int

const (
	atSource   phase = iota // the source is being read, or its entries are being checked
	beforeRead              // the node has not asked the source
	committing              // the source has delivered its entries
)

// A nodeError is the failure of a sync that is not the fault of its source.
type nodeError struct {
	err   error
	phase phase
}

func (e *nodeError) Error() string { return e.err.Error() }
func (e *nodeError) Unwrap() error { return e.err }

// attributedError returns the error of a sync, as a *nodeError if the source has not caused it.
func (t *tableSync) attributedError() error {
	if t.err == nil || t.phase == atSource {
		return t.err
	}
	return &nodeError{err: t.err, phase: t.phase}
}
